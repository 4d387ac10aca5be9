// The state machine of all groups of a node, on one LevelDB without a log of its own: after a crash
// it is the last flushed memtable, an exact prefix of each group's log with its applied index
// inside; replay from the WAL goes on from there. Keys and values: kv/FORMAT.md.
//
// Threads: "apply" marks calls made on the apply executor only (one at a time); everything else
// may be called from any thread. Nothing throws but apply() (see there); the first I/O error of
// LevelDB fails the engine.
#pragma once

#include <array>
#include <atomic>
#include <boost/system/result.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/kv/history.h"
#include "cairn/kv/item.h"
#include "cairn/kv/usage.h"
#include "kv/command/codec/command.h"
#include "kv/engine/core/holdings_report.h"
#include "kv/engine/core/item_cursor.h"
#include "kv/engine/core/packed_items.h"
#include "kv/engine/storage/common/types.h"
#include "kv/engine/storage/leveldb/table_check.h"
#include "raft/types.h"
#include "wal/executor.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// Where kFound keeps its record, as an item of the group that applied it. A command that finds one
/// there already is answered kRevisionMismatch.
inline constexpr std::string_view kFoundingKey = "founding";
/// Where kSetCluster keeps the cluster record, likewise. Only the record whose epoch follows the
/// one that is there (1 if none is) takes its place; another is answered kRevisionMismatch, with
/// the present epoch as the answer's version.
inline constexpr std::string_view kClusterKey = "cluster";
/// The clusters in whose place this one goes on, put beside them by kvctl recover.
inline constexpr std::string_view kPredecessorsKey = "predecessors";

/// A group as the engine knows it.
struct EngineGroup {
  raft::GroupId group = 0;
  std::uint64_t generation = 0;
  raft::Index applied = 0;
  raft::Term applied_term = 0;
  raft::Configuration config;
  raft::Index config_index = 0;
  Revision last_revision = 0;  // highest stamped in what was applied
  Revision ceiling = 0;
  /// The applied state came by a snapshot whose WAL reset may be missing: (index, term) of it.
  raft::Index installed_index = 0;
  raft::Term installed_term = 0;
  /// Where a majority found that the items are not what the log makes of them; 0: nowhere.
  raft::Index odd_at = 0;
};

struct ApplyItem {
  raft::GroupId group = 0;
  raft::Entry entry;
  const Command* command = nullptr;  // what the entry's command decodes to, if the caller has that
};

/// What an entry did to one item.
struct ItemChange {
  enum class Kind : std::uint8_t { kPut, kRemove } kind = Kind::kPut;
  std::string key;
  std::string value;      // empty for kRemove
  Revision revision = 0;  // the entry's
  Revision replaced = 0;  // the key's mod revision before; 0 if it was absent
  /// These two describe the item that was put, or the one that was removed.
  Revision create_revision = 0;
  std::uint64_t version = 0;
  LeaseId lease = 0;     // of the item that was put
  bool expired = false;  // it was removed because its lease or its ttl ran out
  friend bool operator==(const ItemChange&, const ItemChange&) = default;
};

struct ApplyResult {
  raft::GroupId group = 0;
  raft::Index index = 0;
  raft::Term term = 0;
  std::optional<Answer> answer;  // commands only
  /// Lists the entry's changes in order, the same on every replica; see Engine::report_changes(). A
  /// command that is refused or answered as a repeat makes none.
  std::vector<ItemChange> changes{};
};

/// One moment of the whole engine; holds disk space while it lives. It shows only the keys that a
/// group owns, or owned at the revision that is read. A get of another one fails with kMoved.
class EngineView {
 public:
  /// A brief view keeps the write buffers that it sees. A lasting one costs their flush more work,
  /// and keeps none afterwards.
  enum class Life { kBrief, kLasting };

