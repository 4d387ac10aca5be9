"""The soak test's long form, `soak.py --endurance`: three `kvd --etcd` with default limits do
steady work on data of constant size. Only node 3 is restarted and cut off, by turns.

It fails if a write is lost, a ready node does not answer, a background job does not end, or
anything keeps growing.
"""
import base64
import concurrent.futures
import contextlib
import http.client
import json
import random
import statistics
import sys
import threading
import time
from pathlib import Path

from broken_links_test import Relay
from cluster import PATIENCE, Cluster, Node, free_ports, wait_until

KIB, MIB, MINUTE = 1 << 10, 1 << 20, 60
YEAR = 365 * 24 * 60 * MINUTE
MEMORY = 256 * MIB  # The default depends on the machine, and its caches could take days to fill.
WARM_UP = 30 * MINUTE  # twice the time for which history and events are kept
SCRUB_PASS_MAX = 25 * MINUTE
BACKUP_EVERY = 5 * MINUTE
UNANSWERED_MAX = 12
FILES = {"manifest": "engine/MANIFEST-*", "tables": "engine/*.ldb", "value files": "engine/*.val",
         "log": "wal/*", "events": "events/*"}
METRICS = {"memory": "process_resident_memory_bytes", "descriptors": "process_open_fds",
           "history": "cairn_history_bytes", "timers": "cairn_lease_timers",
           "answers": "cairn_idempotency_records", "sessions": "cairn_sessions"}
# A rise of less than this, or of less than a tenth, is taken for a swing.
SWINGS = {"manifest": 256 * KIB, "tables": 32 * MIB, "value files": 64 * MIB, "events": 32 * MIB,
          "other files": 64 * MIB, "other memory": 64 * MIB, "descriptors": 24,
          "history": 8 * MIB, "timers": 100, "answers": 1000, "sessions": 16, "files": 32}
# The log and the caches may take hours to reach their limits, so only these bounds judge them.
BOUNDS = {"manifest": 512 * KIB, "log": 640 * MIB, "events": 1024 * MIB, "memory": 3 * MEMORY,
          "descriptors": 1024}

Series = list[tuple[float, float]]  # seconds and values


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
        taken = {port for node in self.nodes for port in (node.http_port, node.peer_port)}
        relayed, *self.etcd_ports = (port for port in free_ports(10) if port not in taken)
        self.relay = Relay(relayed, self.nodes[2].peer_port)


def sizes(node: Node, pattern: str) -> list[int]:
    found = []
    for path in Path(node.data_dir).glob(pattern):
        with contextlib.suppress(FileNotFoundError):
            found.append(path.stat().st_size)
    return found


def keeps_growing(series: Series, swing: float) -> bool:
    """Compares the lows of three periods, since merges and trims make most figures a sawtooth."""
    third = len(series) // 3
    first, second, last = (min(value for _, value in series[i * third:(i + 1) * third])
                           for i in range(3))
    return first < second < last and last - first > max(swing, first / 10)


