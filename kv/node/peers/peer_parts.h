// The parts that lead to a replica, on this node or on a peer: links, routes, reads and forwarding.
#pragma once

#include <functional>

#include "kv/node/disk/disk_parts.h"
#include "kv/node/peers/beats.h"
#include "kv/node/peers/feature_levels.h"
#include "kv/node/peers/leader_gossip.h"
#include "kv/node/peers/peer_links.h"
#include "kv/node/peers/peer_requests.h"
#include "kv/node/peers/refusals.h"
#include "kv/node/peers/replica_set.h"
#include "kv/node/peers/round_trips.h"
#include "kv/node/peers/router.h"
#include "kv/replica/forwarder.h"
#include "kv/replica/map_waits.h"
#include "kv/replica/reads.h"

namespace cairn::kv {

struct PeerParts : DiskParts {
  PeerParts(const NodeSeams& seams, Options options);
  void adjust_date() { runtime.cluster_clock().adjust(membership.record().nodes.size()); }

  ReplicaSet replicas;
  Beats beats;
  Refusals refusals;
  PeerLinks links{runtime, membership};
  PeerRequests requests{runtime, ticker, links, beats};
  RoundTrips round_trips{runtime, membership, links, requests};
  FeatureLevels levels = FeatureLevels(
      runtime.self(), runtime.options().feature_level, membership.record(),
      std::bind_front(&PeerLinks::is_connected, &links), *runtime.seams().clock, runtime.lines());
  Router router{membership, routes, replicas, links, requests, levels};
  MapWaits map_waits{runtime, routes};
  Forwarder forwarder{runtime, router};
  Reads reads{runtime, requests, router, replicas, storage, life, runtime.options().memory_bytes};
  LeaderGossip gossip{runtime, membership, routes, replicas, links, requests, forwarder};
};

}  // namespace cairn::kv
