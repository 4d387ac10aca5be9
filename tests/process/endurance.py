"""The soak test's long form, `soak.py --endurance`: three `kvd --etcd` with default limits do
steady work on data of constant size. Only node 3 is restarted and cut off, by turns.

It fails if a write is lost, a ready node does not answer, a background job does not end, or
anything keeps growing. A run goes on after a fault. It writes its samples and faults to a file of
JSON lines, and the verdict is computed from that file alone.
"""
import base64
import collections
import contextlib
import functools
import http.client
import json
import random
import shlex
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, TextIO

from clusters.broken_links_test import Relay
from cluster import Cluster, Node, free_ports, wait_until

KIB, MIB, MINUTE = 1 << 10, 1 << 20, 60
YEAR = 365 * 24 * 60 * MINUTE
MEMORY = 256 * MIB  # The default depends on the machine, and its caches could take days to fill.
WARM_UP = 30 * MINUTE  # twice the time for which history and events are kept
SCRUB_PASS_MAX = 25 * MINUTE
BACKUP_EVERY = 5 * MINUTE
UNANSWERED_MAX = 12
STEPS_PER_SECOND = 12
FAULTS_MAX = 100
FILES = {"manifest": "engine/MANIFEST-*", "tables": "engine/*.ldb", "value files": "engine/*.val",
         "log": "wal/*", "events": "events/*"}
METRICS = {"memory": "process_resident_memory_bytes", "descriptors": "process_open_fds",
           "history": "cairn_history_bytes", "timers": "cairn_lease_timers",
           "answers": "cairn_idempotency_records", "sessions": "cairn_sessions"}
# A rise of less than this, or of less than a tenth, is taken for a swing.
SWINGS = {"manifest": 256 * KIB, "tables": 32 * MIB, "value files": 64 * MIB, "events": 32 * MIB,
          "other files": 64 * MIB, "other memory": 64 * MIB, "descriptors": 24,
          "history": 8 * MIB, "timers": 100, "answers": 1000, "sessions": 16, "files": 32,
          "threads": 4}
# The log, the caches and the backups may take hours to reach their limits, so bounds judge them.
BOUNDS = {"manifest": 512 * KIB, "log": 640 * MIB, "events": 1024 * MIB, "memory": 3 * MEMORY,
          "descriptors": 1024, "backups": 384 * MIB}
METRICS_MAX = {"cairn_backup_age_seconds": 3 * BACKUP_EVERY, "cairn_backup_lag_seconds": 2 * MINUTE,
               "cairn_backup_holes_total": 0, "cairn_lease_expiry_lag_seconds": MINUTE,
               "cairn_scrub_finds_total": 0, "cairn_state_divergence": 0}

Series = list[tuple[float, float]]  # seconds and values
Record = dict[str, Any]  # a line of the file: a sample of a node, an event or a fault


class LastingNode(Node):
    follows_openapi = False  # That check would take most of the CPU.

    def command(self) -> list[str]:
        command = super().command()
        members = command.index("--cluster") + 1
        command[members] = command[members].replace(
            self.cluster.nodes[2].peer, f"{self.host}:{self.cluster.relay.port}")
        return [*command, "--etcd", f"{self.host}:{self.cluster.etcd_ports[self.id - 1]}",
                "--backup-dir", self.data_dir + "-backups"]


class LastingCluster(Cluster):
    """All links of node 3 lead through a relay."""
    node_class = LastingNode

    def __init__(self) -> None:
        super().__init__(flags=["--memory", str(MEMORY), "--backup-every", f"{BACKUP_EVERY}s",
                                "--backup-keep", "2", "--backup-changes-every", "10s"],
                         on_disk=True)
        self.shipped = Path(self.dir, "shipped")
        self.shipped.mkdir()
        self.flags += ["--backup-ship", f'ln -f "$1" {shlex.quote(str(self.shipped))}']
        taken = {port for node in self.nodes for port in (node.http_port, node.peer_port)}
        relayed, *self.etcd_ports = (port for port in free_ports(10) if port not in taken)
        self.relay = Relay(relayed, self.nodes[2].peer_port)


def sizes(directory: str, pattern: str) -> list[int]:
    found = []
    for path in Path(directory).glob(pattern):
        with contextlib.suppress(FileNotFoundError):
            found.append(path.stat().st_size)
    return found


def metrics_of(node: Node) -> dict[str, float]:
    """Adds up the samples of each name."""
    sums: dict[str, float] = collections.defaultdict(float)
    for line in node.ask("GET", "/metrics", timeout=MINUTE).body.decode().splitlines():
        if line and not line.startswith("#") and "_bucket{" not in line:
            name, value = line.rsplit(" ", 1)
            sums[name.partition("{")[0]] += float(value)
    return dict(sums)


