#!/usr/bin/env python3
"""The installed Cairn in a Makefile, in a plugin, beside another version of Boost, and in programs
that are built in unusual ways."""

import ctypes
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
CXX, CMAKE = os.environ["CXX"], os.environ["CAIRN_CMAKE"]

OTHER_BOOST = """
set(PACKAGE_VERSION 1.999.0)
set(PACKAGE_VERSION_COMPATIBLE TRUE)
"""
OTHER_BOOST_TARGETS = "add_library(Boost::headers INTERFACE IMPORTED)\n"
INTERFACE_LEVELDB = """
add_library(CONAN_LIB::leveldb UNKNOWN IMPORTED)
set_property(TARGET CONAN_LIB::leveldb PROPERTY
             IMPORTED_LOCATION ${CMAKE_CURRENT_LIST_DIR}/libleveldb.a)
add_library(leveldb::leveldb INTERFACE IMPORTED)
set_property(TARGET leveldb::leveldb PROPERTY
             INTERFACE_LINK_LIBRARIES $<$<CONFIG:Release>:CONAN_LIB::leveldb>)
"""
# It stands for a host with another Boost: its symbols of these names are of no use to the plugin.
HOST_WITH_OTHER_BOOST = """
#include <dlfcn.h>
#include <stdlib.h>
extern "C" {
void* _ZTVN5boost6system6detail21system_error_categoryE[16];
void* _ZTVN5boost6system6detail22generic_error_categoryE[16];
void _ZNK5boost6system14error_category10equivalentEiRKNS0_15error_conditionE() { abort(); }
}
int main(int, char** words) {
  void* const function = dlsym(dlopen(words[1], RTLD_NOW), "plugin_keeps_a_key");
  return !reinterpret_cast<bool (*)(const char*)>(function)("hosted");
}
"""
OPENS_A_STORE = """
#include <cairn/kv/store.h>
int main() {
  auto store = cairn::kv::Store::open({.storage = cairn::kv::Storage::kMemory});
  return !store || store->txn({.then = {cairn::kv::TxnOp::add("n", 1)}}).has_error();
}
"""
CONNECTS = """
#include <cairn/kv/client.h>
int main() { return !cairn::kv::Client::connect({}); }
"""
SERVES = """
#include <cairn/http/server.h>
int main() {
  auto store = cairn::kv::Store::open({.storage = cairn::kv::Storage::kMemory}).value();
  return !cairn::http::Server::start(store, {});
}
"""
STORE, CLIENT = "cairn::kv::Store::open", "cairn::kv::client::Core::"
PARTS = (STORE, CLIENT, "cairn::kv::sim::", "cairn::http::")
TRANSACTS = """
#include <cairn/kv/key_value.h>
bool run(cairn::kv::KeyValue& kv) { return kv.transact([](auto&) {}).has_value(); }
"""


