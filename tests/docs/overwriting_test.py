"""The manual's recipes that delete or overwrite, where a marked block cannot show what survives."""

import json
import pathlib
import re
import shutil
import unittest

import pages
from commands_test import shell
from situations import NEIGHBOURS, Stage, backup, cluster, stopped_cluster

from cluster import read_all, wait_until

EXAMPLE = NEIGHBOURS | {"example": "1"}


def recipe(page, word):
    text, = (block.text for block in pages.blocks_of(f"docs/{page}") if word in block.text)
    return text


def files_in(folder):
    return {path.relative_to(folder).as_posix(): path.read_bytes()
            for path in folder.rglob("*") if path.is_file()}


class Recipes(unittest.TestCase):
    def setUp(self):
        self.stage = self.enterContext(Stage())
        self.home = pathlib.Path(self.stage.dir)
        self.node = self.stage.nodes[0]

    def sh(self, script):
        return shell(self.stage, script)

    def keys_in(self, directory):
        self.sh(f"kvctl export '' --data-dir {directory} > keys")
        lines = (self.home / "keys").read_text().splitlines()
        return {item["key"]: item["value"] for item in map(json.loads, lines)}

    def test_a_renewal_replaces_only_that_nodes_certificate(self):
        self.sh(recipe("tls.md", "kvctl cert ca"))
        before = files_in(self.home / "certs")
        self.sh(recipe("tls.md", "--replace"))
        after = files_in(self.home / "certs")
        self.assertEqual({name for name in before | after if before.get(name) != after.get(name)},
                         {"node1.pem", "node1.key"})

    def test_an_undo_spares_newer_keys_beside_its_prefix(self):
        cluster(self.stage)
        script = recipe("history.md", "kvctl undo")
        self.sh(script.replace("kvctl undo", "kvctl put config0 new; kvctl undo", 1))
        self.assertEqual(read_all(self.node), EXAMPLE | {"config/mode": "safe", "config0": "new"})

    def test_a_conditional_write_is_not_sent_without_its_condition(self):
        cluster(self.stage)
        for status in (0, 28):  # The read has got no ETag, while another client has written.
            self.sh('curl() { case "$*" in *PUT*) command curl "$@";; *) : > etag\n'
                    f"kvctl put counter 50; return {status};; esac; }}\n"
                    f"({recipe('http.md', 'If-Match')}) || true")
            self.assertEqual(read_all(self.node)["counter"], "50")

    def test_a_delete_by_date_spares_newer_and_neighbouring_keys(self):
        cluster(self.stage)
        kept = dict.fromkeys(("log", "log/2025", "log/2025-01-01", "log/2026", "login/2024"), "v")
        for key in (*kept, "log/2024", "log/2024-12-31"):
            self.node.write(key, "v")
        path, = re.findall(r"`DELETE (\S+)`", pages.prose_of(pages.ROOT / "docs/patterns.md"))
        self.sh(f"curl --fail --retry 5 -X DELETE 'localhost:8001{path}'")
        self.assertEqual(read_all(self.node), EXAMPLE | kept)

    def test_no_restore_overwrites_a_store(self):
        backup(self.stage)
        self.sh("kvctl restore monday.cairn --data-dir live; mkdir shipped; cp *.cairn shipped")
        before = files_in(self.home / "live")
        text = (pages.ROOT / "docs/backups.md").read_text().replace("\\\n", "")
        restores = re.findall(r"(kvctl restore \S+ --data-dir) \w+([^#&\n]*)", text)
        self.assertGreater(len(restores), 8)
        for command, flags in restores:
            with self.subTest(command + flags):
                # This backup covers only its own time, and has one timeline.
                flags = re.sub(r"--(at|history) \S+", "", flags)
                self.assertIn("not empty", self.sh(f"! {command} live {flags}"))
                self.assertEqual(files_in(self.home / "live"), before)

    def test_a_restore_from_off_site_into_an_emptied_directory_deletes_nothing(self):
        backup(self.stage)
        self.sh("kvctl restore monday.cairn --data-dir new; mkdir vault new/backups new/.config\n"
                "cp monday.cairn vault; mv monday.cairn new/backups; echo key > new/.config/rclone")
        kept = {folder: files_in(self.home / folder)
                for folder in ("vault", "new/backups", "new/.config")}
        self.sh(recipe("disks.md", "mkdir .old").replace("/var/lib/cairn", "new"))
        self.sh('rclone() { cp -r "${2%:}" "$3"; }\n' + recipe("backups.md", "rclone copy vault:"))
        self.assertEqual({folder: files_in(self.home / folder) for folder in kept}, kept)
        self.assertEqual(self.keys_in("new"), EXAMPLE)
        self.assertEqual(self.keys_in("new/.old"), EXAMPLE)

    def test_a_lost_partition_costs_no_key_of_the_others(self):
        self.stage.flags += ["--partitions", "3", "--replicas", "1"]
        cluster(self.stage)
        self.stage.must("backup", str(self.home / "monday.cairn"))
        newer = dict.fromkeys(EXAMPLE, "newer")
        self.stage.must("txn", *(f"put {key} newer" for key in newer))
        self.assertEqual(read_all(self.node), newer)
        self.stage.stop_all()
        self.sh("mkdir copy; cp -a n1 n2 copy; kvctl export '' --data-dir n3 > lost || true")
        lost = {json.loads(line)["key"] for line in (self.home / "lost").read_text().splitlines()}
        self.assertTrue(set() < lost < set(EXAMPLE), lost)
        kept = {key: value for key, value in newer.items() if key not in lost}
        lines = recipe("reference/edge-cases/backups.md", "--give-up").splitlines()
        for line, expected in zip(lines, (kept, EXAMPLE | kept), strict=True):
            self.sh(f"rm -r n1 n2; cp -a copy/* .\n{line}")
            for node in self.stage.nodes[:2]:
                node.start()
            self.stage.wait_ready()
            self.assertEqual(read_all(self.node), expected, line)
            for node in self.stage.nodes[:2]:
                node.stop()

    def test_a_recovery_from_damaged_logs_keeps_every_key(self):
        stopped_cluster(self.stage)
        for node in self.stage.nodes:
            for segment in pathlib.Path(node.data_dir, "wal").glob("wal-*"):
                with segment.open("r+b") as file:
                    file.write(b"damaged!")
        self.sh(f"s=0; ({recipe('disks.md', 'kvctl recover')}) || s=$?; [ $s = 1 ]\n"
                "rm -r n?/wal.damaged-*")
        self.stage.start()
        self.assertEqual(read_all(self.node), EXAMPLE)

    def test_clones_become_a_cluster_beside_the_original(self):
        stopped_cluster(self.stage)
        self.sh("mkdir clones; cp -a n1 n2 n3 clones; cd clones\n"
                + recipe("reference/edge-cases/disks.md", "member update"))
        self.stage.start()
        with Stage() as clones:
            for node in clones.nodes:
                shutil.move(self.home / f"clones/n{node.id}", node.data_dir)
                node.peer_port = self.stage.port(str(node.id + 3), "9001")
            clones.start()
            clones.nodes[0].write("example", "2")
            self.assertEqual(read_all(clones.nodes[0]), EXAMPLE | {"example": "2"})
        self.assertEqual(read_all(self.node), EXAMPLE)

    def test_a_new_admin_token_destroys_no_file(self):
        token = self.home / "admin.token"
        self.stage.listed = [self.node]
        self.stage.flags += ["--admin-token-to", str(token)]
        tokens = []
        for directory in ("first", "second"):
            self.node.data_dir = str(self.home / directory)
            self.node.start()
            wait_until(lambda: self.node.log_text().count("token is in") > len(tokens), 20,
                       "the token is written")
            self.node.stop()
            tokens.append(token.read_text())
        self.assertNotEqual(*tokens)
        self.assertEqual((self.home / "admin.token.old").read_text(), tokens[0])
        token.write_text("my notes\n")
        self.sh("s=0; kvd --data-dir third --http localhost:8001 --admin-token-to admin.token"
                " || s=$?; [ $s = 1 ]")
        self.assertEqual(token.read_text(), "my notes\n")


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
