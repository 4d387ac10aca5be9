// Closes revisions, so that a read at one gives the same answer whenever it is repeated.
//
// A revision is closed in a partition once an entry with that revision or a higher one is committed
// there, because every later entry is stamped higher still. A partition that has not come so far
// gets an entry for the purpose, which its leader stamps with at least that revision.
#pragma once

#include "cairn/kv/item.h"
#include "kv/node/disk/node_storage.h"
#include "kv/service/read/all_partition_reads.h"
#include "kv/service/settings/history_manager.h"
#include "kv/service/revisions/moments.h"
#include "kv/replica/replica.h"

namespace cairn::kv {

/// Only the event loop uses it.
class ClosedRevisions {
 public:
  ClosedRevisions(NodeStorage& storage, const HistoryManager& manager,
                  AllPartitionReads& all_partition_reads, const FeatureLevels& levels,
                  Moments& moments)
      : storage_(storage),
        manager_(manager),
        all_partition_reads_(all_partition_reads),
        levels_(levels),
        moments_(moments) {}

  /// Calls `done` with a committed revision of the group that is at least `revision`; it may not be
  /// applied here yet. A revision of the future, which neither this node's clock nor any partition
  /// has reached, fails with kBadRequest.
  void close(raft::GroupId group, Revision revision, Micros deadline, Callback<Revision> done);

 private:
  void close_if_given(raft::GroupId group, Revision revision, Micros deadline,
                      Callback<Revision> done);
  void propose(raft::GroupId group, Revision revision, Micros deadline, int attempts,
               Callback<Revision> done);

  NodeStorage& storage_;
  const HistoryManager& manager_;
  AllPartitionReads& all_partition_reads_;
  const FeatureLevels& levels_;
  Moments& moments_;
};

}  // namespace cairn::kv
