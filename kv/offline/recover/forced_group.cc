#include "kv/offline/recover/forced_group.h"

#include <memory>
#include <set>
#include <string>

#include "kv/command/codec/history_command.h"
#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/lease_id.h"
#include "kv/engine/core/handover_source.h"
#include "kv/engine/core/undecided.h"
#include "kv/engine/leases/lease_reader.h"

namespace cairn::kv {
namespace {

using Step = HandoverCommand::Kind;

constexpr std::size_t kForcedChunkBytes = 1u << 20;
/// Bounds the retries of a kFreeze step. Each retry counts more of the keys under quotas, and far
/// fewer retries than this suffice.
constexpr unsigned kForcedFreezesMax = 1u << 20;

}  // namespace

Error ForcedGroup::failure(const std::string& why) const {
  return {Errc::kIo, home_.dir + ": group " + std::to_string(id_) + " " + why};
}

/// Makes the log durable before applying, because the engine may flush at any time.
Result<std::vector<Answer>> ForcedGroup::submit(const std::vector<Command>& commands) {
  std::vector<Answer> answers;
  if (commands.empty()) return answers;
  std::vector<ApplyItem> items;
  for (const Command& command : commands) {
    clock_ = (clock_ | 1) + 1;  // Odd revisions are reserved for transaction decisions.
    const raft::Entry entry{++index_, term_, raft::EntryKind::kCommand,
                            make_entry({clock_}, encode_command(command))};
    if (logged_ == Logged::kYes)
      home_.log->append(id_, index_, term_, static_cast<std::uint8_t>(entry.kind), *entry.data);
    items.push_back({id_, entry});
  }
  if (logged_ == Logged::kYes)
    if (auto durable = home_.commit_log(); !durable) return durable.error();
  auto results = engine().apply(items);
  if (!results) return failure("could not be written: " + results.error().message());
  for (ApplyResult& result : *results) {
    Answer& answer = answers.emplace_back(std::move(result.answer).value_or(Answer()));
    if (answer.error) return failure("has refused a step: " + Error(*answer.error).message());
  }
  return answers;
}

Result<void> ForcedGroup::finish_prepared(const DecidedOutcomes& outcomes) {
  std::vector<Command> commands;
  for (const auto& [prepared, txn] : engine().undecided(id_).copy_prepared()) {
    const auto decided = outcomes.find({id_, prepared});
    commands.push_back(commit_table_command(Finish{
        .outcomes = {decided != outcomes.end() ? decided->second : Outcome{txn->id.nonce}}}));
  }
  return without_value(submit(commands));
}

Result<void> ForcedGroup::raise_level(FeatureLevel level) {
  if (engine().level(id_) >= level) return {};
  Command raise;
  raise.kind = CommandKind::kRaiseLevel;
  raise.level = level;
  return without_value(submit({raise}));
}

/// Applies one handover command. A command without an epoch refers to the handover in progress.
Result<HandoverStatus> ForcedGroup::step(HandoverCommand command) {
  if (command.epoch == 0 && command.kind != Step::kCleanUp) {
    command.epoch = ownership()->handover.epoch;
    command.attempt = ownership()->handover.attempt;
  }
  const auto answers = submit({handover_table_command(command)});
  if (!answers) return answers.error();
  auto status = from_plain_form<HandoverStatus>(answers->front().record);
  if (!status) return failure("has not answered a step of a handover");
  return std::move(*status);
}

Result<void> ForcedGroup::settle_ownership(const HashedKeys& owned) {
  const OwnershipPtr now = ownership();
  if (now && now->handover.phase >= HandoverPhase::kDone) return {};
  if (now) return without_value(step({Step::kCancel}));
  return without_value(step({.kind = Step::kCancel,
                             .epoch = PartitionMap::kFoundingEpoch,
                             .moving = {owned.hash, {}},
                             .owned = owned.ranges}));
}

Result<void> ForcedGroup::expect(const HashRanges& ranges, std::uint32_t epoch,
                                 raft::GroupId peer) {
  while (ownership()->has_leftovers)
    if (auto cleaned = step({Step::kCleanUp}); !cleaned) return cleaned.error();
  return without_value(step({.kind = Step::kExpect,
                             .epoch = epoch,
                             .attempt = clock_,
                             .peer = peer,
                             .moving = {ownership()->owned.hash, ranges}}));
}

/// Freezes the ranges, skipping the kOffer step, which waits for whatever blocks a handover. The
/// cluster has handed these keys over before, so any such blocker had already ended.
Result<HandoverStatus> ForcedGroup::freeze(const HashRanges& ranges, std::uint32_t epoch,
                                           raft::GroupId peer) {
  Result<void> begun;
  if (engine().maintenance(id_).serves_etcd)
    begun = without_value(submit({history_command({HistoryCommand::Kind::kUnmarkEtcd})}));
  if (begun) begun = expect(ranges, epoch, peer);
  if (!begun) return begun.error();
  Result<HandoverStatus> status = step({Step::kResume});
  for (unsigned attempt = 0; status && status->phase != HandoverPhase::kFrozen; ++attempt) {
    if (attempt == kForcedFreezesMax) return failure("keeps its keys: " + status->obstacle);
    status = step({Step::kFreeze});
  }
  return status;
}

/// Creates lease records (branches) for the copied keys, which would otherwise expire at once.
Result<void> ForcedGroup::branch_leases(const ForcedGroup& giver,
                                        const std::vector<CopiedRecord>& records) {
  std::set<LeaseId> ids;
  for (const CopiedRecord& record : records)
    if (Space{record.space} == Space::kLeaseKey && record.value)
      ids.insert(ByteReader(record.key).be<LeaseId>());
  std::vector<Command> prepares, follows;
  for (const LeaseId id : ids) {
    const auto there = giver.engine().leases().lease(giver.id_, id, 0);
    if (!there) return giver.failure("could not be read: " + there.error().message());
    const LeaseStatus& lease = there->leases.front();
    if (lease.ended() || partition_group(home_of(id)) == id_) continue;
    prepares.push_back(lease_table_command(
        {.kind = LeaseCommand::Kind::kPrepare, .id = id, .ttl_ms = lease.ttl_ms}));
  }
  const auto answers = submit(prepares);
  if (!answers) return answers.error();
  for (const Answer& answer : *answers) {
    const Result<LeaseReport> report = report_of(answer);
    if (!report) return report.error();
    const LeaseStatus& branch = report->leases.front();
    follows.push_back(lease_table_command(
        {.kind = LeaseCommand::Kind::kFollowHome, .id = branch.id, .revision = branch.branch}));
  }
  return without_value(submit(follows));
}

Result<void> ForcedGroup::give(ForcedGroup& receiver, const HashRanges& ranges,
                               std::uint32_t epoch) {
  if (auto expected = receiver.expect(ranges, epoch, id_); !expected) return expected;
  Result<HandoverStatus> frozen = freeze(ranges, epoch, receiver.id_);
  if (!frozen) return frozen.error();
  const std::shared_ptr<HandoverSource> source =
      engine().copy_out(id_, {ownership()->owned.hash, ranges});
  const auto lease_time = engine().leases().lease(id_, 0, 0);
  if (!lease_time) return failure("could not be read: " + lease_time.error().message());
  std::uint64_t chunks = 0;
  for (bool caught_up = false; !caught_up;) {
    auto chunk = source->next(kForcedChunkBytes);
    if (!chunk) return failure("could not be read: " + chunk.error().message());
    caught_up = chunk->caught_up;
    if (auto branched = receiver.branch_leases(*this, chunk->records); !branched) return branched;
    const auto copied = receiver.step({.kind = Step::kCopy,
                                       .chunk = chunks++,
                                       .giver_lease_ms = lease_time->now_ms,
                                       .records = std::move(chunk->records)});
    if (!copied) return copied.error();
  }
  const auto accepted = receiver.step(
      {.kind = Step::kAccept, .chunk = chunks, .summaries = std::move(frozen->summaries)});
  if (!accepted) return accepted.error();
  return without_value(step({.kind = Step::kRelease, .accepted = accepted->accepted}));
}

Result<void> ForcedGroup::drop(const HashRanges& ranges, std::uint32_t epoch) {
  if (auto frozen = freeze(ranges, epoch, id_); !frozen) return frozen.error();
  return without_value(step({.kind = Step::kRelease, .accepted = clock_ + 1}));
}

Result<void> ForcedGroup::take(const HashRanges& ranges, std::uint32_t epoch) {
  if (auto expected = expect(ranges, epoch, id_); !expected) return expected;
  return without_value(step({Step::kAccept}));
}

}  // namespace cairn::kv
