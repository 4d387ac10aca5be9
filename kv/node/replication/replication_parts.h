// The parts that drive the Raft groups and keep the replicas whole: snapshots, backups and repair.
#pragma once

#include <functional>

#include "kv/node/peers/peer_parts.h"
#include "kv/node/replication/backups.h"
#include "kv/node/replication/compaction.h"
#include "kv/node/replication/raft_driver.h"
#include "kv/node/replication/upkeep.h"
#include "kv/repair/damage.h"
#include "kv/repair/states.h"
#include "kv/replica/snapshot_streams.h"

namespace cairn::kv {

struct ReplicationParts : PeerParts {
  ReplicationParts(const NodeSeams& seams, Options options);

  SnapshotOutbox outbox{runtime, requests, replicas, storage,
                        runtime.options().snapshot_bytes_per_second};
  SnapshotInbox inbox{runtime, requests, replicas, storage, before_install()};
  BackupCuts backup_cuts{runtime, routes.map(), requests, router, replicas, storage, reads};
  Backups backups{runtime, routes.map(), requests, router, replicas, storage, reads, backup_cuts};
  States states{runtime, routes.map(),   requests,       replicas,
                storage, runtime.self(), on_quarantine()};
  Damage damage =
      Damage(runtime, requests, replicas, storage, life, membership, states, runtime.seams(),
             runtime.options(), std::bind_front(&NodeDirectory::change_identity, &directory));
  RaftDriver driver{life, runtime, ticker, storage, replicas, links, round_trips, outbox, gossip};
  Upkeep upkeep{life, runtime, membership, disk, storage, disk_monitor, replicas, outbox};
  Compaction compaction{upkeep.compaction_needs()};

 private:
  wal::Task before_install();
  States::Quarantined on_quarantine();
};

}  // namespace cairn::kv
