"""One embedded node beside LevelDB, RocksDB and LMDB, which take turns in embedded_bench."""
import json
import os
import subprocess
from collections.abc import Iterable

from bench import Bench
from machine import Failed
from servers import BIN

OTHERS = {"rocksdb": "RocksDB", "lmdb": "LMDB"}
READ_SHARE, WRITE_SHARE, MIX_SHARE = 0.4, 0.6, 0.12  # of --seconds, for one store's turn
MIXES = {"a": "A: half updates", "b": "B: 5 % updates", "c": "C: gets", "d": "D: the latest keys",
         "e": "E: short scans", "f": "F: get and update"}
ADAPTERS = {"adapter": "the adapter alone", "adapter-follower": "at a follower of three"}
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


def add_row(bench: Bench, work: str, found: Rounds, ours: str = "cairn", unit: str = "1/s",
            stores: Iterable[str] = OTHERS, table: str = "") -> None:
    bench.row(work, unit, "LevelDB", lower=unit == "MB", ours=found[ours], theirs=found["leveldb"],
              others={OTHERS[name]: found[name] for name in stores}, table=table)


def add_adapter_rows(bench: Bench, call: str, found: Rounds,
                     adapters: Iterable[str] = ADAPTERS) -> None:
    """The adapter shares its rounds with the other stores, so LevelDB has one figure for a call."""
    for name in adapters:
        add_row(bench, f"{call}, {ADAPTERS[name]}", found, name, stores=[], table="adapter")


def compare(bench: Bench, sections: str, titles: dict[str, str], share: float = WRITE_SHARE,
            keys: int = 200_000) -> None:
    """Adds the rows whose ids are the keys of `titles`."""
    found = measure(bench, sections, titles, share, keys=keys)
    for name, title in titles.items():
        add_row(bench, title, found[name])


def mixes(bench: Bench, keys: int) -> None:
    titles = {f"mix_{mix}_{threads}": f"{title}, {words}" for mix, title in MIXES.items()
              for threads, words in ((1, "1 thread"), (2, "2 threads"))}
    stores, size = ["rocksdb"], f"{bench.keys(keys):,} keys"
    found = measure(bench, "mixes", [*titles, "mix_mean"], MIX_SHARE, stores, keys)
    add_row(bench, f"YCSB's mixes, {size}", found["mix_mean"], stores=stores)
    for name, title in titles.items():
        add_row(bench, f"{size}, {title}", found[name], stores=stores, table="each-mix")


def reads(bench: Bench) -> None:
    found = measure(bench, "gets", ["get_1"], READ_SHARE, [*ADAPTERS, *OTHERS])["get_1"]
    add_row(bench, "gets", found)
    add_adapter_rows(bench, "`Get`", found)
    compare(bench, "scans", {"scan_first": "items of a first scan",
                             "scan_iterator": "items of a repeated scan",
                             "scan_short": "seeks with 20 items each"}, READ_SHARE)


def puts(bench: Bench) -> None:
    found = measure(bench, "puts", ["put_1"],
                    stores=["cairn-caller-syncs", *ADAPTERS, *OTHERS])["put_1"]
    add_row(bench, "durable puts", found)
    add_row(bench, "durable puts with `caller_syncs`", found, "cairn-caller-syncs")
    add_adapter_rows(bench, "`Put` with `sync`", found)
    compare(bench, "puts", {"put_8": "durable puts, 8 threads"})
    later = "put_synced_later"
    found = measure(bench, "puts", [later], stores=["adapter", *OTHERS])[later]
    add_row(bench, "puts that are synced later", found)
    add_adapter_rows(bench, "`Put`", found, ["adapter"])  # A cluster syncs every write.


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
