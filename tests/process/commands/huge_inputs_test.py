"""The programs refuse huge and endless inputs with a message, also with little memory."""
import os
import subprocess
import unittest

from cluster import BIN, PATIENCE
from commands.transfer_test import Transfer

CAPS = "ulimit -v 512000 -f 100000"  # KiB of address space, and of any file


class HugeInputs(Transfer):
    def assert_refuses(self, command, saying):
        path = f"{os.path.abspath(BIN)}:{os.environ['PATH']}"

        def run(line):
            return subprocess.run(["bash", "-c", line], env=self.environment | {"PATH": path},
                                  cwd=self.folder, capture_output=True, text=True, check=False,
                                  timeout=60 * PATIENCE)
        # A sanitizer reserves more address space than any cap allows.
        caps = CAPS if run(f"{CAPS}; kvctl --version").returncode == 0 else "ulimit -f 100000"
        with self.subTest(command=command):
            ran = run(f"{caps}; {command}")
            self.assertIn(ran.returncode, (1, 2), ran.stderr)
            self.assertIn(saying, ran.stderr)

    def test_files_that_never_end(self):
        for command in ("kvctl put k --file", "kvctl get k --token-file", "kvd --config"):
            self.assert_refuses(f"{command} /dev/zero", "it has more than")

    def test_a_transaction_of_too_many_lines_or_words(self):
        self.assert_refuses("yes 'get a' | head -c 30000000 | kvctl txn", "larger than any node")
        self.assert_refuses("yes a | head -c 16000000 | tr '\\n' ' ' | kvctl txn", "a line is")

    def test_a_source_that_never_gives_a_key(self):
        self.assert_refuses(f"yes '#{'-' * 200}' | timeout 50 kvctl import", "without a key")

    def test_a_pipe_that_is_no_backup_does_not_fill_the_disk(self):
        self.assert_refuses("yes | kvctl restore - --data-dir new", "this is not a backup")
        self.assert_refuses("(kvctl backup -; yes) | kvctl restore - --data-dir new",
                            "bytes after the end")


if __name__ == "__main__":
    unittest.main()
