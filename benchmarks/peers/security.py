"""What TLS, rights and the audit log cost. Each row compares two clusters of the same build."""
import os
import socket
import ssl
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial

import loads
from bench import Bench
from coordination import add_rounds
from machine import Failed, cpu_seconds
from servers import BIN, Cairn, wait_for
from stalls import decoy, stalled_handshakes
from turns import Side, add_turns, await_first_scrub

KEYS = 100_000
WORK = {"put": "puts", "get": "linearizable gets"}
STALLED = 10_000
WARMUP_MS = 700


def kvctl(*words: str) -> str:
    ran = subprocess.run([os.path.join(BIN, "kvctl"), *words], capture_output=True, text=True,
                         check=False)
    if ran.returncode:
        raise Failed(f"kvctl ended with {ran.returncode}: {ran.stderr[-300:]}")
    return ran.stdout


def make_certificates(folder: str, nodes: int) -> None:
    kvctl("cert", "--dir", folder, "--replace", "ca")
    kvctl("cert", "--dir", folder, "--replace", "node",
          *(f"{node}=127.0.0.1" for node in range(1, nodes + 1)))


class Guarded(Cairn):
    """A cluster with TLS for clients, for peers, for both or for neither."""

    def __init__(self, bench: Bench, name: str, nodes: int = 3, clients: bool = False,
                 peers: bool = False) -> None:
        super().__init__(bench.base, nodes, name=name)
        self.certs = os.path.join(bench.base, name + "-certs")
        self.prefixes = ["--tls-"] * clients + ["--peer-tls-"] * peers
        self.credentials: list[str] = []  # flags of kvbench
        if self.prefixes:
            make_certificates(self.certs, nodes)
        if clients:
            self.credentials = ["--ca", f"{self.certs}/ca.pem"]
            self.trust = ssl.create_default_context(cafile=f"{self.certs}/ca.pem")

    def command(self, node: int) -> list[str]:
        files = {"cert": f"node{node}.pem", "key": f"node{node}.key", "ca": "ca.pem"}
        return super().command(node) + [f"{prefix}{flag}={self.certs}/{file}"
                                        for prefix in self.prefixes for flag, file in files.items()]

    def turn_rights_on(self) -> None:
        """The load runs as a user whose role has just the keys that it needs."""
        def keep(name: str, token: str) -> list[str]:
            path = os.path.join(self.base, name + ".token")
            with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
                file.write(token)
            return ["--token-file", path]

        def initialise() -> str:
            with suppress(Failed):
                return kvctl(*auth, "init").strip()
            return ""

        auth = ["--endpoints", self.leaders_door(), "auth"]
        root = wait_for(initialise, 30, "the new cluster has raised its feature level")
        self.headers = {"Authorization": f"Bearer {root}"}
        auth = keep("root", root) + auth
        kvctl(*auth, "role", "set", "load", "read,write", "k", "--neighbours")
        kvctl(*auth, "user", "set", "bench", "load")
        self.credentials += keep("bench", kvctl(*auth, "token", "create", "bench"))


class Audited(Guarded):
    def command(self, node: int) -> list[str]:
        return super().command(node) + [f"--audit-log={self.base}/node{node}.audit"]


def run_load(bench: Bench, cluster: Guarded, door: str, *arguments: object) -> dict[str, float]:
    return loads.kvbench(door, *cluster.credentials, "--keys", bench.keys(KEYS), "--no-load",
                         "--warmup", f"{WARMUP_MS}ms", "--duration", f"{bench.seconds}s",
                         "--seed", bench.seed, *arguments)


def compare(bench: Bench, ours: Guarded, what: str, other_side: str, target: float | None,
            native: bool = False, rights_on: bool = False) -> None:
    """Measures puts and gets beside a cluster that has nothing turned on."""
    def side(cluster: Guarded, workload: str) -> Side:
        return Side(cluster, [*cluster.credentials, "--keys", bench.keys(KEYS), "--no-load",
                              "--workload", workload], native)

    plain = Guarded(bench, "plain")
    with bench.running(ours, plain):
        await_first_scrub([ours, plain])
        if rights_on:
            ours.turn_rights_on()
        for cluster in (ours, plain):
            bench.load(cluster, bench.keys(KEYS), *cluster.credentials)
        for workload, work in WORK.items():
            row = bench.row(f"{work}, {what}", "1/s", other_side, target)
            add_turns(bench, row, side(ours, workload), side(plain, workload))


