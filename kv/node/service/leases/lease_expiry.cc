#include "kv/node/service/leases/lease_expiry.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "kv/command/codec/lease_command.h"
#include "kv/engine/leases/lease_reader.h"
#include "kv/engine/leases/lease_rules.h"

namespace cairn::kv {
namespace {

/// The lease clock is checkpointed to the log, because time since the last entry is lost when the
/// leader fails. Checkpoints are a share of the time to the next expiry apart, within these bounds.
/// A store that counts its closed time loses none, and needs the rare ones only for its backups.
constexpr std::uint64_t kCheckpointMs = 600, kRareCheckpointMs = 60'000;
/// Expiry may be late by a thousandth of the ttl, half of which the slow lease clock takes.
constexpr std::uint64_t kCheckpointsPerTtl = 2000;
/// Opening waits no longer for expiry. Reads hide what is left, and OverdueKeys clears it for
/// writes.
constexpr Micros kCatchUpMax = std::chrono::seconds{1};
constexpr Micros kTickTimeout = std::chrono::seconds{5};
/// The minimum time between two batches of expiry entries, so every second tick() is skipped. With
/// many leases some timer is always due, mostly just to be rearmed.
constexpr Micros kRoundsApart = std::chrono::milliseconds{150};
/// A batch has one expiry entry (tick), plus one for every kLagPerTickMs by which expiry lags.
/// Client writes run between two batches, and each batch costs a sync.
constexpr std::uint64_t kLagPerTickMs = 200;
constexpr std::uint64_t kTicksAtOnceMax = 4;
/// The most expiry entries (ticks) proposed together while clients write in bulk.
constexpr std::uint64_t kTicksUnderLoad = 16;
/// While expiry lags, clients may write this much per tick: a quarter of what a tick can expire.
constexpr WriteCost kWrittenPerTick{.bytes = 4U << 20, .records = kLeaseStepWork / 4};
constexpr Micros kTickUnappliedFor = std::chrono::milliseconds{kCheckpointMs};

/// Says whether the leader's apply thread hangs or lags. Its timers and the answers to its ticks
/// are then out of date, but the other replicas go on applying, and need ticks to end their leases
/// in time.
bool lags_with_applying(const Replica& leader, const Engine& engine) {
  return leader.applied() < leader.commit() && leader.group() != kMetadataGroup &&
         leader.behind_since(leader.applied()) >= kTickUnappliedFor &&
         leader.core().config().voters.size() > 1 &&
         engine.level(leader.group()) >= kCoordinationLevel;
}

}  // namespace

void LeaseExpiry::tick() {
  busy_ = false;
  lag_ms_ = 0;
  for (const auto& [group, replica] : replicas_) look_at(*replica);
}

void LeaseExpiry::catch_up(Micros began, std::function<void()> done) {
  if (!life_.serves_reads() || !storage_.has_engine()) return done();
  if (!life_.works() || life_.lacks_room() || tick_failed_ ||
      runtime_.now() >= began + kCatchUpMax) {
    // No entry may have carried the closed time yet, and reads need it to hide what has expired.
    const Engine& engine = storage_.engine();
    for (const auto& [group, replica] : replicas_)
      engine.leases().hide_overdue(group, driver_.lease_time().after_restart_ms(group, engine));
    return done();
  }
  tick();
  const auto is_behind = [&](const auto& one) {
    const Timers::Shown timers = storage_.engine().leases().timers(one.first);
    if (timers.count == 0 || !one.second->serves()) return false;
    return timers.earliest_ms <= timers.now_ms ||
           timers.earliest_ms + lease_ms_in(runtime_.now() - began) <=
               driver_.lease_time_ms(*one.second);
  };
  // A lease that has ended removes its keys in other partitions by further entries.
  if (!busy_ || (std::ranges::none_of(replicas_, is_behind) && !replicas_.waited_for()))
    return done();
  runtime_.after(std::chrono::milliseconds{1},
                 [this, began, done = std::move(done)] { catch_up(began, done); });
}

/// Says whether a restart would go on at a wrong lease time. Reads also count on from the last
/// entry that this process has applied, so each start needs one.
bool LeaseExpiry::needs_checkpoint(const Replica& leader, std::uint64_t now_ms) {
  const raft::GroupId group = leader.group();
  const std::uint64_t then_ms = driver_.lease_time().after_restart_ms(group, storage_.engine());
  const std::uint64_t applied_ms = storage_.engine().leases().timers(group).now_ms;
  // A busy group needs no search, and an idle one has its result before a checkpoint is due.
  if (std::max(now_ms, then_ms) < applied_ms + kCheckpointMs / 2) return false;
  const std::uint64_t next_ms = next_expiry_ms(leader, now_ms);
  if (next_ms == UINT64_MAX) return false;
  const std::uint64_t apart_ms = std::clamp(
      (next_ms - std::min(next_ms, now_ms)) / kCheckpointsPerTtl, kCheckpointMs, kRareCheckpointMs);
  return then_ms >= now_ms + kCheckpointMs || now_ms >= then_ms + apart_ms ||
         now_ms >= applied_ms + (rounds_.contains(group) ? kRareCheckpointMs : kCheckpointMs);
}

std::uint64_t LeaseExpiry::next_expiry_ms(const Replica& leader, std::uint64_t now_ms) {
  const raft::GroupId group = leader.group();
  Search& search = searches_[group];
  const bool is_outdated =
      search.applied != leader.applied() || (search.so_far.done && search.so_far.at_ms <= now_ms);
  if (search.runs) return is_outdated ? 0 : search.so_far.at_ms;
  if (is_outdated)
    search = {leader.applied(), {storage_.engine().leases().timers(group).earliest_ms}};
  if (search.so_far.done) return search.so_far.at_ms;
  search.runs = true;
  const auto step = std::make_shared<TimerSearch>(search.so_far);
  runtime_.run(
      Worker::kRead,
      [step, group, engine = storage_.shared_engine()] {
        // After an error the time that was reached stands, which is never too late.
        if (!engine->leases().search(group, *step)) step->done = true;
      },
      [&search, step] {
        search = {search.applied, std::move(*step)};
      });
  return search.so_far.at_ms;
}

void LeaseExpiry::look_at(Replica& leader) {
  if (!life_.works() || life_.lacks_room() || !leader.serves()) return;
  const raft::GroupId group = leader.group();
  const Timers::Shown timers = storage_.engine().leases().timers(group);
  const bool lags = lags_with_applying(leader, storage_.engine());
  if (timers.count == 0 && !lags) return;
  busy_ = true;
  const std::uint64_t now_ms = driver_.lease_time_ms(leader);
  const bool due = timers.count != 0 && timers.earliest_ms <= now_ms;
  const std::uint64_t lag_ms = due && timers.earliest_ms != 0 ? now_ms - timers.earliest_ms : 0;
  lag_ms_ = std::max(lag_ms_, lag_ms);
  if (!due && !lags && !needs_checkpoint(leader, now_ms)) return;
  Round& round = rounds_[group];
  const bool backlog = due && timers.earliest_ms <= timers.now_ms;
  const bool is_overdue =
      lags && runtime_.now() >= round.next_at + kTickUnappliedFor - kRoundsApart;
  if ((round.under_way > 0 && !is_overdue) || (!backlog && runtime_.now() < round.next_at)) return;
  std::uint64_t ticks = backlog ? std::min(1 + lag_ms / kLagPerTickMs, kTicksAtOnceMax) : 1;
  if (ticks > 1 && timers.earliest_ms < round.began_ms && round.under_way == 0 && !round.writers)
    round.writers = pacer_.make_allowance(group, "keys expire faster than they can be removed");
  // Add ticks for new timers before any lag builds up: keys that were set in bulk expire in bulk.
  const std::uint64_t added = timers.count - std::min(timers.count, round.timers);
  if (due) ticks = std::min(ticks + 2 * added / kLeaseStepWork, kTicksUnderLoad);
  round.timers = timers.count;
  if (round.writers) {
    if (round.writers->is_used_up()) ticks = kTicksUnderLoad;
    pacer_.grant(*round.writers, {ticks * kWrittenPerTick.bytes, ticks * kWrittenPerTick.records});
  }
  round.under_way += ticks;
  round.next_at = runtime_.now() + kRoundsApart;
  round.began_ms = now_ms;
  ticks_ += ticks;
  for (std::uint64_t i = 0; i < ticks; ++i) {
    leader.propose(encode_command(lease_table_command({})), runtime_.now() + kTickTimeout,
                   [this, group](const ProposeResult& result) {
                     const bool applied = result.kind == ProposeResult::Kind::kAnswer;
                     if (applied && life_.works())
                       if (const auto report = report_of(result.answer))
                         branches_.maintain(group, report->leases);
                     tick_ended(group, applied);
                   });
  }
}

void LeaseExpiry::tick_ended(raft::GroupId group, bool applied) {
  Round& round = rounds_[group];
  tick_failed_ = !applied;
  if (applied) ++searches_[group].applied;  // A tick brings no expiry nearer.
  if (--round.under_way > 0) return;
  Replica* const still = applied && life_.works() ? replicas_.find(group) : nullptr;
  if (still == nullptr) return round.writers.reset();
  // Start the next round at once only for timers that were already due at this tick. With many
  // leases some new timer is always due, and the ticks would never pause.
  const Timers::Shown left = storage_.engine().leases().timers(group);
  if (left.earliest_ms >= round.began_ms) round.writers.reset();
  if (left.earliest_ms <= left.now_ms) look_at(*still);
  if (round.under_way == 0) round.writers.reset();
}

}  // namespace cairn::kv
