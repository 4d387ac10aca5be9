#include "kv/service/services.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <string>
#include <utility>
#include "kv/command/moved.h"
#include "kv/replica/errors.h"
#include "kv/replica/fan_out.h"

namespace cairn::kv {
namespace {

void add_watch_metrics(const ServeParts& parts, Samples& out) {
  if (!parts.storage.event_log()) return;
  const EventLog::Metrics log = parts.storage.event_log()->metrics();
  const Watches& watches = parts.watches;
  const Watches::Counters& counted = watches.counters();
  out.gauge("cairn_watch_polls", "requests for events that are under way", double(watches.size()));
  out.counter("cairn_watch_events_total", "events given to watchers", counted.events);
  out.counter("cairn_watch_slow_reads_total", "steps of watchers that were behind",
              counted.slow_reads);
  out.counter("cairn_watch_relayed_total", "times that other nodes were asked for events",
              counted.relayed);
  out.counter("cairn_watch_compacted_total", "watches that ended as compacted", counted.compacted);
  out.counter("cairn_watch_refused_total", "requests for events beyond watchers_max",
              counted.refused);
  out.gauge("cairn_event_log_file_bytes", "bytes of events on disk", double(log.file_bytes));
  out.gauge("cairn_event_log_memory_bytes", "bytes of events in memory", double(log.memory_bytes));
  out.counter("cairn_event_log_failures_total", "failed reads and writes of the event log",
              log.failures);
}

void add_limit_metrics(const ServeParts& parts, Samples& out) {
  for (const Limiter::Scope* scope : parts.limiter.scopes()) {
    const Labels by = label("by", std::string(scope->name));
    for (std::size_t i = 0; i < kLimitNames.size(); ++i) {
      if (scope->accounts.allowance().*kLimitFields[i] == 0) continue;
      out.counter("cairn_limit_refused_total",
                  "requests refused by a limit of a user or an address", scope->refused[i],
                  by + label("limit", std::string(kLimitNames[i])));
    }
    if (!scope->accounts.limits()) continue;
    out.gauge("cairn_limit_callers", "users or addresses that are being counted",
              double(scope->accounts.size()), by);
    out.counter("cairn_limit_callers_forgotten_total",
                "callers forgotten because too many are counted", scope->accounts.forgotten(), by);
  }
  out.counter("cairn_quota_rounds_total", "times that this node divided a quota among partitions",
              parts.quota_manager.rounds());
  out.gauge("cairn_quota_writes_waiting", "writes that wait for a larger share of a quota",
            double(parts.quota_blocked_writes.size()));
  add_queue_refusals("log", parts.writes.refused().log, out);
  add_queue_refusals("proposals", parts.writes.refused().proposals, out);
}

}  // namespace

ServeParts::ServeParts(const NodeSeams& seams, Options options)
    : ReplicationParts(seams, std::move(options)) {
  requests.on_auth_revision(std::bind_front(&PolicyCopy::hear, &access.copy));
  gate.place_limiter(limiter, limiter.limits_requests());
  driver.on_short_write(std::bind_front(&QuotaBlockedWrites::hold, &quota_blocked_writes));
  driver.on_conflict(std::bind_front(&ConflictQueue::hold, &conflicts));
  gate.allow_spanning_if(std::bind_front(&FeatureLevels::allows_spanning, &levels));
  backup_cuts.connect(cluster_for_backups());
  driver.on_log_write(std::bind_front(&Watches::lull, &watches));
  PartList<ServeParts, ReplicationParts>(*this)
      .add<TickPhase::kAccess, StopPhase::kPeerRequests>(access)
      .add<TickPhase::kUpkeep, StopPhase::kReads>(watches)
      .on(TickPhase::kUpkeep, [this] { storage.maintain_events(); })
      .add<TickPhase::kDeadlines, StopPhase::kReads>(all_partition_reads, moments, named_revisions)
      .add<TickPhase::kDeadlines, StopPhase::kProposals>(conflicts)
      .add<TickPhase::kProposals>(history)
      .add<TickPhase::kProposals, StopPhase::kProposals>(quota_blocked_writes, quota_manager)
      .add(gate, writes, closed_revisions, list_cuts, queries, direct_reads, limiter,
           quota_partitions, quotas)
      .add<TickPhase::kUpkeep>(config)
      .add(backup_ledger)
      .metrics(add_watch_metrics)
      .metrics(add_limit_metrics)
      .complete();
}

void ServeParts::options_changed() {
  const Options& options = runtime.options();
  limiter.set_limits(options.limits);
  gate.place_limiter(limiter, limiter.limits_requests());
  timings.set_slow_after(options.slow_request);
  outbox.set_rate(options.snapshot_bytes_per_second);
  if (storage.event_log()) storage.event_log()->set_limits(storage.event_limits());
  history.options_changed();
  direct_reads.refresh();
}

QuotaPartitions::Needs ServeParts::quota_needs() {
  const auto submit = [this](raft::GroupId group, Command command, Micros deadline,
                             Callback<Answer> done) {
    if (auto refused = refuse_changes(life, membership)) return done(std::move(*refused));
    writes.submit(group, std::move(command), deadline, std::move(done));
  };
  return {runtime, routes, storage, reads, submit};
}

Watches::Needs ServeParts::watches_needs() {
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
          std::bind_front(&FeatureLevels::allows_spanning, &levels),
          std::bind_front(&Moments::close, &moments),
          [this](std::optional<Revision> wanted, Micros deadline, Callback<Revision> done) {
            map_waits.repeat<Revision>(
                deadline, std::bind_front(&Moments::close_everywhere, &moments, wanted, deadline),
                std::move(done));
          }};
}

