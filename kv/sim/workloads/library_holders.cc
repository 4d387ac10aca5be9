// Programs that compete for one Lock, or keep a key alive by a HeldLease. For as long as held()
// says so, nobody else has the lock, its fence passes, and the lease keeps its key. A holder is
// told once of its loss, and never after it has let go. Every lease ends in the end. Without
// faults, nothing is lost, and a call that has failed leaves no lock behind.
#include "kv/sim/workloads/library.h"

namespace cairn::kv::sim {
namespace {

class LibraryHolderWorkload final : public LibraryWorkload {
 public:
  explicit LibraryHolderWorkload(Scene& scene)
      : LibraryWorkload(scene, "LIBRARY-HOLDER", "library-holder", 4,
                        {"library-locks", "library-leases", "library-locks-refused",
                         "library-renewed", "library-lost"}) {}

  [[nodiscard]] Time aftermath() const override { return kLongestTtl + std::chrono::seconds{10}; }

 private:
  static constexpr std::chrono::milliseconds kLongestTtl{1'500};

  /// A lock or a lease, from the call that asks for it.
  struct Tenure {
    OpenCallPtr call;
    std::string value;
    std::chrono::milliseconds ttl{0};
    Time length{0};   // for which the program wants it
    Time held_at{0};  // when held() was last seen
    Lock lock;
    HeldLease lease;
    bool is_over = false;  // It was reported lost, or let go.

    [[nodiscard]] bool held() const { return lock.held() || lease.held(); }
  };

  [[nodiscard]] std::string lock_name() { return area().prefix + "lock"; }
  /// A renewal waits while its lock or its node's replica moves.
  [[nodiscard]] bool is_undisturbed() const { return plan().calm && !plan().reshards(); }

  void use_library(Actor& actor) override {
    Tenure& tenure = tenures_.emplace_back();
    tenure.value = new_value();
    tenure.ttl =
        std::chrono::floor<std::chrono::milliseconds>(between(actor.random, kTtlMin, kLongestTtl));
    tenure.length =
        between(actor.random, Time(0), chance(actor.random, 500) ? 3 * tenure.ttl : tenure.ttl / 5);
    actor.number == 0 ? hold_lease(actor, tenure) : acquire(actor, tenure);
  }

  std::function<void(const Error&)> on_lost(Tenure& tenure) {
    return [this, &tenure](const Error& why) {
      reached("library-lost");
      note_callback(*tenure.call);
      if (std::exchange(tenure.is_over, true) || tenure.held() || is_undisturbed())
        fail(tenure.call->span,
             "is wrongly told at " + in_ms(world().now()) + ": " + why.message());
    };
  }

  void hold_lease(Actor& actor, Tenure& tenure) {
    tenure.call = open_call(actor, "hold_lease");
    const auto then = [this, &actor, &tenure](const Span&, Result<HeldLease>& lease) {
      if (!lease) return rest(actor);
      reached("library-leases");
      tenure.lease = std::move(*lease);
      work(actor, tenure);
    };
    store(actor).async_hold_lease(
        {.ttl = tenure.ttl, .on_lost = on_lost(tenure), .timeout = plan().timeout},
        cancellable<HeldLease>(actor, tenure.call, Committed::kUnknown, then));
  }

  void acquire(Actor& actor, Tenure& tenure) {
    tenure.call = open_call(actor, "lock", {Errc::kLockHeld});
    const std::chrono::milliseconds wait(chance(actor.random, 300) ? 0 : 2'000);
    const LockOptions options{
        tenure.ttl,    wait, tenure.value, on_lost(tenure), maybe_cancel(actor, tenure.call),
        plan().timeout};
    const auto then = [this, &actor, &tenure, wait](const Span& span, Result<Lock>& lock) {
      if (span.end > span.begin + wait + plan().timeout + std::chrono::milliseconds{100})
        fail(span, "has outlasted its wait and its timeout");
      if (refused_with(lock, Errc::kLockHeld)) reached("library-locks-refused");
      if (!lock) return is_undisturbed() ? expect_no_claim(actor, tenure) : rest(actor);
      tenure.lock = std::move(*lock);
      if (tenure.held()) granted(span, tenure);
      work(actor, tenure);
    };
    store(actor).async_lock(lock_name(), options, ending<Lock>(tenure.call, then));
  }

  void granted(const Span& span, const Tenure& tenure) {
    reached("library-locks");
    worked(area());
    const Tenure* const last = std::exchange(last_holder_, &tenure);
    if (last != nullptr && last->held())
      fail(span, "is granted while " + last->call->span.text() + " holds the lock");
    if (last != nullptr && last->lock.token() >= tenure.lock.token())
      fail(span, "has no higher token than " + last->call->span.text());
  }

  void expect_no_claim(Actor& actor, const Tenure& tenure) {
    const auto then = [this, &actor, &tenure](const Span&, const Result<LockState>& lock) {
      if (lock && lock->held && lock->value == tenure.value)
        fail(tenure.call->span, "has failed, and keeps the lock");
      rest(actor);
    };
    after(kTtlMin / 2, [this, &actor, then] {
      store(actor).async_inspect_lock(lock_name(),
                                      ending<LockState>(open_call(actor, "inspect"), then));
    });
  }

  /// Puts a key under the lease or behind the fence, again and again.
  void work(Actor& actor, Tenure& tenure) {
    const Time age = world().now() - tenure.call->span.end;
    if (!tenure.held()) {
      // The timer that reports the loss may be due at this very moment.
      return after(Time(1), [this, &actor, &tenure] { let_go(actor, tenure); });
    }
    if (age >= tenure.length) return let_go(actor, tenure);
    tenure.held_at = world().now();
    if (age > tenure.ttl) reached("library-renewed");
    WriteOptions options{.timeout = plan().timeout, .lease = tenure.lease.id()};
    if (options.lease == 0) options.fence = tenure.lock.fence();
    const Errc too_late = options.fence ? Errc::kStaleToken : Errc::kLeaseNotFound;
    const auto then = [this, &actor, &tenure, too_late](const Span& span, const auto& put) {
      if (refused_with(put, too_late) && tenure.held())
        fail(span, put.error().message() + ", although it is held");
      after(2 * plan().think, [this, &actor, &tenure] { work(actor, tenure); });
    };
    // The key must end with its lease, also after an update or a put with `keep_ttl`.
    if (options.lease != 0 && chance(actor.random, 250)) {
      const auto rewrite = [this](const Item* was) {
        return was != nullptr ? std::optional(new_value()) : std::nullopt;
      };
      const OpenCallPtr call = open_call(actor, "update", {too_late, Errc::kTxnConflict});
      return store(actor).async_update(area().prefix + tenure.value, rewrite,
                                       {.timeout = plan().timeout},
                                       ending<UpdateResult>(call, then));
    }
    options.keep_ttl = options.lease != 0 && chance(actor.random, 300);
    store(actor).async_put(area().prefix + tenure.value, new_value(), options,
                           ending<PutResult>(open_call(actor, "put", {too_late}), then));
  }

  void let_go(Actor& actor, Tenure& tenure) {
    const bool was_held = tenure.held();
    if (!was_held && !tenure.is_over) fail(tenure.call->span, "was not told of its loss");
    const bool is_lease = tenure.lease.id() != 0;
    const Errc lost = is_lease ? Errc::kLeaseNotFound : Errc::kLockLost;
    const auto then = [this, &actor, was_held, lost](const Span& span, const Result<void>& result) {
      if (refused_with(result, lost) == was_held) fail(span, "disagrees with held()");
      rest(actor);
    };
    const auto done = ending<void>(open_call(actor, is_lease ? "revoke" : "release", {lost}), then);
    is_lease ? tenure.lease.async_revoke(done) : tenure.lock.async_release(done);
    tenure.is_over = true;
  }

  void judge_cluster(const ClusterModel& model) override {
    for (const Tenure& tenure : tenures_) {
      const auto versions = model.keys().find(area().prefix + tenure.value);
      if (tenure.lease.id() == 0 || versions == model.keys().end()) continue;
      const ClusterModel::Change& last = versions->second.back();
      if (last.after)
        fail(tenure.call->span, "has left behind " + last.text());
      else if (last.written_at < tenure.held_at)
        fail(tenure.call->span, "was held at " + in_ms(tenure.held_at) + ", after " + last.text());
    }
  }

  std::deque<Tenure> tenures_;
  const Tenure* last_holder_ = nullptr;
};

}  // namespace

std::unique_ptr<Workload> make_library_holder_workload(Scene& scene) {
  return std::make_unique<LibraryHolderWorkload>(scene);
}

}  // namespace cairn::kv::sim
