// Clients that queue for a lock and access a key with its fencing token. Some holders pause beyond
// their ttl and then carry on. The oracle checks, in true time, that no two holders overlap, tokens
// rise, the queue keeps its order, a client that has given up never gets the lock (hazard K2), and
// stale tokens are refused (K1).
#include <algorithm>

#include "kv/sim/workloads/call_scope.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

namespace {

class LockWorkload final : public Workload {
 public:
  explicit LockWorkload(Scene& scene)
      : Workload(scene, "LOCK", "lock", 4,
                 {"lock-granted", "lock-handed-over", "lock-wait-over", "lock-cancelled",
                  "lock-renewed", "lock-lost", "lock-expired", "lock-order-judged", "fence-passed",
                  "fence-refused", "fence-in-other-partition"}) {}

 private:
  using Action = LockRequest::Action;

  /// One request for a lock, and all that is known of what became of it.
  struct Claim {
    KeyArea& area;
    KeyArea& guarded;  // the keys accessed with the fencing token
    std::string value;
    std::chrono::milliseconds ttl;
    Time begun{0};
    Span asked{};
    bool gave_up = false;            // the request definitely ended without the lock
    Revision token = 0;              // the fencing token, as seen by any client
    Time promised{0};                // the lock is held until this time, unless released
    std::optional<Time> renewed{};   // latest possible time of the last renewal, if known
    std::optional<Time> released{};  // the start of a release that may have happened
  };
  /// A call with a fencing token: a read that succeeded, or a write that may have.
  struct Passage {
    const Claim& claim;
    Span span;
    std::string value;      // of a write
    Revision revision = 0;  // of a read
  };

  static std::string name_in(const KeyArea& area) { return area.prefix + "lock"; }

  void act(Actor& actor) override {
    KeyArea& area = pick_area(actor);
    if (chance(actor.random, 300)) return inspect(actor, area);
    // Every holder of a lock works on the same key, which may be in another partition.
    KeyArea& guarded = areas().front();
    const std::chrono::milliseconds ttl = chance(actor.random, 700) ? kTtlMin : 2 * kTtlMin;
    acquire(actor, claims_.emplace_back(Claim{area, guarded, new_value(), ttl}));
  }