  virtual ~EngineView() = default;
  [[nodiscard]] virtual boost::system::result<std::optional<Item>> get(
      raft::GroupId group, std::string_view key) const = 0;
  /// Reads a key as it was at a revision. It fails with kCompacted below oldest_revision(), and
  /// with kNotReached above revision().
  [[nodiscard]] virtual boost::system::result<std::optional<Item>> get_at(
      raft::GroupId group, std::string_view key, Revision revision) const = 0;
  /// Reads a key as it was just before a revision, which may be the one that history is compacted
  /// to.
  [[nodiscard]] virtual boost::system::result<std::optional<Item>> get_before(
      raft::GroupId group, std::string_view key, Revision revision) const {
    return get_at(group, key, revision - 1);
  }
  struct Range {
    std::string start;                 // inclusive
    std::string end;                   // exclusive; empty: open
    std::uint64_t limit = 0;           // 0: none
    std::size_t bytes_max = 4u << 20;  // stops after the item that passes it; `more` is then set
    bool reverse = false;
    bool keys_only = false;
    /// `limit` and `bytes_max` then bound the keys visited. A prefix that has a usage counter is
    /// counted whole, without visiting any.
    bool count_only = false;
    /// Reads the past as get_at() does; 0 reads the present. Keys that were absent then count
    /// towards `bytes_max`, so such a page may have `more` and no items.
    Revision revision = 0;
    /// No other group is asked. So the scan fails with kMoved unless this one owns all of the
    /// range, and with kCompacted if it did not at `revision`.
    bool whole = false;
    /// scan() ignores these two. With a delimiter, scan_step() returns only the first key of each
    /// folder, and looks for the delimiter after a key's first `prefix_bytes`.
    std::string delimiter{};
    std::size_t prefix_bytes = 0;
  };
  struct Page {
    PackedItems items;
    std::uint64_t count = 0;
    bool more = false;
    std::string last_key;  // last one visited, when more
    /// It has `more` only because it has passed over many items of other groups.
    bool interrupted = false;
  };
  [[nodiscard]] virtual boost::system::result<Page> scan(raft::GroupId group,
                                                         const Range& range) const = 0;
  [[nodiscard]] virtual Revision revision(raft::GroupId group) const = 0;
  /// Returns a revision after which no item has changed, or nullopt below feature level 5.
  [[nodiscard]] virtual std::optional<Revision> last_change(raft::GroupId /*group*/) const {
    return std::nullopt;
  }
  /// Returns Ownership::epoch, which is 1 before the first handover.
  [[nodiscard]] virtual std::uint32_t epoch(raft::GroupId /*group*/) const { return 1; }
  [[nodiscard]] virtual raft::Index applied(raft::GroupId group) const = 0;
  /// Returns the oldest revision that can be read. Without history it is that of the last change.
  [[nodiscard]] virtual Revision oldest_revision(raft::GroupId group) const = 0;

  /// The usage of a prefix as far as it has been read.
  struct UsageProgress {
    Usage usage{};
    std::optional<std::string> next{};  // where the walk goes on, once it has begun
    std::uint64_t keys_read = 0, bytes_read = 0, listed_bytes = 0;
  };
  /// Takes one bounded step, and returns true once `so_far.usage` is the answer.
  [[nodiscard]] virtual boost::system::result<bool> usage_step(raft::GroupId group,
                                                               const UsageRequest& asked,
                                                               UsageProgress& so_far) const = 0;

  struct Buffer {
    const void* id = nullptr;
    std::size_t bytes = 0;
  };
  /// Returns the write buffers that this view keeps in memory.
  [[nodiscard]] virtual std::array<Buffer, 2> buffers() const { return {}; }

  /// Returns a cursor over the present items from `range.start` to `range.end`, or null if this
  /// view offers only scan(). It ignores the range's limits and its direction.
  [[nodiscard]] virtual std::unique_ptr<ItemCursor> cursor(raft::GroupId /*group*/,
                                                           const Range& /*range*/) const {
    return nullptr;
  }
};

/// What a group's timeline says (kv/engine/core/timeline.h). Times are log time.
struct GroupTime {
  bool has_timeline = false;  // Without one, log time is the date of a revision.
  std::uint64_t lead_ms = 0;  // of log time over lease time
  std::uint64_t last_entry_ms = 0;
  std::uint64_t last_handover_ms = 0;
  Revision date = 0;  // of the leader that made the last entry
  Revision misdated_until = 0;
  Revision misdated_from = 0;
};

