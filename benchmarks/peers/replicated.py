"""Processes that embed a replicated store, and call it from their own threads. Their programs are
in benchmarks/replicated, where driver.h describes the commands."""
import os
import select
import shutil
import subprocess
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from functools import partial
from statistics import geometric_mean
from typing import NamedTuple

from bench import Bench
from machine import Failed
from security import make_certificates
from servers import BIN, Cluster, wait_for

KEYS = 100_000
WRITE_SHARE, READ_SHARE, WARMUP_SHARE = 0.2, 0.08, 0.06  # of --seconds, for one store's turn
TRIES = 3  # of a turn
ANSWER_SECONDS = 40
HASHICORP = "hashicorp/raft"
CALLS = {"put": "puts", "async": "asynchronous puts", "get": "gets", "ycsb-a": "YCSB A",
         "ycsb-b": "YCSB B", "update": "read-modify-writes", "add": "increments",
         "transaction": "transactions of 20 gets"}
PLACES = {"leader": "at the leader", "follower": "at a follower", "each": "at each node"}


class Workload(NamedTuple):
    call: str
    place: str
    callers: int  # at each node that calls

    @property
    def title(self) -> str:
        unit = "in flight" if self.call == "async" else "threads" if self.callers > 1 else "thread"
        return f"{CALLS[self.call]} {PLACES[self.place]}, {self.callers:,} {unit}"

    @property
    def only_reads(self) -> bool:
        return self.call in ("get", "transaction")


def at_leader_and_follower(call: str, *counts: int) -> list[Workload]:
    return [Workload(call, place, count) for place in ("leader", "follower") for count in counts]


COMPARED = [*at_leader_and_follower("put", 1, 8, 64), *at_leader_and_follower("async", 1024),
            *at_leader_and_follower("get", 1, 8), Workload("ycsb-a", "each", 8),
            Workload("ycsb-b", "each", 8), Workload("update", "leader", 1),
            Workload("update", "each", 8), Workload("add", "each", 8)]
WORKLOADS = [*COMPARED, Workload("transaction", "follower", 1)]
# dqlite has neither asynchronous calls nor linearizable reads.
OF_DQLITE = [workload for workload in COMPARED if workload.call in ("put", "update", "add")]
OF_FLOOR = [Workload("put", "leader", 1), Workload("get", "leader", 1)]
MEAN = f"mean of {len(COMPARED)} workloads"
Rates = dict[str, list[float]]  # the rounds of one cluster, by the title of their row


def joined(ports: Iterable[int]) -> str:
    return ",".join(map(str, ports))


class Embedders(Cluster):
    """The processes of one side. Its `rates` outlast them, since each round starts new ones."""

    def __init__(self, bench: Bench, name: str, program: str, workloads: Sequence[Workload],
                 nodes: int = 3, settings: Iterable[str] = ()) -> None:
        self.name = name
        super().__init__(bench.base, nodes)
        self.bench, self.program, self.workloads = bench, program, workloads
        self.settings = list(settings)
        self.rates: Rates = defaultdict(list)
        self.increments: Counter[str] = Counter()  # of the counters, "sure" and "unsure"

    def command(self, node: int) -> list[str]:
        return [self.program, str(node), self.directory(node), str(self.bench.keys(KEYS)),
                joined(self.peer[1:]), *self.settings]

    def start_one(self, node: int) -> None:
        os.makedirs(self.directory(node), mode=0o700)
        with open(self.directory(node) + ".log", "ab") as log:
            self.processes[node] = subprocess.Popen(
                self.command(node), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
                bufsize=0, start_new_session=True)

    def kill(self, node: int) -> None:
        with self.processes[node]:  # closes its pipes
            super().kill(node)

    def serves(self, node: int) -> bool:
        return bool(self.ask([node], "leads"))

    def ask(self, nodes: Sequence[int], command: str) -> list[str]:
        """The nodes work on the command at the same time."""
        for node in nodes:
            try:
                self.processes[node].stdin.write(f"{command}\n".encode())
            except BrokenPipeError:
                raise self.silent(node, command) from None
        return [self.answer(node, command) for node in nodes]

    def answer(self, node: int, command: str) -> str:
        output = self.processes[node].stdout
        ready, _, _ = select.select([output], [], [], ANSWER_SECONDS + self.bench.seconds)
        if not ready or not (line := output.readline()):
            raise self.silent(node, command)
        return line.decode().strip()

    def silent(self, node: int, command: str) -> Failed:
        with open(self.directory(node) + ".log", errors="replace") as log:
            last_words = log.read()[-300:]
        return Failed(f'{self.name} node {node} did not answer "{command}": {last_words}')

    def leader(self) -> int:
        def find() -> int:
            answers = self.ask(list(self.processes), "leads")
            return answers.index("1") + 1 if answers.count("1") == 1 else 0
        return wait_for(find, 20, f"{self.name} has one leader")

    def cpu_seconds(self) -> float:
        """Reads the processes' CPU-time clocks, since the ticks of /proc are too coarse."""
        return sum(time.clock_gettime((~pid << 3) | 2) for pid in self.pids())

    def settle(self) -> None:
        """Lets work such as a compaction end, so that the next side does not pay for it."""
        step, idle_share = 0.03, 0.2
        for _ in range(40):
            before = self.cpu_seconds()
            time.sleep(step)
            if self.cpu_seconds() - before < idle_share * step:
                return

    def load(self) -> None:
        self.increments.clear()
        if self.ask([self.leader()], "load") != ["1"]:
            raise Failed(f"{self.name} could not be loaded")
        self.settle()

    def turn(self, workload: Workload) -> tuple[float, str]:
        """Returns the calls a second, and what spoils that figure, if anything does."""
        leader = self.leader()
        follower = next(node for node in self.processes if node != leader)
        nodes = {"leader": [leader], "follower": [follower],
                 "each": list(self.processes)}[workload.place]
        self.ask(nodes, f"prepare {workload.callers}")
        if workload.only_reads and workload.callers == 1:
            self.ask(nodes, f"run local 1 {WARMUP_SHARE * self.bench.seconds}")  # fills the caches
        seconds = (READ_SHARE if workload.only_reads else WRITE_SHARE) * self.bench.seconds
        answers = self.ask(nodes, f"run {workload.call} {workload.callers} {seconds}")
        self.settle()
        took, succeeded, failed = zip(*(map(float, answer.split()) for answer in answers))
        if workload.call in ("add", "update"):
            self.increments.update(sure=int(sum(succeeded)), unsure=int(sum(failed)))
        fault = ("the leader changed" if self.leader() != leader
                 else f"{sum(failed):.0f} calls failed" if any(failed) else "")
        return sum(succeeded) / max(took), fault

    def rate(self, workload: Workload) -> float:
        for _ in range(TRIES):
            rate, fault = self.turn(workload)
            if not fault:
                return rate
            self.bench.trouble(f"{self.name}, {workload.title}: {fault}")
        raise Failed(f"{self.name} failed {TRIES} times at {workload.title}")

    def check_counters(self) -> None:
        """Each increment took effect once, and one that failed at most once."""
        if not self.increments:
            return
        held, sure = int(self.ask([self.leader()], "sum")[0]), self.increments["sure"]
        if not sure <= held <= self.increments.total():
            raise Failed(f"the counters of {self.name} hold {held} after {sure} increments")


