#include "kv/store/host/change_notifier.h"

#include <chrono>
#include <cstdint>
#include <utility>

#include "kv/store/host/host.h"

namespace cairn::kv {
namespace {

constexpr std::chrono::milliseconds kChangeLookEvery{25};
/// A poll for changes looks at every partition, so with many partitions polls at a fixed interval
/// would keep the event loop busy. Each partition therefore lengthens the interval by this much.
constexpr std::chrono::microseconds kChangeLookPerPartition{200};

}  // namespace

void ChangeNotifier::start() {
  if (host_.options().on_change) host_.loop().call_after({}, [this] { look_regularly(); });
}

void ChangeNotifier::look_regularly() {
  const auto partitions = static_cast<std::int64_t>(told_ ? told_->leaders.size() : 0);
  host_.loop().call_after(kChangeLookEvery + partitions * kChangeLookPerPartition,
                          [this] { look_regularly(); });
  look();
}

NodeChange ChangeNotifier::present_state() const {
  NodeChange state;
  state.not_ready = host_.node().not_ready_reasons();
  state.ready = state.not_ready.empty();
  ClusterView cluster = host_.node().cluster();
  for (const PartitionView& partition : cluster.partitions)
    state.leaders.push_back(partition.leader);
  for (NodeView& node : cluster.nodes)
    if (!node.membership.empty() && node.membership != "removed")
      state.members.push_back(
          {node.id, std::move(node.peer), std::move(node.membership), node.learner});
  return state;
}

void ChangeNotifier::look() {
  if (!host_.options().on_change || *calling_) return;
  NodeChange change = present_state();
  change.readiness_changed = !told_ || told_->ready != change.ready;
  change.leaders_changed = !told_ || told_->leaders != change.leaders;
  change.members_changed = !told_ || told_->members != change.members;
  if (!change.readiness_changed && !change.leaders_changed && !change.members_changed) return;
  told_ = change;
  *calling_ = true;
  // `calling_` holds back further reports until the program's callback has ended. The task below
  // owns `call`, whose deleter clears that flag, whether the task returned, threw or was dropped.
  const std::shared_ptr<void> call(nullptr, [calling = calling_](void*) { *calling = false; });
  host_.call_out([&] {
    host_.hand_over(
        [call, tell = host_.options().on_change, change = std::move(change)] { tell(change); });
  });
}

}  // namespace cairn::kv