/// What a group's leader must know to keep history and usage in order.
struct GroupMaintenance {
  HistorySettings history{};
  bool history_chosen = false;  // by a request, and not by the nodes' options
  /// From this log time on an entry would remove old items. It is 0 if there are none.
  std::uint64_t history_due_ms = 0;
  bool usage_incomplete = false;  // some items are older than the counters and not yet counted
  bool quotas_pending = false;    // the change of some quota has not reached all its partitions
  bool serves_etcd = false;
  Revision compacted = 0;  // see HistoryState
  GroupTime time{};
};

/// A group's state at one moment as a stream of checksummed chunks. One user at a time, any thread.
class SnapshotSource {
 public:
  virtual ~SnapshotSource() = default;
  [[nodiscard]] virtual const raft::SnapshotMeta& meta() const = 0;
  /// The next chunk of at most about `bytes_max`; nullopt after the last.
  [[nodiscard]] virtual boost::system::result<std::optional<std::string>> next(
      std::size_t bytes_max) = 0;
};

/// Writes a stream into a new generation, unseen until finish() flips to it. Apply executor.
class SnapshotSink {
 public:
  virtual ~SnapshotSink() = default;  // unfinished: what it wrote is removed in small steps
  [[nodiscard]] virtual boost::system::result<void> add(std::string_view chunk) = 0;
  /// Checks the whole, then one batch flips the group to the new generation with applied index,
  /// term, configuration and sessions. The flip is not durable before a flush() begun after it is
  /// done.
  [[nodiscard]] virtual boost::system::result<void> finish() = 0;
};

/// What the rolling hash of a group's state was at an applied index (kv/engine/core/state_hash.h).
struct StateMark {
  raft::Index index = 0;
  std::uint64_t hash = 0;
};
/// Items by their keys, and one more for sessions and the answers that are kept for repeats.
inline constexpr std::size_t kItemBuckets = 16;
inline constexpr std::size_t kStateBuckets = kItemBuckets + 1;
using StateBuckets = std::array<std::uint64_t, kStateBuckets>;

/// A key, and what its item adds to the hash.
struct StateEntry {
  std::string key;
  std::uint64_t word = 0;
  Revision mod_revision = 0;
};

/// One moment of a group's state: its items as their words, for comparing them with another
/// replica's, or all of it. Holds disk space while it lives; one user at a time, any thread.
class StateView {
 public:
  virtual ~StateView() = default;
  [[nodiscard]] virtual raft::Index applied() const = 0;
  [[nodiscard]] virtual std::uint64_t generation() const = 0;
  /// As they were kept then; what the items really are is for the pages to say.
  [[nodiscard]] virtual const StateBuckets& buckets() const = 0;
  struct Range {
    std::string after;                 // exclusive
    std::string until;                 // inclusive; empty: open
    std::uint32_t buckets = ~0u;       // bit i: those of bucket i
    std::size_t bytes_max = 4u << 20;  // of what is visited; more if one item is
  };
  struct Page {
    std::vector<StateEntry> entries;
    bool more = false;     // of the range
    std::string last_key;  // last one visited, when more
  };
  [[nodiscard]] virtual boost::system::result<Page> page(const Range& range) const = 0;
  /// What the records add up to as they are, counted in steps; `after` is empty when all were. What
  /// the disk does not give is an error here and harms nothing else. One thread at a time may
  /// count.
  struct Count {
    StateBuckets buckets{};
    std::string after;
    std::uint64_t bytes = 0;  // visited so far
    std::string until{};      // the last key to count; empty: there is no such end
  };
  [[nodiscard]] virtual boost::system::result<void> count(Count& so_far,
                                                          std::size_t bytes_max) const = 0;
  /// A key's record as it stands in the database; nullopt: no such item.
  [[nodiscard]] virtual boost::system::result<std::optional<std::string>> record(
      std::string_view key) const = 0;
  /// All of it, to be installed at a replica that has applied the very same.
  [[nodiscard]] virtual std::unique_ptr<SnapshotSource> whole() const = 0;
};

/// Another replica's record of a key; none: it has no such item.
struct ItemRecord {
  std::string key;
  std::optional<std::string> record;
};

