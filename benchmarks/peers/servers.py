"""The servers under comparison: each starts processes of its own on free loopback ports, with its
data in a directory that it is given, and ends only what it started."""
import hashlib
import http.client
import json
import os
import shutil
import signal
import subprocess
import time
from base64 import b64encode
from contextlib import suppress

from machine import Failed, free_ports

BIN = os.environ.get("CAIRN_BIN", "build/release/bin")


def build_digest() -> str:
    """Identifies the measured programs. A commit does not: they may be built from another tree."""
    digest = hashlib.sha256()
    for program in ("kvd", "embedded_bench", "replicated_cairn"):
        with suppress(FileNotFoundError), open(os.path.join(BIN, program), "rb") as file:
            digest.update(file.read())
    return digest.hexdigest()[:12]


def ask(port, method, path, body=None, timeout=2, trust=None, headers=None):
    """(status, body) or None when there is no answer. With `trust` it speaks TLS."""
    connection = (http.client.HTTPSConnection("127.0.0.1", port, timeout=timeout, context=trust)
                  if trust else http.client.HTTPConnection("127.0.0.1", port, timeout=timeout))
    try:
        connection.request(method, path, body=body, headers=headers or {})
        answer = connection.getresponse()
        return answer.status, answer.read()
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


def wait_for(condition, seconds, what):
    deadline = time.monotonic() + seconds
    while True:
        result = condition()
        if result:
            return result
        if time.monotonic() > deadline:
            raise Failed(f"not within {seconds} s: {what}; look at the logs named above")
        time.sleep(0.01)


class Cluster:
    """N processes of one kind. Subclasses say how one is started and when it serves."""

    name = "?"
    variables: dict[str, str] = {}  # added to the environment

    def __init__(self, base, nodes):
        self.base = os.path.join(base, self.name)
        self.nodes = nodes
        self.processes = {}
        self.http = [0] + free_ports(nodes)
        self.peer = [0] + free_ports(nodes)
        self.listed = self.peer  # where the others reach a node

    def directory(self, node):
        return os.path.join(self.base, f"node{node}")

    def command(self, node):
        raise NotImplementedError

    def serves(self, node):
        raise NotImplementedError

    def start_one(self, node):
        os.makedirs(self.directory(node), mode=0o700, exist_ok=True)
        with open(os.path.join(self.base, f"node{node}.log"), "ab") as log:
            self.processes[node] = subprocess.Popen(self.command(node), stdout=log, stderr=log,
                                                    env={**os.environ, **self.variables},
                                                    start_new_session=True)

    def start(self, fresh=True):
        if fresh:
            shutil.rmtree(self.base, ignore_errors=True)
        for node in range(1, self.nodes + 1):
            self.start_one(node)
        for node in range(1, self.nodes + 1):
            wait_for(lambda n=node: self.serves(n), 60,
                     f"{self.name} node {node} serves ({self.base})")

    def kill(self, node):
        self.processes[node].send_signal(signal.SIGKILL)
        self.processes.pop(node).wait()

    def stop(self):
        for process in self.processes.values():
            process.terminate()
        for process in self.processes.values():
            try:
                process.wait(timeout=30)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
        self.processes = {}

    def pids(self):
        return [process.pid for process in self.processes.values()]


