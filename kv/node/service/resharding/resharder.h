// Splits or merges partitions until their number is what the cluster record asks for. Each node
// does the work for the groups that it leads. Only the event loop uses this class.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "kv/node/hosting/members/record_manager.h"
#include "kv/node/hosting/runtime/samples.h"
#include "kv/node/service/resharding/handover.h"

namespace cairn::kv {

class Resharder {
 public:
  Resharder(const Handover::Needs& needs, const NodeRuntime& runtime, const Membership& membership,
            RecordManager& records)
      : needs_(needs), runtime_(runtime), membership_(membership), records_(records) {}

  void tick();
  /// Says whether a change of partitions is in progress. Otherwise tick() has nothing urgent to do.
  [[nodiscard]] bool waited_for() const { return membership_.record().resharding.wanted != 0; }
  /// Starts deleting keys that have moved away, and removes the last partition if it is unused.
  void reconcile();
  void stop() { handover_.reset(); }
  void add_metrics(Samples& out) const;

  /// Answers RequestKind::kRoom.
  [[nodiscard]] Result<std::string> serve_room(std::string_view body);

 private:
  struct Cleaning {
    BacklogPace pace;
    std::shared_ptr<WriteAllowance> writers;
    /// The deletion steps still due. Each write adds steps for twice its size, so the clean-up
    /// overtakes a client that appends keys.
    double owed_steps = 0;
    unsigned under_way = 0;
  };

  [[nodiscard]] bool leads(raft::GroupId group) const;
  void begin_handover(const Move& move);
  void handover_ended(const Result<Revision>& outcome);
  void report_progress(const Move& move);
  /// Proposes `next` as the successor of this node's cluster record. It has no effect if another
  /// successor is committed first.
  void propose(const ClusterRecord& next);
  void clean_up(raft::GroupId group);
  [[nodiscard]] unsigned plan_round(Cleaning& cleaning) const;
  [[nodiscard]] bool is_last_partition_unused();

  const Handover::Needs needs_;
  const NodeRuntime& runtime_;
  const Membership& membership_;
  RecordManager& records_;

  std::shared_ptr<Handover> handover_;
  /// The map epoch of the last finished handover, and the revision at which its keys were accepted.
  std::pair<std::uint32_t, Revision> ended_{};
  /// The revision at which the last partition last gained or lost keys, and when this node saw it.
  std::pair<Revision, Micros> last_changed_{};
  std::string failure_;           // why the last attempt failed
  std::uint32_t seen_epoch_ = 0;  // the map epoch of the last handover assigned to this node
  Micros next_attempt_{0}, next_report_{0}, next_proposal_{0};
  bool proposing_ = false;
  std::map<raft::GroupId, Cleaning> cleaning_;

  std::uint64_t handovers_ = 0, failed_attempts_ = 0, copied_bytes_ = 0;
  Micros longest_freeze_{0};
};

}  // namespace cairn::kv
