// Routes the gets, scans and views that have passed the gate to their partitions.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "cairn/kv/item.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/ticker.h"
#include "kv/node/replica/read/partitions_view.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/read/lists.h"
#include "kv/node/service/revisions/closed_revisions.h"

namespace cairn::kv {

/// Wraps an engine view as a PartitionsView that routes keys by `map`.
[[nodiscard]] std::shared_ptr<const PartitionsView> local_view(
    std::shared_ptr<const EngineView> view, const PartitionMap& map);

class Queries {
 public:
  Queries(NodeRuntime& runtime, Ticker& ticker, const Routes& routes, NodeStorage& storage,
          const ReplicaSet& replicas, Reads& reads, ClosedRevisions& closed_revisions,
          ListCuts& cuts);

  void get(std::string&& key, const ReadOptions& options, Callback<ReadResult>&& done);
  void scan(ScanOptions&& options, Callback<ScanResult>&& done, Lists::Readable readable = {});
  [[nodiscard]] const Lists& lists() const { return lists_; }
  /// Takes a view of all partitions that own keys. Each of them needs a replica on this node.
  void view(ReadOptions options, Callback<std::shared_ptr<const PartitionsView>> done);

 private:
  using ViewDone = Callback<std::shared_ptr<const PartitionsView>>;

  /// Takes a view of all partitions, and advances each partition to one common revision.
  void freeze_at_one_revision(Micros deadline, int attempts_left, const ViewDone& done);
  void get_past(raft::GroupId group, const std::string& key, const Freshness& fresh,
                Micros deadline, Callback<ReadResult> done);
  /// Reads a key at a past revision from the group that owned it then. It asks all groups that have
  /// had a handover since, and only that owner answers.
  void get_from_former_owner(const std::string& key, const Freshness& fresh, Micros deadline,
                             Callback<ReadResult> done);
  void page(ScanRequest request, Micros deadline, Callback<PageReply> done);
  /// Runs `read` at `revision`. If the partition has not reached that revision, advances the
  /// partition to it with close_for_read(), and reads again.
  template <class T>
  void read_past(raft::GroupId group, Revision revision, Micros deadline,
                 std::function<void(Callback<T>)> read, Callback<T> done);

  Ticker& ticker_;
  const Routes& routes_;
  NodeStorage& storage_;
  const ReplicaSet& replicas_;
  Reads& reads_;
  ClosedRevisions& closed_revisions_;
  ListCuts& cuts_;
  Lists lists_;
};

}  // namespace cairn::kv
