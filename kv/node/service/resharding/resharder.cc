#include "kv/node/service/resharding/resharder.h"

#include <algorithm>
#include <utility>

#include "kv/cluster/placement/resharding.h"
#include "kv/command/requests/peer_message.h"
#include "kv/engine/core/ownership.h"
#include "kv/engine/core/undecided.h"
#include "kv/engine/leases/lease_reader.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr Micros kReshardStepWithin = std::chrono::seconds{2};
constexpr Micros kReshardRetryPause = std::chrono::milliseconds{50};
constexpr Micros kNextStepPause = std::chrono::milliseconds{250};
constexpr Micros kProgressEvery = std::chrono::seconds{2};
constexpr std::uint32_t kHandoversBetweenRests = 16;
constexpr Micros kRestForEachPartition{500};
/// The most steps that are proposed at once to delete keys which have moved to another partition.
constexpr unsigned kCleaningStepsMax = 8;

/// Returns the pause before the next handover, which is usually 0. A request over all partitions
/// restarts with each new partition map, so a quick series of small handovers could starve the
/// request. An occasional pause lets it finish.
Micros rest_before_handover(const ClusterRecord& record) {
  if ((record.resharding.moves_done + 1) % kHandoversBetweenRests != 0) return {};
  return kRestForEachPartition * static_cast<Micros::rep>(record.groups.size());
}

}  // namespace

bool Resharder::leads(raft::GroupId group) const {
  const Replica* const replica = needs_.replicas.find(group);
  return needs_.life.works() && replica != nullptr && replica->serves();
}

void Resharder::tick() {
  const ClusterRecord& record = membership_.record();
  const std::optional<Move>& move = record.resharding.move;
  const std::uint32_t epoch = needs_.routes.epoch() + 1;
  if (handover_ && (!move || handover_->epoch() != epoch || !leads(move->giver()) ||
                    handover_->cancels() != move->cancelled))
    handover_.reset();
  // Also wait while a newer cluster record is being stored, which may be this node's own proposal.
  if (!waited_for() || !needs_.life.works() || records_.learning() > record.epoch) return;
  const bool may_propose = !proposing_ && runtime_.now() >= next_proposal_;
  const auto is_up = [this](const ClusterNode& node) {
    return node.id == needs_.self || needs_.peers.is_connected(node);
  };
  if (!move) {
    if (!may_propose || !leads(kMetadataGroup)) return;
    if (const auto next = with_next_step(record, is_up)) return propose(*next);
    next_proposal_ = runtime_.now() + kNextStepPause;
  } else if (ended_.first == epoch) {
    if (may_propose) propose(with_move_ended(record, ended_.second, is_up));
  } else if (leads(move->giver())) {
    if (std::exchange(seen_epoch_, epoch) != epoch)
      next_attempt_ = std::max(next_attempt_, runtime_.now() + rest_before_handover(record));
    if (!handover_ && runtime_.now() >= next_attempt_) return begin_handover(*move);
    if (may_propose) report_progress(*move);
  }
}

void Resharder::begin_handover(const Move& move) {
  if (failure_.empty()) next_report_ = runtime_.now() + kProgressEvery;
  const auto handover =
      std::make_shared<Handover>(needs_, move, std::bind_front(&Resharder::handover_ended, this));
  handover_ = handover;
  handover->start();
}

void Resharder::handover_ended(const Result<Revision>& outcome) {
  const std::shared_ptr<Handover> handover = std::exchange(handover_, nullptr);
  if (!handover) return;
  copied_bytes_ += handover->copied_bytes();
  if (const auto since = handover->freezing_since())
    longest_freeze_ = std::max(longest_freeze_, runtime_.now() - *since);
  if (!outcome) {
    ++failed_attempts_;
    failure_ = outcome.error().detail;
    next_attempt_ = runtime_.now() + kReshardRetryPause;
    return needs_.runtime.log(LogLine::Level::kInfo, "a handover begins again: " + failure_);
  }
  failure_.clear();
  handovers_ += *outcome != 0 ? 1 : 0;
  ended_ = {handover->epoch(), *outcome};
  next_proposal_ = {};
  tick();
}

void Resharder::report_progress(const Move& move) {
  if (runtime_.now() < next_report_ || (handover_ && handover_->freezing_since())) return;
  next_report_ = runtime_.now() + kProgressEvery;
  Move now = move;
  now.obstacle = handover_ ? handover_->obstacle() : std::string();
  const std::uint64_t copied = handover_ ? handover_->copied_bytes() : 0;
  if (now.obstacle.empty() && copied == 0) now.obstacle = failure_;
  now.obstacle.resize(std::min(now.obstacle.size(), kObstacleBytesMax));
  // Record no progress during a membership change, which needs a stable cluster record to finish.
  if (membership_.record().settled() && now.obstacle.empty()) {
    now.copied_bytes = copied;
    if (needs_.data.shared_engine()->level(move.giver()) >= kMoveProgressLevel)
      now.percent = handover_ ? handover_->percent() : 0;
  }
  if (now == move) return;
  if (!now.obstacle.empty())
    needs_.runtime.log(LogLine::Level::kWarning, "the change of partitions waits: " + now.obstacle);
  ClusterRecord next = membership_.record();
  ++next.epoch;
  next.resharding.move = std::move(now);
  propose(next);
}

