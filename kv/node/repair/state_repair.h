// A replica compares its state with its leader's, key by key, at one applied index, and, if asked
// to, takes over what differs. It stops applying (its log goes on), asks the leader for a moment
// that is not older, applies up to that very entry, and walks through both. A repair keeps the
// group standing there until it is done; a comparison lets it go as soon as it has its own moment.
// Where sessions or kept answers differ, a repair takes the whole state: apply relies on each of
// them at any time, so they change all at once or not at all.
// Home executor; the engine is read on the read executor and changed on the apply executor.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kv/cluster/placement/member.h"
#include "kv/node/repair/state_rpc.h"
#include "kv/node/repair/state_views.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/rpc/rpc.h"
#include "net/wire/wire.h"

namespace cairn::kv {

class StateRepair {
 public:
  StateRepair(Runtime& runtime, PeerCalls& peers, const LocalReplicas& replicas, LocalData& data)
      : runtime_(runtime), peers_(peers), replicas_(replicas), data_(data) {}
  /// One at a time. `leader`: the node that leads the group. Answers once; if it was to heal, a
  /// report says that all items of the group are the leader's, durably.
  void start(raft::GroupId group, NodeNumber leader, const StateComparison& wish,
             Callback<StateReport> done);
  /// The group's items are being replaced.
  [[nodiscard]] bool mends(raft::GroupId group) const;
  /// Gives up what stands still.
  void tick();
  /// The group's state is about to be replaced, or to leave: a job about it ends.
  void end(raft::GroupId group);
  void stop(const Error& error);

 private:
  struct Job;
  using JobPtr = std::shared_ptr<Job>;
  void ask(const JobPtr& job, StateAsk question, std::function<void(const std::string&)> answered);
  void opened(const JobPtr& job, const StateOpened& there);
  void aligned(const JobPtr& job);
  void viewed(const JobPtr& job);
  void next_page(const JobPtr& job);
  void compare(const JobPtr& job, const StateView::Page& there);
  void compared(const JobPtr& job, const StateView::Page& there, const StateView::Page& here);
  void fetch(const JobPtr& job);
  void take(const JobPtr& job, std::vector<ItemRecord> records);
  void walked(const JobPtr& job);
  void take_all(const JobPtr& job);
  void next_chunk(const JobPtr& job);
  void add_chunk(const JobPtr& job, const std::string& chunk);
  void mended(const JobPtr& job);
  void finish(const JobPtr& job);
  void fail(const JobPtr& job, const Error& error);
  void close(Job& job);
  [[nodiscard]] bool current(const JobPtr& job) const { return job_ == job; }

  Runtime& runtime_;
  PeerCalls& peers_;
  const LocalReplicas& replicas_;
  LocalData& data_;
  JobPtr job_;
};

}  // namespace cairn::kv
