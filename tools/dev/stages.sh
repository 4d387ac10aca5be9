# One line a stage, the whole output in build/logs, the tail of it when a stage fails.
# Sourced by tools/test, in the root of the tree, with `root` set.

stages_passed=0
stages_failed=0
stages_skipped=0
stages_began=$SECONDS
declare -A stages_not_passed
stages_seconds=()  # "SECONDS PROCESSOR-SECONDS NAME" of each stage that ran
stages_failures=$root/build/logs/failed-tests.log  # repeated at the end, where a reader looks first
rm -f "$stages_failures" "$root/build/logs/head-start.log"
stages_head_start=''  # the process of head_start

# The processor time of this script's children that have ended, in seconds.
processor_seconds() {
  sed 's/.*) //' /proc/$$/stat | awk -v hz="$(getconf CLK_TCK)" '{ printf "%d", ($14 + $15) / hz }'
}

# head_start COMMAND...: gives a later stage's build the processor time that the stages before it
# leave unused. Its result does not count: that stage calls await_head_start, and builds what is left.
head_start() {
  local idle=(chrt --idle 0)
  "${idle[@]}" true 2>/dev/null || idle=(nice -n 19)
  end_head_start
  "${idle[@]}" "$@" >>"$root/build/logs/head-start.log" 2>&1 </dev/null &
  stages_head_start=$!
  trap end_head_start EXIT
}

# The number of a process that has ended may be given to another one.
forget_ended_head_start() { if [ -z "$(jobs -rp)" ]; then stages_head_start=''; fi; }

end_head_start() {
  forget_ended_head_start
  if [ -n "$stages_head_start" ] && kill "$stages_head_start"; then wait "$stages_head_start"; fi
  stages_head_start=''
}

# Ending that build would throw away minutes of work on its largest batches, so it may finish.
await_head_start() {
  if [ -z "$stages_head_start" ]; then return; fi
  restore_priority "$stages_head_start" 2>/dev/null
  tail --pid="$stages_head_start" -s 0.1 -f /dev/null
}

# restore_priority PROCESS: and that of its descendants, if the system lets this user do so.
restore_priority() {
  local children=() child
  chrt --other --pid 0 "$1" || return 0
  read -r -a children <"/proc/$1/task/$1/children"
  for child in "${children[@]}"; do restore_priority "$child"; done
}

# skip WHY: called by a stage that cannot run here.
skip() {
  printf '%s\n' "$1" >"$root/build/logs/.skipped"
}

# show: what a stage pipes into this is printed below its line, and stays in its log too.
show() { tee "$root/build/logs/.shown"; }

# How many tests the log of a stage tells of: CTest's closing line counts programs,
# run_tests of tools/test the cases in them.
test_counts() {
  awk '
    /tests passed, .* tests failed out of/ { programs += $NF }
    /^test cases: / { cases += $NF }
    /^SKIPPED: / { skipped++ }
    END {
      if (programs) printf "(%d test programs, %d cases", programs, cases
      if (skipped) printf ", %d SKIPPED", skipped
      if (programs) printf ")"
    }' "$1"
}

# stage NAME NEEDS COMMAND...: runs the command in a subshell, unless one of the stages that NEEDS
# lists has not passed.
stage() {
  local name=$1 needs=$2
  shift 2
  local log=$root/build/logs/$name.log needed began status seconds used
  mkdir -p "$root/build/logs"
  rm -f "$root/build/logs/.skipped" "$root/build/logs/.shown"
  printf '%-16s ' "$name"
  stages_not_passed[$name]=yes
  for needed in $needs; do
    if [ -z "${stages_not_passed[$needed]-}" ]; then continue; fi
    printf 'SKIPPED  (it needs the stage %s)\n' "$needed"
    stages_skipped=$((stages_skipped + 1))
    return
  done
  forget_ended_head_start
  used=$(processor_seconds)
  began=$(date +%s.%N)
  ("$@") >"$log" 2>&1 </dev/null
  status=$?
  seconds=$(awk -v a="$began" -v b="$(date +%s.%N)" 'BEGIN { printf "%.1f", b - a }')
  stages_seconds+=("$seconds $(($(processor_seconds) - used)) $name")
  if [ "$status" -eq 0 ] && [ -e "$root/build/logs/.skipped" ]; then
    printf 'SKIPPED  (%s)\n' "$(cat "$root/build/logs/.skipped")"
    stages_skipped=$((stages_skipped + 1))
  elif [ "$status" -eq 0 ]; then
    printf 'ok      %7s s  %s\n' "$seconds" "$(test_counts "$log")"
    stages_passed=$((stages_passed + 1))
    stages_not_passed[$name]=''
    cat "$root/build/logs/.shown" 2>/dev/null
  else
    printf 'FAILED  %7s s\n' "$seconds"
    stages_failed=$((stages_failed + 1))
    printf -- '--- the last lines of %s\n' "${log#"$root"/}"
    tail -n 80 "$log"
    printf -- '---\n'
  fi
}

# What took how long, the longest first: whoever makes a stage minutes longer sees it here.
seconds_table() {
  local all=$((SECONDS - stages_began))
  printf '\n%8s  %5s  %9s  %s\n' seconds share processor stage
  printf '%s\n' "${stages_seconds[@]}" | sort -rn | awk -v all="$all" '{
    printf "%8.1f  %4.0f%%  %9d  ", $1, all ? 100 * $1 / all : 0, $2
    $1 = $2 = ""
    print substr($0, 3)
  }'
  printf '%8d   100%%  %9d  in all; logs in build/logs\n\n' "$all" "$(processor_seconds)"
}

# Prints the summary and ends the script: 0 if nothing failed and something passed.
finish() {
  if [ "${#stages_seconds[@]}" -gt 0 ]; then seconds_table; fi
  cat "$stages_failures" 2>/dev/null
  if [ "$stages_skipped" -gt 0 ]; then
    printf '%d passed, %d failed, %d skipped\n' "$stages_passed" "$stages_failed" "$stages_skipped"
  else
    printf '%d passed, %d failed\n' "$stages_passed" "$stages_failed"
  fi
  [ "$stages_failed" -eq 0 ] && [ "$stages_passed" -gt 0 ]
  exit
}
