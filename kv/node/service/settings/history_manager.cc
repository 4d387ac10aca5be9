#include "kv/node/service/settings/history_manager.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "kv/command/codec/history_command.h"
#include "kv/command/codec/holdings.h"
#include "kv/command/codec/limits.h"
#include "kv/node/replica/time/revision_clock.h"

namespace cairn::kv {
namespace {

constexpr Micros kTaskTimeout = std::chrono::seconds{5};
/// The pause between two maintenance commands of a group. Without it, sparse writes would each need
/// a log entry of their own to expire them.
constexpr Micros kTaskPause = std::chrono::seconds{1};
/// A log entry is proposed just to remove idempotency records once they have been expired for this
/// long. While clients write, their entries remove such records much sooner.
constexpr std::uint64_t kSweepAfterMs = 5000;
/// How often an idle group logs its elapsed time while a retention window is running. A change of
/// leader loses the time since the last entry, which makes the windows end that much later.
constexpr std::uint64_t kLogTimeKeptEveryMs = 600'000;
constexpr std::uint64_t kDateBackMs = 2000;
/// The status warns if revisions are further ahead than this. A restore puts them a minute ahead.
constexpr std::chrono::seconds kRevisionsAheadMax{90};

std::optional<Command> holdings_task(const Engine& engine, raft::GroupId group,
                                     const NodeRuntime& runtime, std::uint64_t now_ms) {
  if (group == kMetadataGroup || engine.level(group) < kHoldingsLevel) return std::nullopt;
  const HoldingsReport held = engine.holdings(group, false);
  const HoldingLimits wanted =
      wanted_holding_limits(runtime.options().limits, held.limits, held.total);
  const bool expired = held.first_expiry_ms != 0 && now_ms > held.first_expiry_ms + kSweepAfterMs;
  if (!expired && !held.counting && held.limits == wanted) return std::nullopt;
  return holdings_command(wanted);
}

/// Says whether an idle group needs a log entry to update the elapsed time or date that it stores.
bool timeline_lags(const Engine& engine, raft::GroupId group, const GroupMaintenance& maintenance,
                   std::uint64_t now_ms, std::uint64_t date_ms) {
  const GroupTime& time = maintenance.time;
  if (!time.has_timeline || group == kMetadataGroup) return false;
  if (date_ms != 0 && time.date > revision_at(date_ms + kDateBackMs)) return true;
  if (now_ms < time.last_entry_ms + kLogTimeKeptEveryMs) return false;
  const auto window_ms = static_cast<std::uint64_t>(maintenance.history.window.count());
  return maintenance.history_due_ms != 0 || engine.holdings(group, false).first_expiry_ms != 0 ||
         (time.last_handover_ms != 0 && time.last_entry_ms < time.last_handover_ms + window_ms);
}

}  // namespace

HistoryManager::HistoryManager(const Lifecycle& life, NodeRuntime& runtime, const Routes& routes,
                               NodeStorage& storage, const ReplicaSet& replicas,
                               FeatureLevels& levels, ReplicaHost& driver)
    : life_(life),
      runtime_(runtime),
      routes_(routes),
      storage_(storage),
      replicas_(replicas),
      levels_(levels),
      driver_(driver) {
  levels_.before_proposal(std::bind_front(&HistoryManager::before_proposal, this));
}

Revision HistoryManager::present() const {
  return std::max(std::max<Revision>(revision_at(driver_.date_ms() + 1), 1) - 1,
                  runtime_.cluster_clock().newest_revision());
}

std::chrono::milliseconds HistoryManager::revisions_ahead() const {
  const Revision now = revision_at(runtime_.date_ms());
  const Revision newest = std::max(now, runtime_.cluster_clock().newest_revision());
  return std::chrono::milliseconds((newest - now) >> kRevisionCounterBits);
}

void HistoryManager::add_status(NodeStatus& out) const {
  const auto ahead = std::chrono::floor<std::chrono::seconds>(revisions_ahead());
  if (ahead <= kRevisionsAheadMax) return;
  out.warnings.push_back({"revisions are " + std::to_string(ahead.count()) +
                          " s ahead of the cluster's clock, which is or was wrong: until it has "
                          "caught up, read the past by revision and not by time"});
}

void HistoryManager::add_metrics(Samples& out) const {
  out.gauge("cairn_revisions_ahead_seconds", "how far the newest revision is ahead of the date",
            std::chrono::duration<double>(revisions_ahead()).count());
}

/// Proposes settings and limits before a leader's first write, so that they apply to every write.
void HistoryManager::before_proposal(Replica& leader, const Command& command) {
  suggest_settings(leader);
  propose_limits(leader);
  if (command.kind != CommandKind::kTable) return;
  const auto asked = history_command_of(command);
  if (!asked || asked->kind != HistoryCommand::Kind::kClose) return;
  // Check the revision against this node's clock, since the sender's clock may be wrong.
  if (asked->revision <= present() + (kClockLeadMsMax << kRevisionCounterBits))
    leader.stamp_from(asked->revision);
}

/// Proposes this node's history options for the group, once per term. A node without
/// Options::history keeps the group's window, so that it never discards existing history.
void HistoryManager::suggest_settings(Replica& leader) {
  HistorySettings wanted{runtime_.options().history, runtime_.options().history_bytes_max};
  const raft::GroupId group = leader.group();
  if (wanted == HistorySettings() || group == kMetadataGroup || !storage_.has_engine()) return;
  Duty& duty = duties_[group];
  if (duty.suggested_in == leader.core().term()) return;
  const GroupMaintenance maintenance = storage_.engine().maintenance(group);
  if (wanted.window.count() == 0 && leader.serves()) wanted.window = maintenance.history.window;
  if (wanted.window.count() == 0) return;
  duty.suggested_in = leader.core().term();
  if (maintenance.history_chosen || (leader.serves() && maintenance.history == wanted)) return;
  propose_ahead(leader, history_command({HistoryCommand::Kind::kSuggest, wanted}),
                duty.suggested_in);
}

/// Compares only once, so that an operator who changes the history of a running node is not warned.
void HistoryManager::warn_of_unused_options(raft::GroupId group) {
  if (group == kMetadataGroup || !storage_.has_engine() ||
      std::exchange(has_compared_options_, true))
    return;
  const Options& options = runtime_.options();
  const GroupMaintenance kept = storage_.engine().maintenance(group);
  if (!kept.history_chosen) return;
  const auto warn = [this](const std::string& flag) {
    runtime_.log(LogLine::Level::kWarning,
                 flag + " has no effect, because another value was set later: see kvctl history");
  };
  if (options.history.count() != 0 && options.history != kept.history.window) warn("--history");
  if (options.history_bytes_max != HistorySettings().bytes_max &&
      options.history_bytes_max != kept.history.bytes_max)
    warn("--history-bytes-max");
}

void HistoryManager::propose_limits(Replica& leader) {
  const raft::GroupId group = leader.group();
  if (group == kMetadataGroup || !storage_.has_engine()) return;
  Duty& duty = duties_[group];
  if (duty.limits_in == leader.core().term()) return;
  const HoldingsReport held = storage_.engine().holdings(group, false);
  const HoldingLimits wanted =
      wanted_holding_limits(runtime_.options().limits, held.limits, held.total);
  const bool in_force = held.limits == wanted;
  // A new leader's unapplied entries may still change the limits, so check again once it serves.
  if (in_force && !leader.serves() && wanted == HoldingLimits()) return;
  duty.limits_in = leader.core().term();
  if (!in_force || !leader.serves())
    propose_ahead(leader, holdings_command(wanted), duty.limits_in);
}

void HistoryManager::propose_ahead(Replica& leader, Command command, raft::Term& done_in) {
  command.epoch = routes_.epoch();
  if (levels_.admit(command, &leader)) {
    done_in = 0;
    return;
  }
  leader.propose(encode_command(command), runtime_.now() + kTaskTimeout,
                 [&done_in](const ProposeResult& result) {
                   if (result.kind != ProposeResult::Kind::kAnswer || result.answer.error)
                     done_in = 0;
                 });
}

void HistoryManager::tick() {
  for (const auto& [group, replica] : replicas_) {
    if (!replica->serves()) continue;
    suggest_settings(*replica);
    warn_of_unused_options(group);
    const Duty& duty = duties_[group];
    if (duty.busy || runtime_.now() < duty.rests_until) continue;
    if (auto task = next_task(*replica)) propose_task(group, std::move(*task));
  }
}

std::optional<Command> HistoryManager::next_task(const Replica& leader) {
  Engine& engine = storage_.engine();
  const raft::GroupId group = leader.group();
  if (auto task = engine.gap_task(group)) return task;
  const std::uint64_t now_ms = driver_.log_time_ms(leader);
  if (auto task = holdings_task(engine, group, runtime_, now_ms)) return task;
  const GroupMaintenance maintenance = engine.maintenance(group);
  if (maintenance.usage_incomplete) return count_usage_command();
  const bool expires = maintenance.history_due_ms != 0 && maintenance.history_due_ms <= now_ms;
  if (expires || timeline_lags(engine, group, maintenance, now_ms, driver_.date_ms()))
    return history_command({});
  return std::nullopt;
}

/// Repeats the command for as long as its answer says that there is more to do. A gap that an empty
/// command has closed is replicated at once, because a member that joins cannot know it otherwise.
void HistoryManager::propose_task(raft::GroupId group, Command command) {
  Replica* const leader = replicas_.find(group);
  if (!life_.running() || leader == nullptr || !leader->serves()) return;
  duties_[group].busy = true;
  command.epoch = routes_.epoch();
  leader->propose(encode_command(command), runtime_.now() + kTaskTimeout,
                  [this, group, command](const ProposeResult& result) {
                    Duty& duty = duties_[group];
                    duty.busy = false;
                    duty.rests_until = runtime_.now() + kTaskPause;
                    if (result.kind != ProposeResult::Kind::kAnswer) return;
                    if (result.answer.more) return propose_task(group, command);
                    if (command.kind != CommandKind::kEmpty || !storage_.has_engine()) return;
                    std::optional<Command> next = storage_.engine().gap_task(group);
                    if (next && next->kind == CommandKind::kTable)
                      propose_task(group, std::move(*next));
                  });
}

}  // namespace cairn::kv
