#!/usr/bin/env python3
"""What tools/quickstart installs on systems that the test plays: none of their programs is real."""

import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
REAL = ("awk", "bash", "cat", "cut", "env", "grep", "head", "mkdir", "rm", "sed", "sort", "tail",
        "touch")
FOUND = "echo Cairn has found all that it depends on"
# CMake succeeds once something has been installed.
CMAKE = f'echo "cmake $*" >>configured; [ -e installed ] && {FOUND}'
INSTALL = 'echo "${0##*/} $*" >>installed'
CONDA = INSTALL + "; mkdir -p build/conda"


class Toolchain(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.dir / "bin").mkdir()
        (self.dir / "tools").symlink_to(ROOT / "tools")
        for name in REAL:
            (self.dir / "bin" / name).symlink_to(shutil.which(name))
        self.programs(cmake=CMAKE, curl="true", uname="echo Linux", id="echo 0")

    def programs(self, **scripts):
        for name, script in scripts.items():
            file = self.dir / "bin" / name.replace("_", "-")
            file.write_text(f"#!/bin/sh\n{script}\n")
            file.chmod(0o755)

    def apt(self, default_boost, installed_boost=None, others=(), gcc="16.1.0", cmake="4.4.1-1"):
        listed = f"echo 'ii  libboost{installed_boost}-dev'" if installed_boost else "false"
        self.programs(
            apt_get=f'[ "$2" = update ] || {INSTALL}',
            apt_cache=f"""case "$*" in
                "policy g++") echo "  Candidate: 4:{gcc}-7";;
                "policy cmake") echo "  Candidate: {cmake}";;
                "policy libboost-dev") echo "  Candidate: {default_boost}.0.1";;
                pkgnames*) printf 'libboost%s-dev\\n' {default_boost} {" ".join(others)};; esac""",
            dpkg_query=f"""case "$3" in
                'libboost1.*-dev') {listed};;
                libboost{installed_boost}-dev) echo install ok installed;; esac""")

    def provide(self):
        """Returns the exit status, stderr, and the commands that installed something."""
        script = ". tools/dev/toolchain.sh; provide_toolchain OFF"
        done = subprocess.run([self.dir / "bin/bash", "-uo", "pipefail", "-c", script],
                              cwd=self.dir, env={"PATH": str(self.dir / "bin")},
                              capture_output=True, text=True, check=False)
        installed = self.dir / "installed"
        return done.returncode, done.stderr, installed.read_text() if installed.exists() else ""

    def installed(self):
        status, errors, installed = self.provide()
        self.assertEqual((status, errors), (0, ""))
        return installed

    def refusal(self):
        status, errors, installed = self.provide()
        self.assertEqual((status, installed, errors.count("\n")), (1, "", 1), errors)
        return errors

    def test_nothing_is_installed_if_cmake_finds_everything(self):
        self.apt("1.74", installed_boost="1.74")
        self.programs(cmake=FOUND, micromamba=CONDA)
        self.assertEqual(self.installed(), "")

    def test_apt_keeps_an_installed_boost_that_is_new_enough(self):
        self.apt("1.83", installed_boost="1.83", others=["1.88"])
        installed = self.installed()
        self.assertIn(" libboost-json1.83-dev ", installed)
        self.assertNotIn("libboost1.", installed)
        self.assertNotIn("gtest", installed)

    def test_apt_takes_the_default_boost_or_else_the_newest(self):
        for default, taken in (("1.83", "1.83"), ("1.74", "1.88")):
            (self.dir / "installed").unlink(missing_ok=True)
            self.apt(default, others=["1.88", "1.81"])
            self.assertIn(f" libboost{taken}-dev libboost-json{taken}-dev ", self.installed())

    def test_what_apt_cannot_serve_is_said_in_one_message(self):
        self.apt("1.74", installed_boost="1.74", others=["1.81"])
        self.assertRegex(self.refusal(), "Boost 1.74 is installed.* micromamba, mamba or conda")
        self.apt("1.74")
        self.assertIn("Boost is 1.74, and Cairn needs 1.81", self.refusal())
        self.apt("1.83", cmake="3.22.1-1ubuntu1")
        self.assertIn("cmake is 3.22.1, and Cairn needs 4.4", self.refusal())
        self.programs(id="echo 1000")
        self.assertIn("not root", self.refusal())

    def test_apt_brings_the_libraries_for_a_compiler_and_cmake_from_elsewhere(self):
        self.apt("1.83", gcc="12.2.0", cmake="3.25.1-1")
        self.assertIn("g++ is 12.2.0, and Cairn needs 16", self.refusal())
        self.programs(**{"c++": "echo 16.2.0", "cmake": f"echo cmake version 4.4.4; {CMAKE}"})
        self.assertIn(" libleveldb-dev ", self.installed())

    def test_conda_serves_where_apt_cannot(self):
        self.apt("1.74", installed_boost="1.74")
        self.programs(conda=CONDA)
        self.assertRegex(self.installed(), r"^conda env create .*build/conda -f environment.yml\n$")
        self.assertEqual(self.installed().count("\n"), 1)  # The second run finds it.

    def test_dnf_and_pacman_get_their_own_names(self):
        self.programs(pacman=f'[ "$1" = -S ] && {INSTALL}')
        self.assertRegex(self.installed(), "pacman -S .* gcc cmake ninja .* boost leveldb ")
        (self.dir / "installed").unlink()
        self.programs(dnf=INSTALL, rpm='[ "$3" = cmake ]')
        self.assertRegex(self.installed(), "dnf install -y gcc-c.. ninja-build .* boost-devel ")

    def test_a_missing_optional_package_stops_nothing(self):
        self.programs(dnf=f'case "$*" in *mold*) false;; *) {INSTALL};; esac', rpm="false")
        self.assertIn("dnf install -y ccache\n", self.installed())

    def test_the_libraries_of_the_etcd_api_are_installed_if_they_can_be(self):
        self.programs(rpm="false", dnf="false", cmake=f"""{FOUND}
            grep -qs protozero installed || echo The etcd API is left out""")
        self.assertEqual(self.installed(), "")
        self.programs(dnf=INSTALL)
        self.assertEqual(self.installed(), "dnf install -y libnghttp2-devel protozero-devel\n")
        self.assertNotIn("left out", (self.dir / "build/configure.log").read_text())

    def test_make_serves_where_there_is_no_ninja(self):
        self.programs(dnf=INSTALL, rpm="false")
        self.installed()
        self.assertIn("-G Unix Makefiles", (self.dir / "configured").read_text())

    def test_an_error_of_the_project_installs_nothing(self):
        self.programs(cmake=f"{FOUND}; echo a mistake; false", dnf=INSTALL, rpm="false")
        status, errors, installed = self.provide()
        self.assertEqual((status, installed), (2, ""))
        self.assertIn("a mistake", errors)

    def test_other_systems_are_told_so(self):
        self.programs(uname="echo Darwin")
        self.assertIn("Linux only", self.refusal())


if __name__ == "__main__":
    unittest.main(verbosity=2)
