// Reports the usage of limited resources that all users share, such as leases, and who uses them:
// in a node's status, its metrics and its log. Only the event loop uses this class.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/status.h"
#include "kv/node/access/policy_copy.h"
#include "kv/node/access/principal.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/samples.h"
#include "kv/node/limits/wait_shares.h"
#include "kv/node/replica/routing/routes.h"

namespace cairn::kv {

class HoldingsMonitor {
 public:
  /// Returns how many requests of one kind wait on this node, and how many may.
  using PlacesOf = std::function<WaitShares::Places(WaitShares::Kind)>;

  HoldingsMonitor(NodeRuntime& runtime, const Routes& routes, NodeStorage& storage,
                  const ReplicaSet& replicas, const PolicyCopy& policy, PlacesOf places)
      : runtime_(runtime),
        routes_(routes),
        storage_(storage),
        replicas_(replicas),
        policy_(policy),
        places_(std::move(places)) {}

  /// Refuses a watch or a lock request that would wait, if the user has used up its share of the
  /// slots for waiting requests.
  [[nodiscard]] std::optional<Error> admit(const Principal& user, const Request& request,
                                           Callback<Reply>& done);

  /// Runs a few times a second. Logs when a shared capacity or a user comes close to its limit, and
  /// when usage has fallen again.
  void tick();
  /// Adds counts and warnings to `status`. `viewer` is null if the embedding program asks. Only
  /// administrators see what other users hold.
  void add_status(const Principal* viewer, NodeStatus& status) const;
  void add_metrics(Samples& out) const;

 private:
  /// The usage of one limited resource, such as leases, summed over this node's partitions.
  struct Room {
    std::string name, words, advice;
    std::uint64_t held = 0;
    std::map<std::uint64_t, std::uint64_t> by_user{};
    std::map<std::string, std::uint64_t> refused{};  // refusals, by the limit that caused them
    /// The next fields describe the fullest partition, or the whole node for waiting requests.
    double fullness = 0;
    std::string where{};
    std::uint64_t used = 0, max = 0;

    void consider(std::string place, std::uint64_t used_there, std::uint64_t max_there);
    [[nodiscard]] std::string warning() const;
  };

  /// One user's usage of a resource that has a per-user limit.
  struct UserHolding {
    std::uint64_t user = 0;
    std::string words, flag, where;
    std::uint64_t used = 0, max = 0;

    [[nodiscard]] double fullness() const {
      return static_cast<double>(used) / static_cast<double>(max);
    }
  };

  [[nodiscard]] std::vector<Room> rooms(bool by_user) const;
  /// Returns the users' holdings that fill at least `fullness` of their limit, the fullest first.
  /// For each user and kind it returns only the fullest partition.
  [[nodiscard]] std::vector<UserHolding> users_near_limits(double fullness) const;
  [[nodiscard]] std::string warning_of(const UserHolding& holding) const;
  void log_rooms();
  void log_users();
  [[nodiscard]] std::string name_of(std::uint64_t user) const;

  NodeRuntime& runtime_;
  const Routes& routes_;
  NodeStorage& storage_;
  const ReplicaSet& replicas_;
  const PolicyCopy& policy_;
  const PlacesOf places_;
  WaitShares waits_;
  Micros next_look_{0};
  std::map<std::string, bool> nearly_full_;                     // as last logged, by resource name
  std::set<std::pair<std::uint64_t, std::string>> near_limit_;  // as last logged, by user and kind
};

}  // namespace cairn::kv
