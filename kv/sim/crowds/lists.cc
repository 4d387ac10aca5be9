// Clients that list page by page while others write. Every page is right for the moment that it
// names, and a list keeps its first moment for as long as nothing happens to its node.
#include <algorithm>

#include "kv/sim/crowds/crowd.h"

namespace cairn::kv::sim {

namespace {

class ListCrowd final : public Crowd {
 public:
  explicit ListCrowd(Scene& scene)
      : Crowd(scene, "LIST", "list", 3,
              {"list-pages-of-first-moment", "list-pages-of-new-moment"}) {}

 private:
  struct Listing {
    Home& home;
    ScanOptions options;
    std::string last_key{};
    /// Of the page before.
    Revision revision = 0;
    LifeId life = 0;
    std::uint64_t snapshots = 0;
    /// The indexes whose state fits all pages since the list last took a new moment.
    std::vector<raft::Index> moments{};
  };
  using ListingPtr = std::shared_ptr<Listing>;

  void act(Actor& actor) override {
    Home& home = pick_home(actor);
    if (actor.number != 0) return scribble(actor, home);
    ScanOptions options{.prefix = home.prefix, .read = {.timeout = plan().timeout}};
    options.limit = static_cast<std::uint32_t>(actor.random.between(1, 3));
    options.reverse = chance(actor.random, 300);
    page(actor, std::make_shared<Listing>(Listing{home, options}));
  }

  void page(Actor& actor, const ListingPtr& listing) {
    const auto then = [this, &actor, listing, life = world().life_of(actor.at),
                       snapshots = scene().ledger.counts().snapshots](
                          const Span& span, const Result<ScanResult>& result) {
      if (!result) return rest(actor);
      worked(listing->home);
      expect_page(listing, span, *result, life);
      if (!result->next) return rest(actor);
      listing->options.cursor = *result->next;
      if (!result->items.empty()) listing->last_key = result->items.back().key;
      listing->revision = result->revision;
      listing->life = life;
      listing->snapshots = snapshots;
      if (chance(actor.random, 200)) pick_node(actor);
      after(between(actor.random, Time(10), 2 * plan().think),
            [this, &actor, listing] { page(actor, listing); });
    };
    await(actor, "page", listing->home, world().scan(actor.at, listing->options), then);
  }

  void expect_page(const ListingPtr& listing, const Span& span, const ScanResult& seen,
                   LifeId life) {
    const bool later = !listing->options.cursor.empty();
    const bool pinned = seen.served.path == ReadPath::kPinned;
    if (later) reached(pinned ? "list-pages-of-first-moment" : "list-pages-of-new-moment");
    if (pinned && (!later || seen.revision != listing->revision))
      return fail(span, "says that it keeps the list's moment, and has another revision");
    const bool undisturbed = life == listing->life && plan().replicas >= world().nodes() &&
                             scene().ledger.counts().configurations == 0 &&
                             scene().ledger.counts().snapshots == listing->snapshots;
    if (later && !pinned && (undisturbed || plan().calm))
      return fail(span, "has given up the list's moment without a reason");
    expect(span,
           [this, listing, span, seen, pinned, after = listing->last_key](const Model& model) {
             if (!pinned) listing->moments = moments_of(span, seen, model);
             std::string wrong = "its revision was not the present during the call";
             std::erase_if(listing->moments, [&](raft::Index index) {
               wrong = check_page(listing->options, after, seen,
                                  model.at_prefix(listing->home.prefix, index));
               return !wrong.empty();
             });
             return listing->moments.empty() ? wrong : std::string();
           });
  }

  /// With several partitions the revision of a page may be that of another one.
  [[nodiscard]] std::vector<raft::Index> moments_of(const Span& span, const ScanResult& seen,
                                                    const Model& model) const {
    std::vector<raft::Index> moments;
    for (raft::Index index = span.commit_at_begin; index <= span.commit_at_end; ++index)
      if (plan().partitions > 1 || model.revision_at(index) == seen.revision)
        moments.push_back(index);
    return moments;
  }

  static std::string check_page(const ScanOptions& options, const std::string& after,
                                const ScanResult& seen, std::vector<Item> items) {
    if (options.reverse) std::ranges::reverse(items);
    std::erase_if(items, [&](const Item& item) {
      return !after.empty() && (options.reverse ? item.key >= after : item.key <= after);
    });
    if (items.size() > options.limit && !seen.next) return "ends too early";
    items.resize(std::min<std::size_t>(items.size(), options.limit));
    return check_items(seen.items, items);
  }
};

}  // namespace

std::unique_ptr<Crowd> make_list_crowd(Scene& scene) {
  return std::make_unique<ListCrowd>(scene);
}

}  // namespace cairn::kv::sim
