#!/usr/bin/env python3
"""The pages of docs/reference say what the programs' help and the public headers say today."""

import difflib
import os
import pathlib
import sys
import unittest

import pages

sys.path.append(str(pages.ROOT / "tools/dev"))

import reference  # noqa: E402

PROGRAMS = pathlib.Path(os.environ["CAIRN_BIN"]).resolve()
HEADER = """\
namespace cairn::kv {
namespace detail {
struct Hidden {};
}  // namespace detail

class Lamp {
  int before_ = 0;

 public:
  /// Makes a lamp.
  explicit Lamp(int watts = {}) : watts_(watts) {}
  std::string name(char brace = '}') const {
    return "{";  // {
  }
  struct Impl;
  std::vector<int> levels{1, 2};  // dim, bright

 private:
  /// Nobody's business.
  int watts_;
};
}  // namespace cairn::kv
"""
PUBLIC = """\
class Lamp {

 public:
  /// Makes a lamp.
  explicit Lamp(int watts = {});
  std::string name(char brace = '}') const;
  std::vector<int> levels{1, 2};  // dim, bright
};"""


class Reference(unittest.TestCase):
    def test_EveryPage_IsCurrent(self) -> None:
        for name, text in reference.pages(PROGRAMS).items():
            stored = (reference.FOLDER / name).read_text(encoding="utf-8")
            if stored != text:
                changes = difflib.unified_diff(stored.splitlines(), text.splitlines(), n=0)
                self.fail("\n".join([f"docs/reference/{name} is stale. Renew it with: "
                                     f"tools/dev/reference.py {PROGRAMS}", *list(changes)[2:20]]))

    def test_AHeader_LosesItsBodiesAndPrivateParts(self) -> None:
        [lamp] = reference.public_declarations(HEADER.splitlines())
        self.assertEqual("\n".join(lamp.code), PUBLIC)

    def test_AFlag_IsReadFromOneLineOrTwo(self) -> None:
        text = "  --quiet   say less\n  --wait TIME\n      how long (at most) (default 5s)\n"
        self.assertEqual(reference.flags_in(text),
                         [("quiet", "", "", "say less"),
                          ("wait", "TIME", "5s", "how long (at most)")])
        with self.assertRaises(ValueError):
            reference.flags_in("  --between A B  two arguments\n")


if __name__ == "__main__":
    unittest.main()