  void acquire(Actor& actor, Claim& claim) {
    claim.begun = world().now();
    LockRequest request{.action = Action::kAcquire,
                        .name = name_in(claim.area),
                        .value = claim.value,
                        .ttl = claim.ttl,
                        .timeout = plan().timeout};
    if (chance(actor.random, 850))
      request.wait = std::chrono::milliseconds{25 << actor.random.between(1, 7)};
    if (chance(actor.random, 150)) {
      const std::stop_source source;
      request.stop = source.get_token();
      after(between(actor.random, Time(1), Time(200'000)),
            [stop = source]() mutable { stop.request_stop(); });
    }
    const auto then = [this, &actor, &claim](const Span& span, const Result<LockState>& result) {
      claim.asked = span;
      if (result) seen(claim.area, span, *result);
      if (result && result->granted) return granted(actor, claim, *result);
      if (result) reached("lock-wait-over");
      if (refused_with(result, Errc::kCancelled)) reached("lock-cancelled");
      claim.gave_up = result || !may_have_happened(result);
      // Count the lock as released: the node releases a lock whose client has gone.
      claim.released = span.begin;
      rest(actor);
    };
    await(actor, "acquire", claim.area, world().request(actor.at, request), then,
          {Errc::kCancelled});
  }

  void granted(Actor& actor, Claim& claim, const LockState& state) {
    reached("lock-granted");
    worked(claim.area);
    if (state.value != claim.value) fail(claim.asked, "is granted, and names another holder");
    claim.promised = claim.asked.begin + claim.ttl;
    claim.renewed = claim.asked.end;
    expect(claim.asked, [span = claim.asked, token = state.token](const Model& model) {
      const raft::Index index = model.index_of(token);
      const bool within = index > span.commit_at_begin && index <= span.commit_at_end;
      return within ? "" : "its token is not the revision of an entry within the call";
    });
    read_guarded(actor, claim, static_cast<int>(actor.random.between(1, 4)));
  }

  void inspect(Actor& actor, KeyArea& area) {
    const LockRequest request{.name = name_in(area), .timeout = plan().timeout};
    const auto then = [this, &actor, &area](const Span& span, const Result<LockState>& result) {
      if (result) seen(area, span, *result);
      rest(actor);
    };
    await(actor, "inspect", area, world().request(actor.at, request), then);
  }

  /// Records the holder's token, and checks that the holder was not replaced before the call.
  void seen(const KeyArea& area, const Span& span, const LockState& state) {
    if (!state.held) return;
    const auto claim = std::ranges::find(claims_, state.value, &Claim::value);
    if (claim == claims_.end() || &claim->area != &area) return fail(span, "names a stranger");
    // A grant may expire while the waiter's node is frozen. The waiter then queues again.
    const bool may_have_lapsed =
        claim->promised == Time{0} && world().now() >= claim->begun + claim->ttl;
    if (claim->token != 0 && claim->token != state.token && !may_have_lapsed)
      return fail(span, "shows that one request got the lock twice");
    claim->token = std::max(claim->token, state.token);
    expect(span, [this, &area, span, token = state.token](const Model& model) {
      const bool replaced = std::ranges::any_of(claims_, [&](const Claim& other) {
        return &other.area == &area && other.token > token &&
               model.index_of(other.token) <= span.commit_at_begin;
      });
      return replaced ? "names a holder who was replaced before the call" : "";
    });
  }

  // --- what a holder does

  void work(Actor& actor, Claim& claim, int steps) {
    const std::uint64_t what = actor.random.between(1, 100);
    const bool troubled = !scene().healed_at;
    if (steps == 0)
      return what <= 4 && troubled ? rest(actor) : maintain(actor, claim, Action::kRelease, 0);
    if (what <= 5 && troubled) {
      return after(between(actor.random, claim.ttl / 2, claim.ttl + kTtlMin),
                   [this, &actor, &claim, steps] { work(actor, claim, steps + 1); });
    }
    if (what <= 35) return maintain(actor, claim, Action::kRenew, steps - 1);
    if (what <= 50) return read_guarded(actor, claim, steps - 1);
    write_guarded(actor, claim, steps - 1);
  }

  void maintain(Actor& actor, Claim& claim, Action action, int steps) {
    const LockRequest request{.action = action,
                              .name = name_in(claim.area),
                              .token = claim.token,
                              .timeout = plan().timeout};
    const auto then = [=, this, &actor, &claim](const Span& span, const Result<LockState>& result) {
      if (refused_with(result, Errc::kLockLost)) {
        reached("lock-lost");
        if (span.end < claim.promised) fail(span, "has lost the lock before its time");
      }
      if (action == Action::kRelease) {
        if (may_have_happened(result)) claim.released = span.begin;
        return rest(actor);
      }
      if (!result && may_have_happened(result)) claim.renewed.reset();
      if (result) {
        reached("lock-renewed");
        claim.promised = span.begin + claim.ttl;
        if (claim.renewed) claim.renewed = span.end;
      }
      work(actor, claim, steps);
    };
    await(actor, action == Action::kRenew ? "renew" : "release", claim.area,
          world().request(actor.at, request), then, {Errc::kLockLost});
  }

  static Fence fence_of(const Claim& claim) { return {name_in(claim.area), claim.token}; }
  static KeyArea fenced_area(const Claim& claim) {
    return and_other_groups(claim.guarded, &claim.guarded != &claim.area);
  }
  static std::string key_of(const Claim& claim) { return claim.guarded.prefix + "guarded"; }

  void read_guarded(Actor& actor, Claim& claim, int steps) {
    const ReadOptions options{.timeout = plan().timeout, .fence = fence_of(claim)};
    const auto then = [=, this, &actor, &claim](const Span& span,
                                                const Result<ReadResult>& result) {
      fenced(claim, span, result);
      if (result) {
        passages_.push_back({claim, span, "", result->revision});
        expect(span, [span, key = key_of(claim), seen = *result](const Model& model) {
          const raft::Index index = model.index_at(seen.revision);
          return check_fresh(span, model, index) + check_item(seen.item, model.at(key, index));
        });
      }
      work(actor, claim, steps);
    };
    await(actor, "fenced get", fenced_area(claim), world().get(actor.at, key_of(claim), options),
          then, {Errc::kStaleToken});
  }

  void write_guarded(Actor& actor, Claim& claim, int steps) {
    const std::string value = new_value();
    const auto then = [=, this, &actor, &claim](const Span& span, const auto& result) {
      fenced(claim, span, result);
      passages_.push_back({claim, span, value});
      if (!may_have_happened(result)) {
        expect(span, [value](const Model& model) {
          return model.writes_of(value).empty() ? "" : "was told no, and took effect";
        });
      }
      work(actor, claim, steps);
    };
    if (chance(actor.random, 400)) {
      const Txn txn{.then = {TxnOp::put(key_of(claim), value)},
                    .timeout = plan().timeout,
                    .fence = fence_of(claim)};
      return await(actor, "fenced txn", fenced_area(claim), world().request(actor.at, txn), then,
                   {Errc::kStaleToken});
    }
    const WriteOptions options{.timeout = plan().timeout, .fence = fence_of(claim)};
    await(actor, "fenced put", fenced_area(claim),
          world().put(actor.at, key_of(claim), value, options), then, {Errc::kStaleToken});
  }

  template <class T>
  void fenced(const Claim& claim, const Span& span, const Result<T>& result) {
    if (result) reached("fence-passed");
    if (!refused_with(result, Errc::kStaleToken)) return;
    reached("fence-refused");
    if (claim.area.group != claim.guarded.group) reached("fence-in-other-partition");
    if (result.error().revision <= claim.token)
      fail(span, "is refused for a token that is not newer");
    if (span.end < claim.promised) fail(span, "is refused while it holds the lock");
  }

  // --- judging

  void judge_together(const Models& models) override {
    for (const KeyArea& area : areas()) {
      const Model& model = models.at(area.group);
      std::map<Revision, const Claim*> holders;
      for (const Claim& claim : claims_) {
        if (&claim.area != &area || claim.token == 0) continue;
        if (model.index_of(claim.token) == 0 || !holders.emplace(claim.token, &claim).second)
          return fail(claim.asked, "its token is another holder's, or the revision of no entry");
      }
      const Claim* before = nullptr;
      for (const auto& [token, claim] : holders) {
        if (before) judge_succession(*before, *claim, model);
        if (claim->gave_up && granted_at(*claim, model) > claim->asked.end)
          fail(claim->asked, "was told that it does not get the lock, and got it later");
        before = claim;
      }
      judge_fences(area, holders, models);
    }
  }

  [[nodiscard]] Time granted_at(const Claim& claim, const Model& model) const {
    return committed_at(claim.area.group, model.index_of(claim.token));
  }

  /// Returns the first log index with the request's value, which is its place in the lock's queue.
  [[nodiscard]] raft::Index queued_at(const Claim& claim, const Model& model) const {
    for (raft::Index index = claim.asked.commit_at_begin + 1; index <= model.last(); ++index) {
      const CommittedEntry& committed = scene().ledger.entry(claim.area.group, index);
      const auto& data = committed.entry.data;
      if (committed.answer && (committed.answer->wrong_epoch || committed.answer->session_unknown))
        continue;
      if (data && data->find(claim.value) != std::string::npos) return index;
    }
    return 0;
  }

  void judge_succession(const Claim& before, const Claim& next, const Model& model) {
    const Time granted = granted_at(next, model);
    const bool released = before.released && *before.released <= granted;
    if (!released && granted < before.promised) {
      fail(next.asked, "got the lock at " + in_ms(granted) +
                           ", which was promised to another until " + in_ms(before.promised));
    }
    const raft::Index queued = queued_at(next, model);
    if (queued < model.index_of(next.token)) reached("lock-handed-over");
    if (!released && queued < model.index_of(next.token)) reached("lock-expired");
    // Skip the order check if the waiter's ttl ran out, since it may have lost its place.
    if (granted_at(before, model) >= next.asked.begin + next.ttl) return;
    if (queued < model.index_of(before.token)) reached("lock-order-judged");
    if (queued < queued_at(before, model))
      fail(next.asked, "was overtaken by a request that came later");
  }

  /// Checks that a partition accepts no fencing token once it knows a newer token. It knows a token
  /// after accepting a call with it, or from the grant on if the lock is in that partition.
  /// Nor does any partition accept a call that began after the next grant.
  void judge_fences(const KeyArea& area, const std::map<Revision, const Claim*>& holders,
                    const Models& models) {
    const KeyArea& guarded = areas().front();
    const Model& model = models.at(guarded.group);
    // A read is ordered just after the entry whose state it saw.
    const auto place_of = [&](const Passage& passage) -> std::optional<raft::Index> {
      if (passage.value.empty()) return 2 * model.index_at(passage.revision) + 1;
      const std::vector<raft::Index> writes = model.writes_of(passage.value);
      return writes.empty() ? std::nullopt : std::optional(2 * writes.front());
    };
    std::map<raft::Index, Revision> heard;
    std::multimap<raft::Index, const Passage*> passed;
    if (&area == &guarded)
      for (const auto& [token, claim] : holders) heard[2 * model.index_of(token)] = token;
    for (const Passage& passage : passages_) {
      const auto place = &passage.claim.area == &area ? place_of(passage) : std::nullopt;
      if (!place) continue;
      passed.emplace(*place, &passage);
      if (const auto next = holders.upper_bound(passage.claim.token);
          next != holders.end() &&
          granted_at(*next->second, models.at(area.group)) < passage.span.begin)
        fail(passage.span, "passed although it began after the lock had a new holder");
      heard[*place] = std::max(heard[*place], passage.claim.token);
    }
    Revision newest = 0;
    for (const auto& [place, token] : heard) {
      const auto [first, last] = passed.equal_range(place);
      for (auto at = first; at != last; ++at)
        if (at->second->claim.token < newest) fail(at->second->span, "passed with a stale token");
      newest = std::max(newest, token);
    }
  }

  std::deque<Claim> claims_;
  std::deque<Passage> passages_;
};

}  // namespace

std::unique_ptr<Workload> make_lock_workload(Scene& scene) {
  return std::make_unique<LockWorkload>(scene);
}

}  // namespace cairn::kv::sim