struct EngineMetrics {
  std::uint64_t applied_entries = 0, batches = 0, flushes = 0;
  std::uint64_t written_bytes = 0;   // since it was opened
  std::uint64_t buffered_bytes = 0;  // of memory, in what fills until the next flush
  std::uint64_t unflushed_bytes = 0, metadata_table_bytes = 0, metadata_table_misses = 0;
  std::uint64_t block_cache_bytes = 0;  // blocks of tables that are kept in memory
  std::uint64_t open_table_bytes = 0;   // their indexes and filters
  std::uint64_t scan_cache_hits = 0, flushes_in_parts = 0;
  std::uint64_t record_cache_bytes = 0;
  std::uint64_t deletes = 0;  // items, since it was opened
  std::uint64_t sessions = 0, idempotency_records = 0, level0_files = 0;
  std::uint64_t history_bytes = 0, recent_records_bytes = 0;
  GarbageMetrics garbage{};
  ValueFileMetrics value_files{};
  bool failed = false;
  bool corrupt = false;    // it failed because of what it read, not because of the disk
  bool disk_full = false;  // or for want of room, or of files: opened anew with some, it goes on
};

class CutPoint;
class Database;
class HandoverSource;
struct HashedKeys;
class LeaseReader;
struct Ownership;
class UndecidedTxns;

class Engine {
 public:
  /// Opens or makes `directory`, whose parent is there and durable. `background` runs LevelDB's
  /// compactions; null: they run on the calling thread after each call (the simulator). `*detail`
  /// tells people what is wrong. Errors: EngineError, or errc::no_space_on_device.
  [[nodiscard]] static boost::system::result<std::unique_ptr<Engine>> open(
      wal::FileSystem& files, const std::string& directory, std::uint64_t cluster_id,
      std::uint64_t node_id, const EngineOptions& options, wal::Executor* background,
      std::string* detail);
  /// Waits for LevelDB's background work, so `background` must still run; flushes that wait end
  /// with kFailed, on this thread. Views, snapshot sources and sinks are gone before.
  virtual ~Engine() = default;

  /// As of now, sorted by group. Apply (or before the node runs).
  [[nodiscard]] virtual std::vector<EngineGroup> groups() const = 0;
  /// A group's first state: applied 0, generation 1, this configuration. No-op if it exists. Apply.
  [[nodiscard]] virtual boost::system::result<void> create_group(raft::GroupId group,
                                                                 const raft::Configuration& config,
                                                                 std::uint32_t epoch) = 0;
  /// The group is no longer here: one batch forgets it, its records go in small steps (maintain()).
  /// What readers on other threads still hold of it stays sound. No-op if there is none. Apply.
  [[nodiscard]] virtual boost::system::result<void> remove_group(raft::GroupId group) = 0;
  /// About how many bytes of it are on disk, in tables and value files.
  [[nodiscard]] virtual std::uint64_t table_bytes(raft::GroupId group) const = 0;

  /// Applies entries of any groups, each group's in order and strictly +1. Every RecordBatch
  /// carries the applied indexes of what is in it; it is one batch unless that grows large, or a
  /// command must read what an earlier one of the same call wrote. One result an item, same order.
  /// An error fails the engine, but for kUnknownCommand: then nothing was applied. Entries that are
  /// not the next ones of their group are a broken invariant: std::logic_error. Apply.
  [[nodiscard]] virtual boost::system::result<std::vector<ApplyResult>> apply(
      std::span<const ApplyItem> items) = 0;
  /// Says whether this command reads no table if it is the group's next entry. In doubt it says no.
  /// Apply.
  [[nodiscard]] virtual bool applies_from_memory(raft::GroupId group, const Command& command) = 0;
  /// Turns ApplyResult::changes on or off from the next entry on. It is off at first, since it
  /// copies keys and values. A snapshot or a repair replaces items without such a report.
  virtual void report_changes(bool on) = 0;

  /// Says whether the group's applied state refuses no plain batch (is_plain_batch()): it has no
  /// quota and no prepared transaction, and has never handed keys over. Such batches keep it so.
  [[nodiscard]] virtual bool takes_plain_batches(raft::GroupId group) const = 0;

