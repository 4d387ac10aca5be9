// Owns the replicas on this node, and finds one by its group in constant time.
#pragma once

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

class ReplicaSet final : public LocalReplicas {
 public:
  Replica* find(raft::GroupId group) const override {
    return group < by_group_.size() ? by_group_[group] : nullptr;
  }
  const Replicas& all() const override { return owned_; }
  [[nodiscard]] auto begin() const { return owned_.begin(); }
  [[nodiscard]] auto end() const { return owned_.end(); }

  void add(std::unique_ptr<Replica> replica) {
    const raft::GroupId group = replica->group();
    if (group >= by_group_.size()) by_group_.resize(group + 1);
    by_group_[group] = owned_.emplace(group, std::move(replica)).first->second.get();
  }
  /// Removes and returns the group's replica, which must exist.
  [[nodiscard]] std::unique_ptr<Replica> take(raft::GroupId group) {
    by_group_[group] = nullptr;
    auto replica = std::move(owned_.at(group));
    owned_.erase(group);
    return replica;
  }
  void clear() {
    by_group_.clear();
    owned_.clear();
  }

  /// Ends the proposals and reads that are past their deadline.
  void tick() {
    for (const auto& [group, replica] : owned_) replica->expire();
  }
  void end_all(const Error& /*error*/) {
    for (const auto& [group, replica] : owned_) replica->end_all(ReadIndexResult::kNoLeader);
  }
  [[nodiscard]] bool waited_for() const {
    return std::any_of(begin(), end(), [](const auto& one) { return one.second->waited_for(); });
  }

 private:
  Replicas owned_;
  std::vector<Replica*> by_group_;
};

}  // namespace cairn::kv