void Resharder::propose(const ClusterRecord& next) {
  proposing_ = true;
  needs_.writes.submit(kMetadataGroup, set_cluster_command(next),
                       runtime_.now() + kReshardStepWithin,
                       [this, next](const Result<Answer>& answer) {
                         proposing_ = false;
                         if (!needs_.life.works()) return;
                         if (answer && !answer->error) return records_.learn(next);
                         next_proposal_ = runtime_.now() + kReshardRetryPause;
                         records_.refresh();
                       });
}

void Resharder::reconcile() {
  if (!membership_.record().resharding.map || !needs_.life.works()) return;
  for (const auto& [group, replica] : needs_.replicas.all())
    if (replica->serves() && !cleaning_.contains(group)) clean_up(group);
  if (!proposing_ && is_last_partition_unused())
    propose(without_last_partition(membership_.record()));
}

/// Returns how many deletion steps to propose next. Throttles writes if the clean-up lags.
unsigned Resharder::plan_round(Cleaning& cleaning) const {
  const WriteCost written = cleaning.writers->take_written();
  cleaning.owed_steps +=
      2 * std::max(static_cast<double>(written.bytes) / kCleanedBytesPerStep,
                   static_cast<double>(written.records) / kCleanedRecordsPerStep);
  const auto steps =
      static_cast<unsigned>(std::min<double>(1 + cleaning.owed_steps, kCleaningStepsMax));
  cleaning.owed_steps = std::max(cleaning.owed_steps - steps, 0.0);
  if (cleaning.owed_steps > kCleaningStepsMax)
    needs_.pacer.grant(*cleaning.writers,
                       {steps * kCleanedBytesPerStep / 3, steps * kCleanedRecordsPerStep / 3});
  else
    cleaning.writers->lift();
  return steps;
}

/// Deletes the keys that the group no longer owns, in batches. Unless writes outrun it, it pauses
/// after each batch for as long as the batch took, to leave clients most of the apply thread.
void Resharder::clean_up(raft::GroupId group) {
  const OwnershipPtr ownership =
      leads(group) ? needs_.data.shared_engine()->ownership(group) : nullptr;
  if (!ownership || !ownership->has_leftovers) return void(cleaning_.erase(group));
  Cleaning& cleaning = cleaning_[group];
  if (!cleaning.writers)
    cleaning.writers = needs_.pacer.make_allowance(
        group, "keys that have moved to another partition are still being removed");
  // Wait while the disks have a backlog: with history on, a step writes as much as it deletes.
  if (cleaning.pace.holds_back(needs_.backlog_at(group), runtime_.now())) {
    cleaning.writers->lift();
    return needs_.runtime.after(BacklogPace::kLookEvery, [this, group] { clean_up(group); });
  }
  const auto ended = [this, group, began = runtime_.now()](const Result<Answer>& answer) {
    Cleaning& round = cleaning_.at(group);
    if (--round.under_way > 0) return;
    const Micros rest = round.owed_steps > 0 ? Micros{0} : runtime_.now() - began;
    needs_.runtime.after(answer && !answer->error ? rest : kReshardRetryPause,
                         [this, group] { clean_up(group); });
  };
  cleaning.under_way = plan_round(cleaning);
  for (unsigned steps = cleaning.under_way; steps > 0; --steps)
    needs_.writes.submit(group, handover_table_command({}), runtime_.now() + kReshardStepWithin,
                         ended);
}

/// Says whether the last partition can be removed from the map. A partition without keys stays
/// while it has leases, transaction decisions or readable history. It also stays, visible to
/// operators, until its replicas have moved to the nodes that now store its keys.
bool Resharder::is_last_partition_unused() {
  const PartitionMap::Partition& last = needs_.routes.map().partitions().back();
  if (last_changed_.first != last.changed_at) last_changed_ = {last.changed_at, runtime_.now()};
  if (!last.intervals.empty() || waited_for() || !leads(last.group)) return false;
  const raft::Configuration& config = needs_.replicas.find(last.group)->core().config();
  if (!config.voters_outgoing.empty() ||
      !std::ranges::is_permutation(config.voters, membership_.record().groups[last.group].voters))
    return false;
  const std::shared_ptr<Engine> engine = needs_.data.shared_engine();
  const OwnershipPtr ownership = engine->ownership(last.group);
  if (!ownership || ownership->has_leftovers || engine->undecided(last.group).any() ||
      engine->leases().timers(last.group).count != 0)
    return false;
  const GroupMaintenance maintenance = engine->maintenance(last.group);
  const auto window_ms = static_cast<std::uint64_t>(maintenance.history.window.count());
  return runtime_.now() > last_changed_.second + runtime_.options().watch_window &&
         needs_.driver.log_time_ms(*needs_.replicas.find(last.group)) >
             maintenance.time.last_handover_ms + window_ms;
}

Result<std::string> Resharder::serve_room(std::string_view body) {
  const auto asked = decode_peer_message<RoomRequest>(body);
  if (!asked) return asked.error();
  if (needs_.has_room_here(asked->bytes)) return std::string();
  return no_disk_space("the disk has too little free space for the keys");
}

void Resharder::add_metrics(Samples& out) const {
  if (!membership_.record().resharding.map) return;
  out.counter("cairn_handovers_total", "handovers of keys that this node has completed",
              handovers_);
  out.counter("cairn_handover_failures_total", "attempts at a handover that had to begin again",
              failed_attempts_);
  out.counter("cairn_handover_bytes_total", "bytes that this node has copied to other partitions",
              copied_bytes_);
  out.gauge("cairn_handover_longest_freeze_seconds",
            "the longest time from a freeze of keys to their release at this node",
            std::chrono::duration<double>(longest_freeze_).count());
}

}  // namespace cairn::kv
