# shellcheck shell=bash
# The part of the quickstart that runs three nodes, both in a clone and in the tarball. The script
# that sources it defines usage(), and names the folders of the programs, of the data that each
# start erases, and of those that --keep keeps.
: "${bin:?}" "${data:?}" "${kept_data:?}"

cluster=1=127.0.0.1:9001,2=127.0.0.1:9002,3=127.0.0.1:9003
nodes=(1 2 3)
etcd_ports=([1]=2379 [2]=22379 [3]=32379)
pids=()
export no_proxy=127.0.0.1 NO_PROXY=127.0.0.1

say() { printf '\n== %s\n' "$*"; }
fail() {
  printf 'error: %s\n' "$*" >&2
  exit 1
}

# Ends the nodes that this script started, and no other process.
stop_nodes() {
  local pid
  if [ "${#pids[@]}" -eq 0 ]; then return; fi
  kill -TERM "${pids[@]}" 2>/dev/null
  for pid in "${pids[@]}"; do
    wait "$pid" || stopped_badly=true
  done
  pids=()
}

say_what_is_kept() {
  if $keep; then
    echo "The data are kept in $PWD/$data for the next start with --keep."
  else
    echo "Each start is fresh, and erases the keys of the last one. To keep yours, start with --keep."
  fi
}

finish() {
  stop_nodes
  if $served; then
    say "The nodes have stopped"
    say_what_is_kept
  fi
}
resumes=false
served=false
stopped_badly=false
interrupted=false
trap finish EXIT
trap 'interrupted=true; exit 130' INT
trap 'exit 143' TERM HUP

