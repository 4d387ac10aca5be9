#include "kv/node/two_phase/coordinator.h"

#include <algorithm>
#include <utility>

#include "kv/command/codec/limits.h"
#include "kv/command/types/invariant.h"
#include "kv/node/two_phase/shares.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

constexpr std::uint32_t kFirstTimeoutMs = 1000;
constexpr std::uint32_t kFirstPagedTimeoutMs = 4000;
constexpr std::uint32_t kLongestTimeoutMs = 16'000;
/// The longest timeout of an attempt that sends its items in pages. The partition that decides the
/// transaction keeps a page no longer than this.
constexpr std::chrono::milliseconds kLongestPagedTimeout = 60s;
constexpr Coordinator::Time kFirstAttemptPause = 500us;
constexpr Coordinator::Time kLongestAttemptPause = 20ms;
constexpr Coordinator::Time kStalledAttemptPause = 200ms;
/// No attempt begins this close to the deadline, since it could not learn its outcome in time.
constexpr Coordinator::Time kLastAttemptBefore = 50ms;
/// The maximum size of a Decide command. The stored decision, which is no larger, must fit into one
/// block of a backup.
constexpr std::size_t kDecideBytesMax = kCommandBytesMax - (1u << 20);

/// Says whether a refusal concerns the transaction itself, so that a new attempt would meet it too.
bool is_verdict(const Answer& answer) {
  return answer.error == Errc::kStaleToken || answer.error == Errc::kTooLarge;
}

Error unreadable_answer() {
  return {Errc::kInternal, "the answer of a partition cannot be read"};
}

/// Returns the transaction's failure if this Gather or Stage has not succeeded.
std::optional<Error> failure_of_step(const Result<Answer>& answer) {
  if (!answer) return never_decided(answer.error());
  if (answer->error) return refusal_of(*answer);
  return std::nullopt;
}

std::size_t carried_bytes(const Command& command) {
  constexpr std::size_t kBytesPerMember = 64;
  std::size_t bytes = command.txn.bytes() + command.txn.members() * kBytesPerMember;
  for (const Operation& op : command.operations)
    bytes += op.key.size() + op.value.size() + kBytesPerMember;
  for (const auto& required : command.requirements) bytes += required.key.size() + kBytesPerMember;
  return bytes;
}

}  // namespace

Error never_decided(Error error) {
  if (error.code == Errc::kOutcomeUnknown) {
    error.code = Errc::kNoLeader;
    error.retry_after_ms = 500;
  }
  error.committed = Committed::kNo;
  return error;
}

Coordinator::Coordinator(Command command, const PartitionMap& map, Time deadline,
                         std::uint64_t seed, std::size_t page_bytes)
    : command_(std::move(command)),
      decider_(deciding_group(command_, map)),
      stamps_(decision_stamps(decider_, map)),
      deadline_(deadline),
      page_bytes_(page_bytes),
      homes_(homes_of(command_, map)),
      random_(seed),
      shares_(shares_of(command_, map)),
      timeout_ms_(kFirstTimeoutMs) {
  command_.epoch = map.epoch();
  if (auto own = shares_.extract(decider_)) own_leases_ = std::move(own.mapped().leases);
  for (auto& [group, share] : shares_) {
    if (!has_long_keys(share)) continue;
    shorten_locks(share);
    terms_.paged = true;
  }
}

std::vector<raft::GroupId> Coordinator::groups() const {
  std::vector<raft::GroupId> all;
  all.reserve(shares_.size() + 1);
  for (const auto& [group, share] : shares_) all.push_back(group);
  all.push_back(decider_);
  return all;
}

Coordinator::Actions Coordinator::begin_attempt(Revision present) {
  const TxnId id{std::max(present, begun_above_ + 1), random_.next()};
  if (attempts_++ == 0) priority_ = id;
  CAIRN_INVARIANT(attempts_ == 1 || (id.nonce != attempt_.decide.id.nonce &&
                                     priority_.nonce == attempt_.decide.priority.nonce),
                  "every attempt has an id of its own and the priority of the first");
  if (terms_.paged) timeout_ms_ = std::max(timeout_ms_, kFirstPagedTimeoutMs);
  attempt_ = {.decide = {.stamp = stamps_, .id = id, .priority = priority_, .terms = terms_},
              .next = shares_.begin()};
  for (std::uint32_t position = 0; position < homes_.size(); ++position)
    if (homes_[position] == decider_) attempt_.decide.own_uses.push_back(position);
  Actions actions;
  terms_.claim ? send_decide(actions) : ask_participants(actions);
  return actions;
}