class Endurance:
    def __init__(self, cluster: LastingCluster, seed: int) -> None:
        self.cluster, self.random = cluster, random.Random(seed)
        self.stopped = threading.Event()
        self.began = time.monotonic()
        self.series: dict[tuple[str, int], Series] = {}
        self.restarts = self.cuts = self.archives = 0

    def elapsed(self) -> float:
        return time.monotonic() - self.began

    def ask(self, method: str, path: str, body: bytes | None = None, **headers: str) -> None:
        def is_answered() -> bool:
            answer = self.random.choice(self.cluster.nodes[:2]).ask(method, path, body, headers)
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
        step = 0
        while not self.stopped.wait(0.05 - self.elapsed() % 0.05):
            step += 1
            key = f"/v1/kv/busy/{self.random.randrange(500)}"
            self.ask("PUT", key, self.random.randbytes(self.random.choice([100, 900, 5000])))
            self.ask("GET", key)
            self.ask("PUT", f"/v1/kv/queue/{step + 100:09}", b"job" * 100)
            self.ask("DELETE", f"/v1/kv/queue/{step:09}")
            if step % 10 != 0:
                continue
            self.ask("GET", "/v1/kv?prefix=queue/&limit=10")
            self.ask("PUT", f"/v1/kv/brief/{step}?ttl=20", b"v", **{"Idempotency-Key": str(step)})
            if lease := self.ask_etcd("lease/grant", TTL=60):
                self.ask_etcd("kv/put", key=base64.b64encode(b"leased/%d" % step).decode(),
                              lease=lease["ID"])

    def probe(self, node: Node) -> None:
        answered_at = self.elapsed()
        while not self.stopped.wait(1):
            with contextlib.suppress(OSError):
                if node.ask("GET", "/readyz").status == 200 and node.get("cold/0").status != 200:
                    assert self.elapsed() - answered_at < UNANSWERED_MAX * PATIENCE, \
                        f"node {node.id} is ready, and fails its gets"
                    continue
            answered_at = self.elapsed()

    def disturb(self, rest: float) -> None:
        node = self.cluster.nodes[2]
        while not self.stopped.wait(rest):
            if self.cuts <= self.restarts:
                self.cut_off()
            else:
                self.random.choice([node.kill, node.stop])()
                self.stopped.wait(25)
                node.start()
                self.restarts += 1
            wait_until(node.ready, MINUTE, "node 3 is ready again")

    def cut_off(self) -> None:
        """Node 3 misses more entries than a log keeps, and then catches up over a thin link."""
        first, relay = self.cluster.nodes[0], self.cluster.relay
        relay.broken = True
        goal = first.metric("cairn_applied_index") + 12_500
        while first.metric("cairn_applied_index") < goal and not self.stopped.wait(2):
            pass
        self.archives += bool(sizes(first, "wal/archive-*"))
        relay.broken, relay.bytes_per_second = False, 300_000
        self.stopped.wait(40)
        relay.bytes_per_second = None
        self.cuts += 1

    def measure(self, node: Node) -> None:
        passes, passed_at = 0.0, 0.0
        while not self.stopped.wait(10):
            now = {name: node.metric(metric) for name, metric in METRICS.items()}
            now |= {name: sum(sizes(node, pattern)) for name, pattern in FILES.items()}
            now["other memory"] = now["memory"] - node.metric("cairn_memory_bytes")
            now["other files"] = sum(sizes(node, "**/*")) - sum(now[name] for name in FILES)
            now["files"] = len(sizes(node, "**/*"))
            for name, value in now.items():
                self.series.setdefault((name, node.id), []).append((self.elapsed(), value))
                assert value <= BOUNDS.get(name, value), f"node {node.id}: {name} is {value}"
            if (ended := node.metric("cairn_scrub_passes_total")) > passes:
                passes, passed_at = ended, self.elapsed()
            assert self.elapsed() - passed_at < SCRUB_PASS_MAX, f"node {node.id}: the scrub stands"
            if self.elapsed() > MINUTE:
                assert node.metric("cairn_backup_age_seconds") < 3 * BACKUP_EVERY, "backups stand"
                assert node.metric("cairn_backup_lag_seconds") < 2 * MINUTE, "changes stand"

    def run(self, seconds: float) -> None:
        for i in range(min(1000, int(seconds))):
            self.ask("PUT", f"/v1/kv/cold/{i}", self.random.randbytes(64_000))
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            jobs = [pool.submit(self.work), pool.submit(self.disturb, seconds / 15),
                    *(pool.submit(self.probe, node) for node in self.cluster.nodes),
                    *(pool.submit(self.measure, node) for node in self.cluster.nodes[:2])]
            try:
                concurrent.futures.wait(jobs, seconds, concurrent.futures.FIRST_EXCEPTION)
            finally:
                self.stopped.set()
        for job in jobs:
            job.result()
        wait_until(lambda: self.cluster.nodes[2].get("cold/0").status == 200, MINUTE,
                   "node 3 has caught up")

    def judge(self) -> str:
        """Prints where each figure would be after a year at its present trend."""
        is_long = self.elapsed() >= 2 * WARM_UP
        growing = []
        print(f"{'':14}node{'at the end':>16}{'after a year':>24}", file=sys.stderr)
        for (name, node), series in sorted(self.series.items()):
            series = [point for point in series if point[0] >= WARM_UP or not is_long]
            slope = statistics.linear_regression(*zip(*series)).slope
            last = series[-1][1]
            print(f"{name:14}{node:4}{last:16,.0f}{last + max(slope, 0) * YEAR:24,.0f}",
                  file=sys.stderr)
            if is_long and name in SWINGS and keeps_growing(series, SWINGS[name]):
                growing.append(f"{name} of node {node}")
        assert not growing, "these keep growing: " + ", ".join(growing)
        assert not is_long or (self.restarts and self.archives), "an outage was never tested"
        return (f"{self.restarts} restarts, {self.cuts} cut links, {self.archives} archives, "
                + ("nothing keeps growing" if is_long else "too short to judge growth"))
