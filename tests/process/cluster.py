"""Real kvd processes for the process tests: start, kill, stop, ask.

Each Cluster has a temporary directory and ports of its own and ends only what it started. Nothing
here sleeps for luck: every wait polls a condition until a deadline.
"""
import http.client
import json
import os
import random
import resource
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from urllib.parse import quote

import canaries
import invariants
import openapi

canaries.search_before_removal()
invariants.check_in_all_nodes()

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, "..", "..", "benchmarks", "peers"))

from machine import free_ports  # noqa: E402

BIN = os.environ.get("CAIRN_BIN", "build/release/bin")
# Servers that tools/test has unpacked (tools/dev/packages.sh), and those that are installed.
os.environ["PATH"] += os.pathsep.join(["", os.path.join(HERE, "../../build/servers"), "/usr/sbin"])
# Sanitizers slow everything down; deadlines (never what must hold) stretch with them.
PATIENCE = float(os.environ.get("CAIRN_PATIENCE", "1"))
# A wait that succeeds costs nothing, so a busy machine gets this many times the expected time.
SLACK = 4


def wait_until(condition, seconds, what, slack=SLACK):
    """Returns the first true result. Pass slack=1 where the time itself is what is tested."""
    limit = seconds * slack * PATIENCE
    deadline = time.monotonic() + limit
    while True:
        began = time.monotonic()
        late = began > deadline
        result = condition()
        if result:
            return result
        if late:
            raise AssertionError(f"not within {limit:.0f} s: {what}")
        # Under ThreadSanitizer a request for the metrics takes so long that polling starves a node.
        is_slow = os.environ.get("CAIRN_SANITIZE") == "thread"
        rest = min(3 * (time.monotonic() - began), 2) if is_slow else 0
        time.sleep(0.01 + rest)  # between two looks


def memory_directory():
    """Returns /dev/shm if it is roomy, else None. There no other program's writing delays a sync
    for so long that leaders change."""
    try:
        room = os.statvfs("/dev/shm")
    except OSError:
        return None
    usable = os.access("/dev/shm", os.W_OK) and not room.f_flag & os.ST_NOEXEC
    return "/dev/shm" if usable and room.f_bavail * room.f_frsize > 3 << 30 else None


def is_closed(connection):
    """Tells whether the server has closed an idle connection."""
    if connection.sock is None:
        return True
    poller = select.poll()
    poller.register(connection.sock, select.POLLIN)
    return bool(poller.poll(0))


class Answer:
    def __init__(self, status, headers, body):
        self.status, self.headers, self.body = status, headers, body

    def json(self):
        return json.loads(self.body)

    def is_transient(self):
        """Tells whether a healthy cluster may answer so on a busy machine."""
        return self.status >= 400 and self.json().get("code") in (
            "no_leader", "outcome_unknown", "timeout", "overloaded")


