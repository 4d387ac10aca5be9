"""The backup and restore recipes of docs/deploying.md, as written, also when a step fails.

`docker` and `kubectl` are stand-ins that run a container's command on a folder for its volume.
"""

import pathlib
import re
import shutil
import sys
import unittest

import pages

sys.path.append(str(pages.ROOT / "tests/process"))

import manual  # noqa: E402
from cluster import Cluster  # noqa: E402

STAND_INS = r"""
on_volume() { local words=("${@:2}"); "${words[@]//\/var\/lib\/cairn/$PWD/$1}"; }
docker() {
  case $1 in
    exec) "${@:3}" ;;
    run)
      local volume program
      while [ "$1" != cairn ]; do
        case $1 in -v) volume=${2%:*} ;; --entrypoint) program=$2 ;; esac
        shift
      done
      on_volume "$volume" "$program" "${@:2}" ;;
    *) echo "$*" >> steps ;;
  esac
}
kubectl() {
  [ "$1" = exec ] || { echo "$*" >> steps; return; }
  while [ "$2" != -- ]; do shift; done
  CAIRN_CLUSTER=1=a:9001,2=b:9001,3=c:9001 on_volume "cairn$((${1#cairn-} + 1))" "${@:3}"
}
"""
SECTION = "Restore and recover"
# A word of each restore recipe, and its step that starts the nodes.
RESTORES = {"compose.yaml down": "up -d", "kubectl patch": "rollout undo"}
NEIGHBOURS = ("backups/sunday.cairn", ".config/rclone.conf")


class Recipes(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(1))
        self.home = pathlib.Path(self.cluster.dir)
        self.backup = self.home / "monday.cairn"
        self.volumes = [self.home / f"cairn{i}" for i in (1, 2, 3)]
        node = self.cluster.nodes[0]
        node.write("k", b"monday")
        self.token = node.ask("POST", "/v1/auth/init").json()["token"]
        status, said = self.follow("kvctl backup")
        self.assertEqual(status, 0, said)
        self.assertEqual(self.cluster.kvctl("put", "k", "tuesday", "--token", self.token)[0], 0)
        self.assertEqual(node.stop(), 0)

    def follow(self, word):
        inline = re.findall(r"`(kubectl .*?)`", manual.section("deploying.md", SECTION))
        recipe, = (text for text in manual.commands("deploying.md", SECTION) + inline
                   if word in text)
        return manual.run(self.cluster, f"{STAND_INS}cd {self.home}; umask 022; : >steps\n{recipe}",
                          CAIRN_TOKEN=self.token, CAIRN_TIMEOUT="2s")

    def fill_volumes(self):
        for volume in self.volumes:
            shutil.rmtree(volume, ignore_errors=True)
            shutil.copytree(self.cluster.nodes[0].data_dir, volume)
            for name in NEIGHBOURS:
                (volume / name).parent.mkdir()
                (volume / name).write_text(name)

    def expect_store(self, folder, value):
        _, exported, said = self.cluster.kvctl("export", "k", "--data-dir", str(folder),
                                               node=self.cluster.nodes[0])
        self.assertIn(value, exported, said)

    def test_a_failed_backup_spares_the_last_one_which_is_private(self):
        before = self.backup.read_bytes()
        self.assertNotEqual(self.follow("kvctl backup")[0], 0)
        self.assertEqual(self.backup.read_bytes(), before)
        self.assertEqual(self.backup.stat().st_mode & 0o077, 0)

    def test_a_restore_deletes_nothing(self):
        for word, start in RESTORES.items():
            with self.subTest(word):
                self.fill_volumes()
                status, said = self.follow(word)
                self.assertEqual(status, 0, said)
                self.assertIn(start, (self.home / "steps").read_text())
                for volume in self.volumes:
                    self.expect_store(volume, "monday")
                    self.expect_store(*volume.glob(".old-*"), "tuesday")
                    for name in NEIGHBOURS:
                        self.assertEqual((volume / name).read_text(), name)

    def test_a_recovery_deletes_nothing(self):
        survivor = self.volumes[2]
        for word in ("docker stop", "cairn-2 -- kvctl recover"):
            with self.subTest(word):
                self.fill_volumes()
                before = (survivor / "identity").read_bytes()
                status, said = self.follow(word)
                self.assertEqual(status, 0, said)
                self.assertNotEqual((survivor / "identity").read_bytes(), before)
                self.expect_store(survivor, "tuesday")
                for name in NEIGHBOURS:
                    self.assertEqual((survivor / name).read_text(), name)

    def expect_failure(self, word, intact):
        self.assertNotEqual(self.follow(word)[0], 0)
        self.assertNotIn(RESTORES[word], (self.home / "steps").read_text())
        for volume in intact:
            self.expect_store(volume, "tuesday")

    def test_a_damaged_backup_replaces_no_store(self):
        self.backup.write_bytes(self.backup.read_bytes()[:-20])
        for word in RESTORES:
            with self.subTest(word):
                self.fill_volumes()
                self.expect_failure(word, self.volumes)

    def test_a_failure_on_one_volume_replaces_no_store_and_can_be_retried(self):
        first, second, third = self.volumes
        for word in RESTORES:
            with self.subTest(word):
                self.fill_volumes()
                away = second.rename(self.home / "away")
                self.expect_failure(word, [first, third])
                away.rename(second)
                self.assertEqual(self.follow(word)[0], 0)
                for volume in self.volumes:
                    self.expect_store(volume, "monday")


if __name__ == "__main__":
    unittest.main(verbosity=2)
