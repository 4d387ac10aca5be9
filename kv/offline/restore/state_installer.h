// Writes a Raft group's state into the storage engine record by record. It encodes the records as a
// Raft snapshot, and has the engine install that as if a leader had sent it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "kv/engine/core/digest.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/engine.h"
#include "kv/engine/snapshot/snapshot_chunk.h"

namespace cairn::kv {

class StateInstaller {
 public:
  /// Begins a new state, and gives up the previous one if that is unfinished.
  [[nodiscard]] EngineResult<void> begin(Engine& engine, std::uint64_t cluster, raft::GroupId group,
                                         const GroupRecord& record) {
    const StreamHead head{cluster, group, encode_replicated(record), record.level};
    writer_ = ChunkWriter();
    writer_.begin(head);
    digest_.emplace(head.replicated);
    entries_ = 0;
    auto sink = engine.install(group, {record.applied, record.applied_term, record.config});
    if (!sink) return sink.error();
    sink_ = std::move(*sink);
    return {};
  }

  /// Adds a record. The first byte of a key is its Space, which tells the kind of record. Keys must
  /// be added in ascending order.
  [[nodiscard]] EngineResult<void> add(std::string_view key, std::string_view value) {
    constexpr std::size_t kInstalledChunkBytes = 256u << 10;
    digest_.value().add(key, value);
    writer_.add(key, value);
    ++entries_;
    if (writer_.bytes() < kInstalledChunkBytes) return {};
    return sink_->add(writer_.take(std::nullopt));
  }

  /// Replaces the group's state with the new state at once. It is durable after the next flush.
  [[nodiscard]] EngineResult<void> finish() {
    const std::unique_ptr<SnapshotSink> sink = std::move(sink_);
    const auto added = sink->add(writer_.take(StreamTail{entries_, digest_.value().value()}));
    return added ? sink->finish() : added;
  }

 private:
  ChunkWriter writer_;
  std::optional<StateDigest> digest_;
  std::unique_ptr<SnapshotSink> sink_;
  std::uint64_t entries_ = 0;
};

}  // namespace cairn::kv