check_ports() {
  local port ports=({7,8,9}00{1,2,3})
  if $etcd; then ports+=("${etcd_ports[@]}"); fi
  for port in "${ports[@]}"; do
    if (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; then
      fail "port $port is in use on 127.0.0.1; stop what listens there (perhaps another quickstart) and try again"
    fi
  done
}

# A shell may export the settings of a real cluster. These nodes take only those that tune them.
drop_deployment_variables() {
  unset NOTIFY_SOCKET CAIRN_{CONFIG,ID,DATA_DIR,FALLBACK_DATA_DIR,CREATE_IF_MISSING,HTTP,CLIENT} \
    CAIRN_{ETCD,ETCD_ADVERTISE,PEER,CLUSTER,ZONE,INSECURE,REQUIRE_CLIENT_CERT,EXEMPT_ADDRESSES} \
    CAIRN_{ADMIN_TOKEN_TO,DRAIN_TIME,TRACE_SAMPLE,ENDPOINTS,TOKEN,TOKEN_FILE,CA,CERT,CERT_KEY} \
    "${!CAIRN_LEADER_@}" "${!CAIRN_TLS_@}" "${!CAIRN_PEER_TLS_@}" "${!CAIRN_ALLOW_@}" \
    "${!CAIRN_OTLP_@}" "${!CAIRN_AUDIT_@}" "${!CAIRN_BACKUP_@}"
}

# The number is stored before any node runs, because a later start founds the cluster if this one
# is interrupted.
choose_partitions() {
  local count=8
  if $etcd; then count=1; fi
  { mkdir -p "$data" && echo "$count" >"$data/first-partitions"; } ||
    fail "the nodes need a folder that they may write to"
}

# start_nodes true|false: with or without the etcd API.
start_nodes() {
  local id flags
  drop_deployment_variables
  for id in "${nodes[@]}"; do
    flags=(--cluster "$cluster")
    if $1; then
      flags+=(--etcd "127.0.0.1:${etcd_ports[id]}")
    else
      flags+=(--partitions "$(<"$data/first-partitions")")
    fi
    # A session of its own: Ctrl-C reaches this script alone, which then stops the nodes in order.
    setsid "$bin/kvd" --id "$id" --data-dir "$data/node$id" --http "127.0.0.1:800$id" \
      --client "127.0.0.1:700$id" --peer "127.0.0.1:900$id" "${flags[@]}" \
      >>"$data/node$id.log" 2>&1 </dev/null &
    pids+=($!)
    echo "node $id: http://127.0.0.1:800$id  (log $PWD/$data/node$id.log)"
  done
}

wait_ready() {
  local id deadline=$((SECONDS + 30))
  for id in "${nodes[@]}"; do
    until curl -fs -m 2 -o /dev/null "http://127.0.0.1:800$id/readyz"; do
      if ! kill -0 "${pids[id - 1]}" 2>/dev/null; then
        tail -n 20 "$data/node$id.log" >&2
        fail "node $id ended before it was ready; its log is $PWD/$data/node$id.log"
      fi
      if [ "$SECONDS" -ge "$deadline" ]; then
        curl -s -m 2 "http://127.0.0.1:800$id/readyz" >&2
        tail -n 20 "$data/node$id.log" >&2
        fail "node $id was not ready within 30 s; its log is $PWD/$data/node$id.log"
      fi
      sleep 0.1
    done
  done
}

# Prints a curl command and its answer, and fails unless the status is 2xx.
show() {
  local answer
  printf '$ curl'
  printf ' %q' "$@"
  printf '\n'
  if ! answer=$(curl -sS -m 10 --fail-with-body "$@" 2>&1); then
    fail "the request failed: $answer"
  fi
  printf '%s\n' "$answer"
}

# Reads a key by a node and fails unless it is the value.
expect_value() {
  local node=$1 key=$2 value=$3 got
  printf '$ curl http://127.0.0.1:800%s/v1/kv/%s?raw\n' "$node" "$key"
  if ! got=$(curl -sS -m 10 --fail-with-body "http://127.0.0.1:800$node/v1/kv/$key?raw" 2>&1); then
    fail "reading $key through node $node failed: $got"
  fi
  printf '%s\n' "$got"
  if [ "$got" != "$value" ]; then
    fail "node $node answered '$got' for $key, where '$value' was written"
  fi
}

write_and_read() {
  local id reader
  say "A write through each node"
  for id in "${nodes[@]}"; do
    show -X PUT -d "written by node $id" "http://127.0.0.1:800$id/v1/kv/hello/$id"
  done
  say "Each value, read through each node"
  for reader in "${nodes[@]}"; do
    for id in "${nodes[@]}"; do
      expect_value "$reader" "hello/$id" "written by node $id"
    done
  done
  show "http://127.0.0.1:8002/v1/kv/hello/1"
  show "http://127.0.0.1:8003/v1/kv?prefix=hello/"
}

# The user may have changed the keys of the first start, so they are not written again.
read_kept_data() {
  local id
  say "The number of kept keys, read through each node"
  for id in "${nodes[@]}"; do
    show "http://127.0.0.1:800$id/v1/kv?count_only"
  done
}

read_through_etcd() {
  local port
  say "The key hello/1, read through the etcd API of each node"
  for port in "${etcd_ports[@]}"; do
    show -d '{"key":"aGVsbG8vMQ=="}' "http://127.0.0.1:$port/v3/kv/range"
  done
}

# Only running nodes know how many partitions there are, since kvctl can change that. If they do
# not tell it without a token, kvd itself refuses --etcd.
refuse_several_partitions() {
  local count
  start_nodes false >/dev/null
  wait_ready
  count=$(curl -s -m 10 http://127.0.0.1:8001/v1/cluster | grep -o '"wanted":' | wc -l)
  stop_nodes
  if [ "$count" -gt 1 ]; then
    fail "the kept data have $count partitions, and the etcd API needs one. Leave out --etcd or" \
      "--keep, or move $PWD/$data aside"
  fi
}

needs_token() {
  [ "$(curl -s -m 10 -o /dev/null -w '%{http_code}' http://127.0.0.1:8001/v1/cluster)" = 401 ]
}

describe_options() {
  cat <<HELP

  --keep   keeps the data in $kept_data, which no start erases. Without it, each
           start is fresh, and erases $data
  --etcd   also serves the etcd API (ports ${etcd_ports[*]}), with one partition instead of eight
  --exit   stops the nodes at the end; the exit status says whether all of it worked
HELP
}

read_options() {
  local option
  exit_at_end=false keep=false etcd=false
  for option in "$@"; do
    case $option in
      '') ;;
      --exit) exit_at_end=true ;;
      --keep) keep=true ;;
      --etcd) etcd=true ;;
      -h | --help) usage; describe_options; exit 0 ;;
      *) echo "error: unknown option '$option'; see $0 --help" >&2; exit 2 ;;
    esac
  done
  if $keep; then data=$kept_data; fi
}

start_and_try_nodes() {
  check_ports
  say "Three nodes"
  say_what_is_kept
  if ! $keep; then rm -rf "$data"; fi
  if [ -s "$data/first-partitions" ]; then resumes=true; else choose_partitions; fi
  if $resumes && $etcd; then refuse_several_partitions; fi
  start_nodes "$etcd"
  wait_ready
  served=true
  if needs_token; then
    say "Access control is on, so requests need your token"
    return
  fi
  if $resumes; then read_kept_data; else write_and_read; fi
  if $etcd; then read_through_etcd; fi
  curl -fsS -m 10 -o /dev/null http://127.0.0.1:8001/ui/ || fail "node 1 does not serve the console"
  printf '\nReading from all nodes - SUCCESS\n'
}

run_until_stopped() {
  if $exit_at_end; then
    stop_nodes
    if $stopped_badly; then fail "a node did not stop cleanly; the logs are in $PWD/$data"; fi
    exit 0
  fi
  say "The console: http://127.0.0.1:8001/ui/"
  if $etcd; then say "The etcd API:$(printf ' 127.0.0.1:%s' "${etcd_ports[@]}")"; fi
  say "The nodes run until Ctrl-C. Try: $(printf %q "$PWD/$bin/kvctl") --endpoints http://127.0.0.1:8001 cluster"
  wait -n "${pids[@]}"
  if $interrupted; then exit 130; fi
  fail "a node ended by itself; the logs are in $PWD/$data"
}
