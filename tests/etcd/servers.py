"""The servers that etcd's clients are tested against, and the programs that run beside them.

The subject is Cairn. With CAIRN_ETCD_SERVER=etcd it is Debian's etcd, which shows that a test asks
only for what etcd does.
"""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "process"))

from cluster import PATIENCE, SLACK, Cluster, Node, free_ports, wait_until  # noqa: E402

# Where tests/etcd/install puts the programs that do not come from an installed package.
PROGRAMS = pathlib.Path(os.environ.get("CAIRN_ETCD_PROGRAMS", HERE / "../../build/etcd")).resolve()
SECONDS_MAX = 10 * SLACK * PATIENCE  # for one call


def b64(data):
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def prefix(text):
    return {"key": b64(text + "/"), "range_end": b64(text + "0")}


class EtcdApi:
    """What a node of either kind offers on its `etcd_port`."""

    @property
    def address(self):
        return f"127.0.0.1:{self.etcd_port}"

    @property
    def url(self):
        return f"http://{self.address}"

    def post(self, path, body):
        """Opens a call of the JSON gateway. The caller closes the response."""
        connection = http.client.HTTPConnection("127.0.0.1", self.etcd_port, timeout=SECONDS_MAX)
        try:
            connection.request("POST", "/v3/" + path, body, {"Connection": "close"})
            return connection.getresponse()
        except BaseException:
            connection.close()
            raise

    def call(self, path, **request):
        with self.post(path, json.dumps(request)) as response:
            return json.loads(response.readline())

    def serves(self):
        try:
            return "header" in self.call("kv/range", key=b64("health"))
        except (OSError, ValueError, http.client.HTTPException):
            return False

    def items(self):
        everything = self.call("kv/range", key=b64("\0"), range_end=b64("\0"))
        assert "header" in everything, everything
        return {base64.b64decode(item["key"]): base64.b64decode(item.get("value", ""))
                for item in everything.get("kvs", [])}


class CairnNode(EtcdApi, Node):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.etcd_port, = free_ports(1)

    def command(self):
        return super().command() + ["--etcd", self.address]

    def ready(self):
        return super().ready() and self.serves()

    def await_expiry(self, revision):
        """Waits until no node keeps the events of that revision."""
        create = {"key": b64("\0"), "range_end": b64("\0"), "start_revision": revision}

        def is_refused():
            with self.post("watch", json.dumps({"create_request": create})) as lines:
                return b"created" in lines.readline() and b"compact_revision" in lines.readline()
        wait_until(is_refused, 20, "the events have expired")


class EtcdNode(EtcdApi, Node):
    follows_openapi = False

    @property
    def etcd_port(self):
        return self.http_port

    def command(self):
        members = ",".join(f"n{n.id}=http://{n.peer}" for n in self.cluster.listed)
        return ["etcd", "--name", f"n{self.id}", "--data-dir", self.data_dir,
                "--listen-client-urls", self.url, "--advertise-client-urls", self.url,
                "--listen-peer-urls", f"http://{self.peer}",
                "--initial-advertise-peer-urls", f"http://{self.peer}",
                "--initial-cluster", members] + self.cluster.flags

    def ready(self):
        assert self.process.poll() is None, f"etcd has ended\n{self.log_tail()}"
        return self.serves()


class CairnCluster(Cluster):
    node_class = CairnNode


class EtcdCluster(Cluster):
    node_class = EtcdNode

    def wait_connected(self):
        pass  # A member that serves a read has met the leader.

    def leader(self, partition=0):
        def leads(node):
            status = node.call("maintenance/status")
            return "leader" in status and status["leader"] == status["header"]["member_id"]
        return wait_until(lambda: next((n for n in self.nodes if n.process and leads(n)), None),
                          15, "a leader")


Subject = {"cairn": CairnCluster, "etcd": EtcdCluster}[os.environ.get("CAIRN_ETCD_SERVER", "cairn")]


class Program:
    """A program that runs during a `with`. Its output is shown if the block fails."""

    def __init__(self, *command, **options):
        self.name = os.path.basename(command[0])
        self.log = tempfile.NamedTemporaryFile("ab")
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=self.log,
                                        stderr=self.log, **options)

    def __enter__(self):
        return self

    def __exit__(self, kind, error, trace):
        self.process.kill()
        self.process.wait()
        if kind is not None:
            print(f"--- {self.name}\n{self.tail()}")
        self.log.close()

    def output(self):
        return pathlib.Path(self.log.name).read_text(errors="replace")

    def tail(self):
        return "\n".join(line[:400] for line in self.output().splitlines()[-25:])

    def wait_until(self, condition, seconds, what):
        """Fails at once if the program ends first."""
        def look():
            ended = self.process.poll() is not None
            result = condition()
            assert result or not ended, f"{self.name} ended before: {what}\n{self.tail()}"
            return result
        return wait_until(look, seconds, f"{self.name}: {what}")

    def wait_for(self, text, times=1):
        self.wait_until(lambda: self.output().count(text) >= times, 10, f"it prints {text!r}")

    def interrupt(self):
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(SECONDS_MAX)


def etcdctl_command(nodes, *words):
    return ["etcdctl", "--endpoints", ",".join(node.address for node in nodes),
            f"--command-timeout={SECONDS_MAX}s", f"--dial-timeout={SECONDS_MAX}s", *words]


@contextlib.contextmanager
def killed(node):
    """The node is dead during the block, and is ready again after it."""
    node.kill()
    yield
    node.cluster.start()
