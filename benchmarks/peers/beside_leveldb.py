"""One embedded node beside LevelDB, RocksDB and LMDB, which take turns in embedded_bench."""
import json
import os
import subprocess
from collections.abc import Iterable

from bench import Bench
from machine import Failed
from servers import BIN

OTHERS = {"rocksdb": "RocksDB", "lmdb": "LMDB"}
READ_SHARE, WRITE_SHARE = 0.4, 0.6  # of --seconds, for one store's turn
Rounds = dict[str, list[float]]  # the figures of one row, by store


def measure(bench: Bench, sections: str, rows: Iterable[str], share: float = WRITE_SHARE,
            stores: Iterable[str] = OTHERS, keys: int = 200_000,
            flags: Iterable[str] = ()) -> dict[str, Rounds]:
    """Returns the rows of embedded_bench with these ids. `stores` join Cairn and the baseline."""
    path = os.path.join(bench.base, "embedded.json")
    ran = subprocess.run(
        [os.path.join(BIN, "embedded_bench"), "--stores", ",".join(["cairn", *stores]),
         "--sections", sections, "--rows", ",".join(rows), "--keys", str(bench.keys(keys)),
         "--rounds", str(bench.rounds), "--slice-ms", str(round(1000 * share * bench.seconds)),
         "--json", path, *flags],
        env={**os.environ, "TMPDIR": os.path.abspath(bench.base)}, capture_output=True, text=True,
        check=False)
    if ran.returncode:
        raise Failed(f"embedded_bench ended with {ran.returncode}: {ran.stderr[:400]}")
    with open(path) as file:
        return {row["id"]: {name: store["rounds"] for name, store in row["stores"].items()}
                for row in json.load(file)["rows"]}


def add_row(bench: Bench, work: str, found: Rounds, ours: str = "cairn", unit: str = "1/s") -> None:
    bench.row(work, unit, "LevelDB", lower=unit == "MB", ours=found[ours], theirs=found["leveldb"],
              others={title: found[name] for name, title in OTHERS.items()})


def compare(bench: Bench, sections: str, titles: dict[str, str], share: float = WRITE_SHARE,
            keys: int = 200_000) -> None:
    """Adds the rows whose ids are the keys of `titles`."""
    found = measure(bench, sections, titles, share, keys=keys)
    for name, title in titles.items():
        add_row(bench, title, found[name])


def reads(bench: Bench) -> None:
    compare(bench, "gets,scans", {"get_1": "gets", "scan_first": "items of a first scan",
                                  "scan_iterator": "items of a repeated scan",
                                  "scan_short": "seeks with 20 items each"}, READ_SHARE)


def puts(bench: Bench) -> None:
    found = measure(bench, "puts", ["put_1"], stores=["cairn-caller-syncs", *OTHERS])["put_1"]
    add_row(bench, "durable puts", found)
    add_row(bench, "durable puts with `caller_syncs`", found, "cairn-caller-syncs")
    compare(bench, "puts", {"put_8": "durable puts, 8 threads",
                            "put_synced_later": "puts that are synced later"})


def batches(bench: Bench) -> None:
    compare(bench, "batches", {"batches_shuffled": "shuffled batches",
                               "batches_in_order": "ordered batches"})


def long_batches(bench: Bench) -> None:
    """A load of this size lasts until tables have to be merged."""
    compare(bench, "batches", {"batches_in_order": "long ordered load"}, keys=1_500_000)


def disk_space(bench: Bench) -> None:
    expired = "cairn-short-window"
    found = measure(bench, "sizes", ["directory_bytes", "event_bytes"], stores=[expired, *OTHERS])
    if left := max(found["event_bytes"][expired]):
        raise Failed(f"{left} bytes of events have not expired")
    sizes = {name: [size / 1e6 for size in rounds]
             for name, rounds in found["directory_bytes"].items()}
    add_row(bench, "disk space", sizes, unit="MB")
    add_row(bench, "disk space once the events have expired", sizes, expired, "MB")


def value_files(bench: Bench) -> None:
    keys = 100_000
    (found,) = measure(bench, "batches", ["batches_shuffled"], stores=[], keys=keys,
                       flags=["--baseline", "cairn-inline", "--value-bytes", "4096"]).values()
    bench.row(f"embedded shuffled batches, {bench.keys(keys):,} JSON values of 4 KiB", "1/s",
              "no value files", ours=found["cairn"], theirs=found["cairn-inline"])
