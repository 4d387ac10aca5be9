"""tools/bench-peers: measures, and tells it as a table, as JSON and as a picture."""
import argparse
import json
import os
import shutil
import signal
import sys
import time

import page
import publish
from bench import Bench
from coordination import BASELINE
from machine import environment
from result import Results
from sections import FULL, PUBLISHED, QUICK
from servers import build_digest

README, FRONT_PAGE = "benchmarks/README.md", "README.md"
EPILOG = """environment:
  CAIRN_BIN            a directory with Cairn's programs; then they are not built
  CAIRN_BASELINE       a directory with another build's kvd, for the section baseline
  CAIRN_PEER_PROGRAMS  where the other stores are kept (default build/peer-programs)
  CAIRN_ETCD_SUITE     the Debian suite that etcd is unpacked from (default trixie)

example: tools/bench-peers --only puts,gets --seconds 3"""


def options():
    parser = argparse.ArgumentParser(
        prog="tools/bench-peers", formatter_class=argparse.RawDescriptionHelpFormatter,
        description="Cairn beside other stores on this machine, in turn.\n"
        f"By default it measures the rows of {README}, in about 35 minutes.", epilog=EPILOG)
    size = parser.add_mutually_exclusive_group()
    size.add_argument("--quick", action="store_true", help="the main rows, under 10 minutes")
    size.add_argument("--full", action="store_true", help="all rows, several hours")
    size.add_argument("--only", metavar="NAMES", help="these sections alone, comma-separated")
    parser.add_argument("--rounds", type=int, default=publish.ROUNDS_MIN,
                        help="rounds of each row (default %(default)s)")
    parser.add_argument("--seconds", type=int, default=publish.SECONDS_MIN,
                        help="of each side in a round (default %(default)s)")
    parser.add_argument("--patience", type=float, metavar="SECONDS",
                        help="longest wait for a quiet machine before a run (default 30)")
    parser.add_argument("--add", action="store_true",
                        help="to the results that are there: only these sections are replaced")
    parser.add_argument("--try", dest="trial", action="store_true",
                        help="one round of a second over a hundredth of the keys: does it run?")
    parser.add_argument("--out", default="build/bench-peers", help="where results go")
    parser.add_argument("--list", action="store_true", help="print the sections' names and end")
    # tools/bench-peers asks which sections would run, so that it provides only what they need.
    parser.add_argument("--selected", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--readme", action="store_true",
                        help=f"measure nothing: put the results into {README} and {FRONT_PAGE}")
    return parser.parse_args()


def refuse(text):
    print(f"error: {text}", file=sys.stderr)
    return 2


def main():
    asked = options()
    if asked.list:
        print("\n".join(FULL))
        return 0
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))  # servers end first
    names = (asked.only.split(",") if asked.only else FULL if asked.full
             else QUICK if asked.quick else PUBLISHED)
    if not asked.only and not BASELINE:
        names = [name for name in names if not name.endswith("baseline")]
    for name in names:
        if name not in FULL:
            return refuse(f"no section is named {name}; see --list")
    if min(asked.rounds, asked.seconds) < 1:
        return refuse("--rounds and --seconds must be at least 1")
    if asked.selected:
        print("\n".join(names))
        return 0
    if asked.trial:
        asked.rounds, asked.seconds = 1, 1
    path, earlier = os.path.join(asked.out, "peers.json"), None
    if asked.readme or asked.add:
        try:
            earlier = Results.read(path)
        except (OSError, ValueError, KeyError) as why:
            return refuse(f"{path} has no results of this version ({why}); run tools/bench-peers")
    elif os.path.exists(path):
        os.replace(path, path + ".old")  # A forgotten --add loses nothing.
    if asked.readme:
        return into_readme(earlier, [name for name in names if name in PUBLISHED])
    return measure(asked, {name: FULL[name] for name in names}, earlier)


def measure(asked, sections, earlier):
    began = time.monotonic()

    def say(what):
        print(f"[{time.monotonic() - began:5.0f} s] {what}", file=sys.stderr, flush=True)

    data = os.path.join(asked.out, "data")
    os.makedirs(data, exist_ok=True)
    results = Results(environment(data))
    if earlier and (changed := results.differences(earlier)):
        return refuse(f"the earlier results had another {', '.join(changed)}; leave out --add")
    if earlier:
        results.go_on_from(earlier, build_digest())
    bench = Bench(data, asked.rounds, asked.seconds, results, say,
                  lambda: write(asked.out, results), 0.01 if asked.trial else 1)
    if asked.patience is not None:
        bench.patience = asked.patience
    lost = []
    try:
        for number, (name, section) in enumerate(sections.items(), 1):
            say(f"section {number} of {len(sections)}: {name}")
            if not bench.measure(name, section.run):
                lost.append(name)
            for row in results.measured():
                if row.section == name:
                    say("  " + " | ".join(page.cells(row)))
            if name in PUBLISHED and (why := publish.objection(results, name)):
                say(f"  not fit for {README}: {why}")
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
    save(os.path.join(out, "peers.json"), json.dumps(results.as_json(), indent=1))
    if results.measured():
        save(os.path.join(out, "peers.md"), page.markdown(results))
        save(os.path.join(out, "peers.svg"), page.svg(results))


def save(path, text):
    """An interruption leaves the old file or the new one."""
    with open(path + ".new", "w") as file:
        file.write(text)
    os.replace(path + ".new", path)


def into_readme(results, names):
    if not names:
        return refuse(f"{README} has only the sections {','.join(PUBLISHED)}")
    try:
        with open(README) as tables, open(FRONT_PAGE) as front:
            pages = {README: publish.with_results(tables.read(), results, names),
                     FRONT_PAGE: publish.with_headlines(front.read(), results, names)}
    except ValueError as why:
        return refuse(f"the pages are left as they are: {why}")
    for path, text in pages.items():
        save(path, text)
    print(f"written: {', '.join(pages)}", file=sys.stderr)
    return 0


if __name__ == "__main__":
    sys.exit(main())
