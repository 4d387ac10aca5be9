# shellcheck shell=bash
# What each stage of tools/test does, and which packages it needs for that.

jobs=$(nproc)
# Tests that are not unit tests have their own stages; whatever has no such label is a unit test.
other_labels='^(process|embed|package|foreign|style|report|upgrade|full|pipelines|etcd-.*)$'

# packages_of STAGE: what it needs beyond the packages of the build and of the default tier.
packages_of() {
  local foreign=(
    iproute2 btrfs-progs squashfs-tools wget httpie python3-requests python3-yaml
    default-jdk-headless golang-go liblua5.3-0 libopentracing-c-wrapper0
    python3-pip python3-setuptools python3-wheel python3-venv gunicorn
  )
  local tidy=(clang-22 clang-tidy-22 libclang-22-dev llvm-22-dev)  # The headers are for tidy_scope.cc.
  case $1 in
    style) echo clang-format "${tidy[@]}" ;;
    package) echo dpkg-dev file iproute2 python3-yaml ;;
    foreign | slow-foreign | asan-process | tsan-process) echo git "${foreign[@]}" ;;
    lint | lint-all)
      echo git "${tidy[@]}" flake8 mypy shellcheck
      echo libbenchmark-dev liblmdb-dev librocksdb-dev libsqlite3-dev default-jdk-headless golang-go
      ;;
    asan-quick | asan-build | fuzz) echo ninja-build clang-22 libclang-rt-22-dev ;;
    long | alone) echo git clang-22 ;;
    upgrade) echo git g++-12 ;;
    newest-*) echo git ;;
    power-cuts) echo e2fsprogs xfsprogs btrfs-progs ;;
    containers)
      echo podman podman-compose crun netavark aardvark-dns catatonit iptables iproute2
      echo debootstrap dpkg-dev python3-yaml
      ;;
    off-site) echo iproute2 e2fsprogs fscrypt ;;
    debian-*) echo git debootstrap ;;
    planted-bugs | stretched-bugs | stress-bugs | toy-request | tsan-build) echo ninja-build ;;
    aarch64) echo ninja-build qemu-user-static ;;
    portable) echo ninja-build strace ;;
    cross-compile) echo ninja-build ;;
    windows) echo wine wine64 ;;
    coverage) echo ninja-build gcovr ;;
  esac
}

# provide_packages STAGES...
provide_packages() {
  local name more
  provide_toolchain ON || return
  # The build tree remembers these options, so a later run without --quick compiles nothing again.
  if ${quick:?}; then
    configure_release -DCAIRN_FOLDER_BATCHES=ON -DCAIRN_SEPARATE_TESTS=ON || return
  fi
  read -r -a more <<<"$(for name in "$@"; do packages_of "$name"; done | tr ' ' '\n' | sort -u | tr '\n' ' ')"
  if [ "${#more[@]}" -eq 0 ]; then return; fi
  if [[ " $* " =~ \ (lint|lint-all|foreign|slow-foreign)\  ]]; then require_node || return; fi
  install_packages "${more[@]}" || return
  if [[ " ${more[*]} " == *" httpie "* ]]; then unpack_servers build/servers; fi
}

# compile PRESET TARGETS...: goes on after an error, to show more than the first.
compile() {
  local tree=build/$1 go_on=(-k)
  shift
  if [ -e "$tree/build.ninja" ]; then go_on=(-k 8); fi
  cmake --build "$tree" -j "$jobs" --target "$@" -- "${go_on[@]}"
}
build_preset() { cmake --preset "$1" -DCAIRN_TESTS=ON && compile "$1" "${2-all}"; }

# run_tests PRESET CTEST-ARGUMENTS...: no test at all is a failure, not a success.
run_tests() {
  local preset=$1
  shift
  local run=()
  if [ "$preset" = tsan ] && setarch "$(uname -m)" -R true 2>/dev/null; then
    run=(setarch "$(uname -m)" -R)  # ThreadSanitizer wants its shadow where ASLR may put a library
  fi
  # What the tests leave behind is searched for secrets; tests/removed_files.cc has seen the rest.
  local scratch
  scratch=$(mktemp -d) && chmod 1777 "$scratch" || return
  TMPDIR=$scratch "${run[@]}" ctest --test-dir "build/$preset" -j "$jobs" --output-on-failure \
    --no-tests=error "$@"
  local status=$?
  awk '/^\[  PASSED  \]/ { cases += $4 } /^Ran [0-9]+ tests? in/ { cases += $2 }
       /\.\.\. skipped/ { print "SKIPPED:", $0 } END { print "test cases:", cases + 0 }' \
    "build/$preset/Testing/Temporary/LastTest.log"
  python3 -B tests/process/canaries.py "build/$preset/Testing/Temporary/LastTest.log" "$scratch" ||
    status=1
  if [ $status -eq 0 ]; then rm -rf "$scratch"; fi
  failed_outputs "build/$preset/Testing/Temporary/LastTest.log" >>"${stages_failures:?}"
  return $status
}

