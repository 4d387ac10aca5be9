"""tools/bench-peers: measures, and tells it as a table, as JSON and as a picture."""
import argparse
import dataclasses
import json
import os
import shutil
import signal
import sys
import time

import page
from against_peers import gets, mixes, one_node, puts
from background import catch_up, compaction
from bench import Bench
from coordination import BASELINE, baseline, history, txn_and_etcd, txn_and_put
from embedded import embedded
from etcd_api import etcd_api
from failover import failover
from growth import growth, many_keys, scans
from machine import environment
from networks import networks
from result import Results
from security import audit_log, handshakes, https, native_tls, peer_tls, rights, stalls
from sharding import sharding_follower, sharding_nodes, sharding_partitions
from size import size_and_start
from spanning import spanning_baseline, spanning_etcd, spanning_txn, spanning_watch
from split import split
from traces import tracing

QUICK = {"puts": puts, "gets": gets, "etcd-api": etcd_api, "one-node": one_node,
         "failover": failover}
FULL = {**QUICK, "embedded": embedded, "mixes": mixes, "growth": growth, "scans": scans,
        "catch-up": catch_up, "compaction": compaction, "size-and-start": size_and_start,
        "many-keys": many_keys, "txn-and-put": txn_and_put, "txn-and-etcd": txn_and_etcd,
        "history": history, "baseline": baseline, "https": https, "native-tls": native_tls,
        "peer-tls": peer_tls, "handshakes": handshakes, "stalls": stalls, "rights": rights,
        "audit-log": audit_log, "spanning-txn": spanning_txn, "spanning-etcd": spanning_etcd,
        "spanning-watch": spanning_watch, "spanning-baseline": spanning_baseline,
        "sharding-partitions": sharding_partitions, "sharding-follower": sharding_follower,
        "sharding-nodes": sharding_nodes, "split": split, "tracing": tracing,
        "networks": networks}
README, PICTURE = "benchmarks/README.md", "docs/images/peers.svg"
# These sections have tables of their own, so that they can be measured without all the rest.
OWN_PICTURES = {"etcd-api": "docs/images/etcd-api.svg", "networks": "docs/images/networks.svg"}


def options():
    parser = argparse.ArgumentParser(
        prog="tools/bench-peers",
        description="Cairn beside etcd and Redis on this machine, in turn.",
        epilog="example: tools/bench-peers --only puts,gets --seconds 8")
    size = parser.add_mutually_exclusive_group()
    size.add_argument("--quick", action="store_true",
                      help="the main rows, under 15 minutes (default)")
    size.add_argument("--full", action="store_true", help="all rows, more than an hour")
    size.add_argument("--only", metavar="NAMES", help="these sections alone, comma-separated")
    parser.add_argument("--rounds", type=int, default=5,
                        help="rounds of each row (default 5; 3 for the slowest rows)")
    parser.add_argument("--seconds", type=int, help="length of a run (default 3; --full 2)")
    parser.add_argument("--patience", type=float, metavar="SECONDS",
                        help="longest wait for a quiet machine before a run (default 30)")
    parser.add_argument("--add", action="store_true",
                        help="to the results that are there: only these sections are replaced")
    parser.add_argument("--try", dest="trial", action="store_true",
                        help="one round of a second over a hundredth of the keys: does it run?")
    parser.add_argument("--out", default="build/bench-peers", help="where results go")
    parser.add_argument("--list", action="store_true", help="print the sections' names and end")
    parser.add_argument("--readme", action="store_true",
                        help=f"measure nothing: put the results into {README}")
    return parser.parse_args()


def refuse(text):
    print(f"error: {text}", file=sys.stderr)
    return 2


def main():
    asked = options()
    if asked.list:
        print("\n".join(FULL))
        return 0
    if asked.readme:
        return into_readme(asked.out)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))  # servers end first
    asked.seconds = asked.seconds or (2 if asked.full else 3)
    names = asked.only.split(",") if asked.only else FULL if asked.full else QUICK
    if not asked.only and not BASELINE:
        names = [name for name in names if not name.endswith("baseline")]
    for name in names:
        if name not in FULL:
            return refuse(f"no section is named {name}; see --list")
    if asked.trial:
        asked.rounds, asked.seconds = 1, 1
    return measure(asked, {name: FULL[name] for name in names})


def measure(asked, sections):
    began = time.monotonic()

    def say(what):
        print(f"[{time.monotonic() - began:5.0f} s] {what}", file=sys.stderr, flush=True)

    data = os.path.join(asked.out, "data")
    os.makedirs(data, exist_ok=True)
    results = Results(environment(data), ["tools/bench-peers " + " ".join(sys.argv[1:])],
                      asked.seconds)
    if asked.add:
        results.go_on_from(Results.read(os.path.join(asked.out, "peers.json")))
    bench = Bench(data, asked.rounds, results, say, lambda: write(asked.out, results),
                  0.01 if asked.trial else 1)
    if asked.patience is not None:
        bench.patience = asked.patience
    lost = []
    try:
        for number, (name, section) in enumerate(sections.items(), 1):
            say(f"section {number} of {len(sections)}: {name}")
            if not bench.measure(name, section):
                lost.append(name)
            for row in results.measured():
                if row.section == name:
                    say(f"  {row.work} against {row.peer}: {row.ratio:.2f}× {page.verdict(row)}")
    finally:
        shutil.rmtree(data, ignore_errors=True)
    if results.measured():
        print(page.markdown(results), end="")
        say(f"written: {asked.out}/peers.md, peers.json, peers.svg")
    if lost:
        print(f"error: not measured to the end: {', '.join(lost)}; once more: tools/bench-peers "
              f"--add --only {','.join(lost)}", file=sys.stderr)
    return 1 if lost else 0


def write(out, results):
    """What is known so far."""
    order = list(FULL)
    results.rows.sort(key=lambda row: order.index(row.section))
    if not results.measured():
        return
    files = {"peers.md": page.markdown(results), "peers.svg": page.svg(results),
             "peers.json": json.dumps(results.as_json(), indent=1)}
    for name, text in files.items():
        with open(os.path.join(out, name), "w") as file:
            file.write(text)


def into_readme(out):
    try:
        results = Results.read(os.path.join(out, "peers.json"))
    except OSError as why:
        return refuse(f"no results yet: {why}")
    for table, path in {"this": PICTURE, **OWN_PICTURES}.items():
        rows = [row for row in results.measured()
                if (row.section if row.section in OWN_PICTURES else "this") == table]
        if rows:
            publish(dataclasses.replace(results, rows=rows), table, path)
    return 0


def publish(results, table, path):
    with open(README) as file:
        document = file.read()
    picture = os.path.relpath(path, os.path.dirname(README))
    text = page.published(results) + f"\n![The same as a picture]({picture})\n"
    document = page.replaced(document, text, table)
    with open(README, "w") as file:
        file.write(document)
    with open(path, "w") as file:
        file.write(page.svg(page.without_aims(results)))
    print(f"written: {README}, {path}", file=sys.stderr)


if __name__ == "__main__":
    sys.exit(main())
