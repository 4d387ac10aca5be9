#include "kv/node/node_parts.h"

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/engine.h"

namespace cairn::kv {

NodeParts::NodeParts(const NodeSeams& seams, Options options, Joining::Events joined)
    : runtime(seams, std::move(options), life),
      joining(life, runtime, membership, refusals, directory, links, std::move(joined)) {
  requests.on_auth_revision(std::bind_front(&PolicyCopy::hear, &access.copy));
  limiter.limits_requests() ? gate.observe(limiter) : gate.observe_wrong_credentials(limiter);
  turn.on_short_write(std::bind_front(&ShortWrites::hold, &short_writes));
  turn.on_log_write(std::bind_front(&Watches::lull, &watches));
}

QuotaPartitions::Needs NodeParts::quota_needs() {
  const auto submit = [this](raft::GroupId group, Command command, Micros deadline,
                             Callback<Answer> done) {
    if (auto refused = refuse_changes(life, membership)) return done(std::move(*refused));
    writes.submit(group, std::move(command), deadline, std::move(done));
  };
  const auto ask_peer = [this](raft::GroupId group, std::string body, Micros deadline,
                               Callback<std::string> done) {
    relay.ask(group, RequestKind::kQuota, std::move(body), deadline, std::move(done));
  };
  return {runtime, routes, replicas, router, storage, reads, submit, ask_peer};
}

NodeStorage::Events NodeParts::storage_events() {
  return {
      .applied =
          [this](const std::vector<ApplyResult>& results) {
            turn.entries_applied(results);
            lock_watch.look(results);
            watches.applied(results);
          },
      .before_commit = [this] { turn.commit_written(); },
      .database_damaged = [this] { damage.database_failed(); },
      .log_damaged = [this](const std::string& where) { damage.found(where, true); },
  };
}

Watches::Needs NodeParts::watches_needs() {
  return {runtime.options(),
          life,
          runtime,
          membership,
          routes,
          replicas,
          storage,
          requests,
          router,
          reads,
          storage.event_log(),
          [this](wal::Task task) -> wal::Task { return runtime.back_home(std::move(task)); }};
}

PolicyCopy::Needs NodeParts::policy_needs() {
  return {life,     runtime,  membership,
          routes,   replicas, storage,
          requests, reads,    levels.offered() >= kAccessLevel};
}

AccessControl::Submit NodeParts::policy_submit() {
  return [this](raft::GroupId group, Command&& command, Micros deadline, Callback<Answer> done) {
    if (auto refused = refuse_changes(life, membership)) return done(std::move(*refused));
    ticker.wake_after(1);
    writes.submit(group, std::move(command), deadline, std::move(done));
  };
}

wal::Task NodeParts::before_install() {
  return [this] {
    states.end_comparison(Error(Errc::kTimeout, "the group's state is replaced by a snapshot"));
  };
}

States::Quarantined NodeParts::on_quarantine() {
  return [this](raft::GroupId group, raft::Index index) {
    outbox.keep_members(group, {});
    storage.mark_diverged(group, index);
  };
}

}  // namespace cairn::kv
