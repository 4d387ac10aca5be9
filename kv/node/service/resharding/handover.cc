#include "kv/node/service/resharding/handover.h"

#include <algorithm>
#include <utility>

#include "kv/cluster/placement/disk_needs.h"
#include "kv/command/codec/lease_id.h"
#include "kv/command/requests/peer_message.h"
#include "kv/engine/usage/usage_view.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/replica/rpc/fan_out.h"

namespace cairn::kv {
namespace {

constexpr Micros kHandoverStepWithin = std::chrono::seconds{5};
/// The timeout for storing a chunk. It is longer, because one failed chunk aborts the whole copy.
constexpr Micros kChunkStoredWithin = std::chrono::seconds{30};
/// Clients may write this much between two chunks while the copy keeps up with them. The smaller
/// limit applies after the scan, since the last writes are copied while the keys are frozen.
constexpr WriteCost kWrittenPerChunk{.bytes = 8U << 20, .records = 32'768};
constexpr WriteCost kWrittenBeforeFreeze{.bytes = 1U << 20, .records = 8192};
constexpr std::size_t kAcceptedChunkBytesMax = 2U << 20;
constexpr Micros kBusyLogPause = std::chrono::milliseconds{50};
/// The nodes are asked again for disk space each time this many bytes have been copied.
constexpr std::uint64_t kRoomCheckedEvery = 8U << 20;
/// A node is not asked if it recently reported this much space to spare, which saves a round trip.
constexpr std::uint64_t kAmpleRoom = 1ULL << 30;
constexpr Micros kRoomAnswerWithin = std::chrono::milliseconds{300};
constexpr Micros kObstaclePause = std::chrono::milliseconds{500};
constexpr Micros kLeftoversPause = std::chrono::milliseconds{20};
constexpr Micros kDrainPause = std::chrono::milliseconds{2};
/// To drain transactions on the moving keys, the source refuses new ones for at most this long.
constexpr Micros kDrainingMax = std::chrono::milliseconds{150};
/// While keys are frozen, a step waits at most this long for a lease's partition or a busy log.
constexpr Micros kFrozenWaitMax = std::chrono::seconds{1};
constexpr std::size_t kBranchesAtOnce = 512;
constexpr std::size_t kBranchedLeasesKept = 262'144;
constexpr unsigned kCatchUpRoundsMax = 64;
constexpr unsigned kFreezesPutOffMax = 4;

}  // namespace

DiskLoad::Backlog Handover::Needs::backlog_at(raft::GroupId group) const {
  DiskLoad::Backlog worst = DiskLoad::Backlog::kNone;
  for (const NodeNumber node : routes.members(group))
    worst = std::max(worst, disk_load(node).backlog);
  return worst;
}

template <class Step>
auto Handover::while_running(Step step) {
  return [weak = weak_from_this(), step = std::move(step)]<class... Args>(Args&&... args) mutable {
    const std::shared_ptr<Handover> self = weak.lock();
    if (!self || !self->done_) return;
    if (!self->needs_.life.works()) return self->end(Error(Errc::kShuttingDown));
    step(std::forward<Args>(args)...);
  };
}

void Handover::after(Micros pause, void (Handover::*step)()) {
  needs_.runtime.after(pause, while_running([this, step] { (this->*step)(); }));
}

void Handover::end(Result<Revision> outcome) {
  std::exchange(done_, nullptr)(std::move(outcome));
}

void Handover::send(std::uint32_t partition, HandoverCommand command, Answered answered,
                    bool may_overtake) {
  const bool to_giver = partition == move_.from;
  command.epoch = epoch();
  command.attempt = attempt_;
  if (command.kind == Kind::kOffer || command.kind == Kind::kExpect ||
      command.kind == Kind::kCancel) {
    command.peer = to_giver ? move_.receiver() : move_.giver();
    command.moving = {map_.hash(), move_.ranges};
    if (partition < map_.size()) command.owned = map_.partitions()[partition].intervals;
  }
  Command carrier = handover_table_command(command);
  const Micros within = freezing_since_ ? kHandoverStepWithin
                                        : std::max(needs_.write_timeout, command.kind == Kind::kCopy
                                                                             ? kChunkStoredWithin
                                                                             : kHandoverStepWithin);
  needs_.writes.submit(
      to_giver ? move_.giver() : move_.receiver(), std::move(carrier),
      needs_.runtime.now() + within,
      while_running([this, partition, may_overtake, command = std::move(command),
                     answered = std::move(answered)](const Result<Answer>& answer) {
        // Retry on overload rather than abort the copy, unless keys have been frozen for too long.
        const Micros now = needs_.runtime.now();
        if (!answer && answer.error().code == Errc::kOverloaded &&
            now < freezing_since_.value_or(now) + kFrozenWaitMax)
          return needs_.runtime.after(kBusyLogPause, while_running([=, this] {
                                        send(partition, command, answered, may_overtake);
                                      }));
        if (!answer) return end(answer.error());
        auto status = from_plain_form<HandoverStatus>(answer->record);
        if (!answer->error && status) return answered(std::move(*status), answer->revision);
        if (answer->error && answer->error != Errc::kRevisionMismatch)
          return end(refusal_of(*answer));
        if (may_overtake) {
          unstored_[command.chunk] = command;
          window_.reset();
          return go_on();
        }
        end(no_leader("another leader has taken the handover over"));
      }));
}

void Handover::start() {
  if (!move_.cancelled) return offer();
  send(move_.to, {Kind::kCancel},
       [this](const HandoverStatus& receiver, Revision) { conclude(receiver); });
}

void Handover::offer() {
  send(move_.from, {Kind::kOffer}, [this](const HandoverStatus& giver, Revision revision) {
    if (giver.phase >= HandoverPhase::kDone) return end(giver.accepted);
    obstacle_ = giver.obstacle;
    if (!obstacle_.empty()) return after(kObstaclePause, &Handover::offer);
    attempt_ = revision;
    must_resume_ = giver.phase != HandoverPhase::kGiving;
    expect();
  });
}

void Handover::expect() {
  send(move_.to, {Kind::kExpect}, [this](const HandoverStatus& receiver, Revision) {
    if (receiver.phase >= HandoverPhase::kDone) return conclude(receiver);
    if (std::exchange(must_resume_, false))
      return send(move_.from, {Kind::kResume},
                  [this](const HandoverStatus&, Revision) { expect(); });
    if (receiver.phase == HandoverPhase::kReceiving) return begin_copy();
    clean_receiver();
  });
}

void Handover::clean_receiver() {
  if (pace_.holds_back(needs_.backlog_at(move_.receiver()), needs_.runtime.now()))
    return after(BacklogPace::kLookEvery, &Handover::clean_receiver);
  send(move_.to, {Kind::kCleanUp}, [this](const HandoverStatus& cleaned, Revision) {
    cleaned.has_leftovers ? after(kLeftoversPause, &Handover::expect) : expect();
  });
}

void Handover::begin_copy() {
  const auto made = std::make_shared<std::shared_ptr<HandoverSource>>();
  needs_.data.on_engine(
      [made, giver = move_.giver(), moving = HashedKeys{map_.hash(), move_.ranges}](
          Engine& engine) { *made = engine.copy_out(giver, moving); },
      while_running([this, made] {
        source_ = std::move(*made);
        if (!source_) return end(no_leader());
        source_->count_items_with(stored_items);
        writers_ = needs_.pacer.make_allowance(
            move_.giver(), "keys change faster than they can be copied to another partition");
        window_.begin(needs_.round_trips.to_quorum());
        check_room();
      }));
}

std::map<NodeNumber, std::uint64_t> Handover::disk_needs() const {
  const std::shared_ptr<Engine> engine = needs_.data.shared_engine();
  const double part = share_of(move_.ranges) / share_of(map_.partitions()[move_.from].intervals);
  const auto expected =
      static_cast<std::uint64_t>(part * static_cast<double>(engine->table_bytes(move_.giver()) +
                                                            engine->metrics().buffered_bytes));
  // Tables may be compressed, so the copy can outgrow the estimate.
  const std::uint64_t rest =
      copied_bytes_ > expected ? kRoomCheckedEvery : expected - copied_bytes_;
  // With history on, the source needs space too: it copies each key before the original is dropped.
  const std::uint64_t past =
      engine->maintenance(move_.giver()).history.window.count() > 0 ? expected : 0;
  std::map<NodeNumber, std::uint64_t> needs;
  for (const NodeNumber node : needs_.routes.members(move_.giver()))
    if (past != 0) needs[node] = disk_needed(past);
  for (const NodeNumber node : needs_.routes.members(move_.receiver())) {
    const std::uint64_t stored = rest + (needs.contains(node) ? past : 0);
    needs[node] = disk_needed(stored, rest);
  }
  return needs;
}

/// Asks the nodes whether their disks have room. A node that does not answer counts as having room,
/// since the others can commit without it.
void Handover::check_room() {
  const std::map<NodeNumber, std::uint64_t> nodes = disk_needs();
  struct Round {
    std::size_t unanswered = 0;
    std::string obstacle{};
  };
  const auto round = std::make_shared<Round>(Round{nodes.size()});
  for (const auto& [node, bytes] : nodes) {
    auto answered = while_running([this, round, node = node](bool has_room) {
      if (!has_room)
        round->obstacle = "the disk of node " + std::to_string(node) +
                          " has too little free space for the keys of partition " +
                          std::to_string(move_.to) + ": free some space there";
      if (--round->unanswered > 0) return;
      obstacle_ = round->obstacle;
      if (!obstacle_.empty()) writers_->lift();
      room_until_ = copied_bytes_ + kRoomCheckedEvery;
      obstacle_.empty() ? pace_chunk() : after(kObstaclePause, &Handover::check_room);
    });
    if (node == needs_.self) {
      answered(needs_.has_room_here(bytes));
      continue;
    }
    if (needs_.disk_load(node).room.value_or(0) > bytes + kAmpleRoom) {
      answered(true);
      continue;
    }
    needs_.peers.request(node, net::Channel::kControl, RequestKind::kRoom,
                         encode_peer_message(RoomRequest{move_.receiver(), bytes}),
                         needs_.runtime.now() + kRoomAnswerWithin,
                         [answered](const std::optional<RpcReply>& reply) mutable {
                           const auto* const refusal =
                               reply ? std::get_if<Refusal>(&*reply) : nullptr;
                           answered(refusal == nullptr || refusal->error.code != Errc::kDiskFull);
                         });
  }
}

/// Reads the next chunk once the receiver's disk backlog allows. The final catch-up rounds are not
/// delayed: they are short, and must keep up with the writers. While changes pile up, the backlog
/// counts as one level milder, and writers get no new allowance while the copy waits.
void Handover::pace_chunk() {
  using enum DiskLoad::Backlog;
  DiskLoad::Backlog backlog = needs_.backlog_at(move_.receiver());
  const bool is_pressed = outrun_ || source_->has_many_changes();
  if (is_pressed) backlog = backlog == kFlushing ? kMerging : kNone;
  if (catch_up_rounds_ != 0 || !pace_.holds_back(backlog, needs_.runtime.now()))
    return read_chunk();
  if (!is_pressed) needs_.pacer.grant(*writers_, kWrittenPerChunk);
  after(BacklogPace::kLookEvery, &Handover::pace_chunk);
}

void Handover::pace_writers(const HandoverSource::Chunk& chunk) {
  if (frozen_at_ != 0) return;
  outrun_ = chunk.writers_share.has_value();
  WriteCost amount = chunk.scanned_all ? kWrittenBeforeFreeze : kWrittenPerChunk;
  amount.bytes = std::min(amount.bytes, chunk.writers_share.value_or(UINT64_MAX));
  needs_.pacer.grant(*writers_, amount);
}

void Handover::read_chunk() {
  chunk_began_ = needs_.runtime.now();
  const std::shared_ptr<Engine> engine = needs_.data.shared_engine();
  // Give up if this replica is behind the handover's last step. A node that has lost the lead may
  // have got the answer to its freeze from another node.
  if (engine->revision(move_.giver()) < std::max(attempt_, frozen_at_)) return end(no_leader());
  const auto chunk = std::make_shared<EngineResult<HandoverSource::Chunk>>();
  needs_.runtime.run(
      Worker::kRead,
      [engine, source = source_, chunk, bytes = needs_.chunk_bytes] {
        *chunk = source->next(bytes);
      },
      while_running([this, chunk] {
        if (*chunk)
          return branch_leases(std::make_shared<HandoverSource::Chunk>(std::move(**chunk)));
        if (chunk->error() == EngineError::kCompacted)
          return end(overloaded("too many keys have changed while the copy had to wait"));
        end(Error(Errc::kIo, "the keys could not be read: " + chunk->error().message()));
      }));
}

void Handover::branch_leases(const std::shared_ptr<HandoverSource::Chunk>& chunk) {
  if (branched_.size() > kBranchedLeasesKept) branched_.clear();
  std::set<LeaseId> lacking;
  for (const CopiedRecord& record : chunk->records) {
    if (Space{record.space} != Space::kLeaseKey || !record.value) continue;
    const auto id = ByteReader(record.key).be<LeaseId>();
    if (home_of(id) != move_.to && !branched_.contains(id)) lacking.insert(id);
  }
  if (lacking.empty()) return send_chunk(std::move(*chunk));
  // Postpone freezing the keys while the receiver lacks records of many leases. Creating those
  // takes many batches, and the writes made meanwhile would have to be copied during the freeze.
  if (frozen_at_ == 0 && chunk->caught_up && lacking.size() > kBranchesAtOnce)
    chunk->caught_up = ++freezes_put_off_ > kFreezesPutOffMax;
  const auto for_each_lease = [count = lacking.size(), to = move_.receiver()](const PartitionMap&) {
    return std::vector<raft::GroupId>(count, to);
  };
  auto branch = [this, ids = std::vector(lacking.begin(), lacking.end())](
                    std::size_t index, raft::GroupId, const Callback<void>& done) {
    branch_lease(ids[index], true, done);
  };
  auto ended = [this, chunk](const Result<void>& all) {
    obstacle_ = all ? "" : "a lease cannot follow its keys: " + all.error().message();
    if (all) return send_chunk(std::move(*chunk));
    if (freezing_since_) return end(all.error());
    writers_->lift();
    needs_.runtime.after(kObstaclePause, while_running([this, chunk] { branch_leases(chunk); }));
  };
  visit_partitions(needs_.routes.map(), for_each_lease, while_running(std::move(branch)),
                   while_running(std::move(ended)),
                   {.awaits_all = true, .running_max = kBranchesAtOnce, .attempts_max = 1});
}

/// Creates the lease's record in the receiving partition, with one retry. If the lease ends midway,
/// the first attempt fails at once, and the retry finds that the lease has ended.
void Handover::branch_lease(LeaseId id, bool may_repeat, const Callback<void>& done) {
  const Micros deadline =
      needs_.runtime.now() + (freezing_since_ ? kFrozenWaitMax : kHandoverStepWithin);
  auto bound = [=, this](const Result<void>& result) {
    if (result || result.error().code == Errc::kLeaseNotFound) {
      branched_.insert(id);
      return done({});
    }
    if (may_repeat && needs_.runtime.now() < deadline) return branch_lease(id, false, done);
    done(result);
  };
  needs_.leases.bind(move_.receiver(), id, false, deadline, while_running(std::move(bound)));
}

void Handover::send_chunk(HandoverSource::Chunk&& chunk) {
  const Replica* const giver = needs_.replicas.find(move_.giver());
  if (giver == nullptr || !giver->serves()) return end(no_leader());
  percent_ = chunk.percent;
  pace_writers(chunk);
  // Force the freeze after too many rounds, as some changes, such as expiry, cannot be throttled.
  if (frozen_at_ == 0 && chunk.scanned_all && ++catch_up_rounds_ > kCatchUpRoundsMax)
    chunk.caught_up = true;
  // The last chunk must be small: the summaries and a large value might not fit into one entry.
  const bool last = frozen_at_ != 0 && chunk.caught_up && chunk.bytes <= kAcceptedChunkBytesMax;
  if (!last) last_sent_ = {chunk.caught_up, chunk.may_rest && !chunk.records.empty()};
  if (!last && chunk.records.empty()) return go_on();
  copied_bytes_ += chunk.bytes;
  HandoverCommand command{.kind = last ? Kind::kAccept : Kind::kCopy,
                          .at_least = chunk.revision + 1,
                          .chunk = chunks_++,
                          .giver_lease_ms = needs_.driver.lease_time_ms(*giver),
                          .records = std::move(chunk.records)};
  if (!last) {
    send_copy(std::move(command));
    return go_on();
  }
  command.summaries = std::move(summaries_);
  send(move_.to, std::move(command),
       [this](const HandoverStatus& receiver, Revision) { conclude(receiver); });
}

/// Sends a chunk and tracks it until it is stored. The receiver accepts chunks only in order.
void Handover::send_copy(HandoverCommand command) {
  const std::uint64_t number = command.chunk;
  unstored_[number].reset();
  auto stored = [this, number, sent = needs_.runtime.now()](const HandoverStatus& receiver,
                                                            Revision) {
    if (receiver.phase >= HandoverPhase::kDone)
      return end(no_leader("another leader has ended the handover"));
    unstored_.erase(number);
    window_.stored(needs_.runtime.now() - sent, needs_.round_trips.to_quorum());
    go_on();
  };
  send(move_.to, std::move(command), std::move(stored), unstored_.begin()->first != number);
}

/// Resends the oldest chunk if it was refused, or takes the next step if the window has room.
/// kFreeze and kAccept are sent only once all earlier chunks are stored.
void Handover::go_on() {
  if (!done_) return;
  if (!unstored_.empty())
    if (auto& first = unstored_.begin()->second) return send_copy(std::move(*first));
  if (!last_sent_) return;
  const SentChunk sent = *last_sent_;
  if (unstored_.size() >= (sent.caught_up || frozen_at_ != 0 ? 1 : window_.chunks())) return;
  last_sent_.reset();
  step_after_chunk(sent.caught_up, sent.busy);
}

/// Schedules the step after a chunk. While clients write, the copy pauses for as long as the chunk
/// took. Disk space is not checked while the source partition refuses transactions on the keys.
void Handover::step_after_chunk(bool caught_up, bool busy) {
  if (frozen_at_ != 0) return read_chunk();
  if (caught_up) return freeze();
  const bool goes_on = copied_bytes_ < room_until_ || freezing_since_;
  const auto next = goes_on ? &Handover::pace_chunk : &Handover::check_room;
  after(busy ? needs_.runtime.now() - chunk_began_ : Micros{0}, next);
}

void Handover::freeze() {
  if (!freezing_since_) freezing_since_ = needs_.runtime.now();
  send(move_.from, {Kind::kFreeze}, [this](HandoverStatus&& giver, Revision revision) {
    if (giver.phase >= HandoverPhase::kDone) return end(giver.accepted);
    if (giver.phase == HandoverPhase::kFrozen) {
      frozen_at_ = revision;
      writers_->lift();
      summaries_ = std::move(giver.summaries);
      return read_chunk();
    }
    if (needs_.runtime.now() < freezing_since_.value_or(Micros{0}) + kDrainingMax)
      return after(kDrainPause, &Handover::read_chunk);
    obstacle_ = std::move(giver.obstacle);
    freezing_since_.reset();
    writers_->lift();
    send(move_.from, {Kind::kResume},
         [this](const HandoverStatus&, Revision) { after(kObstaclePause, &Handover::read_chunk); });
  });
}

/// Tells the source partition to release the keys if the receiver accepted them, or else to cancel.
void Handover::conclude(const HandoverStatus& receiver) {
  const Revision accepted = receiver.accepted;
  send(move_.from,
       {.kind = accepted != 0 ? Kind::kRelease : Kind::kCancel,
        .at_least = accepted,
        .accepted = accepted},
       [this, accepted](const HandoverStatus&, Revision) { end(accepted); });
}

}  // namespace cairn::kv
