"""kvctl watch --to-dir, on real nodes."""
import contextlib
import os
import shutil
import signal
import unittest

from cluster import free_ports, wait_until
from commands.transfer_test import ALL_BYTES, Transfer, lines


def files_in(folder):
    with contextlib.suppress(OSError):  # A file may go while this looks.
        return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*")
                if path.is_file() and path.name != ".cairn-files"}


def await_saying(process, text):
    while text not in (line := process.stderr.readline().decode()):
        assert line, f"it has ended without saying: {text}"


class SyncedFolder(Transfer):
    flags = ("--watch-bytes-max", "0")

    def await_files(self, expected):
        wait_until(lambda: files_in(self.folder / "copy") == expected, 10, f"the files {expected}")

    def test_files_follow_their_keys_and_are_replaced_whole(self):
        self.put("w/app/conf", ALL_BYTES)
        self.start("watch", "w/", "--to-dir", "copy")
        self.await_files({"app/conf": ALL_BYTES})
        self.kvctl("watch", "w/", "--to-dir", "copy", status=1)
        self.assertIn("another kvctl", self.said)
        file = self.folder / "copy/app/conf"
        file.chmod(0o600)
        with open(file, "rb") as opened_before:
            self.put("w/app/conf", b"new")
            self.await_files({"app/conf": b"new"})
            self.assertEqual(opened_before.read(), ALL_BYTES)
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        self.kvctl("del", "w/app/conf")
        wait_until(lambda: not file.parent.exists(), 10, "the empty folder goes")

    def test_a_key_can_be_a_folder_too(self):
        self.start("watch", "both/", "--to-dir", "copy")
        self.put("both/a", b"1")
        self.await_files({"a": b"1"})
        self.put("both/a/b/c", b"2")
        self.await_files({"a/.cairn-value": b"1", "a/b/c": b"2"})
        self.put("both/a", b"3")
        self.await_files({"a/.cairn-value": b"3", "a/b/c": b"2"})
        self.assertEqual(self.load("", "copy", "--prefix", "both/", "--prune")["unchanged"], 2)
        self.kvctl("del", "both/a/b/c")
        self.await_files({"a": b"3"})

    def test_no_key_leads_outside(self):
        (self.folder / "outside").mkdir()
        (self.folder / "outside/file").write_text("mine")
        (self.folder / "copy").mkdir()
        (self.folder / "copy/to-folder").symlink_to("../outside")
        (self.folder / "copy/to-file").symlink_to("../outside/file")
        unsafe = ["../outside/x", f"{self.folder}/outside/y", "a//b", "a/./b", "a/", "", "a\0b",
                  "x" * 256, ".cairn-files", "to-folder/file"]
        self.load(lines((f"u/{key}", "v") for key in [*unsafe, "to-file", "..."]))
        self.kvctl("watch", "u/", "--to-dir", "copy", "--once", status=1)
        self.assertIn('has not written "copy/to-file"', self.said)
        self.assertEqual(self.said.count("no file"), len(unsafe), self.said)
        self.assertEqual(files_in(self.folder),
                         {"outside/file": b"mine", "copy/to-file": b"mine", "copy/...": b"v"})

    def test_a_file_of_somebody_else_stays_and_fails_the_first_sync(self):
        self.load("conf=new\nsame=1\nother=2", "--prefix", "own/")
        (self.folder / "copy").mkdir()
        (self.folder / "copy/conf").write_text("mine")
        (self.folder / "copy/same").write_text("1")
        for flags in (("--once",), ("--count", "4")):
            self.kvctl("watch", "own/", "--to-dir", "copy", *flags, status=1)
            self.assertIn('has not written "copy/conf"', self.said)
        self.await_files({"conf": b"mine", "same": b"1", "other": b"2"})
        (self.folder / "copy/conf").rename(self.folder / "copy/later")
        watch = self.start("watch", "own/", "--to-dir", "copy")
        await_saying(watch, "in step")
        self.put("own/later", b"3")
        await_saying(watch, 'has not written "copy/later"')
        self.put("own/same", b"4")
        self.await_files({"conf": b"new", "same": b"4", "other": b"2", "later": b"mine"})

    def test_a_new_folder_is_private_and_a_prepared_one_keeps_its_mode(self):
        self.addCleanup(os.umask, os.umask(0o022))
        self.put("private/password", b"secret")
        (self.folder / "prepared").mkdir(0o750)
        for path, mode in (("new/copy/", 0o700), ("prepared", 0o750)):
            self.kvctl("watch", "private/", "--to-dir", path, "--once")
            self.assertEqual((self.folder / path).stat().st_mode & 0o777, mode)
        self.assertEqual((self.folder / "prepared/password").stat().st_mode & 0o777, 0o644)

    def test_a_restart_removes_only_its_own_stale_files_and_rewrites_nothing(self):
        self.load("kept=1\ngone=2\nsub/gone=3", "--prefix", "again/")
        self.kvctl("watch", "again/", "--to-dir", "copy", "--once")
        (self.folder / "copy/sub/notes").write_text("mine")
        inode = (self.folder / "copy/kept").stat().st_ino
        self.load("kept=1", "--prefix", "again/", "--prune")
        self.kvctl("watch", "again/", "--to-dir", "copy", "--once")
        self.assertEqual((self.folder / "copy/kept").stat().st_ino, inode)
        (self.folder / "copy/gone").write_text("mine")
        self.kvctl("watch", "again/", "--to-dir", "copy", "--once")
        self.assertEqual(files_in(self.folder / "copy"),
                         {"kept": b"1", "sub/notes": b"mine", "gone": b"mine"})

    def test_it_reads_all_again_after_events_were_lost(self):
        self.put("lost/old", b"1")
        [nobody] = free_ports(1)  # A node that is down must not end the watch at that moment.
        watch = self.start("watch", "lost/", "--to-dir", "copy",
                           "--endpoints", f"{self.endpoints},127.0.0.1:{nobody}")
        await_saying(watch, "in step")
        watch.send_signal(signal.SIGSTOP)
        self.node.stop()
        self.cluster.start()
        self.load("new=2", "--prefix", "lost/", "--prune")
        self.node.stop()
        self.cluster.start()
        watch.send_signal(signal.SIGCONT)
        self.await_files({"new": b"2"})
        watch.kill()
        self.assertIn(b"reading all keys again", watch.stderr.read())


