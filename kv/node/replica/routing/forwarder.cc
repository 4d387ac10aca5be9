#include "kv/node/replica/routing/forwarder.h"

#include <algorithm>
#include <utility>

#include "kv/cluster/placement/partition_map.h"
#include "kv/command/codec/builders.h"
#include "kv/command/codec/wide_sessions.h"
#include "kv/command/types/invariant.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/replica/rpc/trace_context.h"

namespace cairn::kv {
namespace {

constexpr Micros kReplyTimeout = std::chrono::milliseconds{1000};
/// While the leader stays the same, each byte that waits adds this to the timeout. That suits a
/// link of 1 Mbit/s, where a repeat would only queue behind the first attempt.
constexpr Micros kReplyTimeoutPerByte{8};
constexpr Micros kRetryAfter = std::chrono::milliseconds{20};
constexpr Micros kStalledRetryAfter = std::chrono::milliseconds{200};
constexpr Micros kMergeRetryAfter = std::chrono::milliseconds{100};  // from the last attempt
constexpr unsigned kRedirectsMax = 3;
/// A larger write waits until a leader is known. Sent to one member after another, it would hold up
/// their votes on a thin link.
constexpr std::size_t kGuessedBytesMax = 16u << 10;
// From the oldest call not ended to the newest numbered: below the answers that an engine keeps of
// a session, so that one slow call never makes it refuse the others.
constexpr std::uint64_t kWindow = 512;
constexpr std::size_t kQueueBytesMax = 32u << 20;
constexpr std::size_t kQueueMax = 16'384;
/// What a command takes besides its texts. It reaches the timeout, so it must not be a sizeof,
/// which differs between standard libraries.
constexpr std::size_t kCommandBytes = 584;

/// A group forgets a session after ten idle minutes, so one that has rested half as long is
/// replaced.
constexpr Micros kSessionRestMax = std::chrono::minutes{5};
constexpr Micros kFullFor = std::chrono::milliseconds{200};

Error no_session_free() {
  Error full(Errc::kOverloaded, "the partition's session table is full");
  full.retry_after_ms = 500;
  return full;
}

std::size_t bytes_of(const Command& command) {
  std::size_t n = kCommandBytes + command.prefix.size() + command.record.size() +
                  command.idempotency_key.size() + command.decide.size() + command.txn.bytes() +
                  command.bounds.start.size() + command.bounds.end.size();
  for (const Operation& op : command.operations) n += op.key.size() + op.value.size() + 64;
  return n;
}

/// Refusals that a session does not remember: sent again under its number, the command may be done.
bool unrecorded(const Answer& answer) {
  return answer.error &&
         (*answer.error == Errc::kOverloaded || *answer.error == Errc::kQuotaExceeded ||
          *answer.error == Errc::kUpgradePending ||
          (answer.wrong_epoch && !answer.kept_by_session()) || conflict_in(answer));
}

bool is_failed_proposal(Errc code) {
  return code == Errc::kNoLeader || code == Errc::kTimeout || code == Errc::kOutcomeUnknown;
}

/// An aborted attempt at a transaction stays aborted, so no earlier copy of its Decide can succeed.
bool is_aborted(const Answer& answer) {
  const std::optional<Conflict> conflict = conflict_in(answer);
  return conflict && conflict->kind == Conflict::Kind::kAborted && !conflict->terms &&
         !conflict->missing;
}

/// Returns the refusal of any call that waits in the session because merges are behind.
std::optional<Error> merge_refusal_in(const auto& session) {
  const auto was_refused = [](const auto& call) {
    return call->rests_for.reason == ErrorReason::kMergeBacklog;
  };
  if (session.unnumbered.empty()) return std::nullopt;
  for (const auto& call : session.unnumbered)
    if (was_refused(call)) return call->rests_for;
  for (const auto& [sequence, call] : session.calls)
    if (was_refused(call)) return call->rests_for;
  return std::nullopt;
}

}  // namespace

bool is_repeatable(const Command& command) {
  if (!command.decide.empty()) return false;
  const bool writes = command.kind == CommandKind::kWrite || command.kind == CommandKind::kTxn;
  return writes ? !command.idempotency_key.empty() : ends_transactions(command);
}

void Forwarder::submit(raft::GroupId group, Command command, Micros deadline, Done done,
                       bool maybe_done) {
  Session& session = sessions_[group];
  const std::size_t bytes = bytes_of(command);
  const Micros now = runtime_.now();
  if (now > std::exchange(session.used_at, now) + kSessionRestMax && session.open &&
      session.calls.empty())
    session_lost(group, session);
  // A call that may be done must not be told "no", and has passed its leader's bounds already.
  if (!maybe_done && !command.blocks_thread &&
      (session.bytes + bytes > kQueueBytesMax || session.unnumbered.size() >= kQueueMax)) {
    Error full(Errc::kOverloaded, "too many writes wait for another node");
    full.retry_after_ms = 100;
    done(std::move(full));
    return;
  }
  if (!maybe_done && now < session.full_until) {
    done(no_session_free());
    return;
  }
  auto call = std::make_shared<Call>();
  call->command = std::move(command);
  // After a handover a group treats a node's session differently from a client's.
  if (call->command.epoch > PartitionMap::kFoundingEpoch) call->command.node_session = true;
  call->deadline = deadline;
  call->maybe_done = maybe_done;
  call->done = std::move(done);
  call->bytes = bytes;
  session.bytes += bytes;
  ++waiting_;
  session.unnumbered.push_back(std::move(call));
  if (session.open)
    number_waiting(group, session);
  else
    open(group, session);
}

raft::NodeId Forwarder::target(raft::GroupId group, unsigned attempt) const {
  const raft::NodeId leader = leaders_.leader_of(group);
  return leader != raft::kNobody ? leader : leaders_.any_member(group, attempt);
}

void Forwarder::open(raft::GroupId group, Session& session) {
  if (session.opening) return;
  if (session.client == 0) {
    session.client = std::max<std::uint64_t>(runtime_.random(), 1);
    session.next_sequence = 1;
  }
  const Command command = open_session_command(session.client);
  session.opening_since = runtime_.now();
  const std::uint64_t epoch = ++session.epoch;
  const raft::NodeId to = target(group, session.opening_attempts++);
  if (to == raft::kNobody) return;  // the next tick tries again
  session.opening = true;
  Micros deadline = session.opening_since + kReplyTimeout;
  if (!session.unnumbered.empty())
    deadline = std::max(
        {deadline, session.unnumbered.front()->deadline, session.unnumbered.back()->deadline});
  const bool sent = leaders_.send_write(
      to, group, encode_command(command), deadline,
      [this, group, epoch, client = session.client](Result<Answer> answer, raft::NodeId from) {
        // The success of an earlier attempt counts, or a slow group would never open a session.
        Session& present = sessions_[group];
        const bool opens = answer && !answer->error && !present.open && present.client == client;
        opened(group, opens ? ++present.epoch : epoch, std::move(answer), from);
      });
  if (!sent && session.epoch == epoch) {
    session.opening = false;
    leaders_.redirected(group, to, raft::kNobody);
  }
}

void Forwarder::opened(raft::GroupId group, std::uint64_t epoch, Result<Answer> answer,
                       raft::NodeId from) {
  Session& session = sessions_[group];
  if (session.epoch != epoch) return;
  session.opening = false;
  if (answer && !answer->error) {
    session.open = true;
    session.opening_attempts = 0;
    number_waiting(group, session);
    return;
  }
  if (answer && *answer->error == Errc::kOverloaded) {
    // Each try is an entry in the log of a group that is full already: they must stay rare.
    session.full_until = runtime_.now() + kFullFor;
    return refuse_waiting(session, no_session_free());
  }
  if (!answer && answer.error().code == Errc::kDiskFull)
    return refuse_waiting(session, answer.error());
  // Opening again with the same id is harmless, so any failure is just tried anew.
  if (!answer) leaders_.redirected(group, from, raft::kNobody);
}

void Forwarder::refuse_waiting(Session& session, const Error& why) {
  for (const auto& call : std::exchange(session.unnumbered, {}))
    end(session, call,
        call->maybe_done ? Error(Errc::kOutcomeUnknown, why.detail, Committed::kUnknown) : why);
}

void Forwarder::number_waiting(raft::GroupId group, Session& session) {
  if (session.numbering) return;
  session.numbering = true;
  const auto room = [&] {
    if (session.calls.empty()) return true;
    const std::uint64_t ahead = session.next_sequence - session.calls.begin()->first;
    return ahead < kWindow * kWideSessionFactor;
  };
  // No more than wait now: a callback that submits again at once must not keep this turn for ever.
  for (std::size_t left = session.unnumbered.size(); left > 0 && session.open; --left) {
    if (session.unnumbered.empty() || !room()) break;
    std::shared_ptr<Call> call = std::move(session.unnumbered.front());
    session.unnumbered.pop_front();
    CAIRN_INVARIANT(!call->maybe_done || is_repeatable(call->command),
                    "a write that may be done gets a new number only if a repeat is harmless");
    call->sequence = session.next_sequence++;
    session.calls.emplace(call->sequence, call);
    if (call->sequence - session.calls.begin()->first >= kWindow) call->command.node_session = true;
    attempt(group, session, call);
  }
  session.numbering = false;
}

void Forwarder::attempt(raft::GroupId group, Session& session, const std::shared_ptr<Call>& call) {
  CAIRN_INVARIANT(session.open && session.calls.contains(call->sequence),
                  "a write is forwarded only under a number of an open session");
  const raft::NodeId to =
      call->bytes > kGuessedBytesMax ? leaders_.leader_of(group) : target(group, call->attempts);
  call->sent_at = runtime_.now();
  call->under_way = false;
  if (to == raft::kNobody) return;  // waits for a leader, or for the next tick
  ++call->attempts;
  call->sent_to = to;
  const std::uint64_t id = ++call->attempt_id;
  call->command.session = {session.client, call->sequence, session.calls.begin()->first - 1};
  call->under_way = true;
  const bool sent =
      leaders_.send_write(to, group, encode_command(call->command), call->deadline,
                          [this, group, call, id](Result<Answer>&& answer, raft::NodeId from) {
                            answered(group, call, id, std::move(answer), from);
                          });
  if (!sent) {
    call->under_way = false;
    leaders_.redirected(group, to, raft::kNobody);
  }
}

void Forwarder::answered(raft::GroupId group, const std::shared_ptr<Call>& call,
                         std::uint64_t attempt_id, Result<Answer> answer, raft::NodeId from) {
  Session& session = sessions_[group];
  const auto found = session.calls.find(call->sequence);
  const bool stranded = found == session.calls.end() || found->second != call;
  if (stranded && std::ranges::count(session.stranded, call) == 0) return;  // ended
  // What was done under this number is the answer, whichever attempt it came by. Anything else that
  // an earlier attempt met says nothing of the newest one.
  const bool final = answer && !answer->session_unknown && !unrecorded(*answer);
  if (!final && call->attempt_id != attempt_id) return;
  call->under_way = false;
  if (stranded) {
    std::erase(session.stranded, call);
    if (final) return end(session, call, std::move(answer));
    if (!answer && answer.error().committed == Committed::kUnknown) call->maybe_done = true;
    return begin_anew(group, session, call);
  }
  if (answer && answer->session_unknown) {
    session_lost(group, session);
    return;
  }
  if (final || (answer && (!call->maybe_done || is_aborted(*answer)))) {
    const std::optional<Conflict> conflict = conflict_in(*answer);
    if (conflict && !is_step_of_commit(call->command))
      rest(session, call, still_undecided(leaders_.name_of(conflict->decider)),
           conflict->kind == Conflict::Kind::kStalled ? kStalledRetryAfter : Micros{0});
    else
      finish(session, call, std::move(answer));
    number_waiting(group, session);
    return;
  }
  // The session then keeps the refusal, which settles the earlier attempts too.
  if (answer && answer->wrong_epoch) call->command.node_session = true;
  if (answer) return;  // the clock decides: an earlier attempt may yet arrive and be done
  const Error& error = answer.error();
  if (error.committed == Committed::kUnknown) {
    call->maybe_done = true;
  } else if (error.code != Errc::kNoLeader && error.code != Errc::kShuttingDown &&
             error.code != Errc::kFenced && !call->maybe_done) {
    // A leader holds a write only briefly for its merges. The rest of the timeout is spent here.
    if (error.reason == ErrorReason::kMergeBacklog && !is_step_of_commit(call->command))
      rest(session, call, error, call->sent_at + kMergeRetryAfter - runtime_.now());
    else
      finish(session, call, std::move(answer));  // a refusal that no other node would lift
    number_waiting(group, session);
    return;
  }
  // A redirect may be followed at once, a few times; then the clock decides.
  if (call->redirects++ < kRedirectsMax && leaders_.leader_of(group) != raft::kNobody &&
      leaders_.leader_of(group) != from)
    attempt(group, session, call);
}

/// The call gives its number up, so that the calls behind it are not held up.
void Forwarder::rest(Session& session, const std::shared_ptr<Call>& call, Error why, Micros pause) {
  session.calls.erase(std::exchange(call->sequence, 0));
  ++call->attempt_id;
  call->rests_for = std::move(why);
  call->rests_until = runtime_.now() + pause;
  session.resting.push_back(call);
}

/// A call that is sent shortly before its deadline could no longer be told "no".
void Forwarder::wake_resting(Session& session, Micros now) {
  for (const auto& call : std::exchange(session.resting, {})) {
    if (now + kStalledRetryAfter >= call->deadline)
      end(session, call, call->rests_for);
    else if (now < call->rests_until)
      session.resting.push_back(call);
    else
      session.unnumbered.push_back(call);
  }
}

/// Only its own answer shows whether a call that is under way came before the session's end.
void Forwarder::session_lost(raft::GroupId group, Session& session) {
  const auto calls = std::exchange(session.calls, {});
  session.open = false;
  session.opening = false;
  session.client = 0;
  ++session.epoch;
  for (auto it = calls.rbegin(); it != calls.rend(); ++it) {
    if (it->second->under_way)
      session.stranded.push_back(it->second);
    else
      begin_anew(group, session, it->second);
  }
}

void Forwarder::begin_anew(raft::GroupId group, Session& session,
                           const std::shared_ptr<Call>& call) {
  if (call->maybe_done && !is_repeatable(call->command))
    return end(session, call,
               Error(Errc::kOutcomeUnknown, "the session expired before the outcome was known",
                     Committed::kUnknown));
  call->sequence = 0;
  call->under_way = false;
  ++call->attempt_id;
  session.unnumbered.push_front(call);
  session.open ? number_waiting(group, session) : open(group, session);
}

void Forwarder::give_up_stranded(raft::GroupId group, Session& session, Micros now) {
  for (const auto& call : std::vector(session.stranded)) {
    if (now < std::min(call->sent_at + kReplyTimeout, call->deadline) ||
        std::erase(session.stranded, call) == 0)
      continue;
    call->maybe_done = true;
    begin_anew(group, session, call);
  }
}

void Forwarder::end(Session& session, const std::shared_ptr<Call>& call, Result<Answer> result) {
  const Done done = std::exchange(call->done, nullptr);
  if (!done) return;
  CAIRN_INVARIANT(!call->maybe_done || result || result.error().committed != Committed::kNo,
                  "a write that may be done is never reported as not committed");
  session.bytes -= call->bytes;
  --waiting_;
  if (!result && is_failed_proposal(result.error().code)) ++failed_;
  done(std::move(result));
}

void Forwarder::finish(Session& session, const std::shared_ptr<Call>& call, Result<Answer> result) {
  const auto found = session.calls.find(call->sequence);
  if (found != session.calls.end() && found->second == call) session.calls.erase(found);
  end(session, call, std::move(result));
}

void Forwarder::give_up(raft::GroupId group, Session& session, const std::shared_ptr<Call>& call,
                        Micros now) {
  const PhaseSpans spans = forwarded_spans(call->sent_to, call->sent_at, now, nullptr);
  const TraceContext::Scope shown(&runtime_.trace(), call->under_way ? &spans : nullptr);
  finish(session, call, deadline_error(group, *call));
}

Error Forwarder::deadline_error(raft::GroupId group, const Call& call) const {
  if (!call.maybe_done && !call.under_way) return leaders_.naming(group, no_leader());
  return leaders_.naming(
      group, Error(Errc::kOutcomeUnknown, "no answer from the partition's leader in time",
                   Committed::kUnknown));
}

void Forwarder::leader_known(raft::GroupId group) {
  const auto it = sessions_.find(group);
  if (it == sessions_.end()) return;
  Session& session = it->second;
  if (!session.open) {
    if (!session.unnumbered.empty()) open(group, session);
    return;
  }
  std::vector<std::shared_ptr<Call>> idle;
  for (const auto& [sequence, call] : session.calls)
    if (!call->under_way) idle.push_back(call);
  for (const auto& call : idle) {
    const auto found = session.calls.find(call->sequence);
    if (found != session.calls.end() && found->second == call && !call->under_way)
      attempt(group, session, call);
  }
}

void Forwarder::tick() {
  const Micros now = runtime_.now();
  for (auto& [group, session] : sessions_) {
    std::vector<std::shared_ptr<Call>> late, again;
    const Micros queueing = kReplyTimeoutPerByte * static_cast<std::int64_t>(session.bytes);
    for (const auto& [sequence, call] : session.calls) {
      const bool same_leader = call->under_way && call->sent_to == leaders_.leader_of(group);
      const Micros timeout = same_leader ? kReplyTimeout + queueing : kReplyTimeout;
      if (call->deadline <= now) {
        late.push_back(call);
      } else if (call->under_way ? call->sent_at + timeout <= now
                                 : call->sent_at + kRetryAfter <= now) {
        again.push_back(call);
      }
    }
    for (const auto& call : late) give_up(group, session, call, now);
    wake_resting(session, now);
    give_up_stranded(group, session, now);
    std::vector<std::shared_ptr<Call>> late_unnumbered;
    // Behind writes that wait for merges, a call is told so while it can still be told "no".
    const std::optional<Error> paced = merge_refusal_in(session);
    const auto is_paced = [&paced](const Call& call) { return paced && !call.maybe_done; };
    std::erase_if(session.unnumbered, [&](const std::shared_ptr<Call>& call) {
      if (call->deadline > now + (is_paced(*call) ? kStalledRetryAfter : Micros{0})) return false;
      late_unnumbered.push_back(call);
      return true;
    });
    for (const auto& call : late_unnumbered)
      end(session, call, is_paced(*call) ? *paced : deadline_error(group, *call));
    for (const auto& call : again) {
      const auto found = session.calls.find(call->sequence);
      if (found == session.calls.end() || found->second != call) continue;
      if (call->under_way) call->maybe_done = true;  // no reply: its fate is open
      call->redirects = 0;
      attempt(group, session, call);
    }
    if (!session.open && !session.unnumbered.empty()) {
      if (session.opening && session.opening_since + kReplyTimeout <= now) session.opening = false;
      if (!session.opening && session.opening_since + kRetryAfter <= now) open(group, session);
    }
    if (session.open) number_waiting(group, session);
  }
}

void Forwarder::end_all(const Error& error) {
  for (auto& [group, session] : sessions_) {
    std::vector<std::shared_ptr<Call>> calls;
    for (const auto& [sequence, call] : session.calls) calls.push_back(call);
    calls.insert(calls.end(), session.unnumbered.begin(), session.unnumbered.end());
    calls.insert(calls.end(), session.resting.begin(), session.resting.end());
    calls.insert(calls.end(), session.stranded.begin(), session.stranded.end());
    session.stranded.clear();
    session.calls.clear();
    session.unnumbered.clear();
    session.resting.clear();
    for (const auto& call : calls) {
      if (call->maybe_done || call->under_way)
        end(session, call,
            Error(Errc::kOutcomeUnknown, "this node is stopping", Committed::kUnknown));
      else
        end(session, call, error);
    }
  }
}

}  // namespace cairn::kv
