// wait_for_replicas(), which asks for the cluster's view until that shows the replicas.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "cairn/kv/key_value.h"
#include "cairn/kv/stoppable_calls.h"
#include "kv/command/requests/health.h"
#include "kv/command/types/stopped.h"
#include "kv/command/util/count_text.h"
#include "kv/key_value/waiting.h"

namespace cairn::kv {
namespace {

bool is_reachable(const ClusterView& cluster, std::uint64_t id) {
  const auto node = std::ranges::find(cluster.nodes, id, &NodeView::id);
  return node != cluster.nodes.end() && (node->state == "self" || node->state == "up");
}

std::uint32_t working_replicas(const ClusterView& cluster, const PartitionView& partition) {
  const auto works = [&cluster](const ReplicaView& replica) {
    return replica.role == "voter" && (replica.state == "leader" || replica.state == "follower") &&
           is_reachable(cluster, replica.node);
  };
  return static_cast<std::uint32_t>(std::ranges::count_if(partition.replicas, works));
}

/// Says why there are fewer replicas than wanted, and what to do. It is empty if there are enough.
std::string missing_replicas(const ClusterView& cluster, std::uint32_t count) {
  if (cluster.replicas == 0) return "this node is not a member of a cluster yet";
  std::uint32_t members = 0;
  std::string down;
  for (const NodeView& node : cluster.nodes) {
    if (node.membership != "active" && node.membership != "joining") continue;
    ++members;
    if (!is_reachable(cluster, node.id))
      down += "; node " + std::to_string(node.id) + " is not connected";
  }
  if (members < count)
    return "the cluster has " + count_text(members, "member") + ": add more with change_members()";
  if (cluster.replicas < count)
    return "the cluster keeps " + count_text(cluster.replicas, "replica") +
           " of each partition: raise MemberChange::replicas";
  if (cluster.change_under_way) return "a change of members is in progress" + down;
  for (const PartitionView& partition : cluster.partitions) {
    const std::string name = "partition " + std::to_string(partition.id);
    const std::uint32_t has = working_replicas(cluster, partition);
    if (has < count || partition.joint)
      return name + " has " + count_text(has, "working replica") + down;
    // The leader of an idle partition may not have noticed that it has lost its majority.
    if (!is_reachable(cluster, partition.leader) ||
        2 * has <= std::ranges::count(partition.replicas, "voter", &ReplicaView::role))
      return name + " has no leader with a majority" + down;
  }
  return {};
}

/// A removed node stays connected for some seconds, in which it still sees the partitions.
bool is_out_of_touch(const ClusterView& cluster) {
  return health::is_of_removed_node(cluster) &&
         !std::ranges::contains(cluster.nodes, "up", &NodeView::state);
}

class ReplicaWait : public std::enable_shared_from_this<ReplicaWait> {
 public:
  ReplicaWait(const KeyValue& kv, std::uint32_t count, Timeout timeout, Callback<void> done,
              std::stop_token stop = {})
      : kv_(detail::stoppable(kv, stop)),
        count_(count),
        deadline_(kv.now() + timeout.or_else(kv.driver()->timeout())),
        done_(std::move(done)),
        stop_(std::move(stop)) {}

  void look() {
    if (stop_.stop_requested()) return done_(calls::cancelled());
    kv_.async_ask(ClusterRequest{}, [self = shared_from_this()](const Result<ClusterView>& view) {
      if (!view && !calls::is_transient(view.error())) return self->done_(view.error());
      if (view && is_out_of_touch(*view)) return self->done_(removed_for_good());
      self->judge(view ? missing_replicas(*view, self->count_) : view.error().message());
    });
  }

 private:
  static constexpr calls::Micros kLookAgainAfter = std::chrono::milliseconds{50};

  void judge(const std::string& missing) {
    if (missing.empty()) return done_({});
    const calls::Micros left = deadline_ - kv_.now();
    if (left <= calls::Micros{0}) return done_(Error(Errc::kTimeout, missing));
    kv_.async_sleep(std::min(left, kLookAgainAfter),
                    [self = shared_from_this()](const Result<void>& slept) {
                      slept ? self->look() : self->done_(slept);
                    });
  }

  KeyValue kv_;
  const std::uint32_t count_;
  const calls::Micros deadline_;
  const Callback<void> done_;
  const std::stop_token stop_;
};

}  // namespace

Result<void> KeyValue::wait_for_replicas(std::uint32_t count, Timeout timeout) const {
  return calls::wait_for<void>(*driver_, [&](Callback<void>&& done) {
    std::make_shared<ReplicaWait>(calls::inner_of(*this), count, timeout, std::move(done))->look();
  });
}

void KeyValue::async_wait_for_replicas(std::uint32_t count, Timeout timeout,
                                       Callback<void> done) const {
  std::make_shared<ReplicaWait>(*this, count, timeout, calls::or_dropped(std::move(done)))->look();
}

void detail::await_replicas_or_stop(KeyValue kv, std::uint32_t count, Timeout timeout,
                                    const std::stop_token& stop, Callback<void> done) {
  done = kv.cancellable(stop, Committed::kNo, std::move(done));
  std::make_shared<ReplicaWait>(kv, count, timeout, std::move(done), stop)->look();
}

}  // namespace cairn::kv
