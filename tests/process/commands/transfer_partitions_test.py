"""kvctl export, import and undo on several partitions."""
import json
import unittest

from cluster import wait_until
from commands.transfer_test import Intercepting, Transfer, lines, numbered


class SeveralPartitions(Transfer):
    flags = ("--partitions", "4")

    def test_an_import_that_fits_is_atomic_and_a_larger_one_goes_by_partition(self):
        for words in (["--dry-run"], []):
            self.load(lines(numbered("spread/", 1024)), "--atomic", *words)
            self.assertNotIn("atomic", self.said)
        revisions = [item["mod_revision"] for item in self.items("spread/").values()]
        self.assertEqual(revisions, revisions[:1] * 1024)
        spanning = self.node.metric("cairn_txn_coordinated_total")
        self.assertEqual(self.load(lines(numbered("large/", 1025)))["transactions"], 4)
        self.assertIn("not atomic", self.said)
        self.assertEqual(self.node.metric("cairn_txn_coordinated_total"), spanning)

    def test_an_export_is_one_moment_without_history(self):
        self.load(lines(numbered("moment/", 200, "1")))
        proxy = Intercepting(self, "cursor", lambda: self.load(lines(numbered("moment/", 200))))
        export = self.kvctl("export", "moment/", *proxy.flags)
        self.assertEqual([json.loads(line)["value"] for line in export.splitlines()], ["1"] * 200)
        self.assertNotIn("warning", self.said)
        self.assertEqual(set(self.texts("moment/").values()), {"v"})
        self.put("counted/down", b"v", "?ttl=600")
        wait_until(lambda: json.loads(self.kvctl("export", "counted/"))["ttl"] < 600, 10,
                   "the export has the time that is left")

    def test_an_undo_that_fits_is_one_transaction(self):
        self.kvctl("history", "10m")
        self.addCleanup(self.kvctl, "history", "off")
        then = self.load(lines(numbered("u/", 20)))["revision"]
        self.kvctl("del", "--prefix", "u/")
        self.kvctl("undo", "u/", "--to", str(then))
        revisions = [item["mod_revision"] for item in self.items("u/").values()]
        self.assertEqual(revisions, revisions[:1] * 20)

    def test_a_larger_undo_says_that_it_takes_several_steps(self):
        self.kvctl("history", "10m")
        keys = numbered("m/", 600)
        then = str(self.load(lines(keys))["revision"])
        self.kvctl("del", "--prefix", "m/")
        self.kvctl("undo", "m/", "--to", then)
        self.assertRegex(self.said, r"(?m)^this takes 2 transactions")
        self.assertEqual(len(self.texts("m/")), len(keys))
        self.assertEqual(self.kvctl("history", "off", "--output", "raw"), "off\n")
        self.kvctl("undo", "m/", "--to", then, status=1)
        self.assertIn("history is off", self.said)


class UndoUnderQuota(Transfer):
    flags = ("--partitions", "4")

    def test_room_is_made_first(self):
        self.kvctl("history", "10m")
        self.kvctl("quota", "set", "q/", "--keys", "20")
        old = numbered("q/old", 20)
        self.load(lines(old))
        then = self.node.ask("GET", "/v1/kv?prefix=q/").json()["revision"]
        self.load(lines(numbered("q/new", 20)), "--within", "q/", "--prune")
        self.kvctl("undo", "q/", "--to", str(then))
        self.assertEqual(self.texts(""), dict(old))


if __name__ == "__main__":
    unittest.main()
