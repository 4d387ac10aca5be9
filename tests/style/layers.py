"""Who may include whom. Includes run down the house only."""

import re

from sources import Finding

# A folder, and the first words of the includes it may make besides its own.
MAY_INCLUDE = {
    "raft": (),
    "wal": (),
    "net": ("raft/types.h", "raft/message.h", "wal/executor.h", "wal/process.h", "wal/port/",
            "wal/thread_executor.h"),
    "kv": ("raft/", "wal/", "net/", "cairn/kv/"),
    "http": ("cairn/kv/", "cairn/http/", "kv/store/host/store_loop.h", "net/address.h",
             "net/loop/asio_loop.h", "net/stream/connection_host.h", "net/stream/stream.h",
             "net/tls/tls_context.h", "net/tls/tls_session.h", "net/stream/server_port.h",
             "net/stream/strangers.h", "kv/key_value/server_calls.h",
             "net/stream/tally.h", "net/port/socket_types.h", "kv/store/host/io_thread.h",
             "kv/command/types/option_table.h", "kv/command/util/fair_share.h",
             "kv/command/util/plain_text.h", "kv/command/requests/", "wal/process.h", "wal/port/"),
    "tools": ("raft/", "wal/", "net/", "kv/", "http/", "cairn/"),
    "tests": ("raft/", "wal/", "net/", "kv/", "http/", "tools/", "cairn/"),
    "benchmarks": ("raft/", "wal/", "net/", "kv/", "http/", "tools/", "cairn/"),
}

# The subfolders of a folder, lowest first. Each includes only itself and the floors below its own.
# The files directly in the folder put its parts together and stand above them all.
SUBFOLDERS = {
    "kv": (("command", "include"), ("key_value", "cluster"), ("engine",), ("backup",), ("node",),
           ("native_protocol", "offline"), ("store",), ("client", "sim")),
    "kv/command": (("util",), ("codec",), ("types",), ("requests",)),
    "kv/offline": (("backups",), ("restore",), ("recover",)),
    "kv/node": (("two_phase",), ("replica",), ("repair", "watch", "access"), ("limits",),
                ("hosting",), ("service",)),
    "kv/store": (("audit",), ("port",), ("host", "scheduled_backups"), ("saga",)),
    "kv/engine": (("storage",), ("core",), ("history", "leases", "usage", "retries"),
                  ("txn", "access"), ("items", "snapshot", "handover")),
    "kv/engine/storage": (("common",), ("leveldb",), ("tables",), ("values",), ("buffer",),
                          ("garbage",)),
    "kv/node/replica": (("time",), ("rpc",), ("member",), ("routing",), ("read", "snapshot")),
    "net": (("port", "wire"), ("tls",), ("loop",), ("stream",), ("peer",)),
    "kv/node/hosting": (("runtime",), ("disk",), ("peers",), ("replication",),
                        ("backups", "maintenance", "members")),
    "kv/node/service": (("admission",), ("write",), ("revisions",), ("read",),
                        ("settings", "leases"), ("txn", "resharding")),
    "http": (("text",), ("wire",), ("routing",), ("json", "console"), ("handlers",), ("server",),
             ("etcd",)),
    "http/etcd": (("wire",), ("transport",), ("services",)),
    "tools": (("lib", "dev"), ("grpc",), ("transfer", "sim"),
              ("kvd", "kvctl", "bench", "lab", "demos")),
    "tools/bench": (("text",), ("workloads",), ("measure",), ("drivers", "cluster", "verdicts"),
                    ("options", "report")),
    "kv/sim": (("world",), ("faults", "oracles", "report"), ("workloads",), ("operators",),
               ("availability",)),
    "tools/lib": (("port", "text"), ("output", "client", "status"), ("settings",), ("process",)),
}
# Subfolders implement these interfaces, or use their types.
SEEN_BY_SUBFOLDERS = ("kv/engine/engine.h", "net/address.h", "net/clock.h")