class Endurance:
    def __init__(self, cluster: LastingCluster, seed: int, samples: TextIO) -> None:
        self.cluster, self.random, self.samples = cluster, random.Random(seed), samples
        self.stopped, self.writing = threading.Event(), threading.Lock()
        self.began = time.monotonic()
        self.steps = self.outages = self.faults = 0

    def elapsed(self) -> float:
        return time.monotonic() - self.began

    def record(self, **fields: object) -> None:
        line = json.dumps({"at": round(self.elapsed(), 1), **fields})
        with self.writing:
            print(line, file=self.samples, flush=True)
            if "node" not in fields:
                print(line, file=sys.stderr)

    @contextlib.contextmanager
    def recording_faults(self) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            self.record(fault=repr(error))
            self.faults += 1
            if self.faults >= FAULTS_MAX:
                self.stopped.set()

    def repeat(self, job: Callable[[], None], pause: float) -> None:
        while not self.stopped.wait(pause):
            with self.recording_faults():
                job()

    def ask(self, method: str, path: str, body: bytes | None = None, **headers: str) -> None:
        def is_answered() -> bool:
            node = self.random.choice(self.cluster.nodes[:2])
            answer = node.ask(method, path, body, headers, timeout=MINUTE)
            assert answer.status in (200, 404) or answer.is_transient(), (path, answer.body)
            return not answer.is_transient()
        wait_until(is_answered, UNANSWERED_MAX, f"a majority answers {method} {path}")

    def ask_etcd(self, path: str, **fields: object) -> dict[str, str]:
        """Returns nothing if an election has come between."""
        with contextlib.closing(http.client.HTTPConnection(
                Node.host, self.cluster.etcd_ports[0], timeout=60)) as connection:
            connection.request("POST", "/v3/" + path, json.dumps(fields))
            answer = connection.getresponse()
            assert answer.status in (200, 429, 503, 504), answer.read()
            return json.load(answer) if answer.status == 200 else {}

    def work(self) -> None:
        """Makes up for lost time, or the history would grow when a busy machine calms down."""
        step = self.steps = self.steps + 1
        self.stopped.wait(step / STEPS_PER_SECOND - self.elapsed())
        key = f"/v1/kv/busy/{self.random.randrange(500)}"
        self.ask("PUT", key, self.random.randbytes(self.random.choice([100, 900, 5000])))
        self.ask("GET", key)
        self.ask("PUT", f"/v1/kv/queue/{step + 100:09}", b"job" * 100)
        self.ask("DELETE", f"/v1/kv/queue/{step:09}")
        if step % 10 != 0:
            return
        self.ask("GET", "/v1/kv?prefix=queue/&limit=10")
        self.ask("PUT", f"/v1/kv/brief/{step}?ttl=20", b"v", **{"Idempotency-Key": str(step)})
        if lease := self.ask_etcd("lease/grant", TTL=60):
            self.ask_etcd("kv/put", key=base64.b64encode(b"leased/%d" % step).decode(),
                          lease=lease["ID"])

    def probe(self, node: Node) -> None:
        def answers_if_ready() -> bool:
            is_ready = False
            with contextlib.suppress(OSError):
                is_ready = node.ask("GET", "/readyz").status == 200
                return not is_ready or node.get("cold/0").status == 200
            return not is_ready
        wait_until(answers_if_ready, UNANSWERED_MAX, f"the ready node {node.id} answers", slack=1)

    def disturb(self) -> None:
        self.outages += 1
        if self.outages % 2 == 1:
            self.cut_off()
        else:
            self.restart()
        node = self.cluster.nodes[2]
        wait_until(lambda: node.ready() and node.get("cold/0").status == 200, MINUTE,
                   "node 3 serves again")

    def restart(self) -> None:
        node = self.cluster.nodes[2]
        self.record(event="restart")
        status = node.stop(MINUTE) if self.outages % 4 == 0 else node.kill()
        self.stopped.wait(25)
        node.start()
        assert not status, f"node 3 has stopped with status {status}"

    def cut_off(self) -> None:
        """Node 3 stays away until the entries that it lacks have moved to the log's archive."""
        self.record(event="cut")
        self.cluster.relay.broken = True
        last_step = self.steps + 6000
        while self.steps < last_step and not self.stopped.wait(2):
            if all(sizes(node.data_dir, "wal/archive-*") for node in self.cluster.nodes[:2]):
                self.record(event="archive")
                break
        self.cluster.relay.broken = False

    def measure(self, node: Node) -> None:
        metrics, everything = metrics_of(node), sizes(node.data_dir, "**/*")
        now = {name: metrics[metric] for name, metric in METRICS.items()}
        now |= {name: sum(sizes(node.data_dir, pattern)) for name, pattern in FILES.items()}
        now["other memory"] = now["memory"] - metrics["cairn_memory_bytes"]
        now["other files"] = max(0, sum(everything) - sum(now[name] for name in FILES))
        now["files"] = len(everything)
        now["backups"] = sum(sizes(node.data_dir + "-backups", "**/*"))
        now["threads"] = len(sizes(f"/proc/{node.process.pid}/task", "*"))
        self.record(node=node.id, figures=now, metrics=metrics)

    def run(self, seconds: float) -> None:
        for i in range(min(1000, int(seconds))):
            self.ask("PUT", f"/v1/kv/cold/{i}", self.random.randbytes(64_000))
        self.began, nodes = time.monotonic(), self.cluster.nodes
        jobs = [(self.work, 0), (self.disturb, seconds / 15),
                *((functools.partial(self.probe, node), 1) for node in nodes),
                *((functools.partial(self.measure, node), min(10, seconds / 10))
                  for node in nodes[:2])]
        threads = [threading.Thread(target=self.repeat, args=job, daemon=True) for job in jobs]
        for thread in threads:
            thread.start()
        self.stopped.wait(seconds)
        self.stopped.set()
        for thread in threads:
            thread.join()

    def check_backups(self) -> None:
        status, output, errors = self.cluster.kvctl("verify", str(self.cluster.shipped))
        assert status == 0, output + errors


