// Admission control: every request passes this gate before a node acts on it, whichever protocol it
// came through. Rights, the node's state, timeouts, limits and disk space are checked here, in one
// place.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/cluster/membership.h"
#include "kv/command/codec/command.h"
#include "kv/node/access/intent.h"
#include "kv/node/access/observer.h"
#include "kv/node/access/rights.h"
#include "kv/node/hosting/disk/disk_guard.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/routing/routes.h"

namespace cairn::kv {

class Gate {
 public:
  Gate(const Lifecycle& life, NodeRuntime& runtime, const Membership& membership,
       const Routes& routes, DiskGuard& disk, Rights& rights)
      : life_(life),
        runtime_(runtime),
        membership_(membership),
        routes_(routes),
        disk_(disk),
        rights_(rights) {}

  /// Returns the refusal, or nullopt if the request may go on.
  [[nodiscard]] std::optional<Error> admit(const Intent& what, const Caller& who);
  /// Notifies the observers of a request. The result holds the first refusal, and an `after`
  /// callback that calls every observer's `after`.
  [[nodiscard]] RequestObserver::Verdict announce(const Intent& what, const Caller& who);
  /// Observers are asked in the order in which they were added, and must outlive all requests.
  void observe(RequestObserver& observer) { observers_.push_back(&observer); }
  /// With `sees_all`, the limiter becomes the first observer of every request. Otherwise it is the
  /// last observer, and sees only requests with wrong credentials.
  void place_limiter(RequestObserver& limiter, bool sees_all) {
    std::erase(observers_, &limiter);
    if (sees_all) observers_.insert(observers_.begin(), &limiter);
    credentials_observer_ = sees_all ? nullptr : &limiter;
  }
  /// Says whether any request observer would be notified of this caller's requests.
  [[nodiscard]] bool is_observed(const Caller& who) {
    return !observers_.empty() ||
           (credentials_observer_ != nullptr && rights_.shows_wrong_credentials(who));
  }
  /// Says whether even successful reads of this kind of caller must pass the gate.
  [[nodiscard]] bool must_see_reads(Caller::Kind caller) const;
  [[nodiscard]] const RequestObservers& observers() const { return observers_; }
  void set_rule(GateRule rule) { rule_ = std::move(rule); }

 private:
  /// Checks a request from a peer. It skips the limits, because the node that took the request from
  /// the client has checked them against its own options.
  [[nodiscard]] std::optional<Error> check_forwarded(const Intent& what);
  [[nodiscard]] std::optional<Error> check_command(const Intent& what, const Caller& who);
  [[nodiscard]] std::optional<Error> check_txn_request(const Intent& what, const Txn& txn);
  [[nodiscard]] std::optional<Error> check_other_request(const Intent& what);
  /// Makes the checks common to all requests that become a log entry. `data` is the number of bytes
  /// that the request stores.
  [[nodiscard]] std::optional<Error> check_entry(const Intent& what, std::uint64_t data,
                                                 std::string_view idempotency_key);
  /// Counts `data` bytes against the free disk space, or refuses them. A command that adds no data
  /// passes as long as there is room for its own records.
  [[nodiscard]] std::optional<Error> take_space(std::uint64_t data);
  [[nodiscard]] std::optional<Error> check_operations(
      const std::vector<Operation>& operations) const;
  [[nodiscard]] std::optional<Error> check_prefix(const Command& step,
                                                  std::uint32_t partition) const;
  [[nodiscard]] std::optional<Error> check_key(std::string_view key) const;
  [[nodiscard]] std::optional<Error> check_read(const Intent& what) const;
  [[nodiscard]] std::optional<Error> check_admin(const Intent& what) const;

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const Membership& membership_;
  const Routes& routes_;
  DiskGuard& disk_;
  Rights& rights_;

  GateRule rule_;
  RequestObservers observers_;
  RequestObserver* credentials_observer_ = nullptr;
};

}  // namespace cairn::kv
