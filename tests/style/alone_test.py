"""The checks that save time by sharing headers still find what a batch would hide."""
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOURCES = [f"{letter}.cc" for letter in "abcde"]


class Batch(unittest.TestCase):
    """Five sources are one batch, and all of them include a header that is worth precompiling."""

    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        (self.root / "build").mkdir()
        shutil.copy(ROOT / ".clang-tidy", self.root)
        self.write("shared.h", "#pragma once\nstruct Shared {};\n")
        for name in SOURCES:
            self.write(name, f'#include "shared.h"\nShared from_{name[0]}();\n')
        self.write("build/unity_0.cxx", "".join(f'#include "{self.root}/{n}"\n' for n in SOURCES))
        self.write("build/compile_commands.json", json.dumps([{
            "file": f"{self.root}/build/unity_0.cxx",
            "command": f"c++ -I{self.root} -std=c++20 -include {self.root}/shared.h"}]))

    def write(self, name, text):
        (self.root / name).write_text(text)

    def expect(self, status, words, tool, *options):
        command = [sys.executable, "-B", ROOT / "tools/dev" / tool, "build", "2", *options]
        done = subprocess.run(command, cwd=self.root, capture_output=True, text=True)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.assertIn(words, done.stdout)
        return done.stdout

    def test_complete_sources_pass(self):
        self.expect(0, "5 files read by clang, 0 refused", "clang_syntax.py")

    def test_a_source_that_relies_on_its_neighbours_is_refused(self):
        self.write("e.cc", "Shared from_e();\n")
        self.expect(1, "e.cc:1:1: error: unknown type name 'Shared'", "clang_syntax.py")

    def test_a_header_that_relies_on_the_precompiled_one_is_refused(self):
        self.write("e.h", "Shared from_e();\n")
        self.write("e.cc", '#include "e.h"\n#include "shared.h"\n')
        self.expect(1, "e.h:1:1: error: unknown type name 'Shared'", "clang_syntax.py")

    def test_lint_of_a_batch_names_the_source_and_its_line(self):
        self.write("d.cc", "\n\nint BadName();\n")
        self.write("e.cc", """#include <string>
            template <class T> T twice(T text) { T moved = std::move(text); return moved + text; }
            std::string once() { return twice(std::string()); }""")
        told = self.expect(1, "\nd.cc:3:5: error: invalid case style", "lint.py", "--all")
        # System headers are not searched, but what our code does with their types is.
        self.assertRegex(told, r"\ne.cc:2:\d+: error: 'text' used after it was moved")


if __name__ == "__main__":
    unittest.main()
