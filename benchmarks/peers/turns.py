"""Compares two Cairn clusters in short turns.

A virtual machine's speed changes by a third from one second to the next, so two runs after each
other say little about a difference of a tenth. Here both sides run at once, but each only in every
other tenth of a second: the nodes and the load generator of the other side are stopped meanwhile.
Both meet the same changes of speed, and neither can leave background work to the other's turn.
"""
import itertools
import os
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass

import loads
from bench import Bench
from result import Row
from servers import Cairn, wait_for

TURN_SECONDS = 0.1  # far below the election timeout


@dataclass
class Side:
    """A cluster, and the arguments of the kvbench that loads it at `door`."""
    cluster: Cairn
    arguments: Sequence[object]
    native: bool = False
    door: Callable[[Cairn, bool], str] = Cairn.leaders_door


def await_first_scrub(clusters: Sequence[Cairn]) -> None:
    """A node scrubs all that it holds two seconds after its start. If one cluster had its keys by
    then and the other did not, only the first would be measured with a scrub under way."""
    for cluster in clusters:
        def has_scrubbed(one: Cairn = cluster) -> bool:
            return all(sum(one.metric(node, "cairn_scrub_passes_total").values())
                       for node in one.processes)

        wait_for(has_scrubbed, 30, f"{cluster.name} has ended its first scrub")


def signal_all(pids: list[int], number: signal.Signals) -> None:
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def take_turns(teams: list[list[int]], generators: list[subprocess.Popen[str]]) -> None:
    """Goes on until both generators have ended, so that each has half of the time throughout."""
    def has_ended(generator: subprocess.Popen[str]) -> bool:
        # It is not reaped here, so its number cannot pass to another process.
        return bool(os.waitid(os.P_PID, generator.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT))

    began = time.monotonic()
    try:
        for turn in itertools.count():
            if all(map(has_ended, generators)):
                return
            signal_all(teams[turn % 2], signal.SIGSTOP)
            signal_all(teams[1 - turn % 2], signal.SIGCONT)
            time.sleep(max(0, began + (turn + 1) * TURN_SECONDS - time.monotonic()))
    finally:
        signal_all(teams[0] + teams[1], signal.SIGCONT)


def loads_in_turns(bench: Bench, sides: list[Side], warmup: str = "1s") -> list[dict[str, float]]:
    doors = [side.door(side.cluster, side.native) for side in sides]
    with ExitStack() as running:
        generators = []
        for side, door in zip(sides, doors):
            generators.append(running.enter_context(loads.start_kvbench(
                door, *side.arguments, "--seed", bench.seed, "--warmup", warmup,
                "--duration", f"{2 * bench.seconds}s")))
            running.callback(generators[-1].kill)
        take_turns([[generator.pid, *side.cluster.pids()]
                    for side, generator in zip(sides, generators)], generators)
        results = [loads.result_of(generator) for generator in generators]
    return results


def rates_in_turns(bench: Bench, sides: list[Side]) -> list[float]:
    """Returns each side's operations for a second of its own turns."""
    bench.wait_quiet()
    return [2 * result["ops_per_second"] for result in loads_in_turns(bench, sides)]


def add_turns(bench: Bench, row: Row, ours: Side, theirs: Side) -> None:
    bench.each_round(row.work, lambda: row.add(*rates_in_turns(bench, [ours, theirs])))