# etcd's messages are shared with the tools, and know nothing of the store or of the server.
ETCD_WIRE_MAY_INCLUDE = ("http/etcd/wire/", "http/text/")

# The consensus core is pure: no clock, thread, chance, file or socket can reach it.
CORE_NEVER = (
    "thread", "mutex", "shared_mutex", "condition_variable", "future", "chrono", "ctime", "random",
    "fstream", "iostream", "filesystem", "cstdio", "boost/asio", "boost/beast", "boost/thread",
    "capnp", "kj", "leveldb", "unistd.h", "fcntl.h", "time.h", "sys/",
)  # fmt: skip

# What an embedding program must not need in order to include a public header.
PUBLIC_NEVER = ("capnp", "kj/", "leveldb", "xxhash", "boost/json", "boost/beast")
PUBLIC_ASIO = ("kv/include/cairn/kv/async.h", "kv/include/cairn/kv/initiate.h",
               "kv/include/cairn/kv/pending_call.h")

# The first is not portable, and no check of ours may depend on NDEBUG.
NOWHERE = ("bits/stdc++.h", "cassert", "assert.h")

_INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*([<"])([^>"]+)[>"]', re.M)


def _begins(name, prefixes):
    return any(name == p or name.startswith(p if p.endswith("/") else p + "/") for p in prefixes)


def _kv_refusal(path, name):
    if name == "kv/node/hosting/node_parts.h" and path.count("/") > 3:
        return "a part of the node must not see all parts: pass it those that it needs"
    if name == "kv/engine/engine.h" and path.startswith("kv/engine/storage/"):
        return f'kv/engine/storage/ must not include "{name}", which is not below it'
    return None


def _subfolder_refusal(path, name):
    for folder, floors in SUBFOLDERS.items():
        if not (_begins(path, (folder,)) and _begins(name, (folder,))):
            continue
        floor = {sub: number for number, subs in enumerate(floors) for sub in subs}
        own, *below = path.removeprefix(folder + "/").split("/")
        other = name.removeprefix(folder + "/").split("/")[0]
        if not below or own == other or f"{folder}/{other}" in SEEN_BY_SUBFOLDERS:
            continue
        if own not in floor:
            return f"{folder}/{own}/ needs a place in SUBFOLDERS of tests/style/layers.py"
        if floor.get(other, len(floors)) >= floor[own]:
            return f'{folder}/{own}/ must not include "{name}", which is not below it'
    return None


def _refusal(source, quote, name):
    folder = source.folder
    if name in NOWHERE:
        return f"<{name}> is not used in this project"
    if folder == "raft" and _begins(name, CORE_NEVER):
        return f"raft/ is pure: it must not include <{name}>"
    if "/include/" in source.path:
        if _begins(name, PUBLIC_NEVER):
            return f"a public header must not include <{name}>"
        if _begins(name, ("boost/asio",)) and source.path not in PUBLIC_ASIO:
            return f"a public header must not include <{name}>: nobody else pays for Asio"
        if quote == '"' and not name.startswith("cairn/"):
            return f'a public header must not include "{name}", which is not installed'
    if quote == '"' or name.startswith("cairn/"):
        if not name.startswith((folder + "/", *MAY_INCLUDE[folder])):
            return f'{folder}/ must not include "{name}"'
        if source.path.startswith("http/etcd/wire/") and not name.startswith(ETCD_WIRE_MAY_INCLUDE):
            return f'http/etcd/wire/ must not include "{name}"'
    in_kv = folder == "kv" and name.startswith("kv/")
    return (in_kv and _kv_refusal(source.path, name)) or _subfolder_refusal(source.path, name)


def check_layers(source):
    if not source.is_cpp or source.path.startswith(("tests/embed/", "tools/examples/")):
        return
    for match in _INCLUDE.finditer(source.text):
        refusal = _refusal(source, match.group(1), match.group(2))
        if refusal:
            yield Finding(source, source.line_of(match.start()), refusal)
