#include "kv/client/numbering.h"

#include <algorithm>
#include <utility>

namespace cairn::kv::client {
namespace {

// From the oldest call not ended to the newest number: below the answers that an engine keeps of a
// session, so that one slow call never makes it refuse the others.
constexpr std::size_t kWindow = 1000;

}  // namespace

void Numbering::submit(const CallPtr& call, SessionScope scope) {
  call->scope = scope;
  Session& session = sessions_[scope];
  // One patient call at the front must not keep the values of all that have ended behind it.
  session.swept_to = std::min(session.swept_to, session.waiting.size());
  if (session.waiting.size() > 2 * session.swept_to) {
    std::erase_if(session.waiting, [](const CallPtr& one) { return one->ended; });
    session.swept_to = session.waiting.size();
  }
  session.waiting.push_back(call);
  go_on(scope);
}

void Numbering::go_on(SessionScope scope) {
  Session& session = sessions_[scope];
  while (!session.waiting.empty() && session.waiting.front()->ended) session.waiting.pop_front();
  if (session.waiting.empty()) return;
  if (!session.open) {
    if (std::exchange(session.opening, true)) return;
    if (session.client == 0) session.client = std::max<std::uint64_t>(host_.random(), 1);
    host_.open_session(scope, session.client,
                       std::ranges::max(session.waiting, {}, &Call::timeout)->timeout);
    return;
  }
  while (!session.waiting.empty() && session.not_ended.size() < kWindow) {
    const CallPtr call = std::move(session.waiting.front());
    session.waiting.pop_front();
    if (call->ended) continue;
    call->numbered = true;
    call->session = session.client;
    call->sequence = session.base + session.not_ended.size();
    session.not_ended.push_back(true);
    host_.numbered(call);
  }
}

void Numbering::opened(SessionScope scope, std::uint64_t client,
                       const Result<door::Opened>& result) {
  Session& session = sessions_[scope];
  if (session.client != client || !session.opening) return;
  session.opening = false;
  if (result) {
    session.open = true;
    return go_on(scope);
  }
  // The opening has run out of time, but calls that came after it have some left.
  if (result.error() == Errc::kTimeout || result.error() == Errc::kNoLeader) return go_on(scope);
  for (const CallPtr& call : std::exchange(session.waiting, {}))
    if (!call->ended) host_.refused(call, result.error());
}

bool Numbering::has_only_cancelled(SessionScope scope) {
  return std::ranges::all_of(sessions_[scope].waiting, &Call::cancelled);
}

void Numbering::forget_replaced() {
  for (auto at = sessions_.begin(); at != sessions_.end();) {
    const auto next = std::next(at);
    const Session& session = at->second;
    if (next != sessions_.end() && next->first.partition == at->first.partition &&
        session.not_ended.empty() && session.waiting.empty())
      sessions_.erase(at);
    at = next;
  }
}

bool Numbering::stamp(Call& call) {
  const Session& session = sessions_[call.scope];
  if (call.session != session.client || !session.open) return false;
  *call.stamp() = {call.session, call.sequence, session.base - 1};
  return true;
}

void Numbering::lost(const Call& call) {
  Session& session = sessions_[call.scope];
  if (call.session != session.client || !session.open) return;  // known already
  session.client = 0;
  session.open = false;
  session.base = 1;
  session.not_ended.clear();
}

void Numbering::release(Call& call) {
  if (!std::exchange(call.numbered, false)) return;
  Session& session = sessions_[call.scope];
  if (call.session != session.client || !session.open) return;
  session.not_ended[call.sequence - session.base] = false;
  while (!session.not_ended.empty() && !session.not_ended.front()) {
    session.not_ended.pop_front();
    ++session.base;
  }
  go_on(call.scope);
}

}  // namespace cairn::kv::client