def https(bench: Bench) -> None:
    """kvd's --tls-cert holds for peers too, so these rows pay for both."""
    compare(bench, Guarded(bench, "https", clients=True), "HTTPS", "no TLS", 0.7)


def native_tls(bench: Bench) -> None:
    compare(bench, Guarded(bench, "native", clients=True), "native protocol with TLS", "no TLS",
            None, native=True)


def peer_tls(bench: Bench) -> None:
    compare(bench, Guarded(bench, "peers", peers=True), "TLS between peers", "no TLS", 0.85)


def rights(bench: Bench) -> None:
    compare(bench, Guarded(bench, "rights"), "rights on", "rights off", 0.95, rights_on=True)


def audit_log(bench: Bench) -> None:
    compare(bench, Audited(bench, "audited"), "audit log on", "no audit log", None)


def shake_hands(port: int, context: ssl.SSLContext, until: float) -> None:
    cores = sorted(os.sched_getaffinity(0))
    os.sched_setaffinity(0, cores[1:] or cores)  # The node has the first one to itself.
    while time.monotonic() < until:
        with socket.create_connection(("127.0.0.1", port)) as connection:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with context.wrap_socket(connection) as secured:
                secured.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n"
                                b"Connection: close\r\n\r\n")
                while secured.recv(4096):
                    pass


def handshake_us(bench: Bench, node: Guarded, group: str) -> float:
    """Returns the node's CPU time for a connection with a full handshake and one request."""
    # The clients skip the check of the certificate, which would make them the bottleneck.
    careless = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    careless.check_hostname, careless.verify_mode = False, ssl.CERT_NONE
    careless.set_ecdh_curve(group)

    def full_handshakes() -> float:
        return node.metric(1, "cairn_tls_handshakes_total")['door="client",kind="full"}']

    bench.wait_quiet()
    before, used, began = full_handshakes(), cpu_seconds(node.pids()), time.monotonic()
    with ThreadPoolExecutor() as pool:
        for client in [pool.submit(shake_hands, node.http[1], careless, began + bench.seconds)
                       for _ in range(4)]:
            client.result()
    return 1e6 * (cpu_seconds(node.pids()) - used) / (full_handshakes() - before)


def handshakes(bench: Bench) -> None:
    """The client chooses the key exchange, and that decides the cost. Most choose X25519."""
    node = Guarded(bench, "handshakes", 1, clients=True)
    row = bench.row("CPU time of a TLS handshake, secp384r1", "us", "X25519", lower=True)
    with bench.running(node):
        core = min(os.sched_getaffinity(0))
        for thread in os.listdir(f"/proc/{node.pids()[0]}/task"):
            os.sched_setaffinity(int(thread), {core})
        add_rounds(bench, row, partial(handshake_us, bench, node, "secp384r1"),
                   partial(handshake_us, bench, node, "X25519"))


def stalls(bench: Bench) -> None:
    """Puts arrive at a fixed rate, and none may fail, while handshakes stall at the leader. The
    other side has the same handshakes stall at a decoy, since making them takes a core's share."""
    cluster = Guarded(bench, "stalls", clients=True)

    def latency(port: int, arriving: bool) -> float:
        bench.wait_quiet()
        puts = partial(run_load, bench, cluster, cluster.leaders_door(), "--rate", 2000)
        if not arriving:
            with stalled_handshakes(port, STALLED):
                return puts()["p99_us"]
        with ThreadPoolExecutor() as pool:
            running = pool.submit(puts)
            time.sleep(WARMUP_MS / 1000)
            with stalled_handshakes(port, STALLED, bench.seconds):
                return running.result()["p99_us"]

    with bench.running(cluster), decoy() as elsewhere:
        leader = cluster.leader()
        for door, ports in (("HTTP", cluster.http), ("native", cluster.native),
                            ("peer", cluster.peer)):
            for arriving, verb in ((False, "stall"), (True, "arrive")):
                work = f"p99 of 2,000 puts/s while {STALLED:,} handshakes {verb}, {door} port"
                row = bench.row(work, "us", "the same handshakes at another process", lower=True)
                add_rounds(bench, row, partial(latency, ports[leader], arriving),
                           partial(latency, elsewhere, arriving), bench.few)
        if cluster.leader() != leader:
            raise Failed("the leader changed")
