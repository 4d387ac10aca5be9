// Reads what a giver copies to a receiver: every record that its table says is needed there, and
// then again each one that has changed. So the last copy of a record is the newest.
//
// The changed keys are kept in memory, so a new leader begins the copy again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kv/cluster/placement/handover_command.h"
#include "kv/engine/core/schema.h"

namespace cairn::kv {

class HandoverSource {
 public:
  struct Chunk {
    std::vector<CopiedRecord> records;
    std::size_t bytes = 0;
    bool may_rest = false;  // Clients write, and the copy keeps up with them.
    bool scanned_all = false;
    Revision revision = 0;  // of the group when they were read
    /// With this one the chunks have everything that was applied before it was asked for.
    bool caught_up = false;
  };

  HandoverSource(const Database& database, const Schema& schema, raft::GroupId group,
                 std::uint64_t generation, HashedKeys moving)
      : database_(database),
        schema_(schema),
        group_(group),
        generation_(generation),
        prefix_(generation_prefix(group, generation)),
        moving_(std::move(moving)) {}

  /// The apply thread calls it with each batch, once the database has that.
  void note(const leveldb::WriteBatch& batch);

  /// Returns about `bytes` of records that are new to it, and a bounded part of the changed ones.
  /// It fails with kSuperseded after a snapshot, or if too many changes have gathered. One thread
  /// at a time may call it, while the engine lives.
  [[nodiscard]] EngineResult<Chunk> next(std::size_t bytes);

 private:
  void note(std::string_view full_key, std::string_view value);
  EngineResult<void> read_changed(const Moment& moment, Chunk& chunk);
  EngineResult<void> retime(const Moment& moment, const GroupRecord& head, Chunk& chunk) const;

  const Database& database_;
  const Schema& schema_;
  const raft::GroupId group_;
  const std::uint64_t generation_;
  const std::string prefix_;
  const HashedKeys moving_;

  std::optional<std::string> scan_from_{std::in_place};  // empty once the scan is over
  std::set<std::string, std::less<>> to_read_;
  std::string read_last_;
  bool scan_is_due_ = false;  // Changes have filled the last chunk.

  std::mutex mutex_;
  std::set<std::string, std::less<>> changed_;
};

}  // namespace cairn::kv
