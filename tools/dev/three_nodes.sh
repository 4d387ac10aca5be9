# shellcheck shell=bash
# The part of the quickstart that runs three nodes, both in a clone and in the tarball. The script
# that sources it defines usage(), and names the folders of the programs and of the data.
: "${bin:?}" "${data:?}"

cluster=1=127.0.0.1:9001,2=127.0.0.1:9002,3=127.0.0.1:9003
nodes=(1 2 3)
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
stopped_badly=false
interrupted=false
trap stop_nodes EXIT
trap 'interrupted=true; exit 130' INT
trap 'exit 143' TERM HUP

check_ports() {
  local port
  for port in 7001 7002 7003 8001 8002 8003 9001 9002 9003; do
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

start_nodes() {
  local id
  drop_deployment_variables
  rm -rf "$data"
  mkdir -p "$data"
  for id in "${nodes[@]}"; do
    # A session of its own: Ctrl-C reaches this script alone, which then stops the nodes in order.
    setsid "$bin/kvd" --id "$id" --data-dir "$data/node$id" --http "127.0.0.1:800$id" \
      --client "127.0.0.1:700$id" --peer "127.0.0.1:900$id" \
      --cluster "$cluster" --partitions 8 \
      >"$data/node$id.log" 2>&1 </dev/null &
    pids+=($!)
    echo "node $id: http://127.0.0.1:800$id  (log $data/node$id.log)"
  done
}

wait_ready() {
  local id deadline=$((SECONDS + 30))
  for id in "${nodes[@]}"; do
    until curl -fs -m 2 -o /dev/null "http://127.0.0.1:800$id/readyz"; do
      if ! kill -0 "${pids[id - 1]}" 2>/dev/null; then
        tail -n 20 "$data/node$id.log" >&2
        fail "node $id ended before it was ready; its log is $data/node$id.log"
      fi
      if [ "$SECONDS" -ge "$deadline" ]; then
        curl -s -m 2 "http://127.0.0.1:800$id/readyz" >&2
        tail -n 20 "$data/node$id.log" >&2
        fail "node $id was not ready within 30 s; its log is $data/node$id.log"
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
  curl -fsS -m 10 -o /dev/null http://127.0.0.1:8001/ui/ || fail "node 1 does not serve the console"
  printf '\nReading from all nodes - SUCCESS\n'
}

read_options() {
  exit_at_end=false
  case "${1-}" in
    '') ;;
    --exit) exit_at_end=true ;;
    -h | --help) usage; exit 0 ;;
    *) echo "error: unknown option '$1'; see $0 --help" >&2; exit 2 ;;
  esac
  if [ "$#" -gt 1 ]; then
    echo "error: one option at most; see $0 --help" >&2
    exit 2
  fi
}

start_and_try_nodes() {
  check_ports
  say "Three nodes"
  start_nodes
  wait_ready
  write_and_read
}

run_until_stopped() {
  if $exit_at_end; then
    stop_nodes
    if $stopped_badly; then fail "a node did not stop cleanly; the logs are in $data"; fi
    exit 0
  fi
  say "The console: http://127.0.0.1:8001/ui/"
  say "The nodes run until Ctrl-C. Try: $bin/kvctl --endpoints http://127.0.0.1:8001 cluster"
  wait -n "${pids[@]}"
  if $interrupted; then exit 130; fi
  fail "a node ended by itself; the logs are in $data"
}