  /// Returns the feature level of a group as it is applied here.
  [[nodiscard]] virtual FeatureLevel level(raft::GroupId group) const = 0;
  /// Returns the highest level that a group has ever had here. Opening the database requires it.
  [[nodiscard]] virtual FeatureLevel highest_level() const = 0;

  /// Returns the database, for its flushes, merges and value files. Only the engine writes to it.
  [[nodiscard]] virtual Database& database() const = 0;
  /// One bounded step towards the room of keys that were deleted, and flushed since: LevelDB merges
  /// tables that it would leave alone as long as nothing is written. Apply.
  virtual void reclaim() = 0;

  /// Fails with kMoved if the group does not own the key. A caller that knows an epoch of the group
  /// in which it does may give that, which spares a lock.
  [[nodiscard]] virtual boost::system::result<std::optional<Item>> get(
      raft::GroupId group, std::string_view key, std::uint32_t owned_in = 0) const = 0;
  [[nodiscard]] virtual std::unique_ptr<EngineView> view(EngineView::Life life) const = 0;
  [[nodiscard]] std::unique_ptr<EngineView> view() const { return view(EngineView::Life::kBrief); }
  /// Returns what reads leases, locks and lease time (kv/engine/leases/lease_reader.h).
  [[nodiscard]] virtual LeaseReader leases() const = 0;
  /// Newest stamped revision that is applied. What is read after this call is at least of it; an
  /// item read before or meanwhile may be newer, so an answer names the higher of the two.
  [[nodiscard]] virtual Revision revision(raft::GroupId group) const = 0;
  /// No item has changed between this revision and any that revision() has returned before.
  [[nodiscard]] virtual Revision last_change(raft::GroupId group) const = 0;
  /// Returns a revision since which every key that is absent now has been absent.
  [[nodiscard]] virtual Revision last_removal(raft::GroupId group) const = 0;
  /// Returns the group's unfinished transactions (kv/engine/core/undecided.h). The object lives as
  /// long as the engine, and is empty for a group that is not here.
  [[nodiscard]] virtual const UndecidedTxns& undecided(raft::GroupId group) const = 0;

  /// Returns which keys the group serves (kv/engine/core/ownership.h), or null before its first
  /// handover. It is at least as new as any revision() that was read before.
  [[nodiscard]] virtual std::shared_ptr<const Ownership> ownership(raft::GroupId group) const = 0;
  /// Begins to follow the records of these keys, in place of an earlier source. Returns null if the
  /// group is not here. Apply.
  [[nodiscard]] virtual std::shared_ptr<HandoverSource> copy_out(raft::GroupId group,
                                                                 const HashedKeys& moving) = 0;
  /// Notes that the group's past lacks what a former cluster did after `known`, and that it goes on
  /// from `resumed` (kv/engine/history/revision_gaps.h). The group need not exist yet. Without
  /// `until`, the next command ends the gap. Apply.
  [[nodiscard]] virtual boost::system::result<void> open_gap(raft::GroupId group, Revision known,
                                                             Revision resumed, Revision until) = 0;
  /// Says whether the revision is in a gap that was noted here. Of a revision that the group has
  /// not reached, that is certain only after a read index.
  [[nodiscard]] virtual bool in_gap(raft::GroupId group, Revision revision) const = 0;
  /// Returns what the group's leader should propose to close its gaps or to replicate them.
  [[nodiscard]] virtual std::optional<Command> gap_task(raft::GroupId group) const = 0;

  /// These two answer for one group (kv/engine/history/past_view.h, kv/engine/usage/usage_view.h).
  [[nodiscard]] virtual boost::system::result<HistoryState> history(raft::GroupId group) const = 0;
  [[nodiscard]] virtual boost::system::result<Usage> usage(
      raft::GroupId group, const UsageRequest& asked, const std::atomic<bool>& given_up) const = 0;
  [[nodiscard]] virtual GroupMaintenance maintenance(raft::GroupId group) const = 0;
  [[nodiscard]] virtual HoldingsReport holdings(raft::GroupId group, bool by_principal) const = 0;
  /// Returns the lowest auth revision that the group accepts, or 0 if it accepts any. It is at
  /// least as new as whatever was read of the group before this call.
  [[nodiscard]] virtual std::uint64_t auth_floor(raft::GroupId group) const = 0;
  /// Returns the records of a small table whose keys begin with `prefix`, as of one moment. Their
  /// keys begin after the space.
  using Records = std::vector<std::pair<std::string, std::string>>;
  [[nodiscard]] virtual boost::system::result<Records> records(raft::GroupId group,
                                                               std::uint8_t space,
                                                               std::string_view prefix) const = 0;

