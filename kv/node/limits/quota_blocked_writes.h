// Holds a leader's writes for which the partition's share of a quota was too small. Each is
// proposed again once there is a larger share, or refused once the whole quota is known to be full.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <utility>

#include "kv/node/limits/quota_manager.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

/// Only the event loop uses this class.
class QuotaBlockedWrites {
 public:
  QuotaBlockedWrites(QuotaManager& manager, Runtime& runtime, const LocalReplicas& replicas)
      : manager_(manager), runtime_(runtime), replicas_(replicas) {}

  void hold(BlockedWrite&& write);
  [[nodiscard]] std::size_t size() const { return writes_.size(); }

 private:
  /// A partition and the prefix of a quota. It has one request for a larger share at a time.
  using LineName = std::pair<raft::GroupId, std::string>;
  struct Waiting {
    QuotaBlockedWrites& owner;
    LineName line;
    BlockedWrite write;
    Volume growth;
    bool is_asked_for = false;  // An answer may predate the other writes, and must not refuse them.

    /// Returns the write to its caller as not proposed, since its log entry has had no effect.
    void done(const Error& error);
  };

  void ask(const LineName& name);
  void answered(const LineName& name, const Result<QuotaRecords>& total);

  QuotaManager& manager_;
  Runtime& runtime_;
  const LocalReplicas& replicas_;
  static constexpr WaitBound kBound{65'536, "too many writes wait for a share of a quota"};
  Waiters<Waiting> writes_{runtime_.waits(), WaitStage::kQuotaShare, kBound, AtStall::kWaits,
                           [](const Waiting&) { return Error(Errc::kTimeout); }};
  std::set<LineName> asking_;
  std::size_t bytes_ = 0;
};

}  // namespace cairn::kv
