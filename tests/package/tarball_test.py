"""What tools/release has written. The tarball's programs run in a root that has no library, with a
network of its own. SKIPPED without root."""
import os
import pathlib
import re
import shlex
import shutil
import socketserver
import subprocess
import sys
import tempfile
import threading
import unittest

from root import TIME_SCALE, enter_own_namespaces

SOURCE = pathlib.Path(__file__).resolve().parents[2]
RELEASE = pathlib.Path(sys.argv[1])


class NameServer(socketserver.BaseRequestHandler):
    """Gives every name the address 127.0.0.1, and no other record."""

    def handle(self) -> None:
        query, connection = self.request
        wants_address = query[-4:-2] == b"\0\1"
        header = query[:2] + bytes([0x81, 0x80, 0, 1, 0, wants_address, 0, 0, 0, 0])
        record = bytes.fromhex("c00c 0001 0001 00000001 0004 7f000001") if wants_address else b""
        connection.sendto(header + query[12:] + record, self.client_address)


@unittest.skipUnless(os.geteuid() == 0, "only root may mount")
class Tarball(unittest.TestCase):
    root: pathlib.Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.root = pathlib.Path(tempfile.mkdtemp(prefix="cairn-root-"))
        cls.addClassCleanup(cls.root.rmdir)
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", cls.root], check=True)
        cls.addClassCleanup(subprocess.check_call, ["umount", "-R", "-l", cls.root])
        name, = re.findall(r"cairn-\S+-linux-\w+\.tar\.gz", (RELEASE / "SHA256SUMS").read_text())
        subprocess.run(["tar", "-xf", RELEASE / name, "--strip-components=1", "-C", cls.root],
                       check=True)
        subprocess.run(["sh", "-ec", """mkdir -p dev etc proc var/tmp; mount -t proc proc proc
                        touch dev/null; mount --bind /dev/null dev/null"""],
                       cwd=cls.root, check=True)

    def in_root(self, command: str) -> list[str]:
        return ["env", "-i", "PATH=/bin", str(shutil.which("chroot")), str(self.root),
                *shlex.split(command)]

    def said_by(self, command: list[str], succeeds: bool = True) -> str:
        done = subprocess.run(command, cwd=RELEASE, capture_output=True, text=True,
                              timeout=120 * TIME_SCALE)
        self.assertEqual(done.returncode == 0, succeeds, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_TheSums_CoverTheTarballAndBothPackages(self) -> None:
        self.assertEqual(self.said_by(["sha256sum", "-c", "SHA256SUMS"]).count(": OK"), 3)

    def test_EachLibraryOfKvd_HasItsNotice(self) -> None:
        dynamic = self.said_by(["readelf", "-d", sys.argv[2]])
        libraries = set(re.findall(r"NEEDED.*\[lib([a-z]+)", dynamic))
        self.assertIn("leveldb", libraries)
        part_of = {"c": "c6", "m": "c6", "gcc": "stdc", "kj": "capnp", "crypto": "ssl"}
        for name in libraries:
            self.assertTrue(list(self.root.glob(f"licences/lib{part_of.get(name, name)}*")), name)

    def test_TheQuickstart_ReadsFromThreeNodes(self) -> None:
        self.assertIn("SUCCESS", self.said_by([f"{self.root}/quickstart", "--exit"]))

    def test_ItsReadme_NamesOnlyFilesThatItHas(self) -> None:
        named = re.findall(r"\b(?:bin/\w+|docs/\w+\.md)", (self.root / "README").read_text())
        self.assertIn("docs/tutorial.md", named)
        self.assertEqual([name for name in named if not (self.root / name).is_file()], [])

    def test_TheChaosRunOfTheReadme_Passes(self) -> None:
        readme = (SOURCE / "README.md").read_text(encoding="utf-8").replace("\\\n", "")
        command, = re.findall(r"^build/release/bin/(kvbench .*--chaos.*)", readme, re.M)
        self.assertIn("linearizable: yes", self.said_by(self.in_root(command)))

    def test_Names_Tls_AndEtcd_WorkWithTheFilesOfAnotherDistribution(self) -> None:
        (self.root / "etc/nsswitch.conf").write_text("hosts: myhostname resolve\n")
        (self.root / "etc/hosts").write_text("127.0.0.1 listed\n")
        (self.root / "etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
        names = self.enterContext(socketserver.UDPServer(("127.0.0.1", 53), NameServer))
        threading.Thread(target=names.serve_forever).start()
        self.addCleanup(names.shutdown)
        self.said_by(self.in_root("kvctl cert ca"))
        self.said_by(self.in_root("kvctl cert node 1=listed,db.test"))
        node = self.enterContext(subprocess.Popen(self.in_root(
            "kvd --data-dir data --http listed:8443 --etcd listed:2379 "
            "--tls-cert certs/node1.pem --tls-key certs/node1.key")))
        self.addCleanup(node.kill)
        kvctl = "kvctl --endpoints https://db.test:8443 "
        self.said_by(self.in_root(kvctl + "--ca certs/ca.pem status --wait"))
        self.assertIn("certificate", self.said_by(self.in_root(kvctl + "put a 1"), succeeds=False))
        bundle = self.root / "etc/pki/tls/certs/ca-bundle.crt"
        bundle.parent.mkdir(parents=True)
        shutil.copy(self.root / "certs/ca.pem", bundle)
        self.said_by(self.in_root(kvctl + "put a 1"))
        self.assertIn('"value":"MQ=="', self.said_by(
            ["curl", "-sS", "--noproxy", "*", "--cacert", str(bundle), "-d", '{"key":"YQ=="}',
             "--resolve", "listed:2379:127.0.0.1", "https://listed:2379/v3/kv/range"]))


if __name__ == "__main__":
    enter_own_namespaces()
    unittest.main(argv=sys.argv[:1], verbosity=2)
