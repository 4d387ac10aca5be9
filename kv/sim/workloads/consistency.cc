// Clients that read at every level of consistency. Each answer is a state that the log had, it is
// as fresh as its level promises, and it is as fresh as it claims.
#include "kv/sim/workloads/call_scope.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

namespace {

class ConsistencyWorkload final : public Workload {
 public:
  explicit ConsistencyWorkload(Scene& scene)
      : Workload(scene, "CONSISTENCY", "level", 4,
                 {"level-causal", "level-bounded-local", "level-bounded-asked", "level-age-told",
                  "level-stale-answers"}) {}

 private:
  [[nodiscard]] bool needs_former_owners() const override { return false; }

  void act(Actor& actor) override {
    KeyArea& area = pick_area(actor);
    if (actor.number == 0 || chance(actor.random, 100)) return scribble(actor, area);
    const ReadOptions options = any_level(actor, area);
    const std::string key = pick_key(actor, area);
    if (chance(actor.random, 200)) return list(actor, area, options);
    const auto then = [=, this, &actor, &area](const Span& span, const Result<ReadResult>& result) {
      rest(actor);
      if (!result) return;
      expect_level(area, span, options, result->served, result->revision);
      expect(span, [key, seen = *result](const Model& model) {
        return check_item(seen.item, model.at(key, model.index_at(seen.revision)));
      });
    };
    await(actor, "get", and_other_groups(area, options.min_revision != 0),
          world().get(actor.at, key, options), then);
  }

  void list(Actor& actor, KeyArea& area, const ReadOptions& options) {
    const auto then = [=, this, &actor, &area](const Span& span, const Result<ScanResult>& result) {
      rest(actor);
      if (!result) return;
      expect_level(area, span, options, result->served, result->revision);
      expect(span, [&area, seen = *result](const Model& model) {
        return check_items(seen.items, model.at_prefix(area.prefix, model.index_at(seen.revision)));
      });
    };
    await(actor, "list", and_other_groups(area, options.min_revision != 0),
          world().scan(actor.at, {.prefix = area.prefix, .read = options}), then);
  }

  [[nodiscard]] ReadOptions any_level(Actor& actor, const KeyArea& area) const {
    ReadOptions options{.timeout = plan().timeout};
    const std::uint64_t what = actor.random.between(1, 10);
    if (what <= 4) {
      options.consistency = Consistency::kBounded;
      options.max_age = std::chrono::milliseconds{1 << actor.random.between(0, 10)};
    } else if (what <= 7) {
      options.consistency = Consistency::kCausal;
      options.min_revision = area.newest();
    } else if (what <= 9) {
      options.consistency = what == 8 ? Consistency::kEventual : Consistency::kLease;
    }
    return options;
  }

  void expect_level(const KeyArea& area, const Span& span, const ReadOptions& options,
                    const Served& served, Revision revision) {
    const auto misses_older_than = [&](Time age) {
      return revision < area.newest_before(span.begin - age);
    };
    const bool local = served.path == ReadPath::kLocal;
    const bool bounded = options.consistency == Consistency::kBounded;
    if (bounded) worked(area);
    if (bounded) reached(local ? "level-bounded-local" : "level-bounded-asked");
    if (options.consistency == Consistency::kCausal) reached("level-causal");
    if (local && served.age) reached("level-age-told");
    if (misses_older_than(Time(0))) reached("level-stale-answers");

    if (revision < options.min_revision) fail(span, "is older than the revision that it must see");
    if (bounded && misses_older_than(options.max_age))
      fail(span, "misses a write that was answered more than " + in_ms(options.max_age) + " ago");
    if (bounded && (!served.age || *served.age > options.max_age))
      fail(span, "does not say that it is within its bound");
    if (served.age && misses_older_than(*served.age))
      fail(span, "is older than the " + in_ms(*served.age) + " that it says");
    // A lone node needs no proof of leadership, and cannot get one once its disk has failed.
    const bool faulted_alone = world().nodes() == 1 && !world().all_ready();
    if (local && options.consistency <= Consistency::kLease && !faulted_alone)
      fail(span, "was served without a proof of leadership");
    expect(span, [span, local, revision](const Model& model) -> std::string {
      const raft::Index index = model.index_of(revision);
      if (index == 0 && revision != 0) return "has a revision that nobody stamped";
      return local ? "" : check_fresh(span, model, index);
    });
  }
};

}  // namespace

std::unique_ptr<Workload> make_consistency_workload(Scene& scene) {
  return std::make_unique<ConsistencyWorkload>(scene);
}

}  // namespace cairn::kv::sim
