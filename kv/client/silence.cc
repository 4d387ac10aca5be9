// A node that owes answers and says nothing may be dead or only slow. So its calls go to another
// node as well, and the first answer counts.
#include <algorithm>
#include <utility>
#include <variant>

#include "kv/client/core.h"
#include "kv/command/requests/codec.h"

namespace cairn::kv::client {
namespace {

/// Says whether an answer is about the request, so that another attempt would fare no better.
bool settles_call(const door::Reply& reply) {
  const auto* const failure = std::get_if<door::Failure>(&reply.body);
  if (failure == nullptr) return true;
  const Error& error = failure->error;
  return !failure->session_unknown && !error.retryable() && error != Errc::kOutcomeUnknown &&
         error != Errc::kInternal && error != Errc::kIo && error != Errc::kCorrupt &&
         error != Errc::kUnauthenticated;
}

/// Says whether an attempt at a write has had no effect, while a later one still may.
bool is_unrecorded_refusal(const Call& call, const door::Reply& reply) {
  if (const auto* failure = std::get_if<door::Failure>(&reply.body))
    return failure->error.committed == Committed::kNo && !failure->session_unknown &&
           !(call.numbered && failure->error == Errc::kRevisionMismatch);
  const auto* const lock =
      call.general ? std::get_if<LockRequest>(&call.general->request) : nullptr;
  const auto* const coded = std::get_if<door::Coded>(&reply.body);
  if (lock == nullptr || coded == nullptr || lock->action != LockRequest::Action::kAcquire)
    return false;
  const Result<Reply> answer = reply_from(coded->bytes);
  const auto* const state = answer ? std::get_if<LockState>(&*answer) : nullptr;
  return state != nullptr && !state->granted;
}

/// Says whether the request may still be on its way to a node that counts as silent from
/// `silent_at` on. The node sends nothing until it has all of it, and a copy for another node would
/// share the client's link, so that both might arrive too late. The call keeps a fifth of its time
/// for another node, in case this one is dead.
bool may_be_uploading(const Call& call, Micros silent_at, Micros now) {
  constexpr std::size_t kSlowLinkBytesPerMs = 128;  // about 1 Mbit/s
  const std::chrono::milliseconds upload(call.sent_bytes / kSlowLinkBytesPerMs);
  return now < std::min<Micros>(silent_at + upload, call.deadline - call.timeout / 5);
}

}  // namespace

void Core::look_at_links(Micros moment) {
  std::vector<std::shared_ptr<Link>> links;
  for (const auto& door : routes_.doors())
    links.insert(links.end(), door->links.begin(), door->links.end());
  for (const auto& link : links) {
    if (!link->up()) {
      if (link->has_dialled_for(options_.dial_timeout)) link->lose("no hello in time");
    } else if (link->in_flight() > 0 && moment >= link->heard_at() + options_.stall_timeout) {
      // If its calls all wait, its silence says nothing yet.
      link->owes() ? handle_silence(*link, moment) : link->ping();
    }
  }
}

void Core::handle_silence(Link& link, Micros moment) {
  const bool is_dead = link.owes_ping();
  std::vector<CallPtr> calls = link.repeatable();
  const bool has_upload =
      std::erase_if(calls, [&](const CallPtr& call) {
        return !is_dead &&
               may_be_uploading(*call, link.heard_at() + options_.stall_timeout, moment);
      }) > 0;
  if (is_dead || routes_.find_alternative(link, moment)) {
    routes_.avoid(link, moment + options_.stall_timeout);
    link.set_suspect(true);
    for (const CallPtr& call : calls) {
      if (!is_dead && (call->is_tied_to_node() || call->was_refused)) continue;
      is_dead && call->waits() ? link.forget(*call) : link.set_aside(*call);
      judge_attempt(*call, kNodeFails);
      fate_unknown(call, "the node says nothing");
    }
  }
  // A ping would wait behind the upload, and a node that leaves it unanswered counts as dead.
  if (has_upload) return;
  // Only sending reveals a connection whose other end is gone, as after a reboot.
  const bool has_stayed = std::ranges::count(calls, &link, &Call::link) > 0;
  if (has_stayed && moment >= link.heard_at() + 2 * options_.stall_timeout) link.ping();
}

/// Only its newest attempt can refuse a write, because that may succeed where an older one did not.
bool Core::defers_refusal(const Link& link, Call& call, const door::Reply& reply) {
  if (&link == call.newest || !call.is_write()) return false;
  if (!settles_call(reply) || !is_unrecorded_refusal(call, reply)) return false;
  call.was_refused = true;
  return true;
}

void Core::answered_late(Link& link, CallPtr call, door::Reply reply) {
  if (call->is_write() && is_unrecorded_refusal(*call, reply)) --call->doubts;
  if (!settles_call(reply) || defers_refusal(link, *call, reply)) return;
  if (call->link != nullptr) {
    call->link->forget(*call);
    if (call->is_write()) ++call->doubts;
  }
  judge_attempt(*call, {Breaker::Sign::kNothing, Breaker::Sign::kWorks});
  call->sent_at = now() - options_.stall_timeout;  // The node has taken at least so long.
  answered(link, std::move(call), std::move(reply));
}

}  // namespace cairn::kv::client