def lows_of(series: Series) -> list[float]:
    """Returns the lows of three periods, since merges and trims make most figures a sawtooth."""
    third = len(series) // 3
    return [min(value for _, value in series[i * third:(i + 1) * third]) for i in range(3)]


def faults_of_jobs(samples: list[Record]) -> Iterator[str]:
    passes = passed_at = 0
    for sample in samples:
        metrics = sample["metrics"]
        if metrics["cairn_scrub_passes_total"] > passes:
            passes, passed_at = metrics["cairn_scrub_passes_total"], sample["at"]
        if sample["at"] - passed_at > SCRUB_PASS_MAX:
            yield "a pass of the scrub does not end"
        if sample["at"] > MINUTE:
            yield from (f"{name} exceeds {most}" for name, most in METRICS_MAX.items()
                        if metrics[name] > most)


def faults_of_growth(samples: list[Record], is_long: bool) -> Iterator[str]:
    """Also prints where each figure would be after a year, if its lows went on rising."""
    print(f"node {samples[0]['node']:<9}{'at the end':>16}{'after a year':>24}{'bound':>16}")
    uncertain = []
    for name, now in sorted(samples[-1]["figures"].items()):
        series = [(sample["at"], sample["figures"][name]) for sample in samples]
        if (peak := max(value for _, value in series)) > BOUNDS.get(name, peak):
            yield f"{name} reached {peak:,.0f}"
        series = [point for point in series if point[0] >= WARM_UP or not is_long]
        first, second, last = lows_of(series)
        rise = last - first if first < second < last else 0
        year = now + rise * YEAR / ((series[-1][0] - series[0][0]) * 2 / 3)
        if 0 < rise <= SWINGS.get(name, 0) or (rise and name not in SWINGS):
            uncertain.append(name)
        print(f"{name:14}{now:16,.0f}{year:24,.0f}"
              + (f"{BOUNDS[name]:16,}" if name in BOUNDS else ""))
        if is_long and name in SWINGS and rise > max(SWINGS[name], first / 10):
            yield f"{name} keeps growing"
    if uncertain:
        print("These rose only within their usual swing or their bound:", ", ".join(uncertain))


def judge(path: Path) -> str:
    records = [json.loads(line) for line in path.read_text().splitlines()]
    events = collections.Counter(record.get("event") for record in records)
    faults = [record["fault"] for record in records if "fault" in record]
    is_long = records[-1]["at"] >= 2 * WARM_UP
    for node in (1, 2):
        samples = [record for record in records if record.get("node") == node]
        assert len(samples) >= 3, f"node {node} has too few samples: {faults}"
        faults += (f"node {node}: {fault}"
                   for fault in [*faults_of_jobs(samples), *faults_of_growth(samples, is_long)])
    if not events["end"]:
        faults.append("the run has not ended")
    if is_long and not (events["restart"] and events["archive"]):
        faults.append("a restart or the log's archive was never tested")
    assert not faults, "\n".join(dict.fromkeys(faults))
    return (f"0 writes lost, {events['restart']} restarts, {events['cut']} cut links, "
            f"{events['archive']} archives, "
            + ("nothing keeps growing" if is_long else "too short to judge growth"))
