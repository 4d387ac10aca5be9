// The side of a group's leader when states are compared key by key: frozen moments of its items,
// which another replica walks through. Home executor; reading runs on the read executor.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "kv/cluster/placement/member.h"
#include "kv/node/repair/state_rpc.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

class StateViews {
 public:
  StateViews(Runtime& runtime, const LocalReplicas& replicas, LocalData& data)
      : runtime_(runtime), replicas_(replicas), data_(data) {}
  /// Answers once: with the bytes of StateOpened, a page, records, or nothing (kClose).
  void serve(NodeNumber from, const StateAsk& ask, Micros deadline, Callback<std::string> done);
  /// Lets go of what nobody walks through any more.
  void tick();
  void stop() { views_.clear(); }

 private:
  struct Served {
    NodeNumber from = 0;
    std::shared_ptr<StateView> view;
    std::unique_ptr<SnapshotSource> whole;  // once it is asked for
    Micros used{0};
    bool busy = false;
  };
  void open(NodeNumber from, raft::GroupId group, const Callback<std::string>& done);
  static boost::system::result<std::string> next_chunk(Served& served);
  void read(const std::shared_ptr<Served>& served,
            std::function<boost::system::result<std::string>(StateView&)> work,
            Callback<std::string> done);

  Runtime& runtime_;
  const LocalReplicas& replicas_;
  LocalData& data_;
  std::map<std::uint64_t, std::shared_ptr<Served>> views_;  // by token
  std::uint64_t last_ = 0;
};

}  // namespace cairn::kv
