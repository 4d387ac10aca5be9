// A data directory in memory, and a node's starts in it.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/identity/identity.h"
#include "kv/cluster/placement/hash.h"
#include "kv/command/util/hex.h"
#include "wal/memory_file_system.h"

namespace cairn::kv {

inline constexpr std::uint64_t kNode = 1;
inline const std::string kDir = "data/n1";

inline net::FoundingRecord record_with(std::uint64_t incarnation) {
  net::FoundingRecord record;
  record.partitions = 16;
  record.replicas = 3;
  record.hash_id = kHashXxh3;
  record.founders = {{.node = 1, .address = "a:1", .incarnation = incarnation},
                     {.node = 2, .address = "b:1", .incarnation = 22},
                     {.node = 3, .address = "c:1", .incarnation = 33}};
  record.cluster_id = compute_cluster_id(record);
  return record;
}

class Identity_Directory : public ::testing::Test {
 protected:
  Result<Identity> start(std::uint64_t node = kNode) {
    return Identity::open(disk_, kDir, node, [this] { return ++random_ * 1'000; });
  }
  Identity started() { return start().value(); }
  Errc start_error(std::uint64_t node = kNode) {
    const auto result = start(node);
    return result ? Errc::kInternal : result.error().code;
  }
  void cut_power(std::uint64_t seed = 0) {
    disk_.crash(wal::MemoryFileSystem::Crash::kLoseUnsynced, seed);
  }
  /// Returns what follows the 32-byte head of a sealed file.
  std::string payload_hex(const std::string& name) {
    return encode_hex(disk_.image().files.at(kDir + "/" + name).substr(32));
  }

  wal::MemoryFileSystem disk_;
  std::uint64_t random_ = 0;
};

}  // namespace cairn::kv
