#include "kv/node/service/write/writes.h"

#include <utility>

#include "cairn/kv/error.h"
#include "kv/cluster/placement/handover_command.h"
#include "kv/command/codec/lease_command.h"
#include "kv/node/replica/routing/request_trace.h"
#include "kv/node/replica/rpc/errors.h"
#include "net/wire/wire.h"

namespace cairn::kv {
namespace {

/// The retry hint for a client whose command could not be relayed. It is short, because the command
/// has not waited for a leader here.
constexpr std::uint32_t kRelayRetryMs = 20;

/// Says whether the command must be accepted even when the log is overloaded.
bool must_pass(const Command& command) {
  return is_lease_upkeep(command) || ends_transactions(command) || steers_handover(command);
}

const char* name_in_trace(const Command& command) {
  if (!command.decide.empty()) return "decide";
  return is_commit_command(command) && is_prepare(command) ? "prepare" : "entry";
}

}  // namespace

Refusal not_leading(NodeNumber leader) {
  return {Error(Errc::kNoLeader, "the asked node does not lead the partition"), leader};
}

void Writes::submit(raft::GroupId group, Command&& command, Micros deadline,
                    Callback<Answer> done) {
  const bool follows_keys =
      command.kind == CommandKind::kRemovePrefix ||
      (command.kind == CommandKind::kTable && concerns_all_partitions(command));
  // Do not retry a command with an epoch: it is valid only for that version of the partition map.
  if (!follows_keys || command.epoch != 0)
    return submit_once(group, std::move(command), deadline, std::move(done));
  map_waits_.repeat<Answer>(
      deadline,
      [=, this](Callback<Answer> ended) {
        submit_once(group, Command(command), deadline, std::move(ended));
      },
      std::move(done), [this] { return !refuse_changes(life_, membership_); });
}

bool Writes::takes_directly(raft::GroupId group) const {
  const Replica* const here = replicas_.find(group);
  return here != nullptr && driver_.is_idle_alone(*here);
}

std::optional<Result<Answer>> Writes::submit_directly(Command&& command, DirectWrite& write) {
  Replica& leader = *replicas_.find(write.group);
  complete(command);
  if (const auto cost = pacer_.must_wait(leader, command)) {
    hold(write.group, std::move(command), *cost, write.deadline, write.later());
    return std::nullopt;
  }
  if (auto refused = levels_.admit(command, &leader)) return std::move(*refused);
  if (auto refused = refusal_at_leader(write.group, command)) return refused;
  std::optional<Answer> answer = driver_.write_directly(
      leader, command, write.deadline, write.spans,
      [this, &write] { return concluding(write.group, write.deadline, {}, write.later()); });
  if (!answer) return std::nullopt;
  pacer_.answered();
  return std::move(*answer);
}

void Writes::submit_once(raft::GroupId group, Command&& command, Micros deadline,
                         Callback<Answer>&& done) {
  if (runtime_.trace().sampled()) trace_step(runtime_, name_in_trace(command), group, done);
  complete(command);
  const auto ticket = ticket_to_wait(group, command, runtime_.self());
  if (!ticket) return pace(group, std::move(command), deadline, std::move(done));
  turns_.await(*ticket, deadline,
               [this, group, deadline, command = std::move(command),
                done = std::move(done)](const Result<void>& turn) mutable {
                 if (auto refused = turn ? refuse_changes(life_, membership_) : turn.error())
                   return done(std::move(*refused));
                 pace(group, std::move(command), deadline, std::move(done));
               });
}

std::optional<CommitTurns::Ticket> Writes::ticket_to_wait(raft::GroupId group,
                                                          const Command& command,
                                                          NodeNumber from) const {
  std::optional<CommitTurns::Ticket> ticket = turns_.ticket_of(command, from);
  if (!ticket || !turns_.has_line(*ticket)) return std::nullopt;
  const Replica* const here = replicas_.find(group);
  return here != nullptr && here->leads() ? std::move(ticket) : std::nullopt;
}

void Writes::pace(raft::GroupId group, Command&& command, Micros deadline,
                  Callback<Answer>&& done) {
  const Replica* const here = replicas_.find(group);
  const auto cost =
      here != nullptr && here->leads() ? pacer_.must_wait(*here, command) : std::nullopt;
  if (!cost) return propose(group, std::move(command), deadline, std::move(done));
  hold(group, std::move(command), *cost, deadline, std::move(done));
}

void Writes::hold(raft::GroupId group, Command&& command, WriteCost cost, Micros deadline,
                  Callback<Answer>&& done) {
  using Wait = WritePacer::Wait;
  const bool brief = command.session.client != 0 || is_step_of_commit(command);
  const Wait otherwise = command.blocks_thread ? Wait::kEvenIfFull : Wait::kUntilDeadline;
  pacer_.hold(group, cost, brief ? Wait::kBrief : otherwise, deadline,
              [this, group, deadline, command = std::move(command),
               done = std::move(done)](std::optional<Error> refused) mutable {
                if (!refused) refused = refuse_changes(life_, membership_);
                if (refused) return done(std::move(*refused));
                propose(group, std::move(command), deadline, std::move(done));
              });
}

void Writes::propose(raft::GroupId group, Command&& command, Micros deadline,
                     Callback<Answer>&& done) {
  Replica* r = replicas_.find(group);
  if (auto refused = levels_.admit(command, r)) return done(std::move(*refused));
  if (r == nullptr || !r->leads()) {
    if (command.session.client != 0) return relay(group, command, deadline, done);
    forwarder_.submit(group, std::move(command), deadline, std::move(done));
    return;
  }
  if (auto refused = refusal_at_leader(group, command)) return done(std::move(*refused));
  r->propose_entry(
      encode_entry(command), deadline,
      concluding(group, deadline, turns_.proposing(command, runtime_.self()), std::move(done)),
      is_plain_batch(command));
}

Replica::ProposeDone Writes::concluding(raft::GroupId group, Micros deadline,
                                        std::optional<CommitTurns::Ticket> ticket,
                                        Callback<Answer>&& done) {
  return [this, group, deadline, ticket = std::move(ticket),
          done = std::move(done)](ProposeResult&& result) {
    pacer_.answered();
    if (ticket) turns_.ended(*ticket, result);
    if (result.kind != ProposeResult::Kind::kAnswer)
      not_proposed(group, deadline, result, done);
    else if (result.command.empty())
      done(std::move(result.answer));
    else
      met_lock(group, deadline, std::move(result), done);
  };
}

std::optional<Result<Answer>> Writes::refusal_at_leader(raft::GroupId group,
                                                        const Command& command) {
  if (auto conflict = conflicts_.turn_away(group, command)) return std::move(*conflict);
  if (!storage_.wal().overloaded() || must_pass(command)) return std::nullopt;
  ++refused_.log;
  return overloaded("the log is behind");
}

void Writes::serve_peer(NodeNumber from, std::uint64_t id, const WriteRequest& write,
                        const Command& command, Micros deadline) {
  runtime_.cluster_clock().saw(write.after);
  const auto ticket = ticket_to_wait(write.group, command, from);
  if (!ticket) return pace_for_peer(from, id, write, command, deadline);
  turns_.await(*ticket, deadline, [this, from, id, write, deadline](const Result<void>& turn) {
    if (auto refused = turn ? refuse_changes(life_, membership_) : turn.error())
      return reply(from, id, Refusal{std::move(*refused), 0});
    pace_for_peer(from, id, write, decode_command(write.command).value(), deadline);
  });
}

void Writes::pace_for_peer(NodeNumber from, std::uint64_t id, const WriteRequest& write,
                           const Command& command, Micros deadline) {
  const Replica* const here = replicas_.find(write.group);
  const auto cost =
      here != nullptr && here->leads() ? pacer_.must_wait(*here, command) : std::nullopt;
  if (!cost) return propose_for_peer(from, id, write, command, deadline);
  pacer_.hold(write.group, *cost, WritePacer::Wait::kBrief, deadline,
              [this, from, id, write, deadline](std::optional<Error> refused) {
                if (!refused) refused = refuse_changes(life_, membership_);
                if (refused) return reply(from, id, Refusal{std::move(*refused), 0});
                propose_for_peer(from, id, write, decode_command(write.command).value(), deadline);
              });
}

void Writes::propose_for_peer(NodeNumber from, std::uint64_t id, const WriteRequest& write,
                              const Command& command, Micros deadline) {
  Replica* r = replicas_.find(write.group);
  if (r == nullptr || !r->leads())
    return reply(
        from, id,
        not_leading(r != nullptr ? node_of(r->core().leader()) : routes_.leader(write.group)));
  if (auto refused = levels_.admit(command, r))
    return reply(from, id, Refusal{std::move(*refused), 0});
  if (const auto refused = refusal_at_leader(write.group, command))
    return reply(from, id, *refused ? RpcReply(**refused) : Refusal{refused->error(), 0});
  r->propose(
      write.command, deadline,
      [this, from, id, group = write.group, is_joined = write.is_joined, arrived = runtime_.now(),
       ticket = turns_.proposing(command, from)](ProposeResult&& result) {
        pacer_.answered();
        if (ticket) turns_.ended(*ticket, result);
        const PhaseSpans spans = runtime_.trace().since(arrived);
        RpcReply answer{Refusal{}};
        switch (result.kind) {
          case ProposeResult::Kind::kAnswer:
            // Send the commit index now to a node that serves etcd, which must apply before it
            // answers. Others can wait for the next append or heartbeat, saving a message each way.
            if (Replica* const leader = links_.serves_etcd(from) ? replicas_.find(group) : nullptr)
              leader->announce_commit(from);
            if (is_joined) return answers_.add(from, {id, encode_answer(result.answer), spans});
            answer = std::move(result.answer);
            break;
          case ProposeResult::Kind::kNotProposed:
            answer = not_leading(result.leader == membership_.member() ? raft::kNobody
                                                                       : node_of(result.leader));
            break;
          case ProposeResult::Kind::kOverloaded:
            answer = Refusal{Error(Errc::kOverloaded, "too many writes are in flight"), 0};
            break;
          case ProposeResult::Kind::kUnknown:
            answer = Refusal{Error(Errc::kOutcomeUnknown, {}, Committed::kUnknown), 0};
            break;
        }
        reply(from, id, answer, &spans);
      });
}

void Writes::complete(Command& command) const {
  if (command.epoch == 0) command.epoch = routes_.epoch();
  if (command.idempotency_key.empty()) return;
  command.idempotency_window_ms =
      static_cast<std::uint32_t>(runtime_.options().idempotency_window.count());
  command.idempotency_keys_max = runtime_.options().idempotency_keys_max;
}

void Writes::not_proposed(raft::GroupId group, Micros deadline, const ProposeResult& result,
                          const Callback<Answer>& done) {
  if (result.kind == ProposeResult::Kind::kOverloaded) {
    ++refused_.proposals;
    done(overloaded("too many writes are in flight in this partition"));
    return;
  }
  auto again = decode_command(result.command);
  if (result.kind == ProposeResult::Kind::kUnknown) {
    if (again && again->session.client == 0 && is_repeatable(*again) && runtime_.now() < deadline &&
        !refuse_changes(life_, membership_))
      return forwarder_.submit(group, std::move(*again), deadline, done, /*maybe_done=*/true);
    ++failed_;
    done(router_.naming(
        group, Error(Errc::kOutcomeUnknown, "leadership was lost, or no quorum answered in time",
                     Committed::kUnknown)));
    return;
  }
  // The proposal can never take effect, so the command may be resent to the current leader.
  if (auto refused = refuse_changes(life_, membership_)) return done(std::move(*refused));
  if (runtime_.now() < deadline && again && again->session.client == 0)
    return forwarder_.submit(group, std::move(*again), deadline, done);
  ++failed_;
  done(router_.naming(group, no_leader()));  // a client with a session repeats the command itself
}

void Writes::met_lock(raft::GroupId group, Micros deadline, ProposeResult&& result,
                      const Callback<Answer>& done) {
  constexpr Micros kLastTryBefore = std::chrono::milliseconds{200};
  auto again = decode_command(result.command);
  if (!again || is_step_of_commit(*again)) return done(std::move(result.answer));
  if (again->session.client != 0 || runtime_.now() + kLastTryBefore >= deadline ||
      refuse_changes(life_, membership_))
    return done(told_to_client(std::move(result.answer)));
  forwarder_.submit(group, std::move(*again), deadline, done);
}

Result<Answer> Writes::told_to_client(Result<Answer> answer) const {
  const std::optional<Conflict> conflict = answer ? conflict_in(*answer) : std::nullopt;
  if (!conflict) return answer;
  return still_undecided(router_.name_of(conflict->decider));
}

void Writes::relay(raft::GroupId group, const Command& command, Micros deadline,
                   const Callback<Answer>& done) {
  const NodeNumber to = routes_.leader(group);
  const bool sent =
      to != raft::kNobody && to != runtime_.self() &&
      router_.send_write(
          to, group, encode_command(command), deadline,
          [this, done, decides = !command.decide.empty()](Result<Answer> answer, NodeNumber) {
            done(decides ? std::move(answer) : told_to_client(std::move(answer)));
          });
  if (sent) return;
  if (to != raft::kNobody) router_.redirected(group, to, raft::kNobody);
  Error nobody = router_.naming(group, no_leader());
  nobody.retry_after_ms = kRelayRetryMs;
  done(std::move(nobody));
}

void Writes::reply(NodeNumber to, std::uint64_t id, const RpcReply& answer,
                   const PhaseSpans* spans) {
  std::string body = encode_reply(answer, spans, 0, runtime_.cluster_clock().newest_revision());
  links_.send(to, net::Channel::kControl, net::PeerMessage(net::Reply{id, std::move(body)}));
}

void Writes::reply_joined(NodeNumber to, std::span<const JoinedAnswer> answers) {
  std::string body = encode_joined(answers, runtime_.cluster_clock().newest_revision());
  links_.send(to, net::Channel::kControl,
              net::PeerMessage(net::Reply{kJoinedAnswersId, std::move(body)}));
}

}  // namespace cairn::kv