class AcrossPartitions(SyncedFolder):
    flags = (*SyncedFolder.flags, "--partitions", "8")


class Commands(Transfer):
    def test_without_a_folder_a_failed_command_ends_the_watch_and_says_where_to_resume(self):
        for name in "abc":
            self.put(f"job/{name}", b"")
        fail_at_b = ("--exec", "test $CAIRN_KEY != job/b && echo $CAIRN_KEY")
        done = self.kvctl("watch", "job/", "--after", "0", "--count", "3", *fail_at_b, status=1)
        after = self.said.rpartition("resume with --after ")[2].strip()
        done += self.kvctl("watch", "job/", "--after", after, "--count", "2",
                           "--exec", "echo $CAIRN_KEY")
        self.assertEqual(done.split(), ["job/a", "job/b", "job/c"])
        self.kvctl("watch", "job/", "--initial", "--count", "3", *fail_at_b, status=1)
        self.assertIn("begin again with --initial", self.said)

    def test_a_value_that_no_variable_can_hold_leaves_it_unset(self):
        self.environment["CAIRN_VALUE"] = "inherited"
        for name, value in (("binary", b"a\0b"), ("empty", b""), ("long", b"x" * 100_001)):
            self.put(f"fit/{name}", value)
        printed = self.kvctl("watch", "fit/", "--initial", "--count", "3",
                             "--exec", 'echo "${CAIRN_VALUE-unset}" $(wc -c)')
        self.assertEqual(printed.splitlines(), ["unset 3", " 0", "unset 100001"])

    def test_exec_runs_for_changed_files_and_its_failure_counts(self):
        sync = ("watch", "e/", "--to-dir", "copy", "--once", "--exec")
        tell = 'echo "$CAIRN_EVENT $CAIRN_KEY"'
        self.load("a=1\nb=2\nc=3", "--prefix", "e/")
        self.kvctl(*sync, "test $CAIRN_KEY = e/a", status=1)
        self.kvctl(*sync[:-1])  # A run without a command forgives nothing.
        self.assertEqual(self.kvctl(*sync, tell + '" $(cat)"'), "put e/b 2\nput e/c 3\n")
        self.assertEqual(self.kvctl(*sync, tell), "")
        self.load("a=1\nb=new", "--prefix", "e/", "--prune")
        self.kvctl(*sync, "exit 3", status=1)
        self.assertEqual(self.kvctl(*sync, tell), "put e/b\ndelete e/c\n")

    def test_a_command_sees_whole_revisions(self):
        for flags in ((), ("--latest",)):
            with self.subTest(flags=flags):
                self.kvctl("txn", "put pair/cert 1", "put pair/key 1")
                watch = self.start("watch", "pair/", "--to-dir", "copy", *flags, "--exec",
                                   "echo $CAIRN_KEY $(cat copy/cert) $(cat copy/key)")
                await_saying(watch, "in step")
                self.kvctl("txn", "put pair/cert 2", "put pair/key 2")
                self.assertEqual([watch.stdout.readline() for _ in range(4)],
                                 [b"pair/cert 1 1\n", b"pair/key 1 1\n",
                                  b"pair/cert 2 2\n", b"pair/key 2 2\n"])
                watch.terminate()
                watch.wait()

    def test_a_failed_or_killed_command_is_owed_until_it_succeeds(self):
        self.put("owed/a", b"1")
        follow = ("watch", "owed/", "--to-dir", "copy", "--exec")
        watch = self.start(*follow, "echo begun >&2; exec sleep 600")
        await_saying(watch, "begun")
        watch.terminate()
        watch.wait()
        watch = self.start(*follow, "test -e up && echo reloaded $(cat)")
        await_saying(watch, "ended with status 1")
        (self.folder / "up").touch()
        self.assertEqual(watch.stdout.readline(), b"reloaded 1\n")

    def test_values_beyond_the_memory_reach_the_command_from_their_files(self):
        self.load(lines((f"big/{number:02}", "v" * 1_000_000) for number in range(18)))
        sizes = self.kvctl("watch", "big/", "--to-dir", "copy", "--once", "--exec", "wc -c")
        self.assertEqual(sizes.split(), ["1000000"] * 18)

    def test_sighup_reads_all_keys_again_and_spares_the_command(self):
        self.put("hup/a", b"1")
        watch = self.start("watch", "hup/", "--to-dir", "copy", "--exec",
                           "echo begun >&2; until test -e go; do sleep .02; done; echo done")
        await_saying(watch, "begun")
        watch.send_signal(signal.SIGHUP)
        (self.folder / "go").touch()
        await_saying(watch, "reading all keys again")
        await_saying(watch, "in step")
        (self.folder / "copy/a").write_text("spoilt")
        watch.send_signal(signal.SIGHUP)
        self.assertEqual([watch.stdout.readline() for _ in range(2)], [b"done\n"] * 2)
        self.assertEqual(files_in(self.folder / "copy"), {"a": b"1"})

    def test_a_prune_keeps_the_keys_that_a_folder_leaves_out(self):
        kept = dict.fromkeys(("a", ".git/config", "x/.git/y", "d/", "e//f"), "v")
        self.load(lines({**kept, "gone": "v"}.items()), "--prefix", "g/")
        self.kvctl("watch", "g/", "--to-dir", "copy", "--once")
        (self.folder / "copy/gone").unlink()
        self.load("", "copy", "--prefix", "g/", "--prune")
        self.assertEqual(self.texts("g/"), kept)


