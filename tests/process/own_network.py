"""Namespaces in which a test may change addresses and name servers, unseen by the machine."""
import concurrent.futures
import ctypes
import os
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import unittest

CLONE_NEWNET = 0x40000000
OUTSIDE = "CAIRN_OUTER_NAMESPACES"


def namespaces():
    return [os.readlink(f"/proc/self/ns/{kind}") for kind in ("mnt", "net")]


def enter():
    """Starts this program again with mounts and a network of its own, if it may."""
    unshare = ["unshare", "--mount", "--net"]
    if OUTSIDE not in os.environ and subprocess.run([*unshare, "true"]).returncode == 0:
        os.environ[OUTSIDE] = " ".join(namespaces())
        os.execvp("unshare", [*unshare, sys.executable, "-B", *sys.argv])


def ip(command):
    subprocess.run(["ip", *command.split()], check=True)


class NameServer(threading.Thread):
    """Answers from `names`, after `delay`. It is silent if that, or the name's entry, is None."""

    def __init__(self, address, names):
        super().__init__(daemon=True)
        self.names, self.delay = names, 0
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((address, 53))
        self.start()

    def run(self):
        while True:
            query, sender = self.socket.recvfrom(512)
            name, delay = query[13:13 + query[12]].decode(), self.delay
            addresses = self.names.get(name, [])
            if delay is not None and addresses is not None:
                answer = self.answer(query, addresses)
                threading.Timer(delay, self.socket.sendto, (answer, sender)).start()

    @staticmethod
    def answer(query, addresses):
        end = query.index(0, 12) + 5
        kind = query[end - 3]
        family = socket.AF_INET if kind == 1 else socket.AF_INET6
        found = [socket.inet_pton(family, one) for one in addresses if (":" in one) == (kind != 1)]
        header = struct.pack(">5H", 0x8180 if addresses else 0x8183, 1, len(found), 0, 0)
        return query[:2] + header + query[12:end] + b"".join(
            struct.pack(">3HIH", 0xC00C, kind, 1, 0, len(one)) + one for one in found)


class OwnNetwork(unittest.TestCase):
    """The system's resolver asks `servers`, which know NAME.test by the keys of `names`."""
    names: dict = {}
    servers: list = []

    def setUp(self):
        outside = os.environ.get(OUTSIDE, "").split()
        if not outside or set(outside) & set(namespaces()):
            self.skipTest("no namespaces may be made here")
        if not self.servers:
            ip("link set lo up")
            self.servers += [NameServer(f"127.53.0.{i}", self.names) for i in (1, 2)]
            self.cover("/etc/resolv.conf", "nameserver 127.53.0.1\nnameserver 127.53.0.2\n")
            self.cover("/etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n")
        self.names.clear()
        self.names.update({f"db{i}": [f"127.0.0.{i}"] for i in (1, 2, 3)})
        self.delay_answers(0, 0)

    @staticmethod
    def cover(path, text):
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(text)
            file.flush()
            subprocess.run(["mount", "--bind", file.name, path], check=True)

    def delay_answers(self, *delays):
        for server, delay in zip(self.servers, delays):
            server.delay = delay

    def other_machine(self):
        """Returns what runs a function at 192.0.2.2, which the link `cable` joins to 192.0.2.1."""
        thread = self.enterContext(concurrent.futures.ThreadPoolExecutor(1))

        def there(function, *arguments):
            return thread.submit(function, *arguments).result()
        self.assertEqual(there(ctypes.CDLL(None).unshare, CLONE_NEWNET), 0)
        ip(f"link add cable type veth peer name eth0 netns {there(threading.get_native_id)}")
        self.addCleanup(ip, "link delete cable")
        ip("address add 192.0.2.1/24 dev cable")
        ip("link set cable up")
        there(ip, "address add 192.0.2.2/24 dev eth0")
        there(ip, "link set eth0 up")
        return there
