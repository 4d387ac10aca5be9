// Reads the records that a handover copies from the giver to the receiver: each record that its
// table says is needed there, and again whenever it changes. So a record's last copy is the newest.
//
// The changed keys are kept in memory, so a new leader begins the copy again.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kv/cluster/placement/handover_command.h"
#include "kv/engine/core/schema.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

/// The most records and bytes that one clean-up step visits after a handover. Replicas must agree
/// on these limits, so they change only with a feature level.
inline constexpr std::size_t kCleanedRecordsPerStep = 2048, kCleanedBytesPerStep = 2U << 20;

class HandoverSource {
 public:
  /// Returns about how many items a generation stores. It gets the generation's prefix.
  using ItemCounter = std::uint64_t (*)(const Database&, const Moment&, const std::string&);

  struct Chunk {
    std::vector<CopiedRecord> records;
    std::size_t bytes = 0;
    bool may_rest = false;  // Clients are writing, and the copy keeps up with them.
    bool scanned_all = false;
    Revision revision = 0;  // the group's revision when the records were read
    /// This chunk and the earlier ones have everything that was applied before this call of next().
    bool caught_up = false;
    /// The bytes that clients may write until the next chunk. It is set only while they write
    /// faster than the handover copies.
    std::optional<std::uint64_t> writers_share{};
    std::uint8_t percent = 0;  // of the scan; it never falls, and stays below 100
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
  void note(const RecordBatch& batch);

  /// Returns a bounded part of the changed records, and about `bytes` of records that were not
  /// copied yet, or more if clients write more. Fails with kSuperseded after a snapshot, and with
  /// kCompacted if too many changes have piled up. One thread at a time may call it, while the
  /// engine lives.
  [[nodiscard]] EngineResult<Chunk> next(std::size_t bytes);
  /// Sets the item counter from which Chunk::percent is estimated. Call this before next().
  void count_items_with(ItemCounter counter) { count_items_ = counter; }
  /// Says whether a full chunk's worth has been written since the last one. Any thread may call it.
  [[nodiscard]] bool has_many_changes() const;

 private:
  void note(std::string_view full_key, RecordBytes value) CAIRN_REQUIRES(mutex_);
  EngineResult<void> read_changed(const Moment& moment, Chunk& chunk);
  /// Continues the scan, adding moving records to `chunk`. Returns the bytes that it has visited.
  EngineResult<std::uint64_t> scan(const Moment& moment, std::size_t bytes, Chunk& chunk);
  std::optional<std::string> whole_record(Cursor& cursor) const;
  void count_records(const Moment& moment, const GroupRecord& head, double share_behind);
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
  /// Bytes still to scan: two for each byte written, so the scan overtakes a client that appends.
  std::uint64_t owed_bytes_ = 0;
  std::uint64_t scanned_ = 0, taken_ = 0;    // records visited, and records copied
  double records_ = 0, records_behind_ = 0;  // estimates: all, and those that the scan has passed
  ItemCounter count_items_ = nullptr;
  std::uint8_t percent_ = 0;

  std::atomic<std::uint64_t> written_bytes_{0};  // since the last chunk
  port::Mutex mutex_;
  std::set<std::string, std::less<>> changed_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
