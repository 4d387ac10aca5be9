// Checks the `min_revision` of a request, which is a revision that its sender has seen. A write
// then gets a higher revision, and a read waits for min_revision.
//
// A revision far ahead of any that this node knows may be made up, or from another cluster.
// Revisions encode time, so exceeding it would misdate all later writes. Such a revision is first
// checked against the partitions.
#pragma once

#include <functional>

#include "kv/node/access/intent.h"
#include "kv/node/hosting/runtime/node_runtime.h"

namespace cairn::kv {

/// Only the event loop uses this class.
class NamedRevisions {
 public:
  /// Finds a revision that is at least as high as every revision that the cluster has given so far.
  using FindNewest = std::function<void(Micros deadline, Callback<Revision>)>;

  NamedRevisions(NodeRuntime& runtime, FindNewest find_newest);

  /// Says whether the request's min_revision, if any, is acceptable without asking the partitions.
  [[nodiscard]] bool accepts(const Intent& what, const Caller& who) {
    return (what.min_revision == 0 && who.terms.min_revision == 0) || take(named_by(what, who));
  }
  /// Calls `done` without an error once accepts() would return true.
  void await(const Intent& what, const Caller& who, Micros deadline, Callback<void> done);

 private:
  struct Named {
    Revision revision = 0;
    bool by_write = false;
  };
  struct Waiter {
    Named named;
    Callback<void> done;
  };

  [[nodiscard]] static Named named_by(const Intent& what, const Caller& who) {
    return what.min_revision != 0 ? Named{what.min_revision} : Named{who.terms.min_revision, true};
  }
  [[nodiscard]] bool take(const Named& named);
  void surveyed(std::uint64_t id, const Result<Revision>& newest);
  void recheck();

  NodeRuntime& runtime_;
  const FindNewest find_newest_;
  Waiters<Waiter> waiting_;
};

}  // namespace cairn::kv
