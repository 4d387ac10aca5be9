// Clients whose writes causally follow a call in another partition. The later write must get the
// higher revision if both go through one node, if it sets min_revision, or if they share a {tag}.
// Causal scans of a tag must show nothing above their revision, and never go back in time.
#include "kv/sim/workloads/call_scope.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

namespace {

class OrderWorkload final : public Workload {
 public:
  explicit OrderWorkload(Scene& scene)
      : Workload(scene, "ORDER", "order", 6,
                 {"order-by-node", "order-by-name", "order-by-tag", "order-causal-lists"}) {}

 private:
  enum class Link { kNode, kName, kTag };
  struct Listed {
    Revision revision = 0;
    std::map<std::string, Revision> keys;  // Keys are never deleted.
  };

  [[nodiscard]] bool needs_former_owners() const override { return false; }

  void act(Actor& actor) override {
    KeyArea& first = pick_area(actor);
    KeyArea& second = &first == &areas().front() ? areas().back() : areas().front();
    if (actor.number == 0) return list(actor, first, 3);
    const std::string key = pick_key(actor, first);
    const Link link = chance(actor.random, 500) ? Link::kNode : Link::kName;
    const std::uint64_t what = actor.random.between(1, 10);
    if (what <= 4) {
      const Txn txn{
          .then = {TxnOp::put(key, new_value()), TxnOp::put(second.prefix + "txn", new_value())},
          .timeout = plan().timeout};
      return cause(actor, first, world().request(actor.at, txn), second, Link::kTag);
    }
    if (what <= 6)
      return cause(actor, first, world().get(actor.at, key, {.timeout = plan().timeout}), second,
                   link);
    cause(actor, first, world().put(actor.at, key, new_value(), {.timeout = plan().timeout}),
          second, link);
  }

  template <class T>
  void cause(Actor& actor, KeyArea& first, const CallPtr<T>& call, KeyArea& second, Link link) {
    const LifeId life = world().running(actor.at) ? world().life_of(actor.at) : 0;
    await(actor, "cause", and_other_groups(first, link == Link::kTag), call,
          [=, this, &actor, &second](const Span& /*span*/, const Result<T>& result) {
            result ? effect(actor, second, link, result->revision, life) : rest(actor);
          });
  }

  void effect(Actor& actor, KeyArea& area, Link link, Revision cause, LifeId life) {
    if (link != Link::kNode) pick_node(actor);
    const WriteOptions options{.timeout = plan().timeout,
                               .min_revision = link == Link::kName ? cause : 0};
    const auto then = [=, this, &actor, &area](const Span& span, const Result<PutResult>& result) {
      rest(actor);
      const bool restarted = !world().running(span.node) || world().life_of(span.node) != life;
      if (!result || (link == Link::kNode && restarted)) return;
      worked(area);
      const char* const probe = link == Link::kNode   ? "order-by-node"
                                : link == Link::kName ? "order-by-name"
                                                      : "order-by-tag";
      reached(probe);
      if (result->revision <= cause)
        fail(span, "has the revision " + std::to_string(result->revision) + ", and its cause " +
                       std::to_string(cause) + " (" + probe + ")");
    };
    await(actor, "effect", and_other_groups(area, link == Link::kName),
          world().put(actor.at, pick_key(actor, area), new_value(), options), then);
  }

  void list(Actor& actor, KeyArea& area, int more) {
    Listed& last = listed_[area.prefix];
    const ScanOptions scan{.prefix = area.prefix,
                           .read = {Consistency::kCausal, last.revision, plan().timeout}};
    const auto then = [this, &actor, &area, &last, more](const Span& span,
                                                         const Result<ScanResult>& result) {
      if (result) judge_list(span, *result, last);
      pick_node(actor);
      result&& more > 0 ? list(actor, area, more - 1) : rest(actor);
    };
    await(actor, "causal list", and_other_groups(area), world().scan(actor.at, scan), then);
  }

  void judge_list(const Span& span, const ScanResult& seen, Listed& last) {
    reached("order-causal-lists");
    Listed now{std::max(last.revision, seen.revision), {}};
    for (const Item& item : seen.items) {
      now.keys[item.key] = item.mod_revision;
      if (item.mod_revision > seen.revision) fail(span, "shows " + item.key + " from later on");
    }
    for (const auto& [key, revision] : last.keys)
      if (now.keys[key] < revision) fail(span, "goes back at " + key);
    last = std::move(now);
  }

  std::map<std::string, Listed> listed_;  // by area
};

}  // namespace

std::unique_ptr<Workload> make_order_workload(Scene& scene) {
  return std::make_unique<OrderWorkload>(scene);
}

}  // namespace cairn::kv::sim