  [[nodiscard]] virtual boost::system::result<std::unique_ptr<SnapshotSource>> snapshot(
      raft::GroupId group) const = 0;
  /// Returns a snapshot for a backup (snapshot/backup_source.h).
  /// With `cut` it is of the state there, and fails with kSuperseded if a snapshot has skipped
  /// that.
  [[nodiscard]] virtual boost::system::result<std::unique_ptr<SnapshotSource>> backup(
      raft::GroupId group, const CutPoint* cut = nullptr) const = 0;
  /// Keeps the state at a revision that the group has not passed, and else returns null. The result
  /// holds disk space, and must be gone before the engine. Apply.
  [[nodiscard]] virtual std::shared_ptr<CutPoint> cut_at(raft::GroupId group,
                                                         Revision revision) = 0;
  /// A later call for the same group supersedes an unfinished one. Apply.
  [[nodiscard]] virtual boost::system::result<std::unique_ptr<SnapshotSink>> install(
      raft::GroupId group, const raft::SnapshotMeta& meta) = 0;

  /// One bounded step of removing old generations; true: more to do. Apply.
  [[nodiscard]] virtual boost::system::result<bool> maintain() = 0;

  /// 128-bit digest of a group's whole replicated state, as 32 hex digits; reads everything.
  [[nodiscard]] virtual boost::system::result<std::string> digest(raft::GroupId group) const = 0;
  /// The newest, and older ones that replicas ahead and behind remember as well; empty: none yet.
  [[nodiscard]] virtual std::vector<StateMark> state_marks(raft::GroupId group) const = 0;
  /// nullopt: not remembered, or not there yet.
  [[nodiscard]] virtual std::optional<std::uint64_t> state_mark_at(raft::GroupId group,
                                                                   raft::Index index) const = 0;
  /// `*index`: the applied index at which they were so.
  [[nodiscard]] virtual StateBuckets state_buckets(raft::GroupId group,
                                                   raft::Index* index) const = 0;
  [[nodiscard]] virtual boost::system::result<std::unique_ptr<StateView>> state_view(
      raft::GroupId group) const = 0;
  /// Sums up the changes of the hash by the items up to the key `last`, from now on. Returns the
  /// sum that the previous call has asked for. Apply.
  [[nodiscard]] virtual StateBuckets track_items(raft::GroupId group, std::string last) = 0;
  /// A majority found these items odd, at that index. Apply.
  [[nodiscard]] virtual boost::system::result<void> mark_odd(raft::GroupId group,
                                                             raft::Index index) = 0;
  /// The records were counted, and are by this (per bucket, exclusive or) not what the kept hash
  /// says: from here on it tells of them as they are. kSuperseded: another generation by now.
  /// Apply.
  [[nodiscard]] virtual boost::system::result<void> adjust_state(raft::GroupId group,
                                                                 std::uint64_t generation,
                                                                 const StateBuckets& by) = 0;
  /// Puts another replica's records in place of the own; the hash stays as it is until
  /// end_repair() says what it is. kSuperseded unless exactly `index` is applied, kBadChunk for a
  /// record that is damaged. Apply.
  [[nodiscard]] virtual boost::system::result<void> repair(raft::GroupId group, raft::Index index,
                                                           std::span<const ItemRecord> items) = 0;
  /// All items are those that have these buckets; they are odd no more. Apply.
  [[nodiscard]] virtual boost::system::result<void> end_repair(raft::GroupId group,
                                                               raft::Index index,
                                                               const StateBuckets& buckets) = 0;
  [[nodiscard]] virtual EngineMetrics metrics() const = 0;
};

}  // namespace cairn::kv
