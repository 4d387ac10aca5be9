// The node's components (parts) that serve requests, on top of those that host the Raft groups.
// Each part is given only parts that are declared before it. The few calls to later parts go
// through functions that services.cc connects.
//
// README.md says how to add a part.
#pragma once

#include <functional>
#include <vector>

#include "kv/node/hosting/node_parts.h"
#include "kv/node/limits/limiter.h"
#include "kv/node/limits/quota_blocked_writes.h"
#include "kv/node/limits/quota_service.h"
#include "kv/node/service/admission/access_control.h"
#include "kv/node/service/admission/gate.h"
#include "kv/node/service/admission/holdings_monitor.h"
#include "kv/node/service/leases/fenced_queries.h"
#include "kv/node/service/leases/keep_alives.h"
#include "kv/node/service/leases/lease_calls.h"
#include "kv/node/service/leases/lease_expiry.h"
#include "kv/node/service/leases/lease_service.h"
#include "kv/node/service/leases/lock_service.h"
#include "kv/node/service/leases/lock_waiters.h"
#include "kv/node/service/leases/overdue_keys.h"
#include "kv/node/service/leases/prerequisites.h"
#include "kv/node/service/read/all_partition_reads.h"
#include "kv/node/service/read/queries.h"
#include "kv/node/service/read/read_publisher.h"
#include "kv/node/service/resharding/resharder.h"
#include "kv/node/service/revisions/closed_revisions.h"
#include "kv/node/service/revisions/named_revisions.h"
#include "kv/node/service/settings/backup_ledger.h"
#include "kv/node/service/settings/history_manager.h"
#include "kv/node/service/txn/commits.h"
#include "kv/node/service/txn/range_service.h"
#include "kv/node/service/txn/resolver.h"
#include "kv/node/service/txn/transactions.h"
#include "kv/node/service/write/catch_up_pacer.h"
#include "kv/node/service/write/write_router.h"
#include "kv/node/service/write/writes.h"
#include "kv/node/watch/watches.h"

namespace cairn::kv {

struct Services : NodeParts {
  Services(const NodeSeams& seams, Options options, Joining::Events joined);

  /// Passes the options that can change at run time to the parts that keep a copy of them.
  void options_changed();

  // Admission and writes.
  AccessControl access{runtime, policy_needs(), policy_submit()};
  Gate gate{life, runtime, membership, routes, disk, access.rights};
  ConflictQueue conflicts{runtime, replicas, storage};
  CommitTurns commit_turns{runtime, round_trips};
  WritePacer pacer{runtime, ticker, replicas, merges, round_trips};
  CatchUpPacer catch_up_pacer{runtime, upkeep.log(), pacer};
  Writes writes{life,   runtime,   membership, routes,       storage, replicas,  links, levels,
                router, forwarder, conflicts,  commit_turns, pacer,   map_waits, driver};
  AnswerMemory answer_memory{life, runtime, membership, reads.budget(Reads::Large::kLogged)};
  WriteRouter write_router{routes, writes, answer_memory, write_detours()};

  // Revisions, reads and watches.
  ClosedRevisions closed_revisions{closing_needs()};
  ListCuts list_cuts{storage, storage.event_log(), reads, closed_revisions};
  HistoryManager history{life, runtime, routes, storage, replicas, levels, driver};
  AllPartitionReads all_partition_reads{runtime,  ticker, routes, storage,
                                        replicas, reads,  gate,   writes};
  NamedRevisions named_revisions{runtime, std::bind_front(&Services::find_newest_given, this)};
  Queries queries{runtime, ticker, routes, storage, replicas, reads, closed_revisions, list_cuts};
  Watches watches{watches_needs()};
  ReadPublisher direct_reads{
      {life, runtime, routes, disk, storage, replicas, gate, access.copy, reads.pins(), timings}};

  // Limits, quotas and settings.
  Limiter limiter{runtime.options().limits, *runtime.seams().clock};
  QuotaPartitions quota_partitions{quota_needs()};
  QuotaManager quota_manager{quota_partitions, runtime, replicas, router, storage, map_waits};
  QuotaBlockedWrites quota_blocked_writes{quota_manager, runtime, replicas};
  QuotaService quotas{quota_partitions, quota_manager};
  ConfigService config{{runtime, routes, storage, replicas, reads, all_partition_reads, writes}};
  BackupLedger backup_ledger{{life, runtime, stalls, membership, access.copy, config, storage,
                              replicas, routes, disk, disk_monitor}};

  // Leases, locks and fencing tokens.
  LeaseCalls lease_calls{life, runtime, membership, storage, reads, writes};
  LeaseBranches lease_branches{runtime, routes, lease_calls};
  LeaseExpiry lease_expiry{life, runtime, storage, replicas, driver, lease_branches, pacer};
  OverdueKeys overdue_keys{runtime, routes, storage, writes, lease_calls};
  KeepAlives keep_alives{runtime, router, lease_calls};
  LeaseService leases{runtime, ticker, routes, lease_calls, keep_alives, lease_branches};
  LockWaiters lock_waiters{runtime, storage, reads, map_waits};
  LockService locks{runtime, ticker, routes, map_waits, lease_calls, lock_waiters};
  Prerequisites prerequisites{runtime, routes, writes, lease_calls, leases};
  FencedQueries fenced_queries{ticker, prerequisites, queries};
  HoldingsMonitor holdings{runtime, routes, storage, replicas, access.copy, waiting_places()};

  // Transactions and resharding.
  Commits commits{life,          runtime,          routes,
                  router,        history,          writes,
                  prerequisites, closed_revisions, runtime.seams().commit_page_bytes};
  Resolver resolver{life, runtime, routes, replicas, storage, writes};
  Transactions transactions{runtime.options(), routes, reads, closed_revisions, write_router};
  RangeService ranges{routes, reads, write_router, answer_memory};
  Resharder resharder{
      {runtime.self(), life, runtime, routes, replicas, storage, disk, requests, driver, writes,
       leases, runtime.seams().handover_chunk_bytes, round_trips,
       [this](NodeNumber node) { return disk_load(node); }, pacer, runtime.options().timeout},
      runtime,
      membership,
      records};

 private:
  PolicyCopy::Needs policy_needs();
  AccessControl::Submit policy_submit();
  WriteRouter::Detours write_detours();
  ClosedRevisions::Needs closing_needs();
  Watches::Needs watches_needs();
  QuotaPartitions::Needs quota_needs();
  HoldingsMonitor::PlacesOf waiting_places();
  BackupCuts::Cluster cluster_for_backups();
  void find_newest_revision(Micros deadline, Callback<Revision> done);
  void find_newest_given(Micros deadline, Callback<Revision> done);
  /// Wakes the requests that are waiting for a cross-partition transaction.
  void transactions_moved(const std::vector<ApplyResult>& results);
};

}  // namespace cairn::kv