class Sources(Transfer):
    def sync(self, prefix, *flags, status=0):
        self.kvctl("watch", prefix, "--to-dir", "copy", "--once", *flags, status=status)
        return files_in(self.folder / "copy")

    def test_another_prefix_removes_every_file_only_with_a_flag(self):
        self.load("tls/cert=1\ntls/key=1\nother/x=2\nnext/a=3\nnext/key=3")
        before = self.sync("tls/")
        for prefix in ("tsl/", "other/", "other/", "tls"):
            self.assertEqual(self.sync(prefix, "--exec", "touch copy/ran", status=1), before)
            self.assertIn("--new-source", self.said)
        self.assertEqual(self.sync("next/"), {"a": b"3", "key": b"3"})
        self.assertEqual(self.sync("other/", "--new-source"), {"x": b"2"})
        self.kvctl("del", "other/x")
        self.assertEqual(self.sync("other/"), {})

    def test_another_source_removes_most_files_only_with_a_flag(self):
        self.load("app/a=1\napp/b=1\napp/db=1\nfew/a=2\nfew/x=2\nfew/y=2\nmost/a=3\nmost/b=3")
        before = self.sync("app/")
        for prefix in ("app/d", "few/"):
            self.assertEqual(self.sync(prefix, status=1), before)
            self.assertIn("would remove 2 of its 3 files", self.said)
        self.assertEqual(self.sync("most/"), {"a": b"3", "b": b"3"})
        self.assertIn("warning: the new source has removed 1 file\n", self.said)
        self.assertEqual(self.sync("app/d", "--new-source"), {"db": b"1"})
        self.assertIn("warning: the new source has removed 2 files\n", self.said)

    def test_a_cluster_that_came_back_with_one_key_is_not_followed(self):
        self.load("alive=1\ncert=1\nkey=1", "--prefix", "back/")
        before = self.sync("back/")
        self.node.stop()
        shutil.rmtree(self.node.data_dir)
        self.cluster.start()
        self.put("back/alive", b"2")
        self.assertEqual(self.sync("back/", status=1), before)

    def test_it_ends_when_its_path_leads_to_another_folder(self):
        def replace():
            (self.folder / "copy").rename(self.folder / "old")
            shutil.copytree(self.folder / "old", self.folder / "copy")

        def repoint():
            (self.folder / "new").symlink_to("old")
            (self.folder / "new").replace(self.folder / "link")
        self.put("moved/a", b"1")
        (self.folder / "link").symlink_to("copy")
        for path, change in (("copy", replace), ("link", repoint)):
            with self.subTest(path=path):
                watch = self.start("watch", "moved/", "--to-dir", path)
                await_saying(watch, "in step")
                change()
                wait_until(watch.poll, 5, "it ends")
                self.assertEqual(watch.returncode, 1)
                self.assertIn(b"was moved, removed or replaced", watch.stderr.read())

    def test_the_last_line_counts_the_keys_that_lack_their_file(self):
        self.load(lines((f"way/{key}", "v") for key in
                        ("file/a", "link/a", "folder", "both", "both/a", "no//path")))
        copy = self.folder / "copy"
        for name in ("folder", "both"):
            (copy / name).mkdir(parents=True)
        (copy / "file").write_text("mine")
        (copy / "link").symlink_to("folder")
        self.sync("way/")
        self.assertIn('warning: "copy/folder" is a folder, so the value', self.said)
        self.assertEqual(self.said.splitlines()[-1],
                         "warning: copy is not in step: something else is in the way of 3 keys")
        shutil.rmtree(copy / "folder")
        for name in ("file", "link"):
            (copy / name).unlink()
        self.assertEqual(self.sync("way/")["folder"], b"v")
        self.assertNotIn("is a folder", self.said)
        self.assertEqual(self.said.splitlines()[-1],
                         "copy is in step, except for 1 key that cannot be a path")

    def test_a_folder_of_the_last_release_has_no_source_and_gets_a_warning(self):
        (self.folder / "copy").mkdir()
        (self.folder / "copy/a").write_text("1")
        (self.folder / "copy/.cairn-files").write_text("a\0")
        self.assertEqual(self.sync("none/"), {})
        self.assertIn("warning: every file of copy was removed", self.said)

    def test_a_restored_cluster_is_followed_and_an_empty_one_is_not(self):
        self.put("r/mode", b"good")
        self.kvctl("backup", "all.cairn")
        self.put("r/mode", b"bad")
        watch = self.start("watch", "r/", "--to-dir", "copy")
        await_saying(watch, "in step")
        self.node.stop()
        shutil.rmtree(self.node.data_dir)
        self.kvctl("restore", "all.cairn", "--data-dir", self.node.data_dir,
                   "--cluster", f"1={self.node.peer}", "--id", "1")
        self.cluster.start()
        await_saying(watch, "in step")
        self.assertEqual(files_in(self.folder / "copy"), {"mode": b"good"})
        self.node.stop()
        shutil.rmtree(self.node.data_dir)
        self.cluster.start()
        await_saying(watch, "--new-source")
        self.assertEqual((watch.wait(), files_in(self.folder / "copy")), (1, {"mode": b"good"}))

    @unittest.skipUnless(os.geteuid() == 0, "only root can give a file away")
    def test_owner_and_group_stay_and_a_new_file_gets_its_folder_s_group(self):
        self.load("key=1\nsub/old=1", "--prefix", "o/")
        self.sync("o/")
        key, folder = self.folder / "copy/key", self.folder / "copy/sub"
        for path, mode in ((key, 0o640), (folder, 0o2750)):
            os.chown(path, 1234, 2345)
            path.chmod(mode)
        self.load("key=2\nsub/new=1", "--prefix", "o/")
        self.assertEqual(self.sync("o/")["key"], b"2")
        now = key.stat()
        self.assertEqual((now.st_uid, now.st_gid, now.st_mode & 0o777), (1234, 2345, 0o640))
        self.assertEqual((folder / "new").stat().st_gid, 2345)


