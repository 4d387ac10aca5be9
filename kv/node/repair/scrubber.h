// Reads again, at a set rate, what lies on the disk and nobody asks for, so that rot is found while
// the others still have what it destroyed (hazard W11): the files that say who this node is, the
// log's segments with all their records, CURRENT, the manifest and every block of the database's
// tables and value files. Then it counts each group's items: what was altered so that every
// checksum holds is still not what was applied. On the home executor; the reading itself is done on
// executors.
//
// A pass begins soon after the start, where the last run left off, and then now and then. While a
// group is counted, what is overwritten there keeps its place on the disk, and what was written
// since is passed over: that costs time and counts no bytes, so time has a bound of its own. If a
// count keeps too much garbage it is given up, and the next pass gives up only at a hard limit or
// on a nearly full disk.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/engine.h"
#include "kv/node/repair/scrub_place.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/time/durations.h"
#include "raft/types.h"
#include "wal/file_system.h"
#include "wal/wal.h"

namespace cairn::kv {

class StateCount;

struct ScrubCounters {
  std::uint64_t bytes = 0;
  std::uint64_t passes = 0;  // finished
  std::uint64_t finds = 0;
  std::uint64_t given_up = 0;  // counts of a group's items
};

class Scrubber {
 public:
  struct Hooks {
    /// Reports damage in the log or the database, with file and offset.
    std::function<void(const std::string& what, const std::string& path)> scrub_found;
    /// Reports damage in an identity file, which the node can write again from memory.
    std::function<void(const std::string&)> identity_found;
    /// Names the groups whose records are checked against their hash.
    std::function<std::vector<raft::GroupId>()> groups_to_count;
    /// Reports by how much (exclusive or, per bucket) the records differ from the view's hash.
    std::function<void(raft::GroupId, const StateView&, const StateBuckets&)> records_differ;
  };

  /// `rate` in bytes a second, at most; 0: nothing is done. It works a sixteenth of the time at
  /// most. `patience`: entries that one view of a count may outlast in any case.
  Scrubber(Runtime& runtime, LocalData& data, Hooks hooks, wal::FileSystem& files, std::string dir,
           std::uint64_t rate, std::uint64_t patience = 100'000)
      : runtime_(runtime),
        data_(data),
        hooks_(std::move(hooks)),
        files_(files),
        dir_(std::move(dir)),
        rate_(rate),
        patience_(patience) {}

  /// A few times a second.
  void tick(std::chrono::microseconds now, bool disk_is_low = false);
  void stop();
  [[nodiscard]] const ScrubCounters& counters() const { return counters_; }

 private:
  using Phase = ScrubPhase;

  void step();
  void elsewhere(std::function<void()> work, std::function<void()> done);
  void step_identity();
  void step_log();
  void list_tables();
  void step_table();
  void look_again(const std::string& path);
  void step_value_file();
  void step_items();
  void end_costly_count();
  void counted(const StateCount& count);
  void end_pass();
  [[nodiscard]] ScrubPlace place() const;
  /// Returns true if it has begun to save the place.
  bool save_place();
  /// Drops the files of the present phase that the last run has checked.
  void skip_checked(std::vector<std::string>& names) const;
  void spent(std::uint64_t bytes);
  void found(const std::string& what, const std::string& path);

  Runtime& runtime_;
  LocalData& data_;
  const Hooks hooks_;
  wal::FileSystem& files_;
  const std::string dir_;
  std::uint64_t rate_;
  Phase phase_ = Phase::kResting;
  bool busy_ = false;
  bool disk_is_low_ = false;
  std::chrono::microseconds last_{0}, next_pass_{0};
  std::int64_t credit_ = 0;  // bytes that may be read now; below 0: read ahead of time
  std::chrono::microseconds time_credit_{0};
  std::shared_ptr<wal::SegmentCheck> segment_;
  std::uint64_t last_segment_ = 0;
  /// The newest one when the pass began. A log may grow faster than it is read, and a pass that
  /// followed it would never come to the tables.
  std::uint64_t final_segment_ = 0;
  std::vector<std::string> tables_, value_files_;
  bool has_flushed_ = false;  // for the sake of the next value file
  std::vector<raft::GroupId> groups_;
  std::shared_ptr<StateCount> counting_;
  const std::uint64_t patience_;
  bool gave_up_ = false, must_count_ = false;  // as in ScrubPlace
  bool has_found_ = false;                     // in this pass
  ScrubPlace resumed_, saved_;
  std::chrono::microseconds next_save_{0};
  ScrubCounters counters_;
};

}  // namespace cairn::kv