# The first failed assertion and the last lines of each failed test, from CTest's log.
failed_outputs() {
  awk '/^[0-9]+\/[0-9]+ Test: / { name = $3; count = first = 0 }
       { lines[++count] = $0 }
       /: Failure$/ && !first { first = count }
       /^<end of output>/ { end = count }
       /^Test Failed\./ {
         print "--- from the output of " name
         for (i = first; first && i < first + 8 && i < end - 20; ++i) print lines[i]
         for (i = (end > 20 ? end - 20 : 1); i < end; ++i) print lines[i]
       }' "$1"
}

# Huge pages save clang about a tenth of its time. The presets ask for them too; tests run without.
with_huge_pages() { GLIBC_TUNABLES=glibc.malloc.hugetlb=1 "$@"; }

# --- The tier "default" ---

# The label "checks" marks the tests of the second tier (tests/tiers.cmake), and "interfaces" those
# of real processes that need more than the target "servers".
servers() { compile release servers; }
process() { run_tests release -L process -LE 'checks|interfaces'; }
build() { await_head_start && compile release first_tier; }
unit() { run_tests release -LE "$other_labels|checks"; }
seeds() { seeds_of_each_profile 1..3; }
interfaces() { run_tests release -L interfaces -LE checks; }
embed() { run_tests release -L embed -LE checks; }

# The seeds are fixed, so what fails here fails on every machine. One seed of the profile "hours"
# may take as long as all others.
seeds_of_each_profile() {
  local kvsim=build/release/bin/kvsim profiles profile
  profiles=$("$kvsim" --list-profiles | grep -vx hours) || return
  for profile in $profiles; do
    echo "profile $profile"
    "$kvsim" --seeds "$1" --jobs "$jobs" --profile "$profile" || return
  done
}

# build_ahead PRESET TARGETS...: tests of real processes mostly wait, and this build uses that time.
build_ahead() {
  local tree=build/$1
  shift
  if [ -e "$tree/build.ninja" ]; then head_start ninja -C "$tree" -j "$jobs" "$@"; fi
}

# --- The tier "checks" ---

more_process() { run_tests release -L process -L checks -LE interfaces; }
build_all() { await_head_start && compile release all; }
more_unit() { run_tests release -L checks -LE "$other_labels"; }
more_seeds() {
  local kvsim=(build/release/bin/kvsim --jobs "$jobs")
  "${kvsim[@]}" --seeds 21..100 --profile small && "${kvsim[@]}" --seeds 21..40 &&
    seeds_of_each_profile 4..6
}
stress_quick() { build/release/bin/kvstress --seed 1 --seconds 55 --run-seconds 8; }
more_embed() { run_tests release -L 'embed|interfaces' -L checks -LE slow; }
style() {
  find kv raft wal net http tests benchmarks tools \( -name '*.h' -o -name '*.cc' \) -print0 |
    xargs -0 clang-format --dry-run -Werror && run_tests release -L style
}
package() { run_tests release -L package; }
foreign() { run_tests release -L foreign -LE slow; }
# run_etcd_clients NAME: the tests of tests/etcd with the label etcd-NAME.
run_etcd_clients() {
  if lacks_etcd_libraries; then skip "the programs are built without the etcd API"; return; fi
  if [[ $1 =~ ^(coredns|vault|kubernetes)$ ]] && ! conda_program >/dev/null; then
    skip "neither micromamba, mamba nor conda is on the PATH"
    return
  fi
  tests/etcd/install "$1" && run_tests release -L "etcd-$1"
}
etcd() { run_etcd_clients clients; }
browser() {
  have chromium || install_packages chromium
  require_node && run_tests release -L report || return
  local why
  why=$(sed -n 's/^SKIPPED: //p' build/release/Testing/Temporary/LastTest.log | head -n 1)
  if [ -n "$why" ]; then skip "$why"; fi
}
lint() { python3 -B tests/style/lint_test.py && lint_tree; }
lint_changed() { run_linters --changed | show; }
# The tree is configured again, so that it finds the libraries of the benchmarks.
lint_tree() { cmake build/release >/dev/null && run_linters build/release "$jobs" "$@"; }
# What is newer than the first release is linted; its history says which files are.
run_linters() {
  if ! git rev-parse --quiet --verify 6c6af68 >/dev/null 2>&1; then
    skip "this is no clone with its history"
    return
  fi
  with_huge_pages python3 -B tools/dev/lint.py "$@"
}
# An optimised build of everything with the sanitizers takes as long as all other checks together.
# These tests read bytes from outside or end calls midway, and are quick without optimisation.
quickly_sanitized=(http_test kv_door_test kv_store_stop_test kv_txn_story_test
  net_asio_test fuzz_{backup,command,door,frame,request,snapshot_stream,table_record,wal}_replay
  fuzz_change_file_replay)
