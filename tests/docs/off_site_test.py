"""Runs the off-site copies of docs/backups.md, and the encrypted disk of docs/secrets.md."""

import os
import pathlib
import random
import shutil
import subprocess
import sys
import unittest

import pages

sys.path += [str(pages.ROOT / "tests/process"), str(pages.ROOT / "tests/package")]

from cluster import BIN, PATIENCE, Node, read_all, wait_until  # noqa: E402
from minio import Minio  # noqa: E402
from root import enter_own_namespaces  # noqa: E402
from situations import PageNode, Stage  # noqa: E402

# It does not compress, so a search finds it wherever it is not encrypted.
SECRET = random.Random(1).randbytes(8).hex()


def recipe(page: str, word: str) -> str:
    text, = (block.text for block in pages.blocks_of(f"docs/{page}") if word in block.text)
    return text


def shows_secret(path: pathlib.Path) -> bool:
    status = subprocess.run(["grep", "-rqF", SECRET, path]).returncode
    assert status in (0, 1)
    return status == 0


class Recipes(unittest.TestCase):
    def setUp(self) -> None:
        self.stage = self.enterContext(Stage())
        self.home = pathlib.Path(self.stage.dir)
        self.node = self.stage.nodes[0]
        self.environment = {"PATH": os.environ["PATH"],
                            "CAIRN_ENDPOINTS": self.stage.localise("http://db1:8001")}

    def start(self, script: str) -> "subprocess.Popen[bytes]":
        script = self.stage.localise(script).replace("/srv", f"{self.home}/srv")
        return subprocess.Popen(["bash", "-eo", "pipefail", "-c", script], cwd=self.home,
                                env=self.environment, stdin=subprocess.DEVNULL)

    def status_of(self, script: str) -> int:
        process = self.start(script)
        self.addCleanup(process.kill)
        return process.wait(120 * PATIENCE)

    def sh(self, script: str) -> None:
        self.assertEqual(self.status_of(script), 0, script)

    def serve(self, script: str) -> Node:
        """Runs a script that ends with kvd."""
        pathlib.Path(self.node.log_path).touch()
        self.node.process = self.start(script.replace("kvd ", "exec kvd "))
        self.stage.wait_ready()
        return self.node

    def lone_node(self, directory: str) -> Node:
        return self.serve(f"kvd --data-dir {directory} --http localhost:8001")

    def write_secret(self, directory: str) -> None:
        self.lone_node(directory).write("secret", SECRET)
        self.node.kill()

    def test_ABackupInS3_IsEncrypted_AndOutlivesItsNode(self) -> None:
        s3 = self.enterContext(Minio())
        self.environment |= s3.environment
        (self.home / "backup.password").write_text("a password for the test\n")
        self.write_secret("n1")
        self.serve(recipe("backups.md", "--backup-ship"))
        wait_until(lambda: ".cairn" in s3.rclone("lsf", "vault:"), 30, "a backup is shipped")
        self.node.kill()
        self.assertFalse(shows_secret(s3.objects))
        s3.rclone("copy", str(self.home / "backups"), "s3:unencrypted")
        self.assertTrue(shows_secret(s3.objects))
        for lost in ("n1", "backups"):
            shutil.rmtree(self.home / lost)
        s3.stop()
        s3.start()
        self.sh(recipe("backups.md", "rclone copy vault:"))
        self.assertEqual(read_all(self.lone_node("new")), {"secret": SECRET})

    def test_ALearner_TakesOverAllPartitions(self) -> None:
        stage = self.stage
        stage.flags += ["--partitions", "8"]
        stage.start()
        learner = PageNode(stage, 4, stage.port("4", "8001"), stage.port("4", "9001"))
        learner.data_dir = str(self.home / "n4")
        stage.nodes.append(learner)
        learner.start()
        self.sh(recipe("backups.md", "--learner"))
        items = {f"key{i}": str(i) for i in range(100)}
        for key, value in items.items():
            self.node.write(key, value)
        wait_until(lambda: read_all(learner, "&consistency=eventual") == items, 30,
                   "the writes reach the learner")
        for voter in stage.listed:
            voter.kill()
        learner.stop()
        self.sh(recipe("backups.md", "--survivor n4"))
        learner.start()
        stage.wait_ready()
        learner.write("later", "1")
        self.assertEqual(read_all(learner), items | {"later": "1"})

    @unittest.skipUnless(os.access("/dev/loop-control", os.W_OK), "it needs root and loop devices")
    def test_AnEncryptedDisk_HidesTheValues_AndNeedsItsKey(self) -> None:
        self.environment |= {"FSCRYPT_CONF": f"{self.home}/fscrypt.conf",
                             "FSCRYPT_ROOT_MNT": f"{self.home}/root"}
        self.sh("truncate -s 512M disk; mkfs.ext4 -q -O encrypt disk; mkdir /srv root")
        self.addCleanup(self.sh, "umount -l root /srv")
        self.sh("truncate -s 8M system; mkfs.ext4 -q system; mount -o loop system root")
        self.sh("mount -o loop disk /srv")
        reboot = "umount /srv; mount -o loop disk /srv"
        self.sh(recipe("secrets.md", "fscrypt encrypt"))
        self.write_secret("/srv/cairn")
        self.sh(reboot)
        self.assertFalse(shows_secret(self.home / "disk"))
        self.assertNotEqual(self.status_of("kvd --data-dir /srv/cairn --http localhost:8001"), 0)
        self.write_secret("/srv/unencrypted")
        self.sh(reboot)
        self.assertTrue(shows_secret(self.home / "disk"))
        self.sh(recipe("secrets.md", "fscrypt unlock"))
        self.assertEqual(read_all(self.lone_node("/srv/cairn")), {"secret": SECRET})


if __name__ == "__main__":
    enter_own_namespaces()
    os.environ["PATH"] = os.path.abspath(BIN) + os.pathsep + os.environ["PATH"]
    unittest.main(verbosity=2)