void ServeParts::find_newest_revision(Micros deadline, Callback<Revision> done) {
  const auto survey = std::bind_front(&Moments::survey, &moments, deadline);
  map_waits.repeat<Moments::Survey>(
      deadline, survey, [this, done = std::move(done)](const Result<Moments::Survey>& all) {
        if (!all) return done(all.error());
        const FeatureLevel highest = std::ranges::max(*all, {}, &PartitionProgress::level).level;
        if (highest < kFifthLevel && !levels.allows_spanning())
          return done(Error(Errc::kUpgradePending));
        done(std::ranges::max(*all, {}, &PartitionProgress::revision).revision);
      });
}

void ServeParts::find_newest_given(Micros deadline, Callback<Revision> done) {
  ticker.wake_after(1);
  if (auto refused = refuse_changes(life, membership)) return done(std::move(*refused));
  // The nodes of older releases know no survey, but any read tells a partition's revision.
  const auto read_each = [this, deadline, done] {
    const auto read = [this, deadline](std::size_t, raft::GroupId group, Callback<ReadResult> one) {
      reads.get(group, std::string(1, '\0'), {}, deadline, std::move(one));
    };
    gather_partitions<ReadResult>(
        routes.map(), &PartitionMap::groups, read,
        [done](const Result<std::vector<ReadResult>>& all) {
          if (!all) return done(all.error());
          done(std::ranges::max(*all, {}, &ReadResult::revision).revision);
        });
  };
  if (!levels.others_may_span()) return read_each();
  find_newest_revision(deadline, [read_each, done](const Result<Revision>& newest) {
    !newest&& newest.error().code == Errc::kUpgradePending ? read_each() : done(newest);
  });
}

BackupCuts::Cluster ServeParts::cluster_for_backups() {
  return {
      [this] { return (routes.groups() > 1 || routes.resharding()) && levels.others_may_span(); },
      std::bind_front(&ServeParts::find_newest_revision, this),
      std::bind_front(&Moments::close_or_promise, &moments)};
}

PolicyCopy::Needs ServeParts::policy_needs() {
  return {life,     runtime,  membership,
          routes,   replicas, storage,
          requests, reads,    levels.offered() >= kAccessLevel};
}

AccessControl::Submit ServeParts::policy_submit() {
  return [this](raft::GroupId group, Command&& command, Micros deadline, Callback<Answer> done) {
    if (auto refused = refuse_changes(life, membership)) return done(std::move(*refused));
    ticker.wake_after(1);
    writes.submit(group, std::move(command), deadline, std::move(done));
  };
}

void add_queue_refusals(const char* queue, std::uint64_t count, Samples& out) {
  out.counter("cairn_queue_refused_total", "requests refused because a queue was full, by queue",
              count, label("queue", std::string(queue)));
}

}  // namespace cairn::kv
