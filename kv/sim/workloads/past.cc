// Clients that read old revisions and change the history settings. A read at a revision must match
// the final log's state at that revision, so no later write changes it. A read may be refused only
// if the settings allow that.
#include <algorithm>
#include <array>

#include "kv/sim/workloads/call_scope.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

namespace {

class PastWorkload final : public Workload {
 public:
  explicit PastWorkload(Scene& scene)
      : Workload(scene, "PAST", "past", 3,
                 {"past-gets", "past-lists", "past-differs-from-present", "past-compacted",
                  "past-settings-changed", "past-owed", "past-by-the-clock"}),
        changes_settings_(raft::Random(world().random("past-settings")).next() % 2 == 0) {}

 private:
  /// The history that the cluster has reported to keep. It holds until the settings change.
  struct Promise {
    Revision oldest = 0;
    std::chrono::milliseconds window{0};
    std::uint64_t changes = 0;  // the value of `changes_` at the time of the report
  };

  void act(Actor& actor) override {
    KeyArea& area = pick_area(actor);
    const std::uint64_t what = actor.random.between(1, 20);
    if (actor.number == 0 && what <= 4) return ask_settings(actor, area, what == 1);
    if (what <= 11 || area.answered.empty()) return scribble(actor, area);
    if (what == 20) return list_by_the_clock(actor, area);
    ReadOptions options{.timeout = plan().timeout, .revision = pick_revision(actor, area)};
    if (chance(actor.random, 300)) options.consistency = Consistency::kEventual;
    what <= 16 ? get(actor, area, options) : list(actor, area, options);
  }

  /// Picks the revision of a write, usually a recent write, plus or minus at most 1.
  static Revision pick_revision(Actor& actor, const KeyArea& area) {
    const std::size_t reach = chance(actor.random, 600) ? 8 : area.answered.size();
    const std::size_t back = actor.random.next() % std::min(reach, area.answered.size());
    const Revision revision = area.answered[area.answered.size() - 1 - back].second;
    return std::min(revision + actor.random.between(0, 2) - 1, area.newest());
  }

  void get(Actor& actor, KeyArea& area, const ReadOptions& options) {
    const std::string key = pick_key(actor, area);
    const auto then = [=, this, &actor, &area, promise = promise_](
                          const Span& span, const Result<ReadResult>& result) {
      if (!result) return refused(actor, area, span, options.revision, promise, result.error());
      reached("past-gets");
      worked(area);
      expect(span, [=, this, item = result->item](const Model& model) {
        if (!check_item(item, model.at(key, span.commit_at_begin)).empty())
          reached("past-differs-from-present");
        return check_item(item, model.at(key, model.index_at(options.revision)));
      });
      rest(actor);
    };
    await(actor, "get of the past", area, world().get(actor.at, key, options), then,
          {Errc::kCompacted});
  }

  void list(Actor& actor, KeyArea& area, const ReadOptions& options) {
    ScanOptions scan{.prefix = area.prefix, .read = options};
    scan.limit = static_cast<std::uint32_t>(actor.random.between(1, 10));
    scan.reverse = chance(actor.random, 300);
    scan.count_only = chance(actor.random, 150);
    const auto then = [=, this, &actor, &area, promise = promise_](
                          const Span& span, const Result<ScanResult>& result) {
      if (!result) return refused(actor, area, span, options.revision, promise, result.error());
      reached("past-lists");
      expect(span, [scan, seen = *result](const Model& model) -> std::string {
        std::vector<Item> items = model.at_prefix(scan.prefix, model.index_at(scan.read.revision));
        if (scan.count_only) return seen.count == items.size() ? "" : "counted wrongly";
        if (scan.reverse) std::ranges::reverse(items);
        if (items.size() > scan.limit && !seen.next) return "ends too early";
        items.resize(std::min<std::size_t>(items.size(), scan.limit));
        return check_items(seen.items, items);
      });
      rest(actor);
    };
    await(actor, "list of the past", area, world().scan(actor.at, scan), then, {Errc::kCompacted});
  }

