// Clients that scan, count, take views and backups, and read old revisions of all partitions while
// others write. Each answer must be the cluster's state at its revision.
#include <algorithm>

#include "kv/sim/oracles/backup_items.h"
#include "kv/sim/workloads/spanning.h"

namespace cairn::kv::sim {

namespace {

class SpanningReadWorkload final : public SpanningWorkload {
 public:
  explicit SpanningReadWorkload(Scene& scene)
      : SpanningWorkload(
            scene, "SPANNING-READ", "spanning-read", 4,
            {"spanning-lists", "spanning-list-second-rounds", "spanning-list-later-pages",
             "spanning-counts", "spanning-weak-lists", "spanning-views", "spanning-past-lists",
             "spanning-past-refused", "spanning-backups", "spanning-backups-with-prepares"}) {}

 private:
  struct Listing {
    ScanOptions options;
    KeyRange rest;                 // the keys that no page has covered yet
    std::optional<Span> moment{};  // the call that took the scan's current snapshot
    Revision revision = 0;
  };

  struct Download {
    Span first;
    LifeId life = 0;
    std::uint64_t handle = 0;
    std::string bytes{};
  };

  void act(Actor& actor) override {
    if (actor.number >= 2) return write_anywhere(actor);
    const std::uint64_t what = actor.random.between(1, 20);
    if (what == 1 && actor.number == 0) return back_up(actor);
    if (what <= 3) return view(actor);
    if (what <= 5) return list_weakly(actor);
    Listing listing;
    listing.rest = keys_below(area().prefix);
    ScanOptions& options = listing.options;
    options.read.timeout = plan().timeout;
    if (chance(actor.random, 300)) {
      options.start = area().prefix + "k2";
      options.end = area().prefix + "x/2";
      listing.rest = {options.start, options.end};
    } else {
      options.prefix = area().prefix;
    }
    if (chance(actor.random, 400))
      options.limit = static_cast<std::uint32_t>(actor.random.between(2, 5));
    options.reverse = chance(actor.random, 300);
    options.count_only = chance(actor.random, 150);
    const auto& answered = area().answered;
    if (what <= 9 && !answered.empty()) {
      const std::size_t back = actor.random.next() % std::min<std::size_t>(8, answered.size());
      options.read.revision = answered[answered.size() - 1 - back].second;
      options.read.revision -= actor.random.between(0, 1);
    }
    page(actor, listing);
  }

  // --- paginated scans

  void page(Actor& actor, const Listing& listing) {
    const Revision past = listing.options.read.revision;
    const auto then = [this, &actor, listing, past](const Span& span,
                                                    const Result<ScanResult>& result) {
      if (refused_with(result, Errc::kCompacted)) refused_past(span, past, result.error());
      if (!result) return rest(actor);
      if (past == 0 && has_spanned()) worked(area());
      const Listing next = judge_page(listing, span, *result);
      if (!result->next || result->items.empty()) return rest(actor);
      if (chance(actor.random, 200)) pick_node(actor);
      after(between(actor.random, Time(10), plan().think),
            [this, &actor, next] { page(actor, next); });
    };
    std::vector<Errc> refusals;
    if (past != 0) refusals.push_back(Errc::kCompacted);
    await(actor, past != 0 ? "list of the past" : "list", area(),
          world().scan(actor.at, listing.options), then, refusals);
  }

  void refused_past(const Span& span, Revision revision, const Error& error) {
    reached("spanning-past-refused");
    if (error.revision != 0 && error.revision <= revision)
      fail(span, "is refused at revision " + std::to_string(revision) +
                     ", though the oldest one is said to be " + std::to_string(error.revision));
  }

  /// Checks one page of a paginated scan, and returns the scan's state after that page.
  Listing judge_page(Listing listing, const Span& span, const ScanResult& seen) {
    const ScanOptions options = listing.options;
    const bool past = options.read.revision != 0;
    const bool same_moment = listing.moment && seen.revision == listing.revision;
    if (seen.served.path == ReadPath::kPinned && !same_moment)
      fail(span, "says that it keeps the list's moment, and has another revision");
    if (same_moment) reached("spanning-list-later-pages");
    const Span moment = same_moment ? listing.moment.value_or(span) : span;
    listing.moment = moment;
    listing.revision = seen.revision;
    KeyRange covered = listing.rest;
    if (seen.next && !seen.items.empty()) {
      listing.options.cursor = *seen.next;
      if (options.reverse)
        listing.rest.end = covered.start = seen.items.back().key;
      else
        listing.rest.start = covered.end = only_key(seen.items.back().key).end;
    }
    expect_of_cluster(span, [=, this](const ClusterModel& model) -> std::string {
      reached(past ? "spanning-past-lists" : "spanning-lists");
      if (!same_moment && model.was_asked_to_close(seen.revision))
        reached("spanning-list-second-rounds");
      const Revision revision = past ? options.read.revision : seen.revision;
      const std::string wrong =
          options.count_only
              ? check_count(model, covered, revision, seen.count)
              : check_order(options, seen) + check_state(model, covered, revision, seen.items);
      return past || !wrong.empty() ? wrong : check_present(model, moment, covered, revision);
    });
    return listing;
  }

