"""What CI's linter and its warnings refuse, shown on a fresh clone of a tiny project."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


def misnamed(name):
    return f"inline int {name}() {{ return 0; }}\n"


class FreshClone(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def git(self, *words):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.org", *words],
                       cwd=self.dir, check=True, capture_output=True)

    def commit(self, tag, files):
        for name, text in files.items():
            (self.dir / name).parent.mkdir(parents=True, exist_ok=True)
            (self.dir / name).write_text(text)
        self.git("add", ".")
        self.git("commit", "-m", tag)
        self.git("tag", tag)

    def lint(self):
        self.git("clone", ".", "clone")
        clone = self.dir.resolve() / "clone"
        (clone / "build").mkdir()
        (clone / "build/compile_commands.json").write_text(json.dumps(
            [{"file": str(file), "command": "c++ -std=c++20"} for file in clone.glob("*.cc")]))
        program = ("import lint, sources, sys\n"
                   "sources.FIRST_RELEASE, sources.NEWEST_RELEASE = 'first', 'newest'\n"
                   "sys.exit(lint.main())")
        return subprocess.run([sys.executable, "-B", "-c", program, "build", "1"], cwd=clone,
                              env=os.environ | {"PYTHONPATH": str(ROOT / "tools/dev")},
                              capture_output=True, text=True)

    def test_changed_sources_and_headers_are_linted_and_no_others(self):
        in_paths = misnamed("InPaths")
        self.git("init")
        self.commit("first", {".clang-tidy": (ROOT / ".clang-tidy").read_text(),
                              "old.cc": '#include "of_old.h"\n' + misnamed("InOldSource")})
        self.commit("newest", {"same.cc": misnamed("InSameSource"), "edited.cc": "", "inner.h": "",
                               "user.cc": '#include "outer.h"\n', "of_old.h": "",
                               "outer.h": '#include "inner.h"\n',
                               "a/y.h": misnamed("InMoved"), "b/x.h": "",
                               "paths.cc": '#include "a/y.h"\n#include "b/x.h"\n' + in_paths})
        self.git("mv", "a", "c")
        self.commit("today", {"edited.cc": misnamed("InEdit"), "inner.h": misnamed("InHeader"),
                              "of_old.h": misnamed("InHeaderOfOld"),
                              "paths.cc": '#include "b/x.h"\n#include "c/y.h"\n' + in_paths,
                              "tools/examples/new.cc": misnamed("InExample")})
        ran = self.lint()
        self.assertEqual(ran.returncode, 1)
        for name in ("'InEdit'", "'InHeader'", "'InHeaderOfOld'", "'InExample'"):
            self.assertIn(name, ran.stdout, ran.stderr)
        self.assertNotRegex(ran.stdout, "InOldSource|InSameSource|InMoved|InPaths")

    def test_a_field_is_used_only_under_its_mutex(self):
        self.git("init")
        self.commit("first", {".clang-tidy": (ROOT / ".clang-tidy").read_text(),
                              "old.cc": "std::mutex old;\n"})
        self.commit("newest", {"mutex.h": (ROOT / "wal/port/mutex.h").read_text(),
                               "bare.cc": "std::mutex bare;\n"})
        self.commit("today", {"count.cc": """#include "mutex.h"
            cairn::port::Mutex mutex;
            int count CAIRN_GUARDED_BY(mutex);
            void add() CAIRN_REQUIRES(mutex) { ++count; }
            void guarded() { const std::lock_guard lock(mutex); add(); }
            void unguarded() { ++count; }
            void too_late() { std::unique_lock lock(mutex); lock.unlock(); add(); }"""})
        ran = self.lint()
        self.assertEqual(ran.returncode, 1)
        self.assertEqual(re.findall(r"count.cc:(\d+):.* requires holding", ran.stdout), ["6", "7"])
        self.assertEqual(re.findall(r"(\w+).cc: use a mutex of", ran.stdout), ["bare"])

    def test_code_that_no_linter_reads_is_refused(self):
        self.git("init")
        self.commit("first", {"old.lua": ""})
        unread = {"lone.h": "", "new.lua": "", "no/target.cc": "", "script": "#!/usr/bin/perl\n"}
        self.commit("newest", {**unread, "built.cc": "", "notes.md": ""})
        ran = self.lint()
        self.assertEqual(ran.returncode, 1)
        self.assertIn(f"no linter reads {', '.join(unread)}. ", ran.stderr)

    @unittest.skipUnless(shutil.which("ccache"), "ccache is not installed")
    def test_ci_uses_a_developers_objects_but_refuses_their_warnings(self):
        def run(*command):
            return subprocess.run(command, cwd=self.dir, capture_output=True, text=True,
                                  env=os.environ | {"CCACHE_DIR": str(self.dir / "cache")})
        for text, status in (("void f() {}\n", 0), ("void f() { int unused; }\n", 1)):
            (self.dir / "a.cc").write_text(text)
            command = ("ccache", "c++", "-Wall", "-c", "a.cc")
            self.assertEqual(run(*command).returncode, 0)
            run("ccache", "--zero-stats")
            self.assertEqual(run(ROOT / "cmake/warnings_as_errors.sh", *command).returncode, status)
            self.assertRegex(run("ccache", "--print-stats").stdout, r"_cache_hit\t1")


if __name__ == "__main__":
    unittest.main()
