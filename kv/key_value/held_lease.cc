// A lease that is granted by a request, and then renewed and revoked by a Renewer.
#include "cairn/kv/held_lease.h"

#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "cairn/kv/key_value.h"
#include "kv/key_value/renewer.h"
#include "kv/key_value/waiting.h"

namespace cairn::kv {

class HeldLease::State final : public calls::Renewer {
 public:
  State(const KeyValue& kv, const HeldLeaseOptions& options)
      : Renewer(kv, {"lease", Errc::kLeaseNotFound, options.ttl, options.timeout, options.on_lost}),
        granting_(calls::inner_of(kv)),
        grant_{.action = LeaseRequest::Action::kGrant, .ttl = options.ttl, .near = options.near},
        deadline_(driver().now() + timeout_) {}

  void begin(const HeldLeaseOptions& options, Callback<HeldLease> done) {
    if (options.timeout.over()) return done(calls::given_no_time());
    granted_ = std::move(done);
    watch_for_stop();
    ask(grant_);
  }

  [[nodiscard]] LeaseId id() const { return id_; }

 private:
  std::shared_ptr<State> shared() { return std::static_pointer_cast<State>(shared_from_this()); }

  void send_renewal(Timeout timeout, Callback<void> done) override {
    send(LeaseRequest{.action = LeaseRequest::Action::kKeepAlive, .id = id_, .timeout = timeout},
         std::move(done));
  }
  void send_release(Timeout timeout, Callback<void> done) override {
    send(LeaseRequest{.action = LeaseRequest::Action::kRevoke, .id = id_, .timeout = timeout},
         std::move(done));
  }

  void ask(LeaseRequest request) {
    request.timeout = calls::time_until(driver(), deadline_);
    granting_.async_ask(std::move(request),
                        [self = shared(), sent = driver().now()](const Result<Lease>& lease) {
                          self->answered(sent, lease);
                        });
  }

  void answered(calls::Micros sent, const Result<Lease>& lease) {
    std::unique_lock lock(mutex_);
    if (!lease && lease.error() == Errc::kLeaseNotFound && id_ != 0 && !driver_stops_) {
      id_ = 0;  // It has expired while its answer was on the way.
      lock.unlock();
      return ask(grant_);
    }
    if (lease) id_ = lease->id;
    const bool goes_on = lease && !driver_stops_;
    // Renew at once after a slow answer, which leaves too little of the ttl for the holder.
    if (goes_on && driver().now() - sent >= renewal_interval()) {
      lock.unlock();
      return ask({.action = LeaseRequest::Action::kKeepAlive, .id = id_});
    }
    const Callback<HeldLease> done = std::exchange(granted_, nullptr);
    if (goes_on) {
      begin_holding(sent);
      lock.unlock();
      return done(HeldLease(shared()));
    }
    if (StopHandle handle = std::move(stop_handle_); id_ != 0) drop_grant(std::move(handle));
    lock.unlock();
    done(lease ? stopping() : lease.error());
  }

  KeyValue granting_;  // Unlike renewals and the revocation, its requests end at a cancellation.
  const LeaseRequest grant_;
  const calls::Micros deadline_;
  // These change only before the lease is handed out.
  Callback<HeldLease> granted_;
  LeaseId id_ = 0;
};

HeldLease::HeldLease(std::shared_ptr<State> state) : state_(std::move(state)) {}

HeldLease::~HeldLease() {
  State::release_quietly(state_);
}

HeldLease& HeldLease::operator=(HeldLease&& other) noexcept {
  if (this != &other) {
    State::release_quietly(state_);
    state_ = std::move(other.state_);
  }
  return *this;
}

LeaseId HeldLease::id() const {
  return state_ ? state_->id() : 0;
}

bool HeldLease::held() const {
  return state_ && state_->held();
}

Result<void> HeldLease::revoke() {
  return State::release(state_);
}

void HeldLease::async_revoke(Callback<void> done) {
  State::async_release(state_, std::move(done));
}

Result<HeldLease> KeyValue::hold_lease(const HeldLeaseOptions& options) {
  return calls::wait_for<HeldLease>(*driver_, [&](Callback<HeldLease>&& done) {
    std::make_shared<HeldLease::State>(*this, options)->begin(options, std::move(done));
  });
}

void KeyValue::async_hold_lease(const HeldLeaseOptions& options, Callback<HeldLease> done) {
  const auto state = std::make_shared<HeldLease::State>(*this, options);
  state->mark_asynchronous();
  state->begin(options, calls::handed_over(driver_, std::move(done)));
}

}  // namespace cairn::kv