def measure(bench: Bench, *clusters: Embedders) -> None:
    """All clusters run at once and take turns in each row, so they meet the same changes of the
    machine's speed."""
    def once() -> None:
        found: dict[Embedders, dict[str, float]] = {cluster: {} for cluster in clusters}
        bench.wait_quiet()
        with bench.running(*clusters):
            for cluster in clusters:
                cluster.load()
            for workload in WORKLOADS:
                taking_part = [cluster for cluster in clusters if workload in cluster.workloads]
                turns = (partial(cluster.rate, workload) for cluster in taking_part)
                for cluster, rate in zip(taking_part, bench.in_turn(*turns)):
                    found[cluster][workload.title] = rate
            for cluster in clusters:
                cluster.check_counters()
        for cluster, rates in found.items():
            if set(COMPARED) <= set(cluster.workloads):
                rates[MEAN] = geometric_mean(rates[workload.title] for workload in COMPARED)
            for title, rate in rates.items():
                cluster.rates[title].append(rate)
    bench.each_round(bench.section, once)


def add_rows(bench: Bench, ours: Rates, sides: dict[str, Rates], suffix: str = "") -> None:
    """The ratios are to the first of `sides`. A side gets no figure for work that it lacks."""
    for title in (MEAN, *(workload.title for workload in WORKLOADS)):
        others = {name: rates[title] for name, rates in sides.items() if title in rates}
        peer = next(iter(others), "")
        bench.row(title + suffix, "1/s", peer, ours=ours[title], theirs=others.pop(peer, []),
                  others=others)


def cairn(bench: Bench, name: str = "cairn", nodes: int = 3,
          settings: Iterable[str] = ()) -> Embedders:
    return Embedders(bench, name, os.path.join(BIN, "replicated_cairn"), WORKLOADS, nodes, settings)


def peers_versions() -> str:
    """programs.sh has noted them beside the programs that it has built."""
    program = shutil.which("replicated_dqlite")
    if not program:
        raise Failed("the PATH has no replicated_dqlite; tools/bench-peers builds it")
    with open(os.path.join(os.path.dirname(program), "sid", "versions")) as file:
        return file.read().strip()


def replicated(bench: Bench) -> None:
    bench.results.sections[bench.section].peers = peers_versions()
    ours = cairn(bench)
    hashicorp = Embedders(bench, "hashicorp", "replicated_hashicorp", COMPARED)
    hashicorp.settings = [joined(hashicorp.http[1:])]  # for forwarded calls
    sides = {HASHICORP: hashicorp,
             "dqlite": Embedders(bench, "dqlite", "replicated_dqlite", OF_DQLITE),
             "floor": Embedders(bench, "floor", os.path.join(BIN, "replicated_floor"), OF_FLOOR)}
    measure(bench, ours, *sides.values())
    add_rows(bench, ours.rates, {name: side.rates for name, side in sides.items()})


def replicated_shapes(bench: Bench) -> None:
    """With several partitions, the leader of a row is that of the first."""
    certificates = os.path.join(bench.base, "replicated-certs")
    make_certificates(certificates, 3)
    plain = cairn(bench)
    shapes = {"4 partitions": cairn(bench, "partitions", settings=["4"]),
              "5 nodes": cairn(bench, "five-nodes", nodes=5),
              "TLS": cairn(bench, "tls", settings=["1", certificates])}
    measure(bench, plain, *shapes.values())
    for name, shape in shapes.items():
        add_rows(bench, shape.rates, {"3 plain nodes": plain.rates}, f", {name}")
