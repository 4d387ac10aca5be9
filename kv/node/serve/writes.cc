#include "kv/node/serve/writes.h"

#include <utility>

#include "cairn/kv/error.h"
#include "kv/command/lease_command.h"
#include "kv/replica/errors.h"
#include "net/wire.h"

namespace cairn::kv {
namespace {

/// A relayed command has not waited for a leader here, so its client may soon try again.
constexpr std::uint32_t kRelayRetryMs = 20;

}  // namespace

Refusal not_leading(NodeNumber leader) {
  return {Error(Errc::kNoLeader, "the asked node does not lead the partition"), leader};
}

void Writes::submit(raft::GroupId group, Command&& command, Micros deadline,
                    Callback<Answer> done) {
  command.epoch = routes_.epoch();
  keep_answer(command);
  Replica* r = replicas_.find(group);
  if (auto refused = levels_.admit(command, r)) return done(std::move(*refused));
  if (r == nullptr || !r->leads()) {
    if (command.session.client != 0) return relay(group, command, deadline, done);
    forwarder_.submit(group, std::move(command), deadline, std::move(done));
    return;
  }
  if (storage_.wal().overloaded() && !is_lease_upkeep(command)) {
    ++refused_.log;
    done(overloaded("the log is behind"));
    return;
  }
  r->propose_entry(encode_entry(command), deadline,
                   [this, group, deadline, done = std::move(done)](ProposeResult result) {
                     if (result.kind == ProposeResult::Kind::kAnswer)
                       done(std::move(result.answer));
                     else
                       not_proposed(group, deadline, result, done);
                   });
}

void Writes::serve_peer(NodeNumber from, std::uint64_t id, const WriteRequest& write,
                        const Command& command, Micros deadline) {
  Replica* r = replicas_.find(write.group);
  if (r == nullptr || !r->leads())
    return reply(
        from, id,
        not_leading(r != nullptr ? node_of(r->core().leader()) : routes_.leader(write.group)));
  if (auto refused = levels_.admit(command, r))
    return reply(from, id, Refusal{std::move(*refused), 0});
  if (storage_.wal().overloaded() && !is_lease_upkeep(command)) {
    ++refused_.log;
    return reply(from, id, Refusal{Error(Errc::kOverloaded, "the log is behind"), 0});
  }
  r->propose(
      write.command, deadline, [this, from, id, arrived = runtime_.now()](ProposeResult result) {
        RpcReply answer{Refusal{}};
        switch (result.kind) {
          case ProposeResult::Kind::kAnswer:
            answer = std::move(result.answer);
            break;
          case ProposeResult::Kind::kNotProposed:
            answer = not_leading(result.leader == membership_.member() ? raft::kNobody
                                                                       : node_of(result.leader));
            break;
          case ProposeResult::Kind::kOverloaded:
            answer = Refusal{Error(Errc::kOverloaded, "too many writes are under way"), 0};
            break;
          case ProposeResult::Kind::kUnknown:
            answer = Refusal{Error(Errc::kOutcomeUnknown, {}, Committed::kUnknown), 0};
            break;
        }
        const PhaseSpans spans = runtime_.trace().since(arrived);
        reply(from, id, answer, &spans);
      });
}

void Writes::keep_answer(Command& command) const {
  if (command.idempotency_key.empty()) return;
  command.idempotency_window_ms =
      static_cast<std::uint32_t>(runtime_.options().idempotency_window.count());
  command.idempotency_keys_max = runtime_.options().idempotency_keys_max;
}

void Writes::not_proposed(raft::GroupId group, Micros deadline, const ProposeResult& result,
                          const Callback<Answer>& done) {
  if (result.kind == ProposeResult::Kind::kOverloaded) {
    ++refused_.proposals;
    done(overloaded("too many writes are under way in this partition"));
    return;
  }
  if (result.kind == ProposeResult::Kind::kUnknown) {
    done(Error(Errc::kOutcomeUnknown, "leadership was lost, or no quorum answered in time",
               Committed::kUnknown));
    return;
  }
  // It never takes effect as proposed, so it may be sent again, to whoever leads now.
  auto again = decode_command(result.command);
  if (auto refused = refuse_changes(life_, membership_))
    done(std::move(*refused));
  else if (deadline <= runtime_.now() || !again || again->session.client != 0)
    done(no_leader());  // a client with a session repeats the command itself
  else
    forwarder_.submit(group, std::move(*again), deadline, done);
}

void Writes::relay(raft::GroupId group, const Command& command, Micros deadline,
                   const Callback<Answer>& done) {
  const NodeNumber to = routes_.leader(group);
  const bool sent =
      to != raft::kNobody && to != runtime_.self() &&
      router_.send_write(to, group, encode_command(command), deadline,
                         [done](Result<Answer> answer, NodeNumber) { done(std::move(answer)); });
  if (sent) return;
  if (to != raft::kNobody) router_.redirected(group, to, raft::kNobody);
  Error nobody = no_leader();
  nobody.retry_after_ms = kRelayRetryMs;
  done(std::move(nobody));
}

void Writes::reply(NodeNumber to, std::uint64_t id, const RpcReply& answer,
                   const PhaseSpans* spans) {
  links_.send(to, net::Channel::kControl,
              net::PeerMessage(net::Reply{id, encode_reply(answer, spans)}));
}

}  // namespace cairn::kv