class Node:
    host = "127.0.0.1"
    follows_openapi = True  # Its answers must fit docs/openapi.json.

    def __init__(self, cluster, number, http_port, peer_port):
        self.cluster, self.id = cluster, number
        self.http_port, self.peer_port = http_port, peer_port
        self.data_dir = os.path.join(cluster.dir, f"node{number}")
        self.log_path = os.path.join(cluster.dir, f"node{number}.log")
        self.process = None
        self._local = threading.local()

    @property
    def peer(self):
        return f"{self.host}:{self.peer_port}"

    def command(self):
        members = ",".join(f"{n.id}={n.peer}" for n in self.cluster.listed)
        return [os.path.join(BIN, "kvd"), "--id", str(self.id), "--data-dir", self.data_dir,
                "--http", f"{self.host}:{self.http_port}", "--peer", self.peer,
                "--cluster", members] + self.cluster.flags

    def start(self):
        assert self.process is None
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(self.command(), stdout=log, stderr=log,
                                            preexec_fn=self.cluster.limit_files)

    def kill(self, sig=signal.SIGKILL):
        self.process.send_signal(sig)
        if sig == signal.SIGKILL:
            self.process.wait()
            self.process = None

    def stop(self, seconds=5):
        """SIGTERM; the exit status."""
        self.process.send_signal(signal.SIGTERM)
        status = self.process.wait(timeout=seconds * SLACK * PATIENCE)
        self.process = None
        return status

    def ask(self, method, path, body=None, headers=None, timeout=10):
        """One request on this thread's kept connection. OSError when the node can't be reached."""
        for last in (False, True):
            connection = getattr(self._local, "connection", None)
            if connection is not None and is_closed(connection):
                connection.close()
                connection = None
            if connection is None:
                connection = http.client.HTTPConnection(self.host, self.http_port,
                                                        timeout=timeout * PATIENCE)
                self._local.connection = connection
            try:
                connection.request(method, path, body=body, headers=headers or {})
                response = connection.getresponse()
                answer = Answer(response.status, dict(response.getheaders()), response.read())
                if self.follows_openapi:
                    openapi.check(method, path, answer)
                return answer
            except (http.client.HTTPException, OSError) as error:
                connection.close()
                self._local.connection = None
                # A draining node closes connections, even one that was just made. Only a request
                # that changes nothing may be sent again.
                if last or isinstance(error, TimeoutError) or method not in ("GET", "HEAD"):
                    raise OSError(str(error)) from error

    def put(self, key, value, **headers):
        return self.ask("PUT", "/v1/kv/" + quote(key), value, headers)

    def write(self, key, value):
        """Puts test data, again if an election comes between. Any other refusal fails the test."""
        def stored():
            try:
                answer = self.put(key, value)
            except OSError:
                return False
            assert answer.status == 200 or answer.is_transient(), answer.body
            return answer.status == 200
        wait_until(stored, 10, f"node {self.id} stores {key}")

    def get(self, key, query=""):
        return self.ask("GET", "/v1/kv/" + quote(key) + query)

    def ready(self):
        """Whether it says so; an AssertionError if it has ended of itself."""
        status = self.process.poll() if self.process else None
        assert status is None, f"node {self.id} ended with {status}\n{self.log_tail()}"
        try:
            return self.ask("GET", "/readyz").status == 200
        except OSError:
            return False

    def metric(self, name):
        """Sum of all samples of this name."""
        total, found = 0.0, False
        for line in self.ask("GET", "/metrics").body.decode().splitlines():
            if line.startswith(name) and line[len(name)] in " {":
                total, found = total + float(line.rsplit(" ", 1)[1]), True
        assert found, f"no metric {name}"
        return total

    def sanitizer_reports(self):
        """What a sanitizer said in the log, a few lines of each report."""
        if not os.path.exists(self.log_path):
            return []
        with open(self.log_path, errors="replace") as log:
            lines = log.read().splitlines()
        return ["\n".join(lines[i:i + 30]) for i, line in enumerate(lines)
                if "Sanitizer" in line and ("ERROR" in line or "WARNING" in line)
                or "runtime error:" in line]

    def reasons(self):
        """Why it is not ready."""
        try:
            return self.ask("GET", "/readyz").json().get("reasons", [])
        except OSError:
            return []

    def log_text(self):
        with open(self.log_path, errors="replace") as log:
            return log.read()

    def log_tail(self):
        return "".join(self.log_text().splitlines(True)[-15:])


