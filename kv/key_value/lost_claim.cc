#include "kv/key_value/lost_claim.h"

#include <chrono>
#include <functional>
#include <utility>

#include "kv/key_value/waiting.h"

namespace cairn::kv::calls {
namespace {

class LostClaim : public std::enable_shared_from_this<LostClaim> {
 public:
  LostClaim(const KeyValue& kv, LockRequest acquisition, std::shared_ptr<void> stop_handle)
      : kv_(kv), acquisition_(std::move(acquisition)), stop_handle_(std::move(stop_handle)) {}

  /// A read could overtake the claim. So a renewal with nobody's token passes the log first.
  void begin() {
    ask({.action = Action::kRenew, .name = acquisition_.name, .token = 1}, &LostClaim::inspect);
  }

 private:
  using Action = LockRequest::Action;
  using Step = void (LostClaim::*)(const LockState&);

  void inspect(const LockState& /*unused*/) {
    ask({.action = Action::kInspect, .name = acquisition_.name}, &LostClaim::repeat);
  }

  /// Only a repeat tells whose the lock is. Its brief wait takes a place in the queue over, and
  /// leaves it.
  void repeat(const LockState& lock) {
    const bool may_hold = lock.value == acquisition_.value && lock.ttl == acquisition_.ttl;
    if (!lock.held || (!may_hold && lock.waiting == 0)) return;
    acquisition_.wait = std::chrono::milliseconds{1};
    ask(acquisition_, &LostClaim::release);
  }

  void release(const LockState& lock) {
    if (lock.granted)
      ask({.action = Action::kRelease, .name = acquisition_.name, .token = lock.token}, nullptr);
  }

  void ask(LockRequest request, Step next) {
    kv_.async_ask(std::move(request),
                  [self = shared_from_this(), next](const Result<LockState>& lock) {
                    if (!lock && lock.error() != Errc::kLockLost)
                      return self->begin_again(lock.error());
                    if (next != nullptr) std::invoke(next, *self, lock ? *lock : LockState());
                  });
  }

  void begin_again(const Error& error) {
    if (!is_transient(error) || kv_.now() >= give_up_at_) return;
    kv_.async_sleep(kTimerMax, [self = shared_from_this()](const Result<void>& slept) {
      if (slept) self->begin();
    });
  }

  KeyValue kv_;
  LockRequest acquisition_;
  const std::shared_ptr<void> stop_handle_;
  const Micros give_up_at_ = kv_.now() + std::chrono::minutes{1};
};

}  // namespace

void withdraw_lost_claim(const KeyValue& kv, LockRequest acquisition,
                         std::shared_ptr<void> stop_handle) {
  std::make_shared<LostClaim>(kv, std::move(acquisition), std::move(stop_handle))->begin();
}

}  // namespace cairn::kv::calls
