// The sending side of a snapshot: one frozen moment of one group, cut into chunks as they are asked
// for.
#pragma once

#include <memory>

#include "kv/engine/core/digest.h"
#include "kv/engine/engine.h"
#include "kv/engine/snapshot/snapshot_chunk.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {

class GroupSnapshot final : public SnapshotSource {
 public:
  static EngineResult<std::unique_ptr<SnapshotSource>> take(const Database& database,
                                                            std::uint64_t cluster,
                                                            raft::GroupId group);
  /// Of a moment that was taken before, with the group's record as it was then. It lacks the
  /// records whose keys `omits` accepts.
  static std::unique_ptr<SnapshotSource> at(const Database& database, const Moment& moment,
                                            std::uint64_t cluster, raft::GroupId group,
                                            const GroupRecord& record,
                                            bool (*omits)(std::string_view key) = nullptr);

  const raft::SnapshotMeta& meta() const override { return meta_; }
  boost::system::result<std::optional<std::string>> next(std::size_t bytes_max) override;

 private:
  GroupSnapshot(const Database& database, const Moment& moment, std::uint64_t cluster,
                raft::GroupId group, const GroupRecord& record);

  raft::SnapshotMeta meta_;
  StateDigest digest_;
  ChunkWriter writer_;
  Cursor cursor_;
  bool (*omits_)(std::string_view key) = nullptr;
  std::uint64_t entries_ = 0;
  bool ended_ = false;
};

}  // namespace cairn::kv
