#!/usr/bin/env python3
"""The flags, verbs, routes, header fields, JSON, events and metrics of the releases still exist,
and so do the public names of the Python client.

interface.txt has a line for each topic, with the facts that the released programs showed about it.
A build may show more, and never less. At a release, --record adds what this build shows.
"""

import inspect
import json
import os
import pathlib
import re
import subprocess
import sys
import urllib.request
from collections.abc import Iterator

HERE = pathlib.Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "process"), str(HERE.parents[1] / "tools/clients/python/src")]

import cairn  # noqa: E402
import certificates  # noqa: E402
from cluster import BIN, Answer, Cluster, Node, free_ports, wait_until  # noqa: E402

RECORD = HERE / "interface.txt"
WITH_ETCD = "CAIRN_WITHOUT_ETCD" not in os.environ
Topics = Iterator[tuple[str, set[str]]]

# Each request is its method, its target and header fields, and its body.
REQUESTS = (
    ("PUT /v1/kv/a If-None-Match:*", "1"),
    ("PUT /v1/kv/a?prev Idempotency-Key:k", "2"),
    ("PUT /v1/kv/a?prev=true Idempotency-Key:k", "2"),
    ('PUT /v1/kv/a If-Match:"1"', "3"),
    ("PUT /v1/kv/b%FF", "\xff"),
    ("GET /v1/kv/b%FF?consistency=lease", None),
    ("GET /v1/kv/a?consistency=linearizable Cairn-Min-Revision:1", None),
    ("GET /v1/kv/a?raw&consistency=eventual", None),
    ("GET /v1/kv/a If-None-Match:*", None),
    ("HEAD /v1/kv/a", None),
    ("OPTIONS /v1/kv/a", None),
    ("GET /v1/kv?prefix=&limit=1", None),
    ("GET /v1/kv?start=a&end=c&reverse&keys_only", None),
    ("GET /v1/kv?count_only", None),
    ("DELETE /v1/kv/a?prev", None),
    ("DELETE /v1/kv?prefix=b&limit=5", None),
    ("GET /v1/kv/absent", None),
    ("POST /v1/cluster/nodes", '{"replicas":5,"dry_run":true}'),
    ("POST /v1/cluster/nodes/9/promote", None),
    ("POST /v1/cluster/partitions/0/leader", '{"to":9}'),
    ("POST /v1/cluster/partitions/0/diff", '{"node":1}'),
    ("POST /v1/cluster/partitions/0/heal", '{"node":1}'),
    *((f"GET {path}", None) for path in ("/v1/cluster", "/v1/ring/a", "/v1/node", "/v1/backup",
                                         "/v1/node/log-level", "/health", "/livez", "/readyz")),
    ("PUT /v1/node/log-level", '{"level":"warning"}'),
    ("POST /v1/node/drain", '{"seconds":600}'),
    ("DELETE /v1/node/drain", None),
)
TRANSACTION = {
    "if": [{"key": "t/a", "exists": False}, {"prefix": "t/", "count": {"lt": 5}},
           {"key": "t/a", "value": {"ne": "x"}, "version": 0, "mod_revision": {"ge": 0}}],
    "then": [{"put": "t/a", "value": "1", "ttl": 60}, {"add": "t/n", "by": 2}, {"get": "t/a"},
             {"list": "t/", "limit": 1}, {"delete": "t/b"}, {"delete_prefix": "u/"}],
    "else": [{"get": "t/absent"}, {"put_base64": "dC9h", "value_base64": "/w==", "prev": True}],
}
# From 3cf798d on. $NAME stands for that member of the latest answer that had one.
LATER_REQUESTS = (
    ("PUT /v1/history", '{"window":"10m","bytes_max":1000000}'),
    ("GET /v1/history", None),
    ("POST /v1/txn Idempotency-Key:t", json.dumps(TRANSACTION)),
    ("GET /v1/kv/t/n?revision=$revision", None),
    ("POST /v1/txn", json.dumps(TRANSACTION)),
    ("POST /v1/txn?explain", '{"then":[{"add":"t/a","by":1}]}'),
    ("GET /v1/kv/t/n?revision=1", None),
    ("GET /v1/kv?prefix=t/&at=-0s", None),
    ("GET /v1/kv/t/n?consistency=bounded&max_age=1s&explain", None),
    ("GET /v1/kv/t/n?consistency=causal Cairn-Min-Revision:1", None),
    ("GET /v1/kv/t/n?wait=1 If-None-Match:\"1\"", None),
    ("GET /v1/usage?prefix=&limit=5", None),
    ("POST /v1/leases", '{"ttl":60,"near":"t/a"}'),
    ("PUT /v1/kv/leased?lease=$id", "1"),
    ("GET /v1/kv/leased", None),
    ("PUT /v1/kv/passing?ttl=60", "1"),
    *((f"{method} /v1/leases/$id", None) for method in ("PUT", "GET", "DELETE")),
    ("GET /v1/leases/$id?explain", None),
    ("PUT /v1/locks/job?ttl=60&wait=1", "me"),
    ("PUT /v1/locks/job", "another"),
    ("GET /v1/locks/job", None),
    ("PUT /v1/locks/job?token=$token", None),
    ("PUT /v1/kv/fenced If-Fence:job=$token", "1"),
    ("PUT /v1/kv/fenced If-Fence:job=1", "1"),
    ("DELETE /v1/locks/job?token=$token", None),
    ("PUT /v1/quotas?prefix=q/", '{"keys_max":0,"bytes_max":100}'),
    ("PUT /v1/kv/q/a", "1"),
    ("GET /v1/quotas", None),
    ("DELETE /v1/quotas?prefix=q/", None),
    ("POST /v1/node/compact", None),
    ("HEAD /v1/debug/slow", None),
    ("GET /v1/auth/status", None),
    ("POST /v1/auth/init", '{"ttl":"1h"}'),
    ("GET /v1/kv/without-a-token", None),
    *((f"{request} Authorization:$admin", body) for request, body in (
        ("PUT /v1/auth/roles/web", '{"grants":[{"prefix":"web/","rights":["read"]}]}'),
        ("POST /v1/auth/roles/web", '{"add":[{"prefix":"w/","rights":["write","lease"]}]}'),
        ("PUT /v1/auth/users/ann", '{"roles":["web"]}'),
        ("POST /v1/auth/users/ann", '{"remove":["web"]}'),
        ("POST /v1/auth/tokens", '{"user":"ann","ttl":"12h","note":"n"}'),
        *((f"GET /v1/auth/{name}", None)
          for name in ("whoami", "users", "users/ann", "roles", "roles/web", "tokens?user=ann")))),
    ("GET /v1/kv/forbidden Authorization:$ann", None),
    *((f"{request} Authorization:$admin", None) for request in (
        "DELETE /v1/auth/tokens/$token_id", "DELETE /v1/auth/users/ann",
        "DELETE /v1/auth/roles/web", "POST /v1/auth/disable")),
)
# From 7eaad2bf on.
THIRD_REQUESTS = (
    ("POST /v1/txn?explain=true", json.dumps({"if": [{"key": "t/n", "value": {"ge": 1}}],
                                              "then": [{"add": "t/n", "by": 1, "ttl": 60}]})),
    ("GET /v1/kv/t/n traceparent:00-" + "1" * 32 + "-" + "2" * 16 + "-01", None),
    ("POST /v1/leases?explain", '{"ttl":60}'),
    ("GET /v1/leases?limit=5", None),
    ("PUT /v1/locks/listed?ttl=60", "me"),
    ("GET /v1/locks?prefix=l&limit=5", None),
    ("POST /v1/config", '{"set":[{"name":"slow_request","value":"2s"}]}'),
    ("GET /v1/config", None),
    ("POST /v1/config?explain", '{"unset":["slow_request"]}'),
    ("GET /v1/config/history", None),
    ("POST /v1/config/rollback", '{"version":1}'),
    ("POST /v1/cluster/partitions", '{"count":2,"dry_run":true}'),
    ("POST /v1/cluster/nodes?explain", '{"zones":[{"id":1,"zone":"east"}],"dry_run":true}'),
    ("GET /v1/backup?compress", None),
)
# From 63f4cf4a on.
FOURTH_REQUESTS = (
    *((f"{request} Cairn-Min-Revision:1", body) for request, body in (
        ("PUT /v1/kv/ordered", "1"),
        ("DELETE /v1/kv/ordered", None),
        ("DELETE /v1/kv?prefix=ordered", None),
        ("POST /v1/txn", '{"then":[{"put":"ordered","value":"1"}]}'),
        ("POST /v1/leases", '{"ttl":60}'),
        ("PUT /v1/locks/ordered?ttl=60", "me"))),
    ("POST /v1/config?explain=true", json.dumps({"set": [
        {"name": "replace_after", "value": "off"}, {"name": "leader_node", "value": "1"}]})),
    ("POST /v1/config?explain=false",
     '{"set":[{"name":"leader_zone","value":"east"}],"unset":["leader_node"]}'),
    ("POST /v1/cluster/partitions?explain", '{"count":4096,"dry_run":true}'),
    ("GET /leaderz", None),
)
# From 4f4d1fe0 on.
FIFTH_REQUESTS = (
    *((f"PUT /v1/kv/log/{number}", "1") for number in (1, 2, 3)),
    ("POST /v1/txn Idempotency-Key:bounds", json.dumps({"then": [
        {"list": "log/", "start": "log/2", "end": "log/3"},
        {"list": "log/", "start_base64": "bG9nLzI=", "end_base64": "bG9nLzM="}]})),
    ("DELETE /v1/kv?prefix=log/&start=log/2&end=log/3", None),
    ("DELETE /v1/kv?prefix=log/&end=outside", None),
)
# From fa13db68 on.
SIXTH_REQUESTS = (
    ("POST /v1/txn Idempotency-Key:keep",
     '{"then":[{"add":"hits","by":1,"ttl":60,"keep_ttl":true}]}'),
    ("POST /v1/leases Idempotency-Key:long", '{"ttl":31536000}'),
    ("GET /v1/kv?prefix=log/&start=log/1&end=log/3", None),
)
# From 02a2d591 on.
SEVENTH_REQUESTS = (
    ("PUT /v1/kv/tree/folder/key", "1"),
    ("GET /v1/kv?prefix=tree/&delimiter=/", None),
)
# From b518b176 on.
EIGHTH_REQUESTS = (
    ("PUT /v1/kv/slow Cairn-Timeout:30s", "1"),
    ("GET /v1/kv/slow Cairn-Timeout:soon", None),
    ("POST /v1/node/backup", None),  # This node has no schedule; scheduled_backup() has one.
)
# From 3ba00183 on.
TENTH_REQUESTS = (
    ("PUT /v1/kv/passing?keep_ttl=true", "2"),
    ("POST /v1/txn Idempotency-Key:kept",
     '{"then":[{"put":"passing","value":"3","keep_ttl":true}]}'),
    ("DELETE /v1/kv?prefix=&start=z&all=true&limit=5", None),
)


