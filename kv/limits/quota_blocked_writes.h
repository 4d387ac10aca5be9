// Holds a leader's writes for which the partition's share of a quota was too small. Each is
// proposed again once there is a larger share, or refused once the whole quota is known to be full.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kv/limits/quota_manager.h"
#include "kv/replica/member/replica.h"
#include "kv/replica/member/roles.h"

namespace cairn::kv {

/// Only the event loop uses this class.
class QuotaBlockedWrites {
 public:
  QuotaBlockedWrites(QuotaManager& manager, const Runtime& runtime, const LocalReplicas& replicas)
      : manager_(manager), runtime_(runtime), replicas_(replicas) {}

  void hold(BlockedWrite&& write);
  /// Returns timed-out writes to their callers as not proposed. Runs a few times a second.
  void tick() { give_back_upto(runtime_.now()); }
  void end_all(const Error& /*error*/) { give_back_upto(Micros::max()); }
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  struct Waiting {
    BlockedWrite write;
    Volume growth;
  };
  /// The writes that wait while one partition's request for more of a quota is in flight. The
  /// answer may predate the writes in `next`, so it must not refuse them.
  struct Line {
    std::vector<Waiting> asked_for, next;
  };
  using LineName = std::pair<raft::GroupId, std::string>;

  void ask(const LineName& name);
  void answered(const LineName& name, const Result<QuotaRecords>& total);
  void give_back_upto(Micros deadline);
  void released(const std::vector<Waiting>& writes);

  QuotaManager& manager_;
  const Runtime& runtime_;
  const LocalReplicas& replicas_;
  std::map<LineName, Line> lines_;
  std::size_t size_ = 0, bytes_ = 0;
};

}  // namespace cairn::kv
