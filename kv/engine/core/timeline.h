// Tracks a group's log time, the clock of its retention windows, and maps recent revisions to it.
//
// Log time is lease time (kv/node/hosting/replication/lease_time.h) plus a constant, so no wall
// clock moves it. The timestamps in revisions keep pace with it while the clocks are right, and a
// Mark records each divergence. kv/FORMAT.md has the rules; replicas must agree on them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/command/codec/feature_level.h"
#include "kv/command/util/bytes.h"
#include "raft/types.h"

namespace cairn::kv {

/// Below this level, the timestamp in a revision serves as log time.
inline constexpr FeatureLevel kTimelineLevel = kSixthLevel;

/// A range of revisions whose wall-clock timestamps are unreliable; empty if both ends are 0.
struct Misdated {
  Revision from = 0;
  Revision until = 0;

  [[nodiscard]] bool contains(Revision revision) const {
    return until != 0 && from <= revision && revision <= until;
  }
};

class Timeline {
 public:
  /// A group's revision and lease time after an entry.
  struct Position {
    Revision revision = 0;
    std::uint64_t lease_ms = 0;
  };
  struct Step {
    Position before, after;
    Revision date = 0;  // by the leader's clock; 0 if the entry has no date
    raft::Term term = 0;
    Revision last_change = 0;
    std::uint64_t window_ms = 0;  // the window of the history
  };

  [[nodiscard]] bool begun() const { return !marks_.empty(); }
  void pass(const Step& step);

  // The functions below require a timeline that has begun.

  [[nodiscard]] std::uint64_t time_at(std::uint64_t lease_ms) const { return lease_ms + lead_ms_; }
  /// Returns a revision up to which every entry was made at least `ms` before `now`.
  [[nodiscard]] Revision revision_ago(std::uint64_t ms, const Position& now) const;
  /// Returns a log time by which the revision had been made.
  [[nodiscard]] std::uint64_t time_of(Revision revision, const Position& now) const;
  [[nodiscard]] Revision date() const { return date_; }
  [[nodiscard]] const Misdated& misdated() const { return misdated_; }

  void append_to(std::string& out) const;
  [[nodiscard]] bool read_from(ByteReader& in);

 private:
  /// Pins a revision to a log time. Up to the next mark both advance alike, except that log time
  /// may gain up to `slack_ms`.
  struct Mark {
    Revision revision = 0;
    std::uint64_t time_ms = 0;
    std::uint64_t slack_ms = 0;
    Revision before = 0;  // the revision of the previous entry

    [[nodiscard]] std::uint64_t expected_time_of(Revision later) const;
  };

  void judge_date(const Step& step);
  [[nodiscard]] Revision first_misdated(const Step& step, std::uint64_t back_ms) const;
  void doubt(Revision from, Revision until);
  void merge_shortest();

  std::uint64_t lead_ms_ = 0;  // log time minus lease time, modulo 2^64
  Revision date_ = 0;          // the date and term of the last entry
  raft::Term term_ = 0;
  Misdated misdated_;
  std::vector<Mark> marks_;
};

}  // namespace cairn::kv