class Linking(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def attempt(self, *command):
        done = subprocess.run(command, cwd=self.dir, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False)
        return done.returncode, done.stdout

    def succeed(self, *command):
        status, output = self.attempt(*command)
        self.assertEqual(status, 0, output)
        return output

    def pkg_config(self, option, package="cairn"):
        return shlex.split(self.succeed("pkg-config", option, package))

    def build(self, source, *options):
        (self.dir / "program.cc").write_text(source)
        libraries = [] if "-fsyntax-only" in options else self.pkg_config("--libs")
        return self.attempt(CXX, "-std=c++20", *options, *self.pkg_config("--cflags"), "program.cc",
                            *libraries, "-o", "program")

    def expect_to_run(self, source, *options):
        self.assertEqual(self.build(source, *options), (0, ""))
        self.succeed("./program")

    def configure(self, *options):
        return self.attempt(CMAKE, "-S", HERE / "plugin", "-B", "tree",
                            "-DCMAKE_BUILD_TYPE=Release",
                            "-DCMAKE_PREFIX_PATH=" + os.environ["CAIRN_PREFIX"], *options)

    def expect_private_store(self, plugin):
        exported = self.succeed("nm", "--dynamic", "--defined-only", "--demangle", plugin)
        self.assertIn(" T plugin_keeps_a_key", exported)
        self.assertEqual(re.findall(r".*(?:cairn|asio)::.*", exported)[:5], [])
        keeps_a_key = ctypes.CDLL(str(plugin)).plugin_keeps_a_key
        keeps_a_key.restype = ctypes.c_bool
        self.assertTrue(keeps_a_key(bytes(self.dir / "data")))
        (self.dir / "host.cc").write_text(HOST_WITH_OTHER_BOOST)
        self.succeed(CXX, "host.cc", "-rdynamic", "-ldl", "-o", "host")
        self.succeed("./host", plugin)

    def test_a_makefile_links_by_pkg_config(self):
        self.succeed("make", "-f", HERE / "makefile/Makefile",
                     f"SOURCE={HERE}/find_package/main.cc")
        self.assertEqual(self.succeed("./consumer"), "ok\n")

    def test_the_client_and_the_http_server_link_by_their_own_packages(self):
        for package, source in {"cairn-client": CONNECTS, "cairn-http": SERVES}.items():
            with self.subTest(package):
                (self.dir / "program.cc").write_text(source)
                self.succeed(CXX, "-std=c++20", "program.cc", *self.pkg_config("--cflags", package),
                             *self.pkg_config("--libs", package))

    def test_a_plugin_by_pkg_config_exports_nothing_of_cairn_or_asio(self):
        self.succeed(CXX, "-std=c++20", "-O2", "-shared", "-fPIC", "-fvisibility=hidden",
                     *self.pkg_config("--cflags"), HERE / "plugin/plugin.cc",
                     *self.pkg_config("--libs"), "-o", "plugin.so")
        self.expect_private_store(self.dir / "plugin.so")

    def test_a_plugin_by_cmake_exports_nothing_and_gets_no_warning(self):
        status, output = self.configure()
        self.assertEqual(status, 0, output)
        self.assertNotIn("Warning", output)
        self.succeed(CMAKE, "--build", "tree")
        self.expect_private_store(self.dir / "tree/libplugin.so")

    def test_a_project_that_has_another_boost_is_refused_when_it_is_configured(self):
        (self.dir / "BoostConfigVersion.cmake").write_text(OTHER_BOOST)
        (self.dir / "BoostConfig.cmake").write_text(OTHER_BOOST_TARGETS)
        first = self.dir / "first.cmake"
        first.write_text(f"find_package(Boost CONFIG REQUIRED PATHS {self.dir} NO_DEFAULT_PATH)\n")
        status, output = self.configure(f"-DCMAKE_PROJECT_INCLUDE={first}")
        self.assertNotEqual(status, 0)
        self.assertRegex(" ".join(output.split()), r"built with Boost 1\.\d+ .* project has 1\.999")

    def test_the_headers_of_another_boost_do_not_compile(self):
        (self.dir / "boost").mkdir()
        (self.dir / "boost/version.hpp").write_text("#define BOOST_VERSION 199900\n")
        status, output = self.attempt(CXX, "-std=c++20", "-E", "-o", os.devnull, "-I.",
                                      *self.pkg_config("--cflags"), HERE / "plugin/plugin.cc")
        self.assertNotEqual(status, 0)
        self.assertIn("Cairn was built with another version of Boost", output)

    def test_it_needs_no_type_information_from_leveldb(self):
        """LevelDB builds itself without RTTI, although some distributions turn that on."""
        archives = pathlib.Path(os.environ["CAIRN_PREFIX"]).rglob("libcairn*.a")
        listed = self.succeed("nm", "--portability", *archives)
        symbols = re.findall(r"^(_ZTIN7leveldb\w+) (\w)", listed, re.MULTILINE)
        needed = {name for name, kind in symbols if kind == "U"}
        self.assertIn("N7leveldb", listed)
        self.assertEqual(needed - {name for name, kind in symbols if kind != "U"}, set())

    def test_the_debug_mode_of_the_standard_library_does_not_link_and_says_why(self):
        status, output = self.build(OPENS_A_STORE, "-D_GLIBCXX_DEBUG", "-Wl,--gc-sections")
        self.assertNotEqual(status, 0)
        self.assertIn("needs_a_cairn_that_is_built_with_GLIBCXX_DEBUG", output)

    def test_asio_macros_that_would_crash_do_not_link_and_are_named(self):
        for macro in ("BOOST_ASIO_DISABLE_THREADS", "BOOST_ASIO_ENABLE_HANDLER_TRACKING"):
            status, output = self.build(OPENS_A_STORE, "-D" + macro)
            self.assertNotEqual(status, 0)
            self.assertIn(macro, output)
        self.expect_to_run(OPENS_A_STORE, "-DBOOST_ASIO_NO_DEPRECATED", "-DBOOST_ASIO_NO_TYPEID")

    def test_cairn_configures_with_the_interface_targets_of_a_package_manager(self):
        (self.dir / "leveldb-config.cmake").write_text(INTERFACE_LEVELDB)
        (self.dir / "libleveldb.a").touch()
        self.succeed(CMAKE, "-S", HERE.parents[1], "-B", "tree", "-DCAIRN_TESTS=OFF",
                     "-DCAIRN_TOOLS=OFF", f"-Dleveldb_DIR={self.dir}")
        self.assertIn(f"-L{self.dir.resolve()} ", (self.dir / "tree/cairn.pc").read_text())

    def test_without_exceptions_only_transact_gets_a_warning(self):
        self.expect_to_run(OPENS_A_STORE, "-fno-exceptions", "-fno-rtti")
        status, output = self.build(TRANSACTS, "-fno-exceptions", "-fsyntax-only")
        self.assertEqual(status, 0, output)
        self.assertRegex(output, "warning: .*skips the destructors.*use txn")

    @unittest.skipUnless(shutil.which("mold"), "mold is not installed")
    def test_mold_links_by_pkg_config(self):
        # With a list of archives in one flag, mold 1.10 would take all memory.
        self.assertNotRegex(" ".join(self.pkg_config("--libs")), r"--exclude-libs=\S*[:,]")
        self.expect_to_run(OPENS_A_STORE, "-fuse-ld=mold")

    def linked_parts(self, program, package, linker):
        self.succeed(CXX, program, f"-fuse-ld={linker}", *self.pkg_config("--libs", package),
                     "-o", "program")
        symbols = self.succeed("nm", "--demangle", "--defined-only", "program")
        return [part for part in PARTS if part in symbols]

    def test_a_program_carries_only_the_parts_that_it_uses(self):
        for name, source in {"store": OPENS_A_STORE, "client": CONNECTS}.items():
            (self.dir / f"{name}.cc").write_text(source)
            self.succeed(CXX, "-std=c++20", "-c", f"{name}.cc",
                         *self.pkg_config("--cflags", "cairn-kv"))
        for linker in ["bfd", *(["mold"] if shutil.which("mold") else [])]:
            with self.subTest(linker):
                self.assertEqual(self.linked_parts("client.o", "cairn-kv", linker), [CLIENT])
                self.assertEqual(self.linked_parts("store.o", "cairn", linker), [STORE])
                self.assertEqual(self.linked_parts("store.o", "cairn-kv", linker), [STORE])
                self.succeed("./program")
                if os.environ["CAIRN_BUILD_TYPE"] != "Debug":
                    # Nothing calls this function, although its batch is linked.
                    symbols = self.succeed("nm", "--demangle", "program")
                    self.assertFalse("cairn::kv::TestCluster::start" in symbols)

    def test_the_options_and_the_global_state_of_a_program_change_nothing(self):
        options = ["-ffast-math", "-UNDEBUG", "-D_GLIBCXX_ASSERTIONS", "-funsigned-char"]
        sanitizers = ["-fsanitize=address,undefined", "-fno-sanitize-recover=all"]
        if self.build("int main() {}", *sanitizers)[0] == 0:  # They may not be installed.
            options += sanitizers
        self.expect_to_run((HERE / "host/main.cc").read_text(), *options)


if __name__ == "__main__":
    unittest.main(verbosity=2)
