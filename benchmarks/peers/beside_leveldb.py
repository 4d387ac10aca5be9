"""One embedded node beside LevelDB. embedded_bench measures both, and lets them take turns."""
import json
import os
import subprocess

from bench import Bench
from machine import Failed
from servers import BIN

UNITS = {"items/s": ("1/s", 1.0), "bytes": ("MB", 1e6)}


def compare(bench: Bench, sections: str, titles: dict[str, str], keys: int = 200_000) -> None:
    """Adds the rows of embedded_bench whose ids are the keys of `titles`."""
    path = os.path.join(bench.base, "embedded.json")
    ran = subprocess.run(
        [os.path.join(BIN, "embedded_bench"), "--stores", "cairn", "--sections", sections,
         "--rows", ",".join(titles), "--keys", str(bench.keys(keys)), "--rounds", str(bench.rounds),
         "--slice-ms", str(1000 * bench.seconds), "--json", path],
        env={**os.environ, "TMPDIR": os.path.abspath(bench.base)}, capture_output=True, text=True,
        check=False)
    if ran.returncode:
        raise Failed(f"embedded_bench ended with {ran.returncode}: {ran.stderr[:400]}")
    with open(path) as file:
        found = {row["id"]: row for row in json.load(file)["rows"]}
    for name, title in titles.items():
        unit, divisor = UNITS[found[name]["unit"]]
        row = bench.row(title, unit, "LevelDB", lower=unit == "MB")
        stores = found[name]["stores"]
        for ours, theirs in zip(stores["cairn"]["rounds"], stores["leveldb"]["rounds"]):
            row.add(ours / divisor, theirs / divisor)


def reads(bench: Bench) -> None:
    compare(bench, "gets,scans,sizes", {"directory_bytes": "disk space", "get_1": "gets",
                                        "scan_iterator": "items scanned by an iterator"})


def puts(bench: Bench) -> None:
    compare(bench, "puts", {"put_1": "durable puts",
                            "put_caller_syncs": "durable puts with `caller_syncs`",
                            "put_8": "durable puts, 8 threads",
                            "put_synced_later": "puts that are synced later"})


def batches(bench: Bench) -> None:
    compare(bench, "batches", {"batches_shuffled": "shuffled batches",
                               "batches_in_order": "ordered batches"})


def long_batches(bench: Bench) -> None:
    """A load of this size lasts until tables have to be merged."""
    keys = 1_500_000
    compare(bench, "batches", {"batches_in_order": f"ordered batches, {bench.keys(keys):,} keys"},
            keys)
