// Makes revisions final ("closes" them), so that a read at such a revision always gives the same
// answer, and finds a revision at which all partitions can be read. Concurrent callers share the
// work. Only the event loop uses this class.
//
// A revision is closed in a partition once an entry with at least that revision is committed there,
// because every later entry gets a higher revision. Only undecided transactions can then write at
// or below it. A partition that is behind gets a log entry just to raise its revision.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command/codec/history_command.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/write/writes.h"

namespace cairn::kv {

/// A partition's current revision, and the revisions of its latest changes.
struct PartitionProgress {
  Revision revision = 0;
  Revision last_change = 0;
  FeatureLevel level = kSpanningLevel;                 // Only peers of 0.8.0 and 0.9.0 read this.
  std::uint32_t epoch = PartitionMap::kFoundingEpoch;  // of its last handover
  Revision last_removal = 0;                           // at least 1
};

/// Returns a revision that includes every change of these partitions, and that as many of them as
/// possible have reached. Repeated reads of an idle cluster then need no further log entries.
[[nodiscard]] Revision common_revision(const std::vector<PartitionProgress>& partitions);

class ClosedRevisions {
 public:
  struct Needs {
    const Lifecycle& life;
    Runtime& runtime;
    const Routes& routes;
    const LocalReplicas& replicas;
    const LocalData& data;
    const Leaders& leaders;
    Reads& reads;
    Writes& writes;
    std::function<Revision()> present;  // the newest revision by this node's clock
    std::function<void(Micros, Callback<HistoryState>)> read_history;  // of all partitions
    std::function<void(raft::GroupId, const HistoryCommand&, Micros, Callback<Answer>)>
        submit_history;
  };
  using Survey = std::vector<PartitionProgress>;

  explicit ClosedRevisions(const Needs& needs);

  /// Reads every partition's progress, linearizably. Fails with keys_moved() if the map is stale.
  void survey(Micros deadline, Callback<Survey> done);
  /// Reads one partition's progress, linearizably.
  void ask(raft::GroupId group, Micros deadline, Callback<PartitionProgress> done);
  /// Advances the group to `revision`, so that new writes get higher revisions. Some partition must
  /// have reached `revision`. Fails with kDiskFull if the group can commit nothing.
  void close(raft::GroupId group, Revision revision, Micros deadline, Callback<void> done);
  /// Like close(), but a partition that cannot write an entry may instead promise to write nothing
  /// more at or below the revision. Its state is then final up to the revision without having
  /// reached it.
  void close_or_promise(raft::GroupId group, Revision revision, Micros deadline,
                        Callback<void> done);
  /// Advances the group to a revision that a client wants to read, at any feature level. Returns a
  /// committed revision of the group that is at least as high, and may not be applied here yet.
  /// Fails with kBadRequest if neither this node's clock nor any partition has reached `revision`.
  void close_for_read(raft::GroupId group, Revision revision, Micros deadline,
                      Callback<Revision> done);
  /// Advances every partition to `wanted`, or by default to the cluster's current revision, and
  /// returns that revision. Fails with kBadRequest if no partition has reached `wanted`.
  void close_everywhere(std::optional<Revision> wanted, Micros deadline, Callback<Revision> done);

  /// Answers a peer's request for the PartitionProgress of the group that `body` names.
  void serve_peer(std::string_view body, Micros deadline, Callback<std::string> done);

  [[nodiscard]] std::uint64_t closing_entries() const { return closing_entries_; }

 private:
  struct Surveyor {
    Callback<Survey> done;
    bool is_served = false;  // by the running survey
  };
  struct Closer {
    Revision revision = 0;
    Callback<void> done;
  };
  struct Closing {
    Closing(const Needs& needs, raft::GroupId group);
    Waiters<Closer> waiting;
    Revision reached = 0;
    bool under_way = false;
  };

  void begin_survey();
  void read_here(raft::GroupId group, Micros deadline, Callback<PartitionProgress> done);
  [[nodiscard]] bool cannot_write(const Replica* here) const;
  [[nodiscard]] bool promise(raft::GroupId group, Revision revision);
  void close_if_given(raft::GroupId group, Revision revision, Micros deadline,
                      Callback<Revision> done);
  void propose(raft::GroupId group, Revision revision, Micros deadline, int attempts,
               Callback<Revision> done);
  void confirm_closed(Revision revision, Micros deadline, const Callback<Revision>& done);
  void send_close(raft::GroupId group);
  void close_ended(raft::GroupId group, Revision sent, const Result<Answer>& answer);

  const Needs needs_;
  // A caller fails at its own deadline, while the request that it shares may run longer.
  Waiters<Surveyor> surveyors_;
  bool survey_under_way_ = false;
  std::map<raft::GroupId, int> unanswered_;  // the running survey's open requests
  std::map<raft::GroupId, Closing> closing_;
  std::uint64_t closing_entries_ = 0;
};

}  // namespace cairn::kv
