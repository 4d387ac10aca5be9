// Clients that grant, renew, abandon and revoke leases, and put keys with a lease or their own ttl.
// The oracle uses the simulator's true time, which no node knows. Nothing may expire before the
// promised time (hazards K3, K4 and K5), everything must expire within the stated bound after that
// time (K6), and a key expires only with the lease of its last put (K7).
#include <algorithm>
#include <array>
#include <set>

#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

namespace {

class LeaseWorkload final : public Workload {
 public:
  explicit LeaseWorkload(Scene& scene)
      : Workload(
            scene, "LEASE", "lease", kActors,
            {"ttl-lease-granted", "ttl-lease-kept-alive", "ttl-lease-revoked",
             "ttl-lease-not-found", "ttl-lease-inspected", "ttl-keys-expired", "ttl-keys-kept-long",
             "ttl-keys-moved", "ttl-own-life-expired", "ttl-lateness-judged"}) {}

  [[nodiscard]] Time aftermath() const override { return kLongest + std::chrono::seconds{6}; }

 private:
  using Action = LeaseRequest::Action;
  static constexpr std::size_t kActors = 3;
  static constexpr std::chrono::milliseconds kLongest{3'000};

  /// What clients know about the lifetime of a lease, or of a key with a ttl.
  struct Life {
    KeyArea* area = nullptr;
    LeaseId id = 0;  // 0 for a key with its own ttl
    Time ttl{0};
    Time began{0};
    Time promised{0};                  // the earliest time at which expiry is allowed
    std::optional<Time> renewed{};     // latest possible time of the last renewal, if known
    std::optional<Time> revoked{};     // the start of a revocation that may have happened
    std::optional<Span> known_gone{};  // the first call that showed the lease to be gone
  };
  using LifePtr = std::shared_ptr<Life>;

  void act(Actor& actor) override {
    LifePtr& own = own_.at(actor.number);
    const std::uint64_t what = actor.random.between(1, 100);
    if (!own || what <= 2) {
      if (own) abandoned_.push_back(own);
      return grant(actor, own);
    }
    // Some calls use a lease that is expiring about now.
    const bool late = !abandoned_.empty() && chance(actor.random, 100);
    const std::size_t back =
        actor.random.between(1, std::clamp<std::size_t>(abandoned_.size(), 1, 4));
    const LifePtr life = late ? abandoned_[abandoned_.size() - back] : own;
    if (what <= 4) return ask(actor, life, Action::kRevoke);
    if (what <= 20) return ask(actor, life, Action::kInspect);
    if (what <= 28) return put(actor, *life->area, nullptr);
    if (what <= 36) return put(actor, *life->area, new_life(actor, *life->area));
    if (what <= 50) return put(actor, *life->area, life);
    if (what <= 95) return ask(actor, life, Action::kKeepAlive);
    // Renew at the last moment, or just too late.
    after(between(actor.random, life->ttl * 3 / 4, life->ttl * 3 / 2),
          [this, &actor, life] { ask(actor, life, Action::kKeepAlive); });
  }

  LifePtr new_life(Actor& actor, KeyArea& area) {
    const Time ttl = std::chrono::floor<std::chrono::milliseconds>(
        chance(actor.random, 500) ? Time(kTtlMin) : between(actor.random, kTtlMin, kLongest));
    return std::make_shared<Life>(Life{&area, 0, ttl, world().now(), world().now() + ttl});
  }

  static std::chrono::milliseconds ttl_of(const Life& life) {
    return std::chrono::floor<std::chrono::milliseconds>(life.ttl);
  }

  void grant(Actor& actor, LifePtr& own) {
    own = nullptr;
    const LifePtr life = new_life(actor, pick_area(actor));
    const LeaseRequest request{.action = Action::kGrant,
                               .ttl = ttl_of(*life),
                               .near = life->area->prefix,
                               .timeout = plan().timeout};
    const auto then = [this, &actor, &own, life](const Span& span, const Result<Lease>& result) {
      rest(actor);
      if (!result) return;
      reached("ttl-lease-granted");
      if (!ids_.insert(result->id).second || result->id == 0) fail(span, "got an id that is used");
      life->id = result->id;
      life->renewed = span.end;
      own = life;
    };
    await(actor, "grant", *life->area, world().request(actor.at, request), then);
  }

  void ask(Actor& actor, const LifePtr& life, Action action) {
    const LeaseRequest request{.action = action, .id = life->id, .timeout = plan().timeout};
    const auto then = [this, &actor, life, action](const Span& span, const Result<Lease>& result) {
      answered(life, span, result);
      if (action == Action::kKeepAlive) kept_alive(*life, span, result);
      if (action == Action::kRevoke) revoked(life, span, result);
      if (action == Action::kInspect && result) inspected(life, span, *result);
      if (life->known_gone && own_.at(actor.number) == life) own_.at(actor.number) = nullptr;
      rest(actor);
    };
    const char* const what = action == Action::kKeepAlive ? "keep-alive"
                             : action == Action::kRevoke  ? "revoke"
                                                          : "inspect";
    await(actor, what, *life->area, world().request(actor.at, request), then,
          {Errc::kLeaseNotFound});
  }

  /// Checks that a lease which was reported gone has lasted as promised, and never comes back.
  template <class T>
  void answered(const LifePtr& life, const Span& span, const Result<T>& result) {
    if (result && life->known_gone && life->known_gone->end < span.begin)
      fail(span, "finds a lease that call " + std::to_string(life->known_gone->call) + " saw gone");
    if (!refused_with(result, Errc::kLeaseNotFound)) return;
    reached("ttl-lease-not-found");
    if (!life->known_gone) life->known_gone = span;
    expect(span, [this, life, span](const Model&) { return check_not_early(*life, span.end); });
  }

  [[nodiscard]] std::string check_not_early(const Life& life, Time ended) const {
    if (ended >= life.promised || (life.revoked && *life.revoked <= ended)) return {};
    if (may_have_aged(life.promised - life.ttl, ended)) return {};
    return "it ended at " + in_ms(ended) + ", and was promised until " + in_ms(life.promised);
  }

  void kept_alive(Life& life, const Span& span, const Result<Lease>& result) {
    if (!result && may_have_happened(result)) life.renewed.reset();
    if (!result) return;
    reached("ttl-lease-kept-alive");
    worked(*life.area);
    life.promised = std::max(life.promised, span.begin + life.ttl);
    if (life.renewed) life.renewed = span.end;
  }

  void revoked(const LifePtr& life, const Span& span, const Result<Lease>& result) {
    if (may_have_happened(result))
      life->revoked = std::min(life->revoked.value_or(span.begin), span.begin);
    if (!result) return;
    reached("ttl-lease-revoked");
    if (!life->known_gone) life->known_gone = span;
    expect(span, [life, span](const Model& model) {
      return keys_of(*life, model, span.commit_at_end).empty() ? "" : "has left keys behind";
    });
  }

  void inspected(const LifePtr& life, const Span& span, const Lease& seen) {
    reached("ttl-lease-inspected");
    if (seen.ttl != life->ttl || seen.remaining > seen.ttl) fail(span, "tells a wrong ttl");
    expect(span, [life, span, keys = seen.keys](const Model& model) {
      return check_some_moment(span, [&](raft::Index index) {
        return keys == keys_of(*life, model, index) ? "" : "the lease has other keys";
      });
    });
  }

  static std::vector<std::string> keys_of(const Life& life, const Model& model, raft::Index index) {
    std::vector<std::string> keys;
    for (const Item& item : model.at_prefix(life.area->prefix, index))
      if (item.lease == life.id) keys.push_back(item.key);
    return keys;
  }

  /// Puts a key with the lease or ttl of `life`, or a permanent key if `life` is null. Half of the
  /// keys are overwritten repeatedly, and the others are left alone until they expire.
  void put(Actor& actor, KeyArea& area, const LifePtr& life) {
    const std::string value = new_value();
    const bool alone = life && chance(actor.random, 500);
    const std::string key = alone ? area.prefix + value : pick_key(actor, area);
    lives_[value] = life;
    TxnOp op = TxnOp::put(key, value);
    if (life) op.lease = life->id;
    if (life && life->id == 0) op.ttl = ttl_of(*life);
    const auto then = [this, &actor, life](const Span& span, const auto& result) {
      if (life) answered(life, span, result);
      rest(actor);
    };
    std::vector<Errc> refusals;
    if (op.lease != 0) refusals = {Errc::kLeaseNotFound};
    if (chance(actor.random, 300)) {
      const Txn txn{.then = {op}, .timeout = plan().timeout};
      return await(actor, "txn", area, world().request(actor.at, txn), then, refusals);
    }
    const WriteOptions options{.timeout = plan().timeout, .lease = op.lease, .ttl = op.ttl};
    await(actor, "put", area, world().put(actor.at, key, value, options), then, refusals);
  }

  // --- checks of key expiry. No client of this workload removes a key.

  void judge_together(const Models& models) override {
    for (const KeyArea& area : areas()) {
      const Model& model = models.at(area.group);
      for (raft::Index index = 1; index <= model.last(); ++index)
        for (const Model::Change& change : model.changes_at(index))
          if (change.key.starts_with(area.prefix)) judge_change(area, model, index, change);
      for (const Item& item : model.at_prefix(area.prefix, model.last()))
        if (lives_.at(item.value)) fail(item.key + " has never ended");
    }
  }

  void judge_change(const KeyArea& area, const Model& model, raft::Index index,
                    const Model::Change& change) {
    if (!change.before) return;
    const Life* const life = lives_.at(change.before->value).get();
    if (change.after) {
      if (life && lives_.at(change.after->value).get() != life) reached("ttl-keys-moved");
      return;
    }
    const Time put = committed_at(area.group, model.index_of(change.before->mod_revision));
    const std::string wrong = life ? check_end(*life, put, committed_at(area.group, index), change)
                                   : "its last put gave it neither a lease nor a ttl";
    if (!wrong.empty())
      fail(change.key + ", removed in " + where(area.group, index) + ": " + wrong);
  }

  std::string check_end(const Life& life, Time put, Time ended, const Model::Change& change) {
    if (life.revoked && *life.revoked <= ended) return {};
    reached(life.id == 0 ? "ttl-own-life-expired" : "ttl-keys-expired");
    if (life.promised > life.began + 2 * life.ttl) reached("ttl-keys-kept-long");
    if (!change.expired) return "it does not say that it has expired";
    if (ended < life.promised) return check_not_early(life, ended);
    const std::optional<Time> renewed = life.id == 0 ? put : life.renewed;
    if (!renewed) return {};
    reached("ttl-lateness-judged");
    const Time latest = latest_end(life.area->group, *renewed, life.ttl, ended);
    return ended <= latest ? "" : "it ended at " + in_ms(ended) + ", after " + in_ms(latest);
  }

  std::array<LifePtr, kActors> own_;
  std::vector<LifePtr> abandoned_;
  std::map<std::string, LifePtr> lives_;  // by the value that was put
  std::set<LeaseId> ids_;
};

}  // namespace

std::unique_ptr<Workload> make_lease_workload(Scene& scene) {
  return std::make_unique<LeaseWorkload>(scene);
}

}  // namespace cairn::kv::sim
