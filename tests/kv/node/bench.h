// Workbenches for the parts of a node, with a disk in memory and one loop in virtual time.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "kv/node/hosting/runtime/node_runtime.h"
#include "tests/net/fake_transport.h"
#include "wal/memory_file_system.h"

namespace cairn::kv::test {

/// Keeps what a callback is told.
template <class T>
struct Told {
  Callback<T> callback() {
    return [this](Result<T> told) {
      result = std::move(told);
      ++times;
    };
  }
  std::optional<Errc> code() const {
    return result ? std::nullopt : std::optional(result.error().code);
  }

  Result<T> result = Error(Errc::kInternal, "the callback has not run");
  int times = 0;
};

/// The seams and options of one node.
struct Machine {
  explicit Machine(net::test::ManualLoop& loop, NodeNumber id = 1) {
    seams.files = &files;
    seams.clock = &loop;
    seams.loop = seams.log = seams.apply = seams.read = &loop;
    seams.random = [drawn = id << 32]() mutable { return ++drawn; };
    seams.disk_space = [this] { return space; };
    options.node_id = id;
    options.data_dir = "data";
    options.segment_bytes = 1u << 20;
    options.memory_bytes = 16u << 20;
  }

  wal::MemoryFileSystem files;
  DiskSpace space{8ull << 30, 16ull << 30};
  NodeSeams seams;
  Options options;
};

/// What every part stands on.
class Bench : public ::testing::Test {
 protected:
  Bench() { runtime.bind(owner); }
  void pass(int ms = 1) { loop.run_for(std::chrono::milliseconds(ms)); }

  net::test::ManualLoop loop;
  Machine machine{loop};
  Lifecycle life;
  NodeRuntime runtime{machine.seams, machine.options, life};
  std::shared_ptr<int> owner = std::make_shared<int>();
};

}  // namespace cairn::kv::test
