#!/usr/bin/env python3
"""Each check finds the violation planted for it, and leaves its honest neighbour alone."""

import unittest

import layers
import rules
from sources import Source

SLEEP = "std::this_thread::sleep_" + "for(1ms);"


def found(check, path, text):
    return [finding.what for finding in check(Source(path, text))]


class Planted(unittest.TestCase):
    def refused(self, check, path, text, word):
        whats = found(check, path, text)
        self.assertTrue(any(word in what for what in whats), f"{path}: {text!r} gave {whats}")

    def allowed(self, check, path, text):
        self.assertEqual(found(check, path, text), [], f"{path}: {text!r}")

    def test_layers_upward_include_refused(self):
        check = layers.check_layers
        for path, name in (
            ("raft/core.cc", "wal/wal.h"),
            ("wal/wal.cc", "raft/core.h"),
            ("net/peer/peer_set.cc", "kv/node/service/node.h"),
            ("net/peer/peer_set.cc", "raft/core.h"),
            ("kv/store/store.cc", "http/routing/router.h"),
            ("http/routing/router.cc", "kv/node/service/node.h"),
            ("http/routing/router.cc", "tools/lib/flags.h"),
            ("kv/store/store.cc", "store.h"),
        ):
            self.refused(check, path, f'#include "{name}"\n', "must not include")
        self.refused(check, "wal/wal.cc", "#include <cairn/kv/error.h>\n", "must not include")
        for name in ("cairn/kv/error.h", "http/wire/problem.h", "http/etcd/server.h"):
            self.refused(check, "http/etcd/wire/a.cc", f'#include "{name}"\n', "must not include")

    def test_layers_downward_include_allowed(self):
        check = layers.check_layers
        for path, name in (
            ("raft/core.cc", "raft/log.h"),
            ("net/wire/wire.h", "raft/message.h"),
            ("net/peer/peer_set.h", "wal/executor.h"),
            ("kv/node/service/node.h", "wal/wal.h"),
            ("http/routing/router.cc", "cairn/kv/store.h"),
            ("tools/kvd/kvd.cc", "cairn/http/server.h"),
            ("tests/raft/core_test.cc", "raft/core.h"),
        ):
            self.allowed(check, path, f'#include "{name}"\n')

    def test_layers_folders_of_kv_keep_their_order(self):
        check = layers.check_layers
        order = ("command/util command/codec cluster engine/storage engine/core node/replica "
                 "node/repair node/hosting node/service store/host client").split()
        for lower, upper in zip(order, order[1:]):
            self.allowed(check, f"kv/{upper}/a.cc", f'#include "kv/{lower}/b.h"\n')
            self.refused(check, f"kv/{lower}/a.cc", f'#include "kv/{upper}/b.h"\n', "not below")
        self.refused(check, "kv/native_protocol/a.cc", '#include "kv/offline/b.h"\n', "not below")
        for path in ("kv/cluster/a.cc", "kv/engine/storage/a.cc"):
            self.refused(check, path, '#include "kv/engine/engine.h"\n', "not below")
        self.refused(check, "kv/attic/a.cc", '#include "kv/command/codec/b.h"\n', "needs a place")
        self.allowed(check, "kv/cluster/identity/a.cc", '#include "kv/cluster/placement/b.h"\n')
        self.allowed(check, "kv/store/store.cc", '#include "kv/store/host/host.h"\n')

    def test_layers_subfolders_keep_their_order(self):
        check = layers.check_layers
        for folder, lower, upper in (("kv/node/hosting", "disk", "peers"),
                                     ("kv/engine", "core", "txn"),
                                     ("http", "wire", "server"), ("tools", "lib", "kvd"),
                                     ("tools/lib", "text", "client")):
            self.allowed(check, f"{folder}/{upper}/a.cc", f'#include "{folder}/{lower}/b.h"\n')
            self.allowed(check, f"{folder}/a.cc", f'#include "{folder}/{upper}/b.h"\n')
            for name in (f"{folder}/{upper}/b.h", f"{folder}/b.h"):
                self.refused(check, f"{folder}/{lower}/a.cc", f'#include "{name}"\n', "not below")
            self.refused(check, f"{folder}/attic/a.cc", f'#include "{folder}/b.h"\n', "a place")
        self.refused(check, "tools/kvd/a.cc", '#include "tools/kvctl/b.h"\n', "not below")

    def test_layers_part_that_sees_all_parts_refused(self):
        check, parts = layers.check_layers, '#include "kv/node/hosting/node_parts.h"\n'
        self.refused(check, "kv/node/hosting/replication/raft_driver.cc", parts, "all parts")
        self.refused(check, "kv/node/service/leases/keep_alives.cc", parts, "all parts")
        self.allowed(check, "kv/node/service/services.h", parts)

    def test_layers_node_does_not_see_its_services(self):
        writes = '#include "kv/node/service/write/writes.h"\n'
        self.refused(layers.check_layers, "kv/node/hosting/members/healer.cc", writes, "not below")
        self.allowed(layers.check_layers, "kv/node/service/txn/commits.cc", writes)

    def test_layers_impure_core_refused(self):
        for name in layers.CORE_NEVER:
            name = name + "types.h" if name.endswith("/") else name
            self.refused(layers.check_layers, "raft/core.h", f"#include <{name}>\n", "pure")
        self.refused(layers.check_layers, "raft/a.h", "# include <boost/asio/post.hpp>\n", "pure")
        self.allowed(layers.check_layers, "raft/core.h", "#include <boost/system/result.hpp>\n")

    def test_layers_heavy_public_header_refused(self):
        path = "kv/include/cairn/kv/store.h"
        for text in (
            "#include <capnp/message.h>\n",
            "#include <leveldb/db.h>\n",
            "#include <boost/asio/post.hpp>\n",
            '#include "kv/node/service/node.h"\n',
        ):
            self.refused(layers.check_layers, path, text, "public header")
        asio = "kv/include/cairn/kv/async.h"
        self.allowed(layers.check_layers, asio, "#include <boost/asio/post.hpp>\n")

    def test_layers_unported_header_refused(self):
        for name in layers.NOWHERE:
            self.refused(layers.check_layers, "kv/a.cc", f"#include <{name}>\n", "not used")

    def test_library_manners(self):
        check = rules.check_library_manners
        for text in ("exit(1);", "std::abort();", "  ::terminate();", "assert(x);"):
            self.refused(check, "kv/a.cc", text, "end the process")
        for text in ('printf("x");', "std::cerr << 1;", "fprintf(stderr, m);"):
            self.refused(check, "http/a.cc", text, "print")
        for text in ("std::signal(SIGINT, f);", "boost::asio::signal_set s(io);"):
            self.refused(check, "net/a.cc", text, "signals")
        for text in (
            "election.abort();",
            "virtual void abort() = 0;",
            "// exit(1)",
            'say("abort()");',
            "snprintf(b, n, f);",
        ):
            self.allowed(check, "kv/a.cc", text)
        self.allowed(check, "tools/kvd/kvd.cc", "std::exit(1);")
        self.allowed(check, "wal/port/unix/process.cc", "::pthread_sigmask(SIG_BLOCK, &all, &old);")

    def test_dates(self):
        check = rules.check_dates
        self.refused(check, "kv/node/service/read/a.cc", "x = seams.clock->wall_ms();",
                     "ClusterClock")
        self.refused(check, "tools/kvd/a.cc", "x = system_clock::now();", "ClusterClock")
        self.allowed(check, "kv/node/service/read/a.cc", "x = runtime.date_ms() - header.wall_ms;")
        self.allowed(check, "kv/store/audit/audit_log.cc", "x = seams.clock->wall_ms();")

    def test_portability(self):
        check = rules.check_portability
        self.refused(check, "kv/store/host/a.cc", "::fsync(file);", "wal/port")
        self.refused(check, "tools/kvd/a.cc", 'read("/proc/self/stat");', "wal/port")
        self.refused(check, "net/loop/a.cc", "#ifdef _WIN32", "wal/port")
        self.refused(check, "kv/store/a.cc", "#include <unistd.h>", "wal/port")
        self.refused(check, "kv/engine/a.cc", "unsigned __int128 wide;", "wal/port")
        self.allowed(check, "kv/store/port/a.h", "#ifdef _WIN32")
        self.allowed(check, "kv/include/cairn/kv/a.h", "#ifdef _WIN32")
        self.allowed(check, "wal/port/linux/a.cc", "::fsync(file);")
        self.allowed(check, "tools/bench/a.cc", "#include <sys/epoll.h>")

    def test_determinism(self):
        check = rules.check_determinism
        self.refused(check, "kv/node/service/node.cc", "std::jthread t;", "thread")
        self.refused(check, "wal/wal.cc", "auto t = std::chrono::steady_clock::now();", "clock")
        self.refused(check, "net/a.cc", SLEEP, "sleep")
        self.refused(check, "raft/a.cc", "std::uniform_int_distribution<int> d;", "seeded")
        self.refused(check, "raft/a.cc", "x = rand();", "seeded")
        self.allowed(check, "kv/store/host/runtime.cc", "std::jthread t; steady_clock::now();")
        self.allowed(check, "wal/thread_executor.cc", "std::thread t;")
        self.allowed(check, "kv/a.cc", "auto n = operand(); std::chrono::milliseconds m;")

    def test_sleeping_test_refused(self):
        check = rules.check_tests_do_not_sleep
        self.refused(check, "tests/kv/a_test.cc", SLEEP, "deadline")
        self.refused(check, "tests/process/a.py", "time." + "sleep(1)\n", "deadline")
        self.refused(check, "tests/process/a.sh", "  sl" + "eep 1\n", "deadline")
        self.allowed(check, "tests/kv/a_test.cc", "clock.advance(1ms);")
        look = "time." + "sleep(0.01)  # between two looks at it\n"
        self.allowed(check, "tests/process/a.py", look)

    def test_size(self):
        long_file = "\n".join(["int x;"] * (rules.LINES_MAX + 1)) + "\n"
        self.refused(rules.check_size, "kv/a.cc", long_file, "two rooms")
        self.refused(rules.check_size, "kv/a.cc", "x" * 101 + "\n", "columns")
        self.allowed(rules.check_size, "kv/a.cc", "x" * 100 + "\n" * rules.LINES_MAX)

    def test_function_length(self):
        body = "  f();\n" * 70
        check = rules.check_function_length
        self.refused(check, "kv/a.cc", "int g(int x) {\n" + body + "}\n", "function")
        self.refused(check, "kv/a.cc", "bool A::g() const {\n" + body + "}\n", "function")
        member = "struct A {\n  int g() {\n" + "    f();\n" * 70 + "  }\n};\n"
        self.refused(check, "kv/a.h", member, "function")
        self.allowed(check, "kv/a.cc", "int g(int x) {\n" + "  f();\n" * 60 + "}\n")
        self.allowed(check, "kv/a.cc", "namespace a {\n" + body + "}\n")
        self.allowed(check, "kv/a.h", "struct A {\n" + "  int x;\n" * 80 + "};\n")

    def test_words(self):
        check = rules.check_words
        self.refused(check, "kv/a.h", "int x;\n", "pragma once")
        self.refused(check, "kv/a.cc", "namespace net {\n", "cairn::")
        self.refused(check, "kv/a.cc", "// TO" + "DO later\n", "finish")
        self.allowed(check, "kv/a.cc", 'mkdtemp("/tmp/cairn-XX' + 'XXXX")')
        self.allowed(check, "kv/a.h", "// Head.\n#pragma once\nnamespace cairn::net {\n}\n")

    def test_vocabulary_private_word_in_a_name_refused(self):
        check = rules.check_vocabulary
        for text in ("struct Errand {};", "int warrant;", "void glance_at();", "Wishes w;",
                     "enum class LeaseStanding {};", "constexpr int kPatienceMs = 1;",
                     "int crowds_;", "#define NEXT_CHORE 1", "void tend();", "int TLSWish2;"):
            self.refused(check, "kv/a.cc", text, "private word")
        for text in ("PATIENCE_SECONDS = 1", "def run(wishes): pass", "def tend(): pass",
                     "class Crowded: pass", "self.chores = []", "for errand in x: pass",
                     "import a as glance", "with a as (b, wish): pass"):
            self.refused(check, "tools/a.py", text, "private word")
        self.assertIn(check, rules.ALL)

    def test_vocabulary_other_words_and_uses_allowed(self):
        check = rules.check_vocabulary
        for text in ("bool extended, outstanding, contender, anchored, kAtEnd;", "// a wish",
                     'probe("reshard-wishes");', "a.chores = node->glance(Batcher::Crowd());"):
            self.allowed(check, "kv/a.cc", text)
        for text in ("from cluster import PATIENCE\nseconds = 2 * PATIENCE", "x.extend('wish')"):
            self.allowed(check, "tests/process/a.py", text)

    def test_vocabulary_kept_name_allowed_only_in_its_file(self):
        check = rules.check_vocabulary
        self.allowed(check, "wal/wal.h", "Executor* chores;")
        self.refused(check, "wal/wal.h", "int more_chores;", "say maintenance")
        self.refused(check, "wal/a.h", "Executor* chores;", "say maintenance")


if __name__ == "__main__":
    unittest.main()
