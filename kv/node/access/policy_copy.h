// This node's copy of the policy, and how it is kept current. It is read from the replicas here, or
// fetched from a peer that is known to have a newer one. It only ever moves forward.
//
// A policy change is acknowledged only once every partition has it. So a linearizable read of any
// one partition shows whether the copy has all acknowledged changes.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/cluster/membership.h"
#include "kv/command/codec/policy.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/routing/routes.h"

namespace cairn::kv {

/// Returns null unless the bytes are a change that holds a whole policy.
[[nodiscard]] std::shared_ptr<const Policy> decode_whole_policy(std::string_view bytes);

/// Caches the newest known policy. Only the event loop uses this class.
class PolicyCopy {
 public:
  struct Needs {
    const Lifecycle& life;
    Runtime& runtime;
    const Membership& membership;
    const Routes& routes;
    const LocalReplicas& replicas;
    LocalData& data;
    PeerCalls& peers;
    Reads& reads;
  };
  /// Stands for every partition that has a replica here.
  static constexpr raft::GroupId kAllGroups = kMetadataGroup;

  explicit PolicyCopy(const Needs& needs);
  /// Sets the callback that runs whenever a newer policy is adopted.
  void on_change(std::function<void()> changed) { changed_ = std::move(changed); }

  /// Sets the function that runs at once for each newer revision that this node hears of or adopts.
  void on_revision(std::function<void(std::uint64_t)> known) { known_ = std::move(known); }

  [[nodiscard]] const Policy& policy() {
    if (!has_looked_) look();
    return *policy_;
  }
  [[nodiscard]] const std::shared_ptr<const Policy>& shared() const { return policy_; }
  /// Replaces the copy with `policy` if that is newer. Some partition must have applied `policy`.
  void adopt(std::shared_ptr<const Policy> policy);
  /// Adopts the policy of a local replica, if that is newer than the copy.
  void look();
  /// Records that the node `from` has seen this auth revision. `from` may be raft::kNobody.
  void hear(NodeNumber from, std::uint64_t revision);
  /// Returns the highest revision that this node knows of. It is at least the auth revision of
  /// every earlier read of the group, here or at a peer.
  [[nodiscard]] std::uint64_t newest_known(raft::GroupId group) const;

  /// Calls `done` once the copy has the newest revision that is known now, or at the deadline.
  void catch_up(Micros deadline, Callback<void> done);
  /// Calls `done` once the copy has every change that was answered before this call, or after about
  /// half a second if no partition answers. Concurrent calls share the same reads.
  void confirm(std::function<void()> done);
  /// Announces this copy's revision to the peers, and calls `done` once each has it or times out.
  void tell_peers(std::function<void()> done);
  /// Answers RequestKind::kPolicy: the side with the older revision takes the other's policy.
  void serve(NodeNumber from, std::string_view body, Callback<std::string> done);

  /// Fetches a newer policy if there is one, and flushes it. Runs a few times a second.
  void tick();

 private:
  struct Waiter {
    std::uint64_t revision = 0;
    Callback<void> done;
  };

  void pursue();
  void pursue_soon();
  void ask(NodeNumber peer, std::function<void()> done);
  [[nodiscard]] NodeNumber next_peer();
  void begin_confirmation();
  [[nodiscard]] std::vector<raft::GroupId> witnesses();

  const Needs needs_;
  std::function<void()> changed_;
  std::function<void(std::uint64_t)> known_;
  std::shared_ptr<const Policy> policy_ = std::make_shared<const Policy>();
  bool has_looked_ = false;

  std::uint64_t heard_ = 0;
  NodeNumber heard_from_ = raft::kNobody;  // this peer is asked first
  std::size_t turn_ = 0;                   // rotates among peers and among partitions
  Waiters<Waiter> waiters_;
  bool asking_ = false;
  bool timer_set_ = false;

  std::vector<std::function<void()>> unconfirmed_;  // callbacks awaiting the next reads
  bool confirming_ = false;

  Micros next_maintenance_{0};
  std::uint64_t flushed_ = 0;  // the revision at the last flush that was asked for
};

}  // namespace cairn::kv
