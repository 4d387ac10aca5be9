#include "kv/client/requests.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "kv/command/requests/codec.h"
#include "wal/port/system.h"

namespace cairn::kv::client {
namespace {

/// The longest wait. A longer wait for events is clamped; the node refuses a longer one for a lock.
constexpr std::chrono::milliseconds kLongestWait = std::chrono::hours{24};

Effect effect_under(const std::string& idempotency_key) {
  return idempotency_key.empty() ? Effect::kEachTime : Effect::kOnce;
}

/// Once a transaction is encoded, only its first key is needed, to find its partition. The rest is
/// freed now, while the next call can still find that memory in the processor's cache.
void keep_first_member(Txn& txn) {
  txn.result = std::string();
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
  call->min_revision = options.min_revision;
  call->request.body = std::move(command);
  return call;
}

CallPtr remove_prefix_call(std::string prefix, RemovePrefixOptions options) {
  auto call = std::make_shared<Call>();
  call->bytes = prefix.size() + options.start.size() + options.end.size();
  call->asked = options.timeout;
  call->effect = effect_under(options.idempotency_key);
  call->request.explain = options.explain;
  call->min_revision = options.min_revision;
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
  if (const std::stop_token* stop = stop_token_of(request)) call->stop = *stop;
  // Give the request an idempotency key, so that a repeat keeps its place in the queue or learns of
  // its grant.
  if (auto* lock = std::get_if<LockRequest>(&request);
      lock && lock->action == LockRequest::Action::kAcquire && lock->idempotency_key.empty())
    lock->idempotency_key =
        std::to_string(port::system_random()) + std::to_string(port::system_random());
  if (const RoutingKey to = routing_key_of(request); to.kind == RoutingKey::Kind::kNode)
    call->general->node = to.id;
  call->asked = timeout_of(request);
  call->general->is_job = job_timeout_of(request).count() > 0;
  call->effect = effect_of(request);
  call->wait = std::clamp(wait_of(request), {}, kLongestWait);
  if (std::holds_alternative<LockRequest>(request) && wait_of(request) > kLongestWait)
    call->wait = {};
  if (call->general->is_job && call->asked.or_else({}).count() == 0)
    call->wait = job_timeout_of(request);
  call->bytes =
      call->request.body.emplace<door::Coded>(door::Coded{encode_tagged(request)}).bytes.size();
  if (auto* txn = std::get_if<Txn>(&request)) {
    call->min_revision = txn->min_revision;
    keep_first_member(*txn);
  }
  call->general->request = std::move(request);
  return call;
}

Micros shorten_wait(Call& call, Micros passed) {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(call.wait - passed);
  if (call.wait.count() == 0 || left == call.wait) return call.wait;
  // Without a wait, a retry would leave the place of an earlier attempt in a lock's queue.
  const auto wait = std::max(left, std::chrono::milliseconds{1});
  set_wait(call.general->request, wait);
  std::get<door::Coded>(call.request.body).bytes = encode_tagged(call.general->request);
  return wait;
}

}  // namespace cairn::kv::client
