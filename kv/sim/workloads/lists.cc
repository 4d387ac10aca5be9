// Clients run paginated scans while others write. In each partition, all pages of one snapshot must
// show the same state, and a scan must keep its first snapshot while its node has no fault.
#include <algorithm>

#include "kv/sim/workloads/call_scope.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

namespace {

class ListWorkload final : public Workload {
 public:
  explicit ListWorkload(Scene& scene)
      : Workload(
            scene, "LIST", "list", 3,
            {"list-pages-of-first-moment", "list-pages-of-new-moment", "list-over-partitions"}) {}

 private:
  struct Listing {
    ScanOptions options;
    // The previous page's last key, its revision, and the node process that served it.
    std::string last_key{};
    Revision revision = 0;
    LifeId life = 0;

    /// For each area, the log indexes whose state matches all pages of the scan's current snapshot.
    std::map<std::string, std::vector<raft::Index>> moments{};
  };
  using ListingPtr = std::shared_ptr<Listing>;

  void act(Actor& actor) override {
    KeyArea& area = pick_area(actor);
    if (actor.number != 0) return scribble(actor, area);
    ScanOptions options{.prefix = chance(actor.random, 500) ? area.prefix : "list/",
                        .read = {.timeout = plan().timeout}};
    options.limit = static_cast<std::uint32_t>(actor.random.between(1, 3));
    options.reverse = chance(actor.random, 300);
    page(actor, area, std::make_shared<Listing>(Listing{options}));
  }

  void page(Actor& actor, const KeyArea& area, const ListingPtr& listing) {
    std::map<raft::GroupId, raft::Index> owed;
    for (const KeyArea& each : areas()) owed[each.group] = scene().ledger.owed(each.group);
    const auto then = [this, &actor, &area, listing, owed, life = world().life_of(actor.at)](
                          const Span& span, const Result<ScanResult>& result) {
      if (!result) return rest(actor);
      worked(area);
      judge_moment(*listing, span, *result, life);
      for (const KeyArea& each : areas()) {
        if (!each.prefix.starts_with(listing->options.prefix)) continue;
        Span there = span;
        there.group = each.group;
        there.commit_at_begin =
            scene().ledger.still_owed(each.group, span.begin, owed.at(each.group));
        there.commit_at_end = scene().ledger.commit(each.group);
        if (each.group != area.group) reached("list-over-partitions");
        expect_page(listing, each, there, *result);
      }
      if (!result->next) return rest(actor);
      listing->options.cursor = *result->next;
      if (!result->items.empty()) listing->last_key = result->items.back().key;
      listing->revision = result->revision;
      listing->life = life;

      if (chance(actor.random, 200)) pick_node(actor);
      after(between(actor.random, Time(10), 2 * plan().think),
            [this, &actor, &area, listing] { page(actor, area, listing); });
    };
    await(actor, "page", and_other_groups(area, listing->options.prefix != area.prefix),
          world().scan(actor.at, listing->options), then);
  }

  void judge_moment(const Listing& listing, const Span& span, const ScanResult& seen, LifeId life) {
    const bool later = !listing.options.cursor.empty();
    const bool pinned = seen.served.path == ReadPath::kPinned;
    if (later) reached(pinned ? "list-pages-of-first-moment" : "list-pages-of-new-moment");
    if (pinned && (!later || seen.revision != listing.revision))
      fail(span, "says that it keeps the list's moment, and has another revision");
    const bool undisturbed =
        plan().calm || (world().nodes() == 1 && life == listing.life && world().all_ready());
    if (later && !pinned && undisturbed && !has_evicted_pins())
      fail(span, "has given up the list's moment without a reason");
  }

  /// Says whether any node has evicted a scan's pinned snapshot to stay within its memory limit.
  [[nodiscard]] bool has_evicted_pins() {
    for (const NodeId node : world().running())
      for (const Sample& sample : world().node(node).metrics())
        if (sample.name == "cairn_list_pins_evicted_total" && sample.value > 0) return true;
    return false;
  }

  void expect_page(const ListingPtr& listing, const KeyArea& area, const Span& span,
                   const ScanResult& seen) {
    expect(span, [listing, &area, span, seen, after = listing->last_key](const Model& model) {
      std::vector<raft::Index>& moments = listing->moments[area.prefix];
      if (seen.served.path != ReadPath::kPinned) {
        // A scan over several partitions reports only the highest of their revisions.
        const bool alone = listing->options.prefix == area.prefix;
        moments.clear();
        for (raft::Index index = span.commit_at_begin; index <= span.commit_at_end; ++index)
          if (!alone || model.revision_at(index) == seen.revision) moments.push_back(index);
      }
      std::string wrong = "its revision was not the present during the call";
      std::erase_if(moments, [&](raft::Index index) {
        const std::string there = check_page(listing->options, after, seen, area, model, index);
        if (!there.empty()) wrong = there;
        return !there.empty();
      });
      return moments.empty() ? wrong : std::string();
    });
  }

  /// Checks the page's items in `area` against the model's state at `index`.
  static std::string check_page(const ScanOptions& options, const std::string& after,
                                const ScanResult& seen, const KeyArea& area, const Model& model,
                                raft::Index index) {
    if (seen.items.size() > options.limit) return "is longer than its limit";
    if (seen.next && seen.items.empty()) return "is empty, and is not the last";
    const auto behind = [&](const std::string& key, const std::string& other) {
      return options.reverse ? key < other : key > other;
    };
    std::vector<Item> expected = model.at_prefix(area.prefix, index);
    if (options.reverse) std::ranges::reverse(expected);
    std::erase_if(expected, [&](const Item& item) {
      return (!after.empty() && !behind(item.key, after)) ||
             (seen.next && behind(item.key, seen.items.back().key));
    });
    return check_items(items_of(area, seen.items), expected);
  }
};

}  // namespace

std::unique_ptr<Workload> make_list_workload(Scene& scene) {
  return std::make_unique<ListWorkload>(scene);
}

}  // namespace cairn::kv::sim