void Coordinator::ask_participants(Actions& actions) {
  for (; attempt_.next != shares_.end() && attempt_.asking < kAskingMax; ++attempt_.next) {
    const auto& [group, share] = *attempt_.next;
    if (!attempt_.page)
      actions.emplace_back(prepare_at(group, share));
    else if (const std::optional<Gather> gather = attempt_.page->gather_at(group, shares_.size()))
      actions.emplace_back(Send{group, commit_table_command(*gather), {}});
    else
      continue;
    ++attempt_.asking;
  }
  CAIRN_INVARIANT(attempt_.asking <= kAskingMax, "the Prepares and Gathers under way are bounded");
}

Coordinator::Send Coordinator::prepare_at(raft::GroupId group, Prepare prepare) const {
  prepare.id = attempt_.decide.id;
  prepare.priority = priority_;
  prepare.decider = decider_;
  prepare.timeout_ms = timeout_ms_;
  prepare.alone = shares_.size() == 1;
  prepare.pools_quotas = terms_.pools_quotas;
  prepare.only_locks = terms_.paged;
  std::vector<LeaseId> leases = prepare.leases;
  Send send{group, commit_table_command(std::move(prepare)), std::move(leases)};
  send.command.fence = command_.fence;
  send.command.epoch = command_.epoch;
  // Require the Finish's feature level now, so that it need not wait for it with the keys locked.
  for (const FeatureLevel level : {kKeepTtlLevel, kLongTtlLevel})
    if (level_of(command_) >= level) send.command.level = level;
  return send;
}

Coordinator::Actions Coordinator::answered(raft::GroupId group, Result<Answer> answer, Time now) {
  Actions actions;
  if (group == decider_) {
    attempt_.staging ? staged(answer, actions) : decided(std::move(answer), now, actions);
    return actions;
  }
  --attempt_.asking;
  if (attempt_.page)
    gathered(*attempt_.page, answer);
  else
    prepared(group, std::move(answer));
  if (attempt_.doomed()) {
    // Release the locks at once, since the entries that are still in flight may take long.
    release_all(actions);
    attempt_.locked.clear();
  } else if (!attempt_.decide.refusal) {
    ask_participants(actions);
  }
  if (attempt_.asking > 0) return actions;
  if (attempt_.failure)
    actions.emplace_back(End{*attempt_.failure});
  else if (attempt_.conflict)
    try_again(*attempt_.conflict, now, actions);
  else if (attempt_.terms_revised)
    actions.emplace_back(Pause());
  else if (std::optional<PageInProgress> page = std::exchange(attempt_.page, {}))
    send_stage(std::move(*page).finish(), actions);
  else
    send_decide(actions);
  return actions;
}

void Coordinator::prepared(raft::GroupId group, Result<Answer>&& answer) {
  if (answer ? !answer->error : answer.error().committed != Committed::kNo)
    attempt_.locked.push_back(group);
  if (!answer) {
    attempt_.failure = never_decided(answer.error());
  } else if (const std::optional<Conflict> conflict = conflict_in(*answer)) {
    attempt_.conflict = conflict;
  } else if (revise_terms(answer->error)) {
    attempt_.terms_revised = true;
  } else if (is_verdict(*answer)) {
    attempt_.decide.refusal = std::move(*answer);
  } else if (answer->error) {
    attempt_.failure = refusal_of(*answer);
  } else if (std::optional<Gathered> items = decode_gathered(answer->record)) {
    Decide& decide = attempt_.decide;
    merge_gathered(std::move(*items), shares_.at(group).reads, decide.gathered);
    decide.participants.push_back({group, answer->revision});
    decide.stamp.at_least = std::max(decide.stamp.at_least, answer->revision + 1);
  } else {
    attempt_.failure = unreadable_answer();
  }
}

void Coordinator::gathered(PageInProgress& page, const Result<Answer>& answer) {
  if (const std::optional<Error> failure = failure_of_step(answer))
    attempt_.failure = failure;
  else if (std::optional<Gathered> items = decode_gathered(answer->record))
    page.add(std::move(*items));
  else
    attempt_.failure = unreadable_answer();
}

void Coordinator::send_stage(Gathered page, Actions& actions) {
  Send send{decider_, commit_table_command(Stage{attempt_.decide.id.nonce, std::move(page)}), {}};
  if (attempt_.staged_bytes == 0) attempt_.locked.push_back(decider_);
  attempt_.staged_bytes += send.command.record.size();
  if (attempt_.staged_bytes > kStagedBytesMax) {
    attempt_.decide.refusal.emplace().error = Errc::kTooLarge;
    return send_decide(actions);
  }
  attempt_.staging = true;
  actions.emplace_back(std::move(send));
}

void Coordinator::staged(const Result<Answer>& answer, Actions& actions) {
  attempt_.staging = false;
  const std::optional<Error> failure = failure_of_step(answer);
  if (!failure) return send_decide(actions);
  release_all(actions);
  actions.emplace_back(End{*failure});
}

