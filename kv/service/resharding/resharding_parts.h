// The parts that change the number of partitions.
#pragma once

#include "kv/service/resharding/resharder.h"
#include "kv/service/txn/txn_parts.h"

namespace cairn::kv {

struct ReshardingParts : TxnParts {
  ReshardingParts(const NodeSeams& seams, Options options);

  Resharder resharder{{runtime.self(), life, runtime, routes, replicas, storage, disk, requests,
                       driver, writes, leases, runtime.seams().handover_chunk_bytes, round_trips,
                       [this](NodeNumber node) { return disk_load(node); }},
                      runtime,
                      membership,
                      records};
};

}  // namespace cairn::kv
