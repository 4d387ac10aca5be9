"""Our classes that derive from leveldb::DB compile against Fedora's LevelDB too.

Fedora adds two pure virtual methods to that interface. This adds them to a copy of the header.
"""

import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
COMPILER, INCLUDES = sys.argv.pop(1), sys.argv.pop(1).split(":")
DERIVES = re.compile(r"class (?:\w+::)*(\w+) final : public (?:DbWrapper|\S*leveldb::DB>?) \{")
ADDED = "  virtual void SuspendCompactions() = 0;\n  virtual void ResumeCompactions() = 0;\n"


class FedorasLevelDb(unittest.TestCase):
    def test_NoClassIsLeftAbstract(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        compiler = [COMPILER, "-std=c++23", f"-I{folder}", f"-I{ROOT}", f"-I{ROOT}/kv/include",
                    *(f"-I{path}" for path in INCLUDES if path), "-xc++"]
        listed = subprocess.run([*compiler, "-M", "-"], input="#include <leveldb/db.h>\n",
                                capture_output=True, text=True, check=True).stdout
        header = pathlib.Path(re.search(r"\S+/leveldb/db\.h", listed).group()).read_text()
        if "SuspendCompactions" not in header:
            header, count = re.subn(r"(?=  virtual void CompactRange\()", ADDED, header)
            self.assertEqual(count, 1)
        (folder / "leveldb").mkdir()
        (folder / "leveldb/db.h").write_text(header)

        # A source is refused where it creates an abstract class. A header needs an assertion.
        lines = []
        for path in sorted([*ROOT.glob("kv/**/*"), *ROOT.glob("tools/examples/*")]):
            if path.suffix in (".h", ".cc") and (found := DERIVES.search(path.read_text())):
                lines.append(f'#include "{path}"')
                if path.suffix == ".h":
                    lines.append(f"static_assert(!std::is_abstract_v<cairn::kv::{found[1]}>);")
        self.assertGreaterEqual(len(lines), 3)
        compiled = subprocess.run([*compiler, "-fsyntax-only", "-"], input="\n".join(lines),
                                  capture_output=True, text=True)
        self.assertEqual(compiled.returncode, 0, compiled.stderr)


if __name__ == "__main__":
    unittest.main()
