// Spreads the reads that have passed the gate over the partitions that they concern.
#pragma once

#include <memory>
#include <string>

#include "cairn/kv/item.h"
#include "kv/node/node_storage.h"
#include "kv/node/partitions_view.h"
#include "kv/node/replica_set.h"
#include "kv/node/ticker.h"
#include "kv/replica/reads.h"
#include "kv/replica/routes.h"

namespace cairn::kv {

class Queries {
 public:
  Queries(Ticker& ticker, const Routes& routes, NodeStorage& storage, const ReplicaSet& replicas,
          Reads& reads)
      : ticker_(ticker), routes_(routes), storage_(storage), replicas_(replicas), reads_(reads) {}

  void get(std::string&& key, const ReadOptions& options, Callback<ReadResult>&& done);
  void scan(ScanOptions&& options, Callback<ScanResult>&& done);
  /// Freezes all partitions, each of which needs a replica here.
  void view(ReadOptions options, Callback<std::shared_ptr<const PartitionsView>> done);

 private:
  Ticker& ticker_;
  const Routes& routes_;
  NodeStorage& storage_;
  const ReplicaSet& replicas_;
  Reads& reads_;
};

}  // namespace cairn::kv