class Cairn(Cluster):
    name = "cairn"

    def __init__(self, base, nodes, flags=(), name="cairn", programs=BIN):
        self.name = name
        super().__init__(base, nodes)
        self.native = [0] + free_ports(nodes)
        self.flags = list(flags)
        self.kvd = os.path.join(programs, "kvd")
        self.trust = None  # an ssl.SSLContext where the HTTP door has TLS
        self.headers = {}

    def get(self, node, path):
        return ask(self.http[node], "GET", path, trust=self.trust, headers=self.headers)

    def command(self, node):
        command = [self.kvd, "--id", str(node), "--data-dir", self.directory(node),
                   "--http", f"127.0.0.1:{self.http[node]}",
                   "--client", f"127.0.0.1:{self.native[node]}"]
        if self.nodes > 1:
            members = ",".join(f"{n}=127.0.0.1:{port}" for n, port in enumerate(self.listed[1:], 1))
            command += ["--peer", f"127.0.0.1:{self.peer[node]}", "--cluster", members]
        return command + self.flags

    def serves(self, node):
        answer = self.get(node, "/readyz")
        return answer and answer[0] == 200

    def view(self):
        for node in self.processes:
            answer = self.get(node, "/v1/cluster")
            if answer and answer[0] == 200:
                return json.loads(answer[1])
        return None

    def reshard(self, count: int, patience: float) -> None:
        """Returns once so many partitions serve."""
        def is_done() -> bool:
            view = self.view()
            return bool(view) and len(view["partitions"]) == count and view["resharding"] is None
        answer = ask(self.http[1], "POST", "/v1/cluster/partitions", json.dumps({"count": count}))
        if not answer or answer[0] != 202:
            raise Failed(f"the change to {count} partitions was answered with {answer}")
        wait_for(is_done, patience, f"{self.name} has {count} partitions")

    def leader(self):
        def find():
            view = self.view()
            return view and view["partitions"][0]["leader"]
        return wait_for(find, 30, "cairn has a leader")

    def leaders_door(self, native=False):
        leader = self.leader()
        if native:
            return self.native_endpoints([leader])
        return f"{'https' if self.trust else 'http'}://127.0.0.1:{self.http[leader]}"

    def followers_door(self, native=False):
        follower = [self.leader() % self.nodes + 1]
        return self.native_endpoints(follower) if native else self.endpoints(follower)

    def all_doors(self, native=False):
        return self.native_endpoints() if native else self.endpoints()

    def endpoints(self, nodes=None):
        return ",".join(f"http://127.0.0.1:{self.http[node]}"
                        for node in nodes or self.processes)

    def native_endpoints(self, nodes=None):
        return ",".join(f"cairn://127.0.0.1:{self.native[node]}"
                        for node in nodes or self.processes)

    def metric(self, node, name):
        """{labels: value} of one metric at one node; nothing while it does not answer."""
        answer = self.get(node, "/metrics")
        found = {}
        for line in (answer[1].decode() if answer else "").splitlines():
            series, _, value = line.rpartition(" ")
            if series.partition("{")[0] == name:
                found[series.partition("{")[2]] = float(value)
        return found

    def put_request(self, key, value):
        return "PUT", "/v1/kv/" + key, value


class Etcd(Cluster):
    name = "etcd"
    variables = {"GOGC": "400"}  # Fewer garbage collections make it faster, for more memory.

    def command(self, node):
        client = f"http://127.0.0.1:{self.http[node]}"
        peer = f"http://127.0.0.1:{self.peer[node]}"
        members = ",".join(f"m{n}=http://127.0.0.1:{port}"
                           for n, port in enumerate(self.listed[1:], 1))
        return ["etcd", "--name", f"m{node}", "--data-dir", self.directory(node),
                "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-peer-urls", peer,
                "--initial-advertise-peer-urls", f"http://127.0.0.1:{self.listed[node]}",
                "--initial-cluster", members, "--initial-cluster-token", "bench-peers",
                "--initial-cluster-state", "new", "--quota-backend-bytes", str(8 << 30),
                "--logger", "zap", "--log-level", "error"]

    def serves(self, node):
        answer = ask(self.http[node], "POST", "/v3/kv/put", '{"key":"cmVhZHk=","value":"MQ=="}')
        return answer and b'"revision"' in answer[1]

    def leader(self):
        def find():
            for node in self.processes:
                answer = ask(self.http[node], "POST", "/v3/maintenance/status", "{}")
                if answer:
                    status = json.loads(answer[1])
                    if status.get("leader") == status["header"]["member_id"]:
                        return node
            return None
        return wait_for(find, 30, "etcd has a leader")

    def put_request(self, key, value):
        pair = {"key": key, "value": value}
        body = {name: b64encode(text.encode()).decode() for name, text in pair.items()}
        return "POST", "/v3/kv/put", json.dumps(body)


class Redis(Cluster):
    name = "redis"

    def command(self, node):
        return ["redis-server", "--port", str(self.http[node]), "--bind", "127.0.0.1",
                "--dir", self.directory(node), "--appendonly", "yes", "--appendfsync", "always",
                "--save", ""]

    def serves(self, node):
        return subprocess.run(["redis-cli", "-p", str(self.http[node]), "ping"],
                              capture_output=True).stdout.strip() == b"PONG"
