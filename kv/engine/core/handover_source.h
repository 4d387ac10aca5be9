// Reads the records that a handover copies from the giver to the receiver: each record that its
// table says is needed there, and again whenever it changes. So a record's last copy is the newest.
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
    bool may_rest = false;  // Clients are writing, and the copy keeps up with them.
    bool scanned_all = false;
    Revision revision = 0;  // the group's revision when the records were read
    /// This chunk and the earlier ones have everything that was applied before this call of next().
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

  /// Notes the keys that a batch changes. The apply thread calls it after writing each batch.
  void note(const leveldb::WriteBatch& batch);

  /// Returns about `bytes` of records that were not copied yet, and a bounded part of the changed
  /// records. Fails with kSuperseded after a snapshot, or if too many changes have piled up. One
  /// thread at a time may call it, while the engine lives.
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
  bool scan_is_due_ = false;  // Changes filled the last chunk, so the next chunk scans.

  std::mutex mutex_;
  std::set<std::string, std::less<>> changed_;
};

}  // namespace cairn::kv