def help_of(command: str) -> str:
    program, *verb = command.split()
    return subprocess.run([pathlib.Path(BIN, program), *verb, "--help"], check=True, text=True,
                          capture_output=True).stdout


def flags() -> Topics:
    """A flag that takes a value ends with =."""
    verbs = re.findall(r"^  ([a-z][a-z-]+) ", help_of("kvctl").split("flags:")[0], re.M)
    verbs.remove("completion")  # It has no flags and no help.
    for command in ("kvd", "kvbench", "kvsim", "kvctl", *(f"kvctl {verb}" for verb in verbs)):
        listed = re.findall(r"^  (--[\w-]+)(?:( [A-Z])|  )", help_of(command), re.M)
        yield command, {"exists", *(flag + ("=" if value else "") for flag, value in listed)}


def versions() -> Topics:
    for program in ("kvd", "kvctl", "kvbench", "kvsim"):
        ran = subprocess.run([pathlib.Path(BIN, program), "--version"], capture_output=True)
        yield f"{program} --version", {f"exits:{ran.returncode}"}


def json_fields(value: object, path: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        if "mod_revision" in value and "ttl" in value:  # What is left of it is seldom whole.
            value = {**value, "ttl": float(value["ttl"])}
        for name, inner in value.items():
            yield from json_fields(inner, f"{path}.{name}".replace(" ", "+"))
    elif isinstance(value, list):
        yield path + "[]"
        for inner in value:
            yield from json_fields(inner, path + "[]")
    elif path == ".code" or value is None:
        yield f"{path}={value or 'null'}"
    elif path in (".remaining", ".peers[].round_trip_ms"):  # Now and then these are whole.
        yield f"{path}:{type(value + 0.5).__name__}"
    else:
        yield f"{path}:{type(value).__name__}"


def remember(members: dict[str, object], answer: dict) -> None:
    members.update(answer)
    if "tokens" in answer and "token" in answer:
        made = answer["tokens"][0]
        members.update({made["user"]: "Bearer " + answer["token"], "token_id": made["id"]})


def routes(node: Node) -> Topics:
    members: dict[str, object] = {}
    for request, body in (*REQUESTS, *LATER_REQUESTS, *THIRD_REQUESTS, *FOURTH_REQUESTS,
                          *FIFTH_REQUESTS, *SIXTH_REQUESTS, *SEVENTH_REQUESTS, *EIGHTH_REQUESTS,
                          *TENTH_REQUESTS):
        method, target, *fields = (re.sub(r"\$(\w+)", lambda name: str(members[name[1]]), word)
                                   for word in request.split())
        answer = node.ask(method, target, body, dict(field.split(":") for field in fields))
        facts = {str(answer.status), *answer.headers} - {"Date", "Content-Length", "Content-Type"}
        if answer.body and "json" in answer.headers["Content-Type"]:
            facts.update(json_fields(answer.json()))
            remember(members, answer.json())
        yield request, facts


def follower_answers(cluster: Cluster) -> Topics:
    def forwarded() -> list[Answer]:
        leader = cluster.leader()
        node = cluster.nodes[leader.id % len(cluster.nodes)]
        answers = [node.put("key", b"value"), node.ask("GET", "/leaderz")]
        is_stable = answers[0].status == 200 and cluster.leader() is leader
        return answers if is_stable else []
    put, probe = wait_until(forwarded, 10, "a follower answers between two elections")
    yield "follower PUT /v1/kv/key", {name for name in put.headers if name.startswith("Cairn-")}
    yield "follower GET /leaderz", {str(probe.status)}


def replaced_node() -> Topics:
    """What a cluster says once it has moved the replicas of a node that stays down."""
    with Cluster(4, ["--partitions", "2", "--replace-after", "1s"]) as cluster:
        node = cluster.nodes[0]
        cluster.nodes[3].kill()

        def statuses() -> list[dict]:
            return [each.ask("GET", "/v1/node").json() for each in cluster.nodes[:3]]

        def is_vacated() -> bool:
            return any(one["state"] == "vacated"
                       for status in statuses() for one in status.get("healing", []))
        wait_until(is_vacated, 20, "node 4 is replaced")
        wait_until(lambda: node.ask("GET", "/v1/cluster").json()["nodes"][3].get("vacated"), 10,
                   "node 1 knows of it")

        def plan() -> dict | None:
            zones = '{"zones":[{"id":1,"zone":"east"},{"id":2,"zone":"EAST"}],"dry_run":true}'
            answer = node.ask("POST", "/v1/cluster/nodes", zones)
            return answer.json() if answer.status == 200 else None
        for request, members, answers in (
                ("GET /v1/node", "healing|peers", statuses()),
                ("GET /v1/cluster", "nodes", [node.ask("GET", "/v1/cluster").json()]),
                ("GET /v1/cluster/health", "", [node.ask("GET", "/v1/cluster/health").json()]),
                ("POST /v1/cluster/nodes", "warnings", [wait_until(plan, 10, "a plan")])):
            yield f"replaced {request}", {field for answer in answers
                                          for field in json_fields(answer)
                                          if re.match(rf"\.({members})", field)}


def scheduled_backup() -> Topics:
    """What a node with a backup schedule says when it is asked for a backup now."""
    cluster = Cluster(size=1)
    cluster.flags = ["--backup-dir", cluster.dir + "/backups", "--backup-changes-every", "1s"]
    with cluster:
        node = cluster.nodes[0]
        wait_until(lambda: "cairn_backup_lag_seconds" in dict(metrics(node)), 10,
                   "the continuous backup has begun")
        answer = node.ask("POST", "/v1/node/backup")
        yield "scheduled POST /v1/node/backup", {str(answer.status), *json_fields(answer.json())}
        yield from (topic for topic in metrics(node) if topic[0].startswith("cairn_backup_"))


def parameters(node: Node) -> Topics:
    """The facts of an operation are the parameters and header fields that it takes."""
    document = node.ask("GET", "/v1/openapi.json").json()
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            names = (one.get("name") or one["$ref"].rpartition("/")[2]
                     for one in operation.get("parameters", []))
            yield f"openapi {method} {path}", {"exists", *names}
    # Some fields appear only during a fault, such as `stalled`.
    yield "openapi NodeView", set(document["components"]["schemas"]["NodeView"]["properties"])


def arguments_of(function: object) -> Iterator[str]:
    """An argument that may be given by its position has that number."""
    for place, argument in enumerate(inspect.signature(function).parameters.values()):
        if argument.kind == argument.POSITIONAL_OR_KEYWORD:
            yield f"{place}:{argument.name}"
        elif argument.kind == argument.KEYWORD_ONLY:
            yield argument.name


def python_client() -> Topics:
    """The facts of a class are its public members and bases; of a method, its arguments."""
    yield "python", set(cairn.__all__)
    for name, kind in inspect.getmembers(cairn, inspect.isclass):
        members = {*getattr(kind, "__dataclass_fields__", ()), *getattr(kind, "_fields", ())}
        for ours in (base for base in kind.__mro__ if base.__module__.startswith("cairn")):
            members.update(vars(ours), getattr(ours, "__annotations__", ()))
        members = {member for member in members if re.match(
            r"[a-z]|__(a?(enter|exit|iter|next)|await|contains|getitem|init|len)__", member)}
        bases = {"is:" + base.__name__ for base in kind.__mro__[1:-1]
                 if base.__name__ in cairn.__all__ or base.__module__ == "builtins"}
        yield f"python {name}", members | bases
        made_by_users = name.endswith("Client") or hasattr(kind, "__match_args__")
        for member in sorted(members):
            function = getattr(kind, member, None)
            if inspect.isfunction(function) and (member[0] != "_" or made_by_users):
                yield f"python {name}.{member}", set(arguments_of(function))


def events(node: Node) -> Topics:
    """The facts of a watch are the fields of its events, up to a delete or a note of progress."""
    node.put("w", b"1"), node.put("w", b"2"), node.ask("DELETE", "/v1/kv/w")
    for target in ("/v1/watch?key=w&after=0&prev", "/v1/watch?prefix=none&filter=put&mode=latest",
                   "/v1/watch?prefix=t/&initial"):
        with urllib.request.urlopen(f"http://{node.host}:{node.http_port}{target}") as stream:
            facts, event = {stream.headers.get_content_type()}, ""
            for line in stream:
                name, _, value = line.decode().strip().partition(": ")
                if name == "event":
                    event = value
                elif name == "data":
                    facts.update(json_fields(json.loads(value), event))
                elif name == "id":
                    facts.add("id")
                elif not name and event in ("delete", "progress"):
                    break
        yield "GET " + target, facts


def guarded_metrics() -> Topics:
    """Those that a node has only with TLS, an audit log, limits, backups, traces and the etcd API.
    """
    certificates.make_good_ones()
    cluster = Cluster(size=1)
    cluster.flags = [
        "--tls-cert", certificates.path("ours/node1.pem"), "--tls-key",
        certificates.path("ours/node1.key"), "--tls-ca", certificates.path("ours/ca.pem"),
        "--audit-log", cluster.dir + "/audit", "--user-requests-per-second", "1000",
        "--backup-dir", cluster.dir + "/backups",
        "--otlp-endpoint", f"http://127.0.0.1:{free_ports(1)[0]}",
        *(["--etcd", f"127.0.0.1:{free_ports(1)[0]}"] if WITH_ETCD else [])]
    node = cluster.nodes[0]

    def page() -> str:
        try:
            with urllib.request.urlopen(f"https://{node.host}:{node.http_port}/metrics",
                                        context=certificates.trusting()) as answer:
                return answer.read().decode()
        except OSError:
            return ""
    try:
        node.start()
        wait_until(lambda: "cairn_disk_free_bytes" in page() and "cairn_backup_age_s" in page(), 10,
                   "the metrics over TLS")
        yield from metrics_in(page())
    finally:
        cluster.__exit__(None, None, None)


def metrics(*nodes: Node) -> Topics:
    return metrics_in("".join(node.ask("GET", "/metrics").body.decode() for node in nodes))


def metrics_in(page: str) -> Topics:
    """The facts of a metric are its type and the names of its labels."""
    for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", page, re.M):
        labels = " ".join(re.findall(rf"^{name}(?:_bucket)?\{{(.*)\}}", page, re.M))
        yield name, {kind, *re.findall(r'(\w+=)"', labels)}


def observe() -> dict[str, set[str]]:
    native = ["--client", f"127.0.0.1:{free_ports(1)[0]}"]
    with Cluster(size=1, flags=native) as alone, Cluster() as three:
        node = alone.nodes[0]
        assert three.nodes[0].put("key", b"value").status == 200
        wait_until(lambda: "cairn_disk_free_bytes" in dict(metrics(node)), 10,
                   "the node has looked at its disk, and shows cairn_disk_free_bytes")
        wait_until(lambda: all(each.metric("cairn_feature_level") >= 10
                               for each in (node, *three.nodes)), 10, "the last release's level")
        return dict([*flags(), *routes(node), *parameters(node), *events(node), *python_client(),
                     *follower_answers(three), *replaced_node(), *guarded_metrics(),
                     *scheduled_backup(), *versions(), *metrics(node, *three.nodes)])


def main() -> int:
    lines = (line.split(" -> ") for line in RECORD.read_text().splitlines())
    released = {topic: set(facts.split()) for topic, facts in lines
                if WITH_ETCD or not topic.startswith("cairn_etcd")}
    shown = observe()
    lost = [f"{topic} has lost {' '.join(sorted(missing))}" for topic, facts in released.items()
            if (missing := facts - shown.get(topic, set()))]
    if "--record" in sys.argv and WITH_ETCD and not lost:
        RECORD.write_text("".join(f"{topic} -> {' '.join(sorted(facts))}\n"
                                  for topic, facts in shown.items()))
    print(*lost, f"Ran {len(released)} tests in {RECORD.name}, {len(lost)} failed", sep="\n")
    return 1 if lost or not released else 0


if __name__ == "__main__":
    sys.exit(main())