  static std::string check_order(const ScanOptions& options, const ScanResult& seen) {
    if (seen.items.size() > options.limit) return "is longer than its limit; ";
    if (seen.next && seen.items.empty()) return "is empty, and is not the last; ";
    const auto disorder = std::ranges::adjacent_find(seen.items, [&](const Item& a, const Item& b) {
      return options.reverse ? a.key <= b.key : a.key >= b.key;
    });
    return disorder == seen.items.end() ? "" : "is out of order behind " + disorder->key + "; ";
  }

  std::string check_count(const ClusterModel& model, const KeyRange& range, Revision revision,
                          std::uint64_t count) {
    reached("spanning-counts");
    const std::size_t owed = model.at(KeyRanges{range}, revision).size();
    if (count == owed) return {};
    return "counts " + std::to_string(count) + " keys at revision " + std::to_string(revision) +
           ", the logs say " + std::to_string(owed);
  }

  void list_weakly(Actor& actor) {
    const ScanOptions options{.prefix = area().prefix,
                              .read = {Consistency::kEventual, 0, plan().timeout}};
    const auto then = [this, &actor, options](const Span& span, const Result<ScanResult>& result) {
      rest(actor);
      if (!result) return;
      reached("spanning-weak-lists");
      expect_of_cluster(span, [options, seen = *result](const ClusterModel& model) {
        return check_order(options, seen) +
               model.check_partition_states(keys_below(options.prefix), seen.items);
      });
    };
    await(actor, "eventual list", area(), world().scan(actor.at, options), then);
  }

  // --- views and backups

  /// Returns the errors with which a node that lacks a replica may refuse a view or a backup.
  [[nodiscard]] std::vector<Errc> refusals_without_replicas() {
    if (plan().calm && world().nodes() <= plan().replicas) return {};
    return {Errc::kBadRequest, Errc::kConfiguration, Errc::kNoLeader};
  }

  void expect_moment(const Span& span, Revision revision, std::vector<Item> items) {
    expect_of_cluster(
        span,
        [this, span, revision, items = std::move(items)](const ClusterModel& model) -> std::string {
          // Until a transaction has spanned partitions, the cluster may have had only one.
          if (revision == 0 && !model.has_decided_before(span.begin)) return {};
          if (revision == 0 && !items.empty()) return "names no moment";
          const KeyRange range = keys_below(area().prefix);
          const std::string wrong = check_state(model, range, revision, items);
          return wrong.empty() ? check_present(model, span, range, revision) : wrong;
        });
  }

  void view(Actor& actor) {
    const ScanOptions options{.prefix = area().prefix};
    const ReadOptions read{.timeout = plan().timeout};
    const auto call =
        world().call<ScanResult>(actor.at, [options, read](Node& node, Callback<ScanResult> done) {
          node.view(read, [options, done = std::move(done)](
                              const Result<std::shared_ptr<const PartitionsView>>& taken) {
            done(taken ? (*taken)->scan(options) : Result<ScanResult>(taken.error()));
          });
        });
    const auto then = [this, &actor](const Span& span, const Result<ScanResult>& result) {
      rest(actor);
      if (!result) return;
      reached("spanning-views");
      expect_moment(span, result->revision, result->items);
    };
    await(actor, "view", area(), call, then, refusals_without_replicas());
  }

  void back_up(Actor& actor) {
    const auto call = world().call<std::uint64_t>(
        actor.at, [](Node& node, Callback<std::uint64_t> done) { node.backup(std::move(done)); });
    const auto then = [this, &actor, life = world().life_of(actor.at)](
                          const Span& span, const Result<std::uint64_t>& handle) {
      if (!handle) return rest(actor);
      download(actor, std::make_shared<Download>(Download{span, life, *handle}));
    };
    await(actor, "backup", area(), call, then, refusals_without_replicas());
  }

  void download(Actor& actor, const std::shared_ptr<Download>& backup) {
    using Piece = std::optional<std::string>;
    if (world().life_of(actor.at) != backup->life) return rest(actor);
    const auto call =
        world().call<Piece>(actor.at, [handle = backup->handle](Node& node, Callback<Piece> done) {
          node.backup_next(handle, std::move(done));
        });
    const auto then = [this, &actor, backup](const Span& span, const Result<Piece>& piece) {
      if (!piece) return rest(actor);
      if (const Piece& bytes = *piece) {
        backup->bytes += *bytes;
        return download(actor, backup);
      }
      judge_backup(span.since(backup->first), items_of_backup(backup->bytes));
      rest(actor);
    };
    await(actor, "backup", area(), call, then, refusals_without_replicas());
  }

  void judge_backup(const Span& span, const BackupItems& backup) {
    if (!backup.fault.empty()) return fail(span, backup.fault);
    reached("spanning-backups");
    if (backup.finished != 0) reached("spanning-backups-with-prepares");
    std::vector<Item> items;
    for (const auto& [key, item] : backup.items) items.push_back(item);
    expect_moment(span, backup.moment, items_of(area(), std::move(items)));
  }
};

}  // namespace

std::unique_ptr<Workload> make_spanning_read_workload(Scene& scene) {
  return std::make_unique<SpanningReadWorkload>(scene);
}

}  // namespace cairn::kv::sim
