// The parts that answer requests: the gate with its rights and limits, reads, writes and watches.
#pragma once

#include <cstdint>

#include "kv/limits/limiter.h"
#include "kv/limits/quota_blocked_writes.h"
#include "kv/limits/quota_service.h"
#include "kv/node/replication/replication_parts.h"
#include "kv/service/admission/access_control.h"
#include "kv/service/read/all_partition_reads.h"
#include "kv/service/settings/backup_ledger.h"
#include "kv/service/revisions/closed_revisions.h"
#include "kv/service/admission/gate.h"
#include "kv/service/settings/history_manager.h"
#include "kv/service/revisions/named_revisions.h"
#include "kv/service/read/queries.h"
#include "kv/service/read/read_publisher.h"
#include "kv/service/write/writes.h"
#include "kv/watch/watches.h"

namespace cairn::kv {

struct ServeParts : ReplicationParts {
  ServeParts(const NodeSeams& seams, Options options);
  /// Tells the parts that keep a copy of an option which can change while the node runs.
  void options_changed();

  AccessControl access{runtime, policy_needs(), policy_submit()};
  Gate gate{life, runtime, membership, routes, disk, access.rights};
  ConflictQueue conflicts{runtime, replicas, storage};
  Writes writes{life,  runtime, membership, routes,    storage,   replicas,
                links, levels,  router,     forwarder, conflicts, map_waits};
  Moments moments{{life, runtime, routes, replicas, storage, router, reads, writes}};
  ListCuts list_cuts{storage, storage.event_log(), reads, moments};
  HistoryManager history{life, runtime, routes, storage, replicas, levels, driver};
  AllPartitionReads all_partition_reads{runtime,  ticker, routes, storage,
                                        replicas, reads,  gate,   writes};
  ClosedRevisions closed_revisions{storage, history, all_partition_reads, levels, moments};
  NamedRevisions named_revisions{runtime, directory, levels,
                                 std::bind_front(&ServeParts::find_newest_given, this)};
  Queries queries{runtime, ticker, routes,           storage,  replicas,
                  levels,  reads,  closed_revisions, list_cuts};
  Watches watches{watches_needs()};
  ReadPublisher direct_reads{{life, runtime, routes, disk, storage, replicas, levels, gate,
                              access.copy, reads.pins(), timings}};

  Limiter limiter{runtime.options().limits, *runtime.seams().clock};
  QuotaPartitions quota_partitions{quota_needs()};
  QuotaManager quota_manager{quota_partitions, runtime, replicas, router, storage, map_waits};
  QuotaBlockedWrites quota_blocked_writes{quota_manager, runtime, replicas};
  QuotaService quotas{quota_partitions, quota_manager};
  ConfigService config{
      {runtime, routes, storage, replicas, levels, reads, all_partition_reads, writes}};
  BackupLedger backup_ledger{life, runtime, config};

 private:
  QuotaPartitions::Needs quota_needs();
  Watches::Needs watches_needs();
  void find_newest_revision(Micros deadline, Callback<Revision> done);
  void find_newest_given(Micros deadline, Callback<Revision> done);
  BackupCuts::Cluster cluster_for_backups();
  PolicyCopy::Needs policy_needs();
  AccessControl::Submit policy_submit();
};

void add_queue_refusals(const char* queue, std::uint64_t count, Samples& out);

}  // namespace cairn::kv