configure_asan_quick() {
  lacks_etcd_libraries || quickly_sanitized+=(fuzz_etcd_{connection,wire}_replay)
  cmake --preset asan-quick -DCAIRN_TESTS=ON
}
start_asan_quick() {
  configure_asan_quick >/dev/null 2>&1 && build_ahead asan-quick "${quickly_sanitized[@]}"
}
asan_quick() {
  await_head_start && configure_asan_quick || return
  compile asan-quick "${quickly_sanitized[@]}" || return
  CAIRN_SEEDS_PERCENT=20 run_tests asan-quick -R "^($(IFS='|' && echo "${quickly_sanitized[*]}"))\$"
}

# --- The tier "full" ---

same_hash() {
  compile asan-quick kvsim && python3 -B tests/sim/same_hash.py build/{release,asan-quick}/bin/kvsim
}
many_seeds() {
  local kvsim=(build/release/bin/kvsim --jobs "$jobs")
  "${kvsim[@]}" --seeds 101..400 --profile small && "${kvsim[@]}" --seeds 41..200 &&
    "${kvsim[@]}" --seeds 1..4 --profile hours && seeds_of_each_profile 7..20
}
slow_embed() { run_tests release -L slow -LE foreign; }
slow_foreign() { run_tests release -L slow -L foreign; }
# also_with_etcd_clients PRESET LABEL: runs those tests too, unless the API is left out.
also_with_etcd_clients() {
  lacks_etcd_libraries || { tests/etcd/install clients && run_tests "$1" -L "$2"; }
}
long() { run_tests release -L full && also_with_etcd_clients release etcd-long; }
upgrade() { run_tests release -L upgrade; }
growth() { CAIRN_BIN=build/release/bin python3 -B tests/process/growth.py; }
large() { CAIRN_BIN=build/release/bin python3 -B tests/process/large.py | show; }
transfer() { python3 -B benchmarks/transfer.py | show; }
pipelines() {
  conda_program >/dev/null || { skip "neither micromamba, mamba nor conda is on the PATH"; return; }
  tools/pipelines/install && run_tests release -L pipelines
}
off_site() {
  conda_program >/dev/null || { skip "neither micromamba, mamba nor conda is on the PATH"; return; }
  conda_packages "$PWD/build/s3" minio-server rclone && python3 -B tests/docs/off_site_test.py &&
    PYTHONPATH=tests/process python3 -B tests/process/backups/continuous_backup_test.py InS3
}
containers() {
  if [ "$(id -u)" -ne 0 ]; then skip "namespaces of its own need root"; return; fi
  have micromamba || { skip "micromamba is not on the PATH"; return; }
  compile release cairn_manuals && tests/containers/run build/release
}
workflow() {
  conda_program >/dev/null || { skip "neither micromamba, mamba nor conda is on the PATH"; return; }
  conda_packages "$PWD/build/actionlint" actionlint &&
    build/actionlint/bin/actionlint .github/workflows/*.yml
}
coredns() { run_etcd_clients coredns; }
patroni() { run_etcd_clients patroni; }
vault() { run_etcd_clients vault; }
kubernetes() { run_etcd_clients kubernetes; }
fresh_seeds() {
  local first=$((RANDOM * 32768 + RANDOM + 1000000)) count=${CAIRN_FRESH_SEEDS:-10000}
  echo "seeds $first..$((first + count - 1))"
  build/release/bin/kvsim --seeds "$first..$((first + count - 1))" --jobs "$jobs" --profile all
}
stress() { build/release/bin/kvstress --seconds "${CAIRN_STRESS_SECONDS:-3600}"; }
endurance() { python3 -B tests/process/soak.py --endurance 2>&1 | show; }
power_cuts() {
  if [ ! -e /dev/loop-control ]; then skip "this system has no loop devices"; return; fi
  as_root python3 -B tests/stress/power_cuts.py build/release/bin/kvstress
}
# CTest runs these with a longer stride.
sweeps() {
  local bin=build/release/bin
  $bin/errno_sweep --jobs "$jobs" && $bin/errno_sweep --nodes 3 --jobs "$jobs" &&
    $bin/alloc_sweep --stride 7 && $bin/alloc_sweep --nodes 3 --stride 31
}
# The copy of the sources that has the planted bugs, and each of them until a seed catches it.
planted_bugs() { catch_planted_bugs 100; }
catch_planted_bugs() {
  python3 tests/sim/plant.py --jobs "$jobs" &&
    build/mutants/bin/kvsim --mutants --jobs "$jobs" --stretch "$1" &&
    python3 -B tests/sim/shrink_test.py build/mutants/bin/kvsim
}
stretched_bugs() { catch_planted_bugs 300; }
stress_bugs() {
  python3 tests/sim/plant.py --jobs "$jobs" --target kvstress || return
  stress_finds split-key-not-repaired && stress_finds spare-name-reused &&
    stress_finds manifest-never-compacted --seed 16 --seconds 1 &&
    stress_finds scrub-count-stalls --seed 12 --seconds 1 &&
    stress_finds lagging-member-keeps-reads --seed 14 --seconds 1 &&
    stress_finds flush-part-not-held --seed 6 --seconds 1 &&
    stress_finds snapshot-sees-later-flush --seed 6 --seconds 1
}
# stress_finds BUG [FLAG...]: with that bug planted, kvstress must report a fault within ten minutes.
stress_finds() {
  local scratch said
  scratch=$(mktemp -d) || return
  said=$(CAIRN_BUG=$1 TMPDIR=$scratch timeout 600 \
    build/mutants/tree/build/release/bin/kvstress --seconds 600 "${@:2}" 2>&1)
  rm -rf "$scratch"
  echo "$said"
  [[ $said == *WRONG:* ]]
}
toy_request() { python3 -B tests/hacking/toy_request.py --jobs "$jobs"; }
# The build compiles several sources at once, which hides a missing include.
alone() {
  compile release all_verify_interface_header_sets &&
    with_huge_pages python3 -B tools/dev/clang_syntax.py build/release "$jobs" --all
}
lint_all() { lint_tree --all; }
asan_build() { build_preset asan; }
# These four take a third of the time, and mostly test the simulator and the lab themselves.
asan_unit() {
  CAIRN_SEEDS_PERCENT=20 run_tests asan -LE "$other_labels" \
    -E '^(kv_sim_run_test|lab_test|kvsim_regressions|kvsim_membership)$'
}
asan_all_seeds() { run_tests asan -LE "$other_labels"; }
asan_process() { run_tests asan -L 'process|foreign'; }
tsan_build() { build_preset tsan; }
# A simulated cluster is one thread: nothing there for ThreadSanitizer.
tsan_unit() { run_tests tsan -LE "$other_labels|simulated"; }
tsan_process() { run_tests tsan -L 'process|foreign' && also_with_etcd_clients tsan etcd-clients; }

# What a fuzzer finds stays in build/fuzz/found, where the next run goes on from it.
fuzz() {
  local corpus name status=0
  build_preset fuzz fuzzers || return
  for corpus in tests/fuzz/corpus/*; do
    name=${corpus##*/}
    mkdir -p "build/fuzz/found/$name"
    echo "fuzzing $name"
    "build/fuzz/bin/fuzz_$name" -max_total_time="${CAIRN_FUZZ_SECONDS:-60}" -verbosity=0 \
      -print_final_stats=1 -artifact_prefix="build/fuzz/found/$name-" "build/fuzz/found/$name" \
      "$corpus" || status=1
  done
  return $status
}

# A process that is killed writes no counts, so the unit tests alone are counted.
coverage() {
  build_preset coverage && find build/coverage -name '*.gcda' -delete || return
  CAIRN_SEEDS_PERCENT=20 run_tests coverage -LE "$other_labels" &&
    gcovr --root . --object-directory build/coverage --json-summary build/coverage/lines.json \
      --gcov-ignore-parse-errors -j "$jobs" build/coverage &&
    python3 -B tools/dev/coverage_table.py build/coverage/lines.json | show
}
