"""Paths, nodes with TLS, and servers that misbehave on purpose."""
import contextlib
import http.client
import os
import pathlib
import select
import shutil
import socket
import socketserver
import subprocess
import sys
import threading
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
CLIENTS = ROOT / "tools/clients"
sys.path += [str(ROOT / "tests/process"), str(ROOT / "tests/docs")]
sys.path.insert(0, str(CLIENTS / "python/src"))

import cairn  # noqa: E402
import certificates  # noqa: E402
import pages  # noqa: E402
from cluster import PATIENCE, Answer, Cluster, Node, free_ports, wait_until  # noqa: E402
from storage.faults_test import FaultyCluster  # noqa: E402

__all__ = ["Cluster", "FaultyCluster", "PATIENCE", "cairn", "certificates", "free_ports",
           "wait_until"]


def url_of(node):
    return f"{'https' if isinstance(node, SecureNode) else 'http'}://{node.host}:{node.http_port}"


def run(*command, **options):
    """Returns what the command prints, and fails the test with that if the command fails."""
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True,
                          timeout=300 * PATIENCE, **options)
    assert done.returncode == 0, f"{command} ended with {done.returncode}\n{done.stdout}" \
                                 f"{done.stderr}"
    return done.stdout


def need(*programs):
    for program in programs:
        if not shutil.which(program):
            raise unittest.SkipTest(f"SKIPPED: {program} is not installed")


def copy_client(name, target):
    """Copies the sources alone, so that a test neither needs nor leaves any build output."""
    made = shutil.ignore_patterns("node_modules", "dist", "build", "*.egg-info", "__pycache__")
    return shutil.copytree(CLIENTS / name, target, ignore=made)


def commit_all(folder):
    """Makes the folder a repository, and returns its URL for pip and npm."""
    git = ["git", "-C", folder, "-c", "user.name=Test", "-c", "user.email=test@localhost",
           "-c", "commit.gpgsign=false"]
    for words in (["init", "-q"], ["add", "."], ["commit", "-qm", "Add the client"]):
        run(*git, *words)
    return "git+" + folder.as_uri()


def examples(page, language, cluster):
    """Returns the page's blocks of that language, with the addresses of the test's own nodes."""
    found = [block.text for block in pages.blocks_of(page) if block.language == language]
    assert found, f"{page} has no example in {language}"
    for node in cluster.nodes:
        found = [text.replace(f"http://localhost:800{node.id}", url_of(node)) for text in found]
    assert not any("localhost" in text for text in found), f"{page} names another address"
    return found


class SecureNode(Node):
    def command(self):
        stem = certificates.path(f"ours/node{self.id}")
        return [*super().command(), "--tls-cert", stem + ".pem", "--tls-key", stem + ".key",
                "--tls-ca", certificates.path("ours/ca.pem")]

    def ask(self, method, path, body=None, headers=None, timeout=10):
        connection = http.client.HTTPSConnection(self.host, self.http_port,
                                                 timeout=timeout * PATIENCE,
                                                 context=certificates.trusting("ours/ada"))
        with contextlib.closing(connection):
            connection.request(method, path, body=body, headers=headers or {})
            answer = connection.getresponse()
            return Answer(answer.status, dict(answer.getheaders()), answer.read())


class SecureCluster(Cluster):
    node_class = SecureNode

    def __init__(self):
        if not os.path.exists(certificates.path("ours")):
            certificates.make("ours", "ca")
            certificates.make("ours", "node", "1=127.0.0.1", "2=127.0.0.1", "3=127.0.0.1")
            certificates.make("ours", "user", "ada")
            certificates.make("foreign", "ca")
        super().__init__()


class LocalServer(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), None)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def finish_request(self, request, _):
        with contextlib.suppress(OSError):
            self.converse(request)


class LossyProxy(LocalServer):
    """Passes requests to a node. While `losses` is positive, it hangs up in place of an answer."""

    def __init__(self, node):
        self.node = node
        self.losses = 0
        super().__init__()

    def converse(self, client):
        with socket.create_connection((self.node.host, self.node.http_port)) as server:
            while True:
                source = select.select([client, server], [], [])[0][0]
                data = source.recv(1 << 16)
                if not data or (source is server and not self.passes_answer(client, data)):
                    return
                (server if source is client else client).sendall(data)

    def passes_answer(self, client, data):
        if self.losses <= 0:
            return True
        self.losses -= 1
        return False


class SlowProxy(LossyProxy):
    """Holds the start of each answer back for `delay` seconds, or until its client hangs up."""

    def __init__(self, node, delay):
        self.delay = delay
        self.waiting = set()
        super().__init__(node)

    def passes_answer(self, client, data):
        delay = self.delay if data.startswith(b"HTTP/") else 0
        self.waiting.add(client)
        hung_up = select.select([client], [], [], delay)[0]
        self.waiting.remove(client)
        return not hung_up


class ScriptedNode(LocalServer):
    """Gives the answers in turn, each a status, a body and any fields, and repeats the last one."""

    def __init__(self, *answers):
        self.answers = list(answers)
        self.requests = []
        self.named = []  # as Cairn-Min-Revision
        super().__init__()

    def converse(self, client):
        with client.makefile("rb") as reader:
            line = reader.readline().decode()
            if not line:
                return
            fields = http.client.parse_headers(reader)
            reader.read(int(fields.get("Content-Length", 0)))
        self.requests.append(line)
        self.named.append(fields.get("Cairn-Min-Revision"))
        status, body, *more = self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]
        head = "\r\n".join([f"HTTP/1.1 {status} -", "Connection: close", *more])
        client.sendall(f"{head}\r\n\r\n{body}".encode())
