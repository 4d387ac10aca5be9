#include "kv/client/requests.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "kv/command/request_codec.h"
#include "kv/host/system_random.h"

namespace cairn::kv::client {
namespace {

/// A longer wait for events is cut to this, and one for a lock is refused by the node.
constexpr std::chrono::milliseconds kLongestWait = std::chrono::hours{24};

Effect effect_under(const std::string& idempotency_key) {
  return idempotency_key.empty() ? Effect::kEachTime : Effect::kOnce;
}

Effect effect_of(const Request& request) {
  if (!may_write(request)) return Effect::kNone;
  if (const auto* txn = std::get_if<Txn>(&request)) return effect_under(txn->idempotency_key);
  if (!std::holds_alternative<LeaseRequest>(request) &&
      !std::holds_alternative<LockRequest>(request))
    return Effect::kEachTime;
  // A repeat renews or ends the same lease or lock again. A second grant of a lease is one that
  // nobody knows, so it has no keys and expires.
  return Effect::kOnce;
}

/// Once a transaction is encoded, only its first key is needed, to find its partition. The rest is
/// freed now, while the next call can still find that memory in the processor's cache.
void keep_first_member(Txn& txn) {
  if (txn.conditions.empty()) {
    txn.then.resize(std::min<std::size_t>(txn.then.size(), 1));
    return;
  }
  txn.conditions.resize(1);
  txn.then = std::vector<TxnOp>();
  txn.otherwise = std::vector<TxnOp>();
}

}  // namespace

CallPtr write_call(Command command, const WriteOptions& options) {
  auto call = std::make_shared<Call>();
  for (const Operation& op : command.operations) call->bytes += op.key.size() + op.value.size();
  call->asked = options.timeout;
  call->effect = effect_under(command.idempotency_key);
  call->request.explain = options.explain;
  call->request.body = std::move(command);
  return call;
}

CallPtr remove_prefix_call(std::string prefix, RemovePrefixOptions options) {
  auto call = std::make_shared<Call>();
  call->bytes = prefix.size();
  call->asked = options.timeout;
  call->effect = effect_under(options.idempotency_key);
  call->request.explain = options.explain;
  call->request.body = door::RemovePrefix{std::move(prefix), std::move(options)};
  return call;
}

CallPtr get_call(std::string key, ReadOptions options) {
  auto call = std::make_shared<Call>();
  call->bytes = key.size();
  call->asked = options.timeout;
  call->request.explain = options.explain;
  call->request.body = door::Get{std::move(key), std::move(options)};
  return call;
}

CallPtr scan_call(ScanOptions options) {
  auto call = std::make_shared<Call>();
  call->asked = options.read.timeout;
  call->request.explain = options.read.explain;
  call->request.body = std::move(options);
  return call;
}

CallPtr request_call(Request request) {
  auto call = std::make_shared<Call>();
  call->general = std::make_unique<GeneralRequest>();
  if (auto* lock = std::get_if<LockRequest>(&request)) {
    call->general->stop = lock->stop;
    // Under a key, a repeat keeps its place in the queue or learns of its grant.
    if (lock->action == LockRequest::Action::kAcquire && lock->idempotency_key.empty())
      lock->idempotency_key = std::to_string(system_random()) + std::to_string(system_random());
  } else if (const auto* events = std::get_if<EventsRequest>(&request)) {
    call->general->stop = events->stop;
  }
  call->general->protocol = first_protocol_of(request);
  call->asked = timeout_of(request);
  call->effect = effect_of(request);
  call->wait = std::clamp(wait_of(request), {}, kLongestWait);
  if (std::holds_alternative<LockRequest>(request) && wait_of(request) > kLongestWait)
    call->wait = {};
  call->bytes =
      call->request.body.emplace<door::Coded>(door::Coded{request_bytes(request)}).bytes.size();
  if (auto* txn = std::get_if<Txn>(&request)) keep_first_member(*txn);
  call->general->request = std::move(request);
  return call;
}

Micros shorten_wait(Call& call, Micros passed) {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(call.wait - passed);
  if (call.wait.count() == 0 || left == call.wait) return call.wait;
  const auto wait = std::max(left, std::chrono::milliseconds{0});
  Request& request = call.general->request;
  if (auto* lock = std::get_if<LockRequest>(&request)) lock->wait = wait;
  if (auto* events = std::get_if<EventsRequest>(&request)) events->wait = wait;
  std::get<door::Coded>(call.request.body).bytes = request_bytes(request);
  return wait;
}

}  // namespace cairn::kv::client