class ChangingRights(Transfer):
    def test_a_folder_is_read_again_when_rights_change(self):
        self.load("a/k=1\nb/k=2\nc/k=3", "--prefix", "r/")
        admin = self.environment["CAIRN_TOKEN"] = self.kvctl("auth", "init").strip()
        self.kvctl("auth", "role", "set", "some", "read,write", "r/a/", "read,write", "r/c/")
        self.kvctl("auth", "user", "set", "ann", "some")
        self.environment["CAIRN_TOKEN"] = self.kvctl("auth", "token", "create", "ann").strip()
        self.load("a/new=1\nc/new=1", "--prefix", "r/", "--dry-run")
        self.assertNotIn("may not read", self.said)
        self.load("a/new=1\nb/new=1", "--prefix", "r/", "--dry-run")
        self.assertIn("may not read", self.said)
        watch = self.start("watch", "r/", "--to-dir", "copy")
        await_saying(watch, "in step")
        self.environment["CAIRN_TOKEN"] = admin
        self.kvctl("auth", "role", "set", "some", "read", "r/a/", "read", "r/b/")
        # A change wakes the watch sooner than the node's next sign of life.
        wait_until(lambda: self.kvctl("put", "r/a/k", "1") and (self.folder / "copy/b/k").exists(),
                   30, "the file of the granted key")
        await_saying(watch, "cannot read: r/c/k")


class Failover(Transfer):
    size = 3
    flags = ("--partitions", "8")

    def test_a_folder_follows_at_another_node(self):
        self.start("watch", "f/", "--to-dir", "copy")
        for value in ("1", "2"):
            self.kvctl("put", "f/a", value)
            wait_until(lambda: files_in(self.folder / "copy") == {"a": value.encode()}, 20, value)
            if self.node.process:
                self.node.kill()


if __name__ == "__main__":
    unittest.main()
