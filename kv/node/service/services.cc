#include "kv/node/service/services.h"

#include <algorithm>
#include <string>
#include <utility>

#include "kv/command/codec/moved.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {

Services::Services(const NodeSeams& seams, Options options, Joining::Events joined)
    : NodeParts(seams, std::move(options)) {
  requests.on_auth_revision(std::bind_front(&PolicyCopy::hear, &access.copy));
  gate.place_limiter(limiter, limiter.limits_requests());
  driver.on_short_write(std::bind_front(&QuotaBlockedWrites::hold, &quota_blocked_writes));
  driver.on_conflict(std::bind_front(&ConflictQueue::hold, &conflicts));
  backup_cuts.connect(cluster_for_backups());
  driver.on_log_write(std::bind_front(&Watches::lull, &watches));
  joining.connect(std::move(joined));
  storage.connect({
      .applied =
          [this](const std::vector<ApplyResult>& results) {
            driver.entries_applied(results);
            if (routes.groups() > 1 && !life.ended()) transactions_moved(results);
            lock_waiters.look(results);
            watches.applied(results);
            memory_budget.entries_applied();
          },
      .before_commit = [this] { driver.commit_written(); },
      .database_damaged = [this] { damage.database_failed(); },
      .log_damaged = [this](const std::string& where) { damage.log_found(where); },
  });
}

void Services::options_changed() {
  const Options& options = runtime.options();
  limiter.set_limits(options.limits);
  gate.place_limiter(limiter, limiter.limits_requests());
  timings.set_slow_after(options.slow_request);
  outbox.set_rate(options.snapshot_bytes_per_second);
  if (storage.event_log()) storage.event_log()->set_limits(storage.event_limits());
  history.options_changed();
  direct_reads.refresh();
}

PolicyCopy::Needs Services::policy_needs() {
  return {life, runtime, membership, routes, replicas, storage, requests, reads};
}

AccessControl::Submit Services::policy_submit() {
  return [this](raft::GroupId group, Command&& command, Micros deadline, Callback<Answer> done) {
    if (auto refused = refuse_changes(life, membership)) return done(std::move(*refused));
    ticker.wake_after(1);
    writes.submit(group, std::move(command), deadline, std::move(done));
  };
}

WriteRouter::Detours Services::write_detours() {
  return {.across_partitions = std::bind_front(&Commits::submit, &commits),
          .after_prerequisites = std::bind_front(&Prerequisites::submit_whole, &prerequisites),
          .has_overdue_keys = std::bind_front(&OverdueKeys::exist, &overdue_keys),
          .clear_overdue_keys = std::bind_front(&OverdueKeys::clear, &overdue_keys)};
}

ClosedRevisions::Needs Services::closing_needs() {
  const auto read_history = [this](Micros deadline, Callback<HistoryState> done) {
    all_partition_reads.history_state(deadline, std::move(done), /*complete=*/true);
  };
  return {life,
          runtime,
          routes,
          replicas,
          storage,
          router,
          reads,
          writes,
          [this] { return history.present(); },
          read_history,
          std::bind_front(&AllPartitionReads::submit, &all_partition_reads)};
}

Watches::Needs Services::watches_needs() {
  return {runtime.options(),
          life,
          runtime,
          membership,
          routes,
          replicas,
          storage,
          map_waits,
          router,
          reads,
          storage.event_log(),
          [this](wal::Task task) -> wal::Task { return runtime.back_home(std::move(task)); },
          std::bind_front(&ClosedRevisions::close, &closed_revisions),
          [this](std::optional<Revision> wanted, Micros deadline, Callback<Revision> done) {
            map_waits.repeat<Revision>(deadline,
                                       std::bind_front(&ClosedRevisions::close_everywhere,
                                                       &closed_revisions, wanted, deadline),
                                       std::move(done));
          }};
}

QuotaPartitions::Needs Services::quota_needs() {
  const auto submit = [this](raft::GroupId group, Command command, Micros deadline,
                             Callback<Answer> done) {
    if (auto refused = refuse_changes(life, membership)) return done(std::move(*refused));
    writes.submit(group, std::move(command), deadline, std::move(done));
  };
  return {runtime, routes, storage, reads, submit};
}

HoldingsMonitor::PlacesOf Services::waiting_places() {
  return [this](WaitShares::Kind kind) -> WaitShares::Places {
    if (kind == WaitShares::kWatcher) return {watches.size(), runtime.options().watchers_max};
    return {locks.waiting(), LockService::kCallsMax};
  };
}

BackupCuts::Cluster Services::cluster_for_backups() {
  return {[this] { return routes.groups() > 1 || routes.resharding(); },
          std::bind_front(&Services::find_newest_revision, this),
          std::bind_front(&ClosedRevisions::close_or_promise, &closed_revisions)};
}

void Services::find_newest_revision(Micros deadline, Callback<Revision> done) {
  const auto survey = std::bind_front(&ClosedRevisions::survey, &closed_revisions, deadline);
  map_waits.repeat<ClosedRevisions::Survey>(
      deadline, survey, [done = std::move(done)](const Result<ClosedRevisions::Survey>& all) {
        if (!all) return done(all.error());
        done(std::ranges::max(*all, {}, &PartitionProgress::revision).revision);
      });
}

void Services::find_newest_given(Micros deadline, Callback<Revision> done) {
  ticker.wake_after(1);
  if (auto refused = refuse_changes(life, membership)) return done(std::move(*refused));
  find_newest_revision(deadline, std::move(done));
}

void Services::transactions_moved(const std::vector<ApplyResult>& results) {
  resolver.applied(results);
  conflicts.applied(results);
  raft::GroupId last = kMetadataGroup;
  for (const ApplyResult& result : results)
    if (std::exchange(last, result.group) != result.group) reads.writers().look(result.group);
}

}  // namespace cairn::kv
