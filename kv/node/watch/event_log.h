// The changes that this node has applied recently, by group and revision.
//
// A group's changes gather in its open block. Full blocks are sealed, written to files in the
// background, and dropped when they are too old or too many. Nothing has to reach a file before the
// database flushes, because until then a restart applies the entries again and reports their
// changes again. A change is a committed fact, so what a file holds never has to be taken back.
//
// Each block names the revisions that it covers. So whatever is missing, because of a snapshot, a
// failed write or damage, shows as a gap, and no failure here stops the node.
//
// If the log keeps summaries, a block enters its group's summary before it is dropped, and the
// summary is durable before the block's file is removed.
//
// The engine's writer appends, and any thread may read. `mutex_` is never held during file I/O, and
// readers hold it only to find a block, because the bytes that they get are immutable.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "kv/command/util/capacity.h"
#include "kv/command/util/range.h"
#include "kv/engine/core/change_sink.h"
#include "kv/node/watch/event_files.h"
#include "kv/node/watch/event_summary.h"
#include "kv/node/watch/former_replicas.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

class EventLog final : public ChangeSink {
 public:
  struct Limits {
    std::chrono::microseconds window{0};
    std::uint64_t file_bytes = 0;    // of all files together
    std::uint64_t memory_bytes = 0;  // of sealed blocks
    bool keeps_summaries = false;    // must not change after construction
  };
  struct Time {
    std::chrono::microseconds monotonic{0};
    std::uint64_t wall_ms = 0;
  };
  /// A block, or its tail. It may begin with changes that the reader has already seen.
  struct Slice {
    BlockHead head;
    BlockPlace place;
    std::shared_ptr<const std::string> owner;  // null until load() has read the bytes
    std::string_view bytes;
  };
  struct Metrics {
    std::uint64_t file_bytes = 0;        // of the blocks' files, which Limits::file_bytes bounds
    std::uint64_t whole_file_bytes = 0;  // of the summaries and the notes of former replicas
    std::uint64_t memory_bytes = 0;
    std::uint64_t failures = 0;  // of reads and writes
  };

  /// Opens the log, and loads the blocks that earlier processes left in `directory`.
  EventLog(wal::FileSystem& files, std::string directory, std::uint64_t cluster_id,
           const Limits& limits, const Time& now);

  bool wants_previous(raft::GroupId group, std::string_view key) override;
  void changed(raft::GroupId group, const ChangeView& change) override;
  void settled(raft::GroupId group, Revision after, Revision upto,
               Revision undecided_from = 0) override;
  void make_durable() override;

  /// Returns the changes that follow `position`, or nullopt if the log does not have them.
  [[nodiscard]] std::optional<Slice> find(raft::GroupId group, Revision position) const;
  /// Reads a slice's bytes from its file. A damaged block counts as missing from then on.
  [[nodiscard]] wal::Result<void> load(Slice& slice);
  /// Returns the lowest revision after which the log has all of the group's changes up to `head`.
  [[nodiscard]] Revision oldest(raft::GroupId group, Revision head) const;

  /// Returns the revision up to which the group's summary proves that `range` had no event (of kind
  /// `only`, if given) after `position`.
  [[nodiscard]] Revision quiet_upto(raft::GroupId group, const KeyRange& range,
                                    std::optional<Event::Kind> only, Revision position) const;
  /// Marks the range as watched, so that the EventSummary of expired changes stays exact for it.
  /// Returns false if the range was marked recently, or cannot be marked.
  bool note_watched(raft::GroupId group, const KeyRange& range);

  /// Notes that the group's replica is leaving this node, or with nullopt that its events are of no
  /// more use. The note is durable before the database forgets the group.
  void note_former_replica(raft::GroupId group, std::optional<FormerReplica> replica);
  [[nodiscard]] std::optional<FormerReplica> former_replica(raft::GroupId group) const;

  /// Makes future changes in these key ranges include the key's previous item.
  void note_previous_of(raft::GroupId group, std::vector<KeyRange> ranges);
  /// Marks the group's changes so far as possibly wrong, so that they are never used again.
  void distrust(raft::GroupId group);
  /// Blocks that are written from now on may be compressed.
  void start_compressing() { compresses_ = true; }
  /// Sets new limits, which the next maintain() enforces.
  void set_limits(const Limits& limits) {
    const std::lock_guard lock(mutex_);
    limits_ = limits;
  }
  /// Drops expired blocks, and limits the log's files to `room` bytes from now on.
  void maintain(const Time& now, std::uint64_t room);
  /// Frees memory beyond its limit, and says whether write_files() has work.
  [[nodiscard]] bool trim();
  /// Says, without taking the lock, whether blocks were sealed since the last trim().
  [[nodiscard]] bool has_grown() const { return grown_.load(std::memory_order_relaxed); }
  /// Says whether so much is unwritten that settled() may soon wait for the disk.
  [[nodiscard]] bool is_behind() const;
  /// Writes the sealed blocks and removes the files that are no longer needed. It blocks.
  void write_files();
  [[nodiscard]] Metrics metrics() const;

 private:
  /// An index entry of a block: the changes after `position` begin at `offset` or later.
  struct Mark {
    Revision position = 0;
    std::size_t offset = 0;
  };
  struct Block {
    BlockHead head;
    BlockPlace place;
    std::shared_ptr<std::string> bytes;  // null if the block is not in memory
    std::vector<Mark> marks;
    /// When maintain() first saw the block in its present state: sealed, or open and not empty.
    std::optional<std::chrono::microseconds> since;
    std::size_t capacity = 0;  // of `bytes`, by grown_capacity(); 0 if they are null