  /// Scans all partitions at a revision near the current time. The logs may not have reached that
  /// revision yet, and afterwards no entry may get that revision or a lower one.
  void list_by_the_clock(Actor& actor, KeyArea& area) {
    const Time when =
        world().now() + between(actor.random, Time(0), Time(2'000'000)) - Time(500'000);
    const std::chrono::system_clock::time_point time(
        std::chrono::milliseconds{SimClock::kWallStartMs} + when);
    const ScanOptions scan{.prefix = "past/",
                           .read = {.timeout = plan().timeout, .revision = revision_of(time)}};
    const auto then = [this, &actor, scan](Span span, const Result<ScanResult>& result) {
      rest(actor);
      if (!result) return;
      reached("past-by-the-clock");
      for (const KeyArea& each : areas()) {
        span.group = each.group;
        expect(span, [&each, scan, items = items_of(each, result->items)](const Model& model) {
          return check_items(items,
                             model.at_prefix(each.prefix, model.index_at(scan.read.revision)));
        });
      }
    };
    await(actor, "list by the clock", and_other_groups(area), world().scan(actor.at, scan), then,
          {Errc::kCompacted, Errc::kBadRequest});
  }

  void refused(Actor& actor, const KeyArea& area, const Span& span, Revision revision,
               const std::optional<Promise>& promise, const Error& error) {
    rest(actor);
    if (error.code != Errc::kCompacted) return;
    reached("past-compacted");
    if (error.revision != 0 && error.revision <= revision)
      fail(span, "is refused, though the oldest revision that it names is not newer");
    if (!promise || promise->changes != changes_ || revision < promise->oldest) return;
    // Measure the age from the write within 1 of `revision`, allowing for a slightly fast clock.
    const Time lasted = span.end - area.begun.lower_bound(revision - 1)->second;
    const Time left = promise->window - lasted - lasted / 1000 - std::chrono::milliseconds{2};
    if (left > Time(0)) fail(span, "is refused within the window");
  }

  void ask_settings(Actor& actor, KeyArea& area, bool may_change) {
    using std::chrono::milliseconds;
    static constexpr std::array kWindows{milliseconds{0}, milliseconds{1'000}, milliseconds{2'000},
                                         milliseconds{600'000}};
    HistoryRequest request{.timeout = plan().timeout};
    const bool healed = scene().healed_at.has_value();
    if (may_change && (healed || changes_settings_ || !promise_)) {
      request.change = {healed ? kWindows.back() : kWindows[actor.random.next() % kWindows.size()]};
      if (!healed && chance(actor.random, 200)) request.change->bytes_max = kFewBytes;
      ++changes_;
    }
    const auto then = [=, this, &actor](const Span& span, const Result<HistoryState>& result) {
      if (request.change && !result && may_have_happened(result)) unsure_ = true;
      if (result) heard(request, span, *result);
      rest(actor);
    };
    await(actor, "history", and_other_groups(area), world().request(actor.at, request), then);
  }

  void heard(const HistoryRequest& request, const Span& span, const HistoryState& state) {
    if (request.change) reached("past-settings-changed");
    if (unsure_) return;
    if (request.change && state.settings != *request.change) fail(span, "has other settings");
    if (state.oldest == 0 || state.settings.bytes_max == kFewBytes) return;
    if (promise_ && promise_->changes == changes_) return;
    reached("past-owed");
    promise_ = {state.oldest, state.settings.window, changes_};
  }

  static constexpr std::uint64_t kFewBytes = 1024;

  const bool changes_settings_;
  std::uint64_t changes_ = 0;
  bool unsure_ = false;  // a settings change with an unknown outcome may still take effect
  std::optional<Promise> promise_;
};

}  // namespace

std::unique_ptr<Workload> make_past_workload(Scene& scene) {
  return std::make_unique<PastWorkload>(scene);
}

}  // namespace cairn::kv::sim
