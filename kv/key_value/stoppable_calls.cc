#include "cairn/kv/stoppable_calls.h"

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include "kv/key_value/waiting.h"

namespace cairn::kv::detail {
namespace {

/// Gives the token to a request that its node can cancel, and says whether it is one.
bool pass_stop_on(Request& request, const std::stop_token& stop) {
  auto* const lock = std::get_if<LockRequest>(&request);
  if (lock != nullptr) lock->stop = stop;
  auto* const events = std::get_if<EventsRequest>(&request);
  if (events == nullptr) return lock != nullptr;
  events->stop = stop;
  if (events->take)
    events->take = [stop, take = std::move(events->take)](const EventBatch& batch) {
      return !stop.stop_requested() && take(batch);
    };
  return true;
}

/// The answer and the cancellation race for the callback.
struct StoppableRequest {
  [[nodiscard]] Callback<Reply> claim() {
    return is_claimed.exchange(true) ? nullptr : std::exchange(done, nullptr);
  }

  Callback<Reply> done;
  std::atomic<bool> is_claimed{false};
  std::optional<std::stop_callback<std::function<void()>>> on_stop;
};

void sleep_in_steps(KeyValue& kv, calls::Micros end, const std::stop_token& stop,
                    Callback<void> done) {
  if (stop.stop_requested()) return done(calls::cancelled());
  const calls::Micros left = end - kv.now();
  if (left <= calls::kTimerMax) return kv.async_sleep(left, std::move(done));
  kv.async_sleep(calls::kTimerMax,
                 [kv, end, stop, done = std::move(done)](const Result<void>& slept) mutable {
                   slept ? sleep_in_steps(kv, end, stop, std::move(done)) : done(slept);
                 });
}

}  // namespace

KeyValue stoppable(const KeyValue& kv, const std::stop_token& stop) {
  std::shared_ptr<Driver> driver = kv.driver()->stoppable(stop);
  return driver ? KeyValue(std::move(driver)) : kv;
}

bool needs_its_answer(const Request& request) {
  if (const auto* lock = std::get_if<LockRequest>(&request))
    return lock->action == LockRequest::Action::kAcquire && lock->idempotency_key.empty();
  if (const auto* lease = std::get_if<LeaseRequest>(&request))
    return lease->action == LeaseRequest::Action::kGrant && lease->idempotency_key.empty() &&
           lease->id == 0;
  return std::holds_alternative<BeginBackupRequest>(request);
}

void give_grant_back(KeyValue& kv, const Reply& reply) {
  if (const auto* lock = std::get_if<LockState>(&reply); lock != nullptr && lock->granted)
    kv.async_ask(
        LockRequest{
            .action = LockRequest::Action::kRelease, .name = lock->name, .token = lock->token},
        nullptr);
  if (const auto* lease = std::get_if<Lease>(&reply)) kv.async_revoke_lease(lease->id, nullptr);
  if (const auto* backup = std::get_if<BackupHandle>(&reply))
    kv.async_ask(
        BackupPieceRequest{.node = backup->node, .handle = backup->handle, .abandon = true},
        nullptr);
}

void request_or_stop(KeyValue kv, Request request, const std::stop_token& stop, Committed committed,
                     Callback<Reply> done) {
  const calls::Micros grace = pass_stop_on(request, stop) ? calls::kCancelGrace : calls::Micros{0};
  const auto call = std::make_shared<StoppableRequest>();
  call->done = std::move(done);
  call->on_stop.emplace(stop, [kv, weak = std::weak_ptr(call), grace, committed]() mutable {
    kv.async_sleep(grace, [weak, committed](const Result<void>& slept) {
      const auto open = slept ? weak.lock() : nullptr;
      if (const auto tell = open ? open->claim() : nullptr) tell(calls::cancelled(committed));
    });
  });
  auto answered = [kv, call, gives_back = needs_its_answer(request)](Result<Reply> reply) mutable {
    if (const auto tell = call->claim()) return tell(std::move(reply));
    if (reply && gives_back) give_grant_back(kv, *reply);
  };
  stoppable(kv, stop).async_request(std::move(request), std::move(answered));
}

void sleep_or_stop(KeyValue kv, std::chrono::microseconds time, const std::stop_token& stop,
                   Callback<void> done) {
  done = kv.cancellable(stop, Committed::kNo, std::move(done));
  if (!stop.stop_possible() || time <= calls::kTimerMax)
    return kv.async_sleep(time, std::move(done));
  const calls::Micros end = kv.now() + std::min<calls::Micros>(time, std::chrono::years{100});
  sleep_in_steps(kv, end, stop, std::move(done));
}

}  // namespace cairn::kv::detail