/// Retries an exceeded quota with all participants' usage counted together, since another partition
/// may have room. Retries in pages if the items do not fit one log entry.
bool Coordinator::revise_terms(std::optional<Errc> refusal) {
  const AttemptTerms& tried = attempt_.decide.terms;
  if (refusal == Errc::kQuotaExceeded && !tried.pools_quotas)
    terms_.pools_quotas = true;
  else if (refusal == Errc::kTooLarge && !tried.paged)
    terms_.paged = true;
  else
    return false;
  return true;
}

void Coordinator::send_decide(Actions& actions) {
  Decide& decide = attempt_.decide;
  CAIRN_INVARIANT(
      decide.refusal || decide.terms.claim || decide.participants.size() == shares_.size(),
      "a transaction commits only if every participant has prepared it");
  Send send{decider_, command_, own_leases_};
  if (!decide.refusal) send.command.decide = encode_decide(decide);
  const std::size_t bytes = send.command.decide.size();
  if (!decide.terms.paged) decide.gathered = {};  // A paged attempt will send it again.
  if (bytes + carried_bytes(command_) > kDecideBytesMax ||
      (!decide.terms.paged && bytes > 2 * page_bytes_)) {
    if (revise_terms(Errc::kTooLarge)) {
      release_all(actions);
      actions.emplace_back(Pause());
      return;
    }
    decide.refusal.emplace().error = Errc::kTooLarge;
  }
  if (decide.refusal) {
    decide.gathered = {};
    send.command.decide = encode_decide(decide);
  }
  attempt_.may_commit = true;
  actions.emplace_back(std::move(send));
}

/// Handles the Decide's result. Releases the locks only if this attempt can never have committed.
void Coordinator::decided(Result<Answer>&& answer, Time now, Actions& actions) {
  attempt_.may_commit = answer ? !answer->error : answer.error().committed != Committed::kNo;
  if (!answer) {
    if (answer.error().committed == Committed::kNo) release_all(actions);
    actions.emplace_back(End{std::move(answer)});
    return;
  }
  const std::optional<Conflict> conflict = conflict_in(*answer);
  if (conflict && conflict->missing) {
    attempt_.page.emplace(command_, homes_, decider_, *conflict->missing, page_bytes_);
    attempt_.next = shares_.begin();
    return ask_participants(actions);
  }
  // Detect the replayed answer of an earlier request. Sessions do not mark a replay, but its
  // revision is too low for this attempt.
  const bool is_earlier = answer->replayed || answer->revision < attempt_.decide.stamp.at_least;
  if (is_earlier) attempt_.may_commit = false;
  if (answer->error || is_earlier) release_all(actions);
  if (conflict) return try_again(*conflict, now, actions);
  // Retry after kQuotaExceeded. It is the only refusal of a Decide that is not stored for
  // deduplication, and so is not final.
  if (answer->error == Errc::kQuotaExceeded && revise_terms(answer->error))
    actions.emplace_back(Pause());
  else
    actions.emplace_back(End{std::move(answer)});
}

void Coordinator::release_all(Actions& actions) const {
  CAIRN_INVARIANT(!attempt_.may_commit,
                  "a coordinator releases locks only if its Decide cannot commit");
  for (const raft::GroupId group : attempt_.locked)
    actions.emplace_back(Release{group, {.outcomes = {{.nonce = attempt_.decide.id.nonce}}}});
}

/// Returns the next attempt's timeout, which is normally doubled. A paged attempt may be slow by
/// its size alone, so the next attempt gets all the time that is left.
std::uint32_t Coordinator::timeout_after_abort(Time now) const {
  if (!terms_.paged) return std::min(2 * timeout_ms_, kLongestTimeoutMs);
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline_ - now);
  return static_cast<std::uint32_t>(std::clamp(left, 0ms, kLongestPagedTimeout).count());
}

void Coordinator::try_again(const Conflict& conflict, Time now, Actions& actions) {
  if (conflict.terms) {
    terms_ = *conflict.terms;
  } else if (conflict.kind == Conflict::Kind::kAborted) {
    begun_above_ = std::max(begun_above_, conflict.prepared);
    timeout_ms_ = timeout_after_abort(now);
  }
  const Time longest =
      conflict.kind == Conflict::Kind::kStalled
          ? kStalledAttemptPause
          : std::min(kFirstAttemptPause * (1 << std::min(attempts_, 8U)), kLongestAttemptPause);
  const auto micros = static_cast<std::uint64_t>(longest.count());
  const Time pause(random_.between(micros / 4, micros));
  if (now + pause + kLastAttemptBefore >= deadline_)
    actions.emplace_back(GiveUp{conflict});
  else
    actions.emplace_back(Pause{pause});
}

}  // namespace cairn::kv
