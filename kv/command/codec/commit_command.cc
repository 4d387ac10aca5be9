#include "kv/command/codec/commit_command.h"

#include <algorithm>
#include <concepts>
#include <type_traits>
#include <utility>

#include "kv/command/codec/lifetime_word.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/plain_form.h"

namespace cairn::kv {

// The fields of each struct, in the order of their bytes.
void plain_fields(auto& f, OfType<TxnId> auto& x) {
  f(x.begun, x.nonce);
}
void plain_fields(auto& f, OfType<WantedRead> auto& x) {
  constexpr std::uint32_t kReverse = 1U << 31;
  std::uint32_t limit = x.limit | (x.reverse ? kReverse : 0);
  f(x.range, limit, x.value_bytes);
  if_read(x.limit, limit & ~kReverse);
  if_read(x.reverse, limit >= kReverse);
}
void plain_fields(auto& f, OfType<PossiblePut> auto& x) {
  f(x.key, x.value_bytes);
}
void plain_fields(auto& f, OfType<Prepare> auto& x) {
  f(x.id, x.priority, x.decider, x.timeout_ms, x.alone, x.reads, x.written, x.puts, x.leases,
    x.pools_quotas, x.only_locks);
}
void plain_fields(auto& f, OfType<RemoteItem> auto& x) {
  f(x.group, x.item.key, x.item.value, x.item.create_revision, x.item.mod_revision, x.item.version,
    x.item.lease, x.item.ttl, x.value_bytes);
}
void plain_fields(auto& f, OfType<RemoteRange> auto& x) {
  constexpr std::uint8_t kCut = 1, kReverse = 2;
  std::uint8_t flags = (x.unknown_from ? kCut : 0) | (x.reverse ? kReverse : 0);
  std::string bound = x.unknown_from.value_or("");
  f(x.range, x.items, flags);
  if_read(x.reverse, (flags & kReverse) != 0);
  if ((flags & kCut) == 0) return;
  f(bound);
  if_read(x.unknown_from, bound);
}
void plain_fields(auto& f, OfType<EndedLease> auto& x) {
  f(x.group, x.id);
}
void plain_fields(auto& f, OfType<ReportedQuota> auto& x) {
  f(x.prefix, x.record);
}
void plain_fields(auto& f, OfType<Gathered> auto& x) {
  f(x.keys, x.ranges, x.ended_leases, x.quotas);
}
void plain_fields(auto& f, OfType<Participant> auto& x) {
  f(x.group, x.prepared);
}
void plain_fields(auto& f, OfType<StampRequest> auto& x) {
  f(x.at_least, x.modulus, x.remainder);
}
void plain_fields(auto& f, OfType<AttemptTerms> auto& x) {
  f(x.paged, x.pools_quotas, x.claim);
}
void plain_fields(auto& f, OfType<Decide> auto& x) {
  f(x.stamp, x.id, x.priority, x.participants, x.gathered, x.refusal, x.terms, x.own_uses);
}
void plain_fields(auto& f, OfType<Operation> auto& x) {
  std::uint32_t ttl = pack_ttl(x.ttl_ms);
  f(x.kind, x.key, x.value, x.lease, ttl);
  if_read(x.ttl_ms, unpack_ttl(ttl));
}
void plain_fields(auto& f, OfType<ForfeitedShare> auto& x) {
  f(x.prefix, x.ballot);
}
void plain_fields(auto& f, OfType<Outcome> auto& x) {
  f(x.nonce, x.prepared, x.decided, x.writes, x.forfeits, x.removed_prefixes);
}
void plain_fields(auto& f, OfType<Decision> auto& x) {
  f(x.id, x.revision, x.groups, x.outcomes, x.removed_prefixes);
}
void plain_fields(auto& f, OfType<Finish> auto& x) {
  f(x.outcomes, x.forget);
}
void plain_fields(auto& f, OfType<Abort> auto& x) {
  f(x.id);
}
void plain_fields(auto& f, OfType<Gather> auto& x) {
  f(x.reads, x.bytes_max);
}
void plain_fields(auto& f, OfType<Stage> auto& x) {
  f(x.nonce, x.page);
}
void plain_fields(auto& f, OfType<MissingItems> auto& x) {
  f(x.use, x.from);
}
void plain_fields(auto& f, OfType<Conflict> auto& x) {
  f(x.kind, x.prepared, x.priority, x.decider, x.terms, x.missing);
}

namespace {

constexpr std::string_view kConflictMember = "locked";
constexpr std::size_t kStampRequestBytes = 16;

/// The alternatives of CommitCommand, in their order.
enum class StepKind : char { kPrepare, kFinish, kAbort, kGather, kStage };

std::optional<StepKind> step_kind_of(const Command& command) {
  if (!is_commit_command(command) || command.record.size() <= kStampRequestBytes)
    return std::nullopt;
  return StepKind{command.record[kStampRequestBytes]};
}

bool is_item_key(std::string_view key) {
  return !key.empty() && key.size() <= kCommandKeyBytesMax;
}

bool is_valid_write(const Operation& write) {
  if (!is_item_key(write.key)) return false;
  if (write.kind == Operation::Kind::kPut || write.kind == Operation::Kind::kPutKeepingTtl)
    return write.value.size() <= kCommandValueBytesMax;
  return write.kind == Operation::Kind::kRemove;
}

bool has_valid_writes(const std::vector<Outcome>& outcomes) {
  return std::ranges::all_of(outcomes, [](const Outcome& outcome) {
    return std::ranges::all_of(outcome.writes, is_valid_write);
  });
}

bool keeps_a_ttl(const Outcome& outcome) {
  return std::ranges::contains(outcome.writes, Operation::Kind::kPutKeepingTtl, &Operation::kind);
}

FeatureLevel level_of_step(const auto& step) {
  if constexpr (requires { step.reads; }) {
    if (std::ranges::any_of(step.reads, &WantedRead::reverse)) return kReverseListLevel;
  } else if constexpr (requires { step.page; }) {
    if (std::ranges::any_of(step.page.ranges, &RemoteRange::reverse)) return kReverseListLevel;
  } else if constexpr (requires { step.outcomes; }) {
    if (std::ranges::any_of(step.outcomes, has_long_ttl, &Outcome::writes)) return kLongTtlLevel;
    if (std::ranges::any_of(step.outcomes, keeps_a_ttl)) return kKeepTtlLevel;
  }
  return kSpanningLevel;
}

template <class T>
std::optional<CommitCommand> commit_command_in(std::string_view bytes) {
  std::optional<T> command = from_plain_form<T>(bytes);
  if (!command) return std::nullopt;
  return CommitCommand(std::move(*command));
}

}  // namespace

Command commit_table_command(const CommitCommand& command) {
  Command carrier;
  carrier.kind = CommandKind::kTable;
  carrier.table = kCommitTable;
  const auto* const finish = std::get_if<Finish>(&command);
  carrier.level = std::visit([](const auto& step) { return level_of_step(step); }, command);
  PlainWriter write{carrier.record};
  write(StampRequest{finish != nullptr ? finish->at_least : 0},
        static_cast<std::uint8_t>(command.index()));
  std::visit(write, command);
  return carrier;
}

std::optional<CommitCommand> commit_command_of(const Command& command) {
  const std::optional<StepKind> kind = step_kind_of(command);
  if (!kind) return std::nullopt;
  const std::string_view bytes = std::string_view(command.record).substr(kStampRequestBytes + 1);
  if (kind == StepKind::kPrepare) return commit_command_in<Prepare>(bytes);
  if (kind == StepKind::kAbort) return commit_command_in<Abort>(bytes);
  if (kind == StepKind::kGather) return commit_command_in<Gather>(bytes);
  if (kind == StepKind::kStage) return commit_command_in<Stage>(bytes);
  if (kind != StepKind::kFinish) return std::nullopt;
  std::optional<Finish> finish = from_plain_form<Finish>(bytes);
  if (!finish || !has_valid_writes(finish->outcomes)) return std::nullopt;
  finish->at_least = stamp_request_in(command.record).at_least;
  return std::move(*finish);
}

bool is_prepare(const Command& command) {
  return step_kind_of(command) == StepKind::kPrepare;
}

bool is_gather(const Command& command) {
  return step_kind_of(command) == StepKind::kGather;
}

bool ends_transactions(const Command& command) {
  const std::optional<StepKind> kind = step_kind_of(command);
  return kind == StepKind::kFinish || kind == StepKind::kAbort;
}

StampRequest stamp_request_in(std::string_view bytes) {
  return from_plain_form<StampRequest>(bytes.substr(0, kStampRequestBytes))
      .value_or(StampRequest());
}

std::string encode_decide(const Decide& decide) {
  return to_plain_form(decide);
}

std::optional<Decide> decode_decide(std::string_view bytes) {
  return from_plain_form<Decide>(bytes);
}

std::string encode_gathered(const Gathered& gathered) {
  return to_plain_form(gathered);
}

std::optional<Gathered> decode_gathered(std::string_view bytes) {
  return from_plain_form<Gathered>(bytes);
}

std::string encode_decision(const Decision& decision) {
  return to_plain_form(decision);
}

std::optional<Decision> decode_decision(std::string_view bytes) {
  std::optional<Decision> decision = from_plain_form<Decision>(bytes);
  if (!decision || decision->groups.size() != decision->outcomes.size() ||
      !has_valid_writes(decision->outcomes))
    return std::nullopt;
  return decision;
}

std::string encode_stage(const Stage& stage) {
  return to_plain_form(stage);
}

std::optional<Stage> decode_stage(std::string_view bytes) {
  return from_plain_form<Stage>(bytes);
}

Answer conflict_answer(const Conflict& conflict) {
  Answer answer;
  answer.error = Errc::kNoLeader;
  answer.member = kConflictMember;
  answer.record = to_plain_form(conflict);
  return answer;
}

std::optional<Conflict> conflict_in(const Answer& answer) {
  if (answer.error != Errc::kNoLeader || answer.member != kConflictMember) return std::nullopt;
  return from_plain_form<Conflict>(answer.record);
}

}  // namespace cairn::kv
