// Clients that put keys of all partitions under one lease, or with a ttl, by puts and transactions.
// In the simulator's true time, no key may expire early or late. A revoke must answer only when all
// keys are gone, and a lease that was reported gone must accept no further key.
#include <algorithm>
#include <array>

#include "kv/sim/workloads/spanning.h"

namespace cairn::kv::sim {

namespace {

class SpanningLeaseWorkload final : public SpanningWorkload {
 public:
  explicit SpanningLeaseWorkload(Scene& scene)
      : SpanningWorkload(
            scene, "SPANNING-LEASE", "spanning-lease", kActors,
            {"spanning-lease-puts", "spanning-lease-revoked", "spanning-lease-not-found",
             "spanning-lease-keys-expired", "spanning-lease-ends-under-transactions"}) {}

  [[nodiscard]] Time aftermath() const override { return kLongest + std::chrono::seconds{10}; }

 private:
  using Action = LeaseRequest::Action;
  using Change = ClusterModel::Change;
  static constexpr std::size_t kActors = 3;
  static constexpr std::chrono::milliseconds kLongest{2'000};

  /// What clients know about the lifetime of a lease, or of a key with a ttl.
  struct Life {
    LeaseId id = 0;  // 0 for a key with its own ttl
    std::chrono::milliseconds ttl{0};
    Time promised{0};                  // the earliest time at which expiry is allowed
    std::optional<Time> renewed{};     // latest possible time of the last renewal, if known
    std::optional<Time> revoked{};     // the start of a revocation that may have happened
    std::optional<Span> known_gone{};  // the first call that showed the lease to be gone
  };
  using LifePtr = std::shared_ptr<Life>;

  void act(Actor& actor) override {
    LifePtr& own = own_.at(actor.number);
    const std::uint64_t what = actor.random.between(1, 100);
    if (!own || what <= 5) return grant(actor, own);
    // Some calls use a lease that is expiring about now, or has just been revoked.
    const bool late = chance(actor.random, 200);
    const std::size_t back = actor.random.next() % std::min<std::size_t>(granted_.size(), 6);
    const LifePtr life = late ? granted_[granted_.size() - 1 - back] : own;
    if (what <= 11) return ask(actor, life, Action::kRevoke);
    if (what <= 20) return ask(actor, life, Action::kInspect);
    if (what <= 26) return put(actor, nullptr);
    if (what <= 36) return put(actor, new_life(actor));
    if (what <= 70) return put(actor, life);
    ask(actor, life, Action::kKeepAlive);
  }

  LifePtr new_life(Actor& actor) {
    const auto ttl = std::chrono::floor<std::chrono::milliseconds>(
        chance(actor.random, 500) ? Time(kTtlMin) : between(actor.random, kTtlMin, kLongest));
    return std::make_shared<Life>(Life{0, ttl, world().now() + ttl, world().now()});
  }

  void grant(Actor& actor, LifePtr& own) {
    own = nullptr;
    const LifePtr life = new_life(actor);
    LeaseRequest request{.action = Action::kGrant, .ttl = life->ttl, .timeout = plan().timeout};
    if (chance(actor.random, 500)) request.near = pick_key(actor, area());
    const auto then = [this, &actor, &own, life](const Span& span, const Result<Lease>& result) {
      rest(actor);
      if (!result) return;
      life->id = result->id;
      life->renewed = span.end;
      own = granted_.emplace_back(life);
    };
    await(actor, "grant", area(), world().request(actor.at, request), then);
  }

  void ask(Actor& actor, const LifePtr& life, Action action) {
    const LeaseRequest request{.action = action, .id = life->id, .timeout = plan().timeout};
    const auto then = [this, &actor, life, action](const Span& span, const Result<Lease>& result) {
      answered(life, span, result);
      if (action == Action::kKeepAlive) kept_alive(*life, span, result);
      if (action == Action::kRevoke) revoked(life, span, result);
      if (action == Action::kInspect && result) inspected(*life, span, *result);
      if (life->known_gone && own_.at(actor.number) == life) own_.at(actor.number) = nullptr;
      rest(actor);
    };
    const char* const what = action == Action::kKeepAlive ? "keep-alive"
                             : action == Action::kRevoke  ? "revoke"
                                                          : "inspect";
    await(actor, what, area(), world().request(actor.at, request), then, {Errc::kLeaseNotFound});
  }

  /// Checks that a lease which was reported gone has lasted as promised, and never comes back.
  template <class T>
  void answered(const LifePtr& life, const Span& span, const Result<T>& result) {
    if (result && life->known_gone && life->known_gone->end < span.begin)
      fail(span, "finds the lease " + std::to_string(life->id) + ", which was gone for " +
                     life->known_gone->text());
    if (!refused_with(result, Errc::kLeaseNotFound)) return;
    reached("spanning-lease-not-found");
    if (!life->known_gone) life->known_gone = span;
    expect_of_cluster(
        span, [life, span](const ClusterModel&) { return check_not_early(*life, span.end); });
  }

  static std::string check_not_early(const Life& life, Time ended) {
    if (ended >= life.promised || (life.revoked && *life.revoked <= ended)) return {};
    return "the lease " + std::to_string(life.id) + " ended at " + in_ms(ended) +
           ", and was promised until " + in_ms(life.promised);
  }

  static void kept_alive(Life& life, const Span& span, const Result<Lease>& result) {
    if (!result && may_have_happened(result)) life.renewed.reset();
    if (!result) return;
    life.promised = std::max<Time>(life.promised, span.begin + life.ttl);
    if (life.renewed) life.renewed = span.end;
  }

  /// Returns the puts under the lease that nothing had replaced or removed by `time`.
  static std::vector<const Change*> puts_left(const ClusterModel& model, LeaseId lease, Time time) {
    std::vector<const Change*> left;
    for (const auto& [key, versions] : model.keys())
      for (std::size_t i = 0; i < versions.size(); ++i)
        if (const auto& item = versions[i].after; item && item->lease == lease)
          if (i + 1 == versions.size() || versions[i + 1].decided_at > time)
            left.push_back(&versions[i]);
    return left;
  }

  void revoked(const LifePtr& life, const Span& span, const Result<Lease>& result) {
    if (may_have_happened(result))
      life->revoked = std::min(life->revoked.value_or(span.begin), span.begin);
    if (!result) return;
    reached("spanning-lease-revoked");
    if (!life->known_gone) life->known_gone = span;
    expect_of_cluster(span, [id = life->id, span](const ClusterModel& model) {
      const std::vector<const Change*> left = puts_left(model, id, span.end);
      return left.empty() ? "" : "has left behind " + left.front()->text();
    });
  }

  /// Checks a lease's listed keys. Only a key that stayed throughout the call must be listed,
  /// because the partitions are read at different moments.
  void inspected(const Life& life, const Span& span, const Lease& seen) {
    if (seen.ttl != life.ttl || seen.remaining > seen.ttl) fail(span, "tells a wrong ttl");
    expect_of_cluster(span, [id = life.id, span, keys = seen.keys](const ClusterModel& model) {
      for (const Change* const put : puts_left(model, id, span.end))
        if (put->answered_at < span.begin && !std::ranges::contains(keys, put->key))
          return "does not list " + put->text();
      return std::string();
    });
  }

  /// Builds a put. Half of the keys are overwritten repeatedly; the others are left to expire.
  TxnOp new_put(Actor& actor, const LifePtr& life) {
    const std::string value = new_value();
    const bool alone = life && chance(actor.random, 500);
    TxnOp op = TxnOp::put(alone ? area().prefix + value : pick_key(actor, area()), value);
    lives_[value] = life;
    if (life) op.lease = life->id;
    if (life && life->id == 0) op.ttl = life->ttl;
    return op;
  }

  /// Puts keys with the lease or ttl of `life`, or permanent keys if `life` is null.
  void put(Actor& actor, const LifePtr& life) {
    const TxnOp first = new_put(actor, life);
    const auto then = [this, &actor, life, key = first.key](const Span& span, const auto& result) {
      if (life) answered(life, span, result);
      if (!result) return rest(actor);
      area().answered.emplace_back(span.end, result->revision);
      if (life && life->id != 0) {
        reached("spanning-lease-puts");
        worked(area());
      }
      if (!life || life->id != 0 || !chance(actor.random, 300)) return rest(actor);
      after(life->ttl, [this, &actor, key] { lock_while_it_ends(actor, key, 20); });
    };
    std::vector<Errc> refusals;
    if (first.lease != 0) refusals = {Errc::kLeaseNotFound};
    if (chance(actor.random, 500)) {
      Txn txn{.then = {first}, .timeout = plan().timeout};
      if (TxnOp second = new_put(actor, life); second.key != first.key)
        txn.then.push_back(std::move(second));
      txn.then.push_back(TxnOp::get(pick_key(actor, area())));
      return await(actor, "txn", area(), world().request(actor.at, txn), then, refusals);
    }
    const WriteOptions options{.timeout = plan().timeout, .lease = first.lease, .ttl = first.ttl};
    await(actor, "put", area(), world().put(actor.at, first.key, first.value, options), then,
          refusals);
  }

  /// Sends a series of transactions that depend on the key, so that its expiry meets a lock.
  void lock_while_it_ends(Actor& actor, const std::string& key, int times) {
    const std::string witness = area().prefix + "witness/" + std::to_string(times % 3);
    const std::string value = new_value();
    lives_[value] = nullptr;
    const Txn txn{.conditions = {Compare::absent(witness + "/never"), Compare::exists(key)},
                  .then = {TxnOp::put(witness, value)},
                  .timeout = plan().timeout};
    const auto then = [this, &actor, key, times](const Span&, const Result<TxnResult>& result) {
      if (result && !result->succeeded) reached("spanning-lease-ends-under-transactions");
      if (!result || !result->succeeded || times == 1) return rest(actor);
      lock_while_it_ends(actor, key, times - 1);
    };
    await(actor, "txn", area(), world().request(actor.at, txn), then);
  }

  // --- checks of key expiry. No client of this workload removes a key.

  void judge_cluster(const ClusterModel& model) override {
    for (const auto& [key, versions] : model.keys()) {
      for (std::size_t i = 0; i < versions.size(); ++i) {
        const std::optional<Item>& item = versions[i].after;
        if (!item) continue;
        const Life* const life = lives_.at(item->value).get();
        if (i + 1 == versions.size()) {
          if (life != nullptr) fail(versions[i].text() + " has never ended");
        } else if (const Change& next = versions[i + 1]; !next.after) {
          const std::string wrong = life != nullptr ? check_end(*life, versions[i], next)
                                                    : "its put gave it neither a lease nor a ttl";
          if (!wrong.empty()) fail(next.text() + ": " + wrong);
        }
      }
    }
  }

  /// Checks when a key expired. Expiry may wait for the lease's partition, and for a transaction in
  /// any partition. So in a run with faults, the bound counts from the end of the faults, and
  /// allows for a Prepare to time out.
  std::string check_end(const Life& life, const Change& put, const Change& end) {
    const Time ended = end.written_at;
    if (life.revoked && *life.revoked <= ended) return {};
    reached("spanning-lease-keys-expired");
    if (!end.expired) return "it does not say that it has expired";
    if (ended < life.promised) return check_not_early(life, ended);
    if (!life.renewed) return {};
    Time from = std::max(*life.renewed, put.written_at);
    if (!plan().calm) from = std::max(from, scene().healed_at.value_or(ended));
    Time latest{0};
    for (raft::GroupId group = 1; group <= plan().partitions; ++group)
      latest = std::max(latest, latest_end(group, from, life.ttl, ended));
    latest += std::chrono::seconds{plan().calm ? 1 : 6};
    return ended <= latest ? "" : "it ended at " + in_ms(ended) + ", after " + in_ms(latest);
  }

  std::array<LifePtr, kActors> own_;
  std::vector<LifePtr> granted_;
  std::map<std::string, LifePtr> lives_;  // by the value that was put
};

}  // namespace

std::unique_ptr<Workload> make_spanning_lease_workload(Scene& scene) {
  return std::make_unique<SpanningLeaseWorkload>(scene);
}

}  // namespace cairn::kv::sim
