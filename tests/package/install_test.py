"""Installs the Debian packages with dpkg in a root of their own, starts the node there as its
systemd unit says, and builds a program against the library. SKIPPED where there can be no such
root."""
import http.client
import json
import os
import re
import shutil
import signal
import socket
import stat
import subprocess
import sys
import unittest

from root import TIME_SCALE, Root, enter_own_namespaces

PACKAGES, CONSUMER = "", ""


class Unit:
    """The service as systemd starts it."""

    def __init__(self, root: Root, name: str) -> None:
        self.settings: dict[str, str] = {}
        for line in root.read(f"/lib/systemd/system/{name}.service").splitlines():
            if "=" in line and not line.startswith("#"):
                key, value = line.split("=", 1)
                self.settings[key] = value
        self.root = root
        self.state = "/var/lib/" + self.settings["StateDirectory"]
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(root.path + "/run/cairn-notify")
        os.chmod(root.path + "/run/cairn-notify", 0o777)

    def start(self) -> "subprocess.Popen[bytes]":
        user = self.settings["User"]
        state = self.root.path + self.state
        os.makedirs(state, exist_ok=True)
        os.chmod(state, int(self.settings["StateDirectoryMode"], 8))
        os.chown(state, *self.root.ids(user))
        return self.root.start(self.settings["ExecStart"].split(), user,
                               {"PATH": "/usr/sbin:/usr/bin", "USER": user,
                                "NOTIFY_SOCKET": "/run/cairn-notify",
                                "STATE_DIRECTORY": self.state},
                               place=self.settings["WorkingDirectory"])

    def wait_for(self, word: str, seconds: float) -> None:
        """Until the program has told systemd so."""
        self.socket.settimeout(seconds * TIME_SCALE)
        while word not in self.socket.recv(4096).decode().splitlines():
            pass


class Installed(unittest.TestCase):
    root: Root

    @classmethod
    def setUpClass(cls) -> None:
        cls.root = Root()
        cls.addClassCleanup(cls.root.close)
        if cls.root.why:
            raise unittest.SkipTest(f"no root of its own here: {cls.root.why}")
        packages = cls.root.bring_packages(PACKAGES)
        assert len(packages) == 2, packages
        print(cls.root.run("dpkg", "--install", *packages))

    def test_Node_StartsAsItsUnitSays(self) -> None:
        unit = Unit(self.root, "cairn")
        self.addCleanup(unit.socket.close)
        node = unit.start()
        self.addCleanup(node.wait)
        self.addCleanup(node.kill)
        unit.wait_for("READY=1", 20)
        connection = http.client.HTTPConnection("127.0.0.1", 8001, timeout=10 * TIME_SCALE)
        connection.request("PUT", "/v1/kv/greeting", b"hello")
        answer = connection.getresponse()
        body = answer.read()
        connection.close()
        self.assertEqual(answer.status, 200, body)
        self.assertTrue(json.loads(body)["created"])
        data = os.stat(self.root.path + "/var/lib/cairn")
        self.assertEqual(stat.S_IMODE(data.st_mode), 0o700)
        self.assertEqual(data.st_uid, self.root.ids("cairn")[0])
        node.send_signal(signal.SIGTERM)
        unit.wait_for("STOPPING=1", 5)
        self.assertEqual(node.wait(timeout=10 * TIME_SCALE), 0)

    def test_Program_BuildsAgainstTheLibrary(self) -> None:
        shutil.copytree(CONSUMER, self.root.path + "/tmp/consumer")
        self.root.run("cmake", "-S", "/tmp/consumer", "-B", "/tmp/consumer/build")
        self.root.run("cmake", "--build", "/tmp/consumer/build")
        self.assertEqual(self.root.run("/tmp/consumer/build/consumer").strip(), "ok")

    def test_Programs_HaveManualsAndCompletion(self) -> None:
        for program in ("kvd", "kvctl", "kvbench", "kvsim"):
            self.assertIn("usage:", self.root.run(program, "--help"))
            page = self.root.read(f"/usr/share/man/man1/{program}.1")
            self.assertIn(f".SH SYNOPSIS\n.nf\n{program} ", page)
        self.assertIn("\\-\\-data\\-dir", self.root.read("/usr/share/man/man1/kvd.1"))
        completed = self.root.run(
            "bash", "-c", ". /usr/share/bash-completion/completions/kvctl; "
            "COMP_WORDS=(kvctl backu); COMP_CWORD=1; _kvctl; echo ${COMPREPLY[@]}")
        self.assertEqual(completed.strip(), "backup")

    def test_Programs_NeedNoCompilersLibraries(self) -> None:
        loaded = self.root.run("env", "LD_TRACE_LOADED_OBJECTS=1", "/usr/bin/kvd")
        self.assertIn("libstdc++", loaded)
        self.assertEqual(re.findall(r"=> (?!/usr/bin/\.\./lib/|/lib/)(\S+)", loaded), [])

    def test_Purged_DataStay(self) -> None:
        """The last one, since it takes the programs away."""
        self.assertIn("/var/lib/cairn", self.root.run("dpkg", "--purge", "cairn"))
        self.assertFalse(os.path.exists(self.root.path + "/etc/cairn"))
        self.assertFalse(os.path.exists(self.root.path + "/usr/bin/kvd"))
        self.assertIn("LOCK", os.listdir(self.root.path + "/var/lib/cairn"))


if __name__ == "__main__":
    enter_own_namespaces()
    PACKAGES, CONSUMER = sys.argv[1:3]
    unittest.main(argv=sys.argv[:1], verbosity=2)