    [[nodiscard]] bool readable() const { return bytes != nullptr || place.file != 0; }
  };
  struct Unsettled {
    std::string changes;
    std::size_t capacity = 0;  // of `changes`, by grown_capacity()
    Revision late_from = 0;
    std::size_t last_bytes = 0;  // size of the previous batch, used to reserve `changes`

    void reserve(std::size_t bytes) {
      if (bytes <= capacity) return;
      capacity = grown_capacity(capacity, bytes);
      changes.reserve(capacity);
    }
    /// Empties `changes`, and frees their memory if it is more than `kept_bytes`.
    void clear(std::size_t kept_bytes) {
      changes.clear();
      if (capacity <= kept_bytes) return;
      changes.shrink_to_fit();
      capacity = 0;
    }
  };
  struct GroupEvents {
    std::deque<Block*> sealed;  // ordered by revision
    Block open;                 // its `upto` is the newest revision that the log knows
    std::vector<KeyRange> previous_wanted;
  };
  using Summaries = std::map<raft::GroupId, EventSummary>;

  [[nodiscard]] GroupEvents& events_of(raft::GroupId group) CAIRN_REQUIRES(mutex_);
  void add(GroupEvents& events, std::string_view changes, Revision upto, Revision late_from = 0)
      CAIRN_REQUIRES(mutex_);
  void seal(GroupEvents& events) CAIRN_REQUIRES(mutex_);
  void drop_oldest() CAIRN_REQUIRES(mutex_);
  /// Frees written blocks beyond the memory limit. The newest block stays whatever its size, so
  /// that a watcher which keeps up needs no file.
  void evict() CAIRN_REQUIRES(mutex_);
  [[nodiscard]] std::uint64_t first_needed_file() const CAIRN_REQUIRES(mutex_);
  [[nodiscard]] std::uint64_t run_bytes() const CAIRN_REQUIRES(mutex_);
  [[nodiscard]] std::uint64_t end() const CAIRN_REQUIRES(mutex_) { return first_ + blocks_.size(); }
  [[nodiscard]] Block& block_at(std::uint64_t number) CAIRN_REQUIRES(mutex_) {
    return blocks_[number - first_];
  }
  /// EventFiles::read() needs no lock.
  [[nodiscard]] const EventFiles& files_to_read() const CAIRN_NO_LOCK_CHECK { return files_; }
  // The functions below take mutex_ themselves.
  /// Writes the next blocks whose numbers are below `before`. Returns false if it wrote none.
  bool write_run(std::uint64_t before) CAIRN_REQUIRES(writing_);
  void remove_files() CAIRN_REQUIRES(writing_);
  /// Adds the blocks numbered below `before` to the summaries. An unreadable block leaves a gap.
  void summarise(std::uint64_t before) CAIRN_REQUIRES(writing_);
  void drop_expired() CAIRN_REQUIRES(writing_);
  void save_former_replicas() CAIRN_REQUIRES(writing_);
  [[nodiscard]] bool save_whole(const char* name, std::string_view bytes) CAIRN_REQUIRES(writing_);

  Limits limits_ CAIRN_GUARDED_BY(mutex_);
  const std::size_t block_bytes_;
  const bool keeps_summaries_;
  std::vector<Unsettled> unsettled_;  // by group; only the engine's writer uses it
  std::atomic<bool> any_previous_wanted_{false};
  std::atomic<bool> grown_{false};
  std::atomic<bool> compresses_{false};

  port::Mutex writing_;  // is taken before mutex_
  EventFiles files_ CAIRN_GUARDED_BY(writing_);

  mutable port::Mutex mutex_;
  std::map<raft::GroupId, GroupEvents> groups_ CAIRN_GUARDED_BY(mutex_);
  /// The sealed blocks of all groups are numbered in the order in which they were sealed.
  std::deque<Block> blocks_ CAIRN_GUARDED_BY(mutex_);
  std::uint64_t first_ CAIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t first_in_memory_ CAIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t first_unwritten_ CAIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t unwritten_bytes_ CAIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t room_ CAIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t wall_ms_ CAIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t oldest_file_ CAIRN_GUARDED_BY(mutex_) = 0;  // 0 if there is none
  /// The file of the block that was dropped last.
  std::uint64_t dropped_from_ CAIRN_GUARDED_BY(mutex_) = 0;
  /// Out of descriptors; trim() reports no work until maintain().
  bool short_of_files_ CAIRN_GUARDED_BY(mutex_) = false;
  Metrics metrics_ CAIRN_GUARDED_BY(mutex_);
  std::shared_ptr<const Summaries> summaries_ CAIRN_GUARDED_BY(mutex_);
  std::uint64_t first_unsummarised_ CAIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t first_unexpired_ CAIRN_GUARDED_BY(mutex_) = 0;
  /// The group, start and end of each range that was watched since the summaries were last made.
  std::set<std::tuple<raft::GroupId, std::string, std::string>> watched_ CAIRN_GUARDED_BY(mutex_);
  std::size_t watched_bytes_ CAIRN_GUARDED_BY(mutex_) = 0;
  FormerReplicas former_replicas_ CAIRN_GUARDED_BY(mutex_);
  bool former_replicas_unsaved_ CAIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace cairn::kv