class Cluster:
    node_class = Node

    def __init__(self, size=3, flags=(), files_max=None, on_disk=False):
        self.dir = tempfile.mkdtemp(prefix="cairn-process-",
                                    dir=None if on_disk else memory_directory())
        self.limit_files = files_max and (
            lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max)))
        self.flags = list(flags)
        ports = free_ports(2 * size)
        self.nodes = []
        for i in range(size):
            self.nodes.append(self.node_class(self, i + 1, ports[2 * i], ports[2 * i + 1]))
        self.listed = list(self.nodes)  # in --cluster

    def add_node(self):
        """One more, started with the members that were there at first as its --cluster."""
        http_port, peer_port = free_ports(2)
        node = self.node_class(self, len(self.nodes) + 1, http_port, peer_port)
        self.nodes.append(node)
        node.start()
        return node

    def kvctl(self, *arguments, node=None):
        """Its exit status, stdout and stderr."""
        node = node or next(n for n in self.nodes if n.process is not None)
        ran = subprocess.run([os.path.join(BIN, "kvctl"), "--endpoints",
                              f"http://{node.host}:{node.http_port}", *arguments],
                             capture_output=True, text=True, timeout=120 * PATIENCE)
        return ran.returncode, ran.stdout, ran.stderr

    def __enter__(self):
        try:
            self.start()
            self.wait_connected()
        except BaseException:
            Cluster.__exit__(self, *sys.exc_info())
            raise
        return self

    def __exit__(self, kind, error, trace):
        found, openapi.faults = openapi.faults, []
        for node in self.nodes:
            if node.process is not None:
                node.process.kill()
                node.process.wait()
            if kind is not None and os.path.exists(node.log_path):
                print(f"--- node {node.id}\n{node.log_tail()}")
            found += node.sanitizer_reports()
        try:
            assert not found, "\n".join(found)
        finally:
            shutil.rmtree(self.dir, ignore_errors=True)

    def start(self):
        for node in self.nodes:
            if node.process is None:
                node.start()
        self.wait_ready()

    def wait_ready(self, seconds=20):
        for node in self.nodes:
            if node.process is not None:
                wait_until(node.ready, seconds, f"node {node.id} ready\n{node.log_tail()}")

    def wait_connected(self):
        """Ready nodes have a majority. This waits until each has met all the others."""
        def connected():
            return all(peer["state"] in ("self", "up") for node in self.nodes
                       for peer in node.ask("GET", "/v1/cluster").json()["nodes"])
        wait_until(connected, 10, "all nodes are connected")

    def leader(self, partition=0):
        """The node that leads the partition, by its own word."""
        def look():
            for node in self.nodes:
                if node.process is None:
                    continue
                try:
                    view = node.ask("GET", "/v1/cluster").json()
                except OSError:
                    continue
                if view["partitions"][partition]["leader"] == node.id:
                    return node
            return None
        return wait_until(look, 15, f"a leader of partition {partition}")


class Writer(threading.Thread):
    """Writes its own keys one after another, through any node, and remembers each outcome."""

    def __init__(self, cluster, name, seed):
        super().__init__(daemon=True)
        self.cluster, self.prefix = cluster, name
        self.random = random.Random(seed)
        self.done = threading.Event()
        self.acknowledged = {}   # key -> value
        self.refused = {}        # committed: no
        self.unknown = {}
        self.ack_times = []

    def run(self):
        number = 0
        while not self.done.wait(0.002):  # The pause leaves the processor to the nodes.
            number += 1
            key, value = f"{self.prefix}/{number}", f"{self.prefix}-{number}"
            node = self.random.choice(self.cluster.nodes)
            if node.process is None:
                continue
            try:
                answer = node.put(key, value.encode())
            except (OSError, TimeoutError):
                self.unknown[key] = value
                self.done.wait(0.005)
                continue
            if answer.status == 200:
                self.acknowledged[key] = value
                self.ack_times.append(time.monotonic())
            elif answer.json().get("committed") == "no":
                self.refused[key] = value
            else:
                self.unknown[key] = value

    def stop(self):
        self.done.set()
        self.join(30 * PATIENCE)
        assert not self.is_alive()


def check_history(test, cluster, writers):
    """Every acknowledged write is on every node; what was refused for good is on none."""
    for node in cluster.nodes:
        items = read_all(node)
        for writer in writers:
            for key, value in writer.acknowledged.items():
                test.assertEqual(items.get(key), value, f"lost on node {node.id}: {key}")
            for key in writer.refused:
                test.assertNotIn(key, items, f"committed: no, yet on node {node.id}: {key}")


def read_all(node, query=""):
    items, cursor = {}, None
    while True:
        path = "/v1/kv?limit=10000" + query + (f"&cursor={quote(cursor)}" if cursor else "")
        answer = node.ask("GET", path, timeout=30)
        if answer.is_transient():
            answer = node.ask("GET", path, timeout=30)
        assert answer.status == 200, answer.body
        page = answer.json()
        for item in page["items"]:
            items[item["key"]] = item["value"]
        cursor = page["next"]
        if not cursor:
            return items
