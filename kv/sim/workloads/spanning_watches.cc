// Clients that watch keys of all partitions while others write, and resume their watches at other
// nodes. A batch must hold exactly the cluster's changes between the watch's position and the
// batch's revision, in revision order. Within one revision, keys may come in any order.
#include <algorithm>
#include <array>
#include <tuple>

#include "kv/sim/workloads/spanning.h"

namespace cairn::kv::sim {

namespace {

using WatchEvents = std::vector<kv::Event>;

Revision revision_of_event(const kv::Event& event) {
  return event.item.mod_revision;
}

std::string check_order_and_cursors(const WatchOptions& watch, const WatchEvents& events) {
  for (std::size_t i = 0; i < events.size(); ++i) {
    const Revision revision = revision_of_event(events[i]);
    const std::string event =
        "the event of " + events[i].item.key + " at " + std::to_string(revision);
    const bool last = i + 1 == events.size() || revision_of_event(events[i + 1]) != revision;
    if (i > 0 && revision < revision_of_event(events[i - 1])) return event + " is out of order";
    if ((last || watch.cursor_per_event) == events[i].cursor.empty())
      return event + (events[i].cursor.empty() ? " lacks a cursor" : " must have no cursor");
  }
  return {};
}

class SpanningWatchWorkload final : public SpanningWorkload {
 public:
  explicit SpanningWatchWorkload(Scene& scene)
      : SpanningWorkload(scene, "SPANNING-WATCH", "spanning-watch", kWatchers + 2,
                         {"spanning-watch-events", "spanning-watch-progress",
                          "spanning-watch-after-list", "spanning-watch-initial",
                          "spanning-watch-resumed-behind-event", "spanning-watch-compacted"}) {}

 private:
  static constexpr std::size_t kWatchers = 2;
  static constexpr std::size_t kCursorBytesMax = 511;

  struct Watcher {
    bool watching = false;
    WatchOptions options;
    KeyRange range;
    std::optional<Revision> position;  // empty until the watch's start revision is known
    WatchEvents told;                  // the events received so far of the cursor's revision
    std::optional<Items> initial;      // the initial items so far, while they arrive
  };

  /// Says whether a watcher has yet to receive the last put of its keys.
  [[nodiscard]] bool owes(const Actor& actor) const override {
    if (actor.number >= kWatchers) return false;
    const Watcher& watcher = watchers_.at(actor.number);
    return watcher.watching && std::ranges::any_of(newest_puts(), [&watcher](const auto& put) {
             return watcher.range.contains(put.first) && watcher.position < put.second;
           });
  }

  void act(Actor& actor) override {
    if (actor.number >= kWatchers) return write_anywhere(actor);
    Watcher& watcher = watchers_.at(actor.number);
    // At the end, use full batches: tiny ones could not carry a long backlog in the time left.
    if (stopped()) watcher.options.bytes_max = WatchOptions().bytes_max;
    if (watcher.watching && (stopped() || !chance(actor.random, 100))) return poll(actor, watcher);
    choose_watch(actor, watcher);
    const std::uint64_t beginning = actor.random.between(1, 3);
    if (beginning == 1 && has_spanned()) return list_first(actor, watcher);
    watcher.options.initial = beginning == 2;
    if (watcher.options.initial) watcher.initial.emplace();
    poll(actor, watcher);
  }

  void choose_watch(Actor& actor, Watcher& watcher) {
    raft::Random& random = actor.random;
    watcher = {.watching = true};
    WatchOptions& options = watcher.options;
    const std::uint64_t scope = random.between(1, 6);
    if (scope == 1) {
      options.key = pick_key(actor, area());
      watcher.range = only_key(options.key);
    } else if (scope == 2) {
      options.start = area().prefix + "k2";
      options.end = area().prefix + "x/2";
      watcher.range = {options.start, options.end};
    } else {
      options.prefix = area().prefix + (scope == 3 ? "x/" : "");
      watcher.range = keys_below(options.prefix);
    }
    options.previous = chance(random, 400);
    options.cursor_per_event = chance(random, 300);
    if (chance(random, 400)) options.bytes_max = random.between(1, 400);
  }

  void list_first(Actor& actor, Watcher& watcher) {
    const ScanOptions options{.prefix = area().prefix, .read = {.timeout = plan().timeout}};
    const auto then = [this, &actor, &watcher](const Span& span, const Result<ScanResult>& result) {
      rest(actor);
      watcher.watching = result.has_value();
      if (!result) return;
      reached("spanning-watch-after-list");
      watcher.position = watcher.options.after = result->revision;
      expect_of_cluster(span, [this, seen = *result](const ClusterModel& model) {
        return check_state(model, keys_below(area().prefix), seen.revision, seen.items);
      });
    };
    await(actor, "list", area(), world().scan(actor.at, options), then);
  }

  void poll(Actor& actor, Watcher& watcher) {
    EventsRequest request{.watch = watcher.options, .timeout = plan().timeout};
    request.wait = std::chrono::milliseconds{chance(actor.random, 800) ? 700 : 0};
    const auto then = [this, &actor, &watcher](const Span& span, const Result<EventBatch>& result) {
      rest(actor);
      if (refused_with(result, Errc::kCompacted)) compacted(watcher, span);
      if (refused_with(result, Errc::kCompacted)) watcher = {};
      if (!result) return;
      const auto is_long = [](const auto& one) { return one.cursor.size() > kCursorBytesMax; };
      if (is_long(*result) || std::ranges::any_of(result->events, is_long))
        fail(span, "has a cursor of 512 bytes or more");
      if (watcher.initial) return told_items(watcher, *watcher.initial, span, *result);
      told_changes(actor, watcher, span, *result);
    };
    await(actor, "events", area(), world().request(actor.at, request), then, {Errc::kCompacted});
  }

  void told_items(Watcher& watcher, Items& items, const Span& span, const EventBatch& batch) {
    for (const kv::Event& event : batch.events) {
      items.erase(event.item.key);
      if (event.kind == kv::Event::Kind::kPut) items[event.item.key] = event.item;
    }
    watcher.options.cursor = batch.cursor;
    if (!batch.initial || batch.more) return;
    reached("spanning-watch-initial");
    std::vector<Item> seen;
    for (const auto& [key, item] : items) seen.push_back(item);
    expect_of_cluster(
        span, [seen, range = watcher.range, revision = batch.revision](const ClusterModel& model) {
          const std::string wrong = check_state(model, range, revision, seen);
          return wrong.empty() ? wrong : "the initial items " + wrong;
        });
    watcher.position = batch.revision;
    watcher.initial.reset();
  }

  void told_changes(Actor& actor, Watcher& watcher, const Span& span, const EventBatch& batch) {
    reached(batch.events.empty() ? "spanning-watch-progress" : "spanning-watch-events");
    if (!batch.events.empty() && watcher.options.key.empty()) worked(area());
    if (std::string wrong = check_order_and_cursors(watcher.options, batch.events); !wrong.empty())
      fail(span, wrong);
    // Without a position, the node chooses the start revision, so infer it from the batch.
    const bool from_now = !watcher.position;
    const Revision after = watcher.position.value_or(
        batch.events.empty() ? batch.revision : revision_of_event(batch.events.front()) - 1);
    if (batch.revision < after)
      return fail(span, "goes back from " + std::to_string(after) + " to " +
                            std::to_string(batch.revision));
    if (!watcher.told.empty() && batch.events.empty() && batch.revision == after) return;
    WatchEvents events = std::exchange(watcher.told, {});
    events.insert(events.end(), batch.events.begin(), batch.events.end());
    expect_of_cluster(span, [=, watch = watcher.options, range = watcher.range,
                             until = batch.revision](const ClusterModel& model) {
      std::string wrong = check_merged_events(model, watch, range, after, until, events);
      if (!wrong.empty() || !from_now) return wrong;
      return check_beginning(model, span, range, after);
    });
    go_on_behind(actor, watcher, batch, events);
  }

  /// Checks that a watch without a start revision begins after earlier writes, before later ones.
  static std::string check_beginning(const ClusterModel& model, const Span& span,
                                     const KeyRange& range, Revision after) {
    for (const ClusterModel::Change& change : model.between(0, after))
      if (change.decided_at > span.end && range.contains(change.key))
        return "begins behind " + change.text() + ", which was decided after its answer";
    return check_present(model, span, range, after);
  }

  /// Chooses where the watch resumes: at the batch's cursor, at its revision, or at an event's
  /// cursor, like a client that has lost the rest of a stream.
  void go_on_behind(Actor& actor, Watcher& watcher, const EventBatch& batch,
                    const WatchEvents& events) {
    watcher.position = watcher.options.after = batch.revision;
    watcher.options.initial = false;
    watcher.options.cursor.clear();
    if (chance(actor.random, 200)) return;
    watcher.options.after.reset();
    watcher.options.cursor = batch.cursor;
    if (events.empty() || chance(actor.random, 700)) return;
    const std::size_t last = actor.random.next() % events.size();
    if (events[last].cursor.empty()) return;
    reached("spanning-watch-resumed-behind-event");
    const Revision revision = revision_of_event(events[last]);
    watcher.options.cursor = events[last].cursor;
    watcher.position = revision - 1;
    for (std::size_t i = 0; i <= last; ++i)
      if (revision_of_event(events[i]) == revision) watcher.told.push_back(events[i]);
  }

  /// Checks that kCompacted is justified. It examines only the asked node's event log: watchers
  /// share a search among peers, so a call's duration does not show which peers it reached.
  void compacted(const Watcher& watcher, const Span& span) {
    reached("spanning-watch-compacted");
    if (!events_may_be_gone(std::nullopt, watcher.position.value_or(0)))
      fail(span, "is told that events are gone which every replica keeps");
    if (plan().reshards() || watcher.options.previous || watcher.initial || !watcher.position)
      return;
    for (raft::GroupId group = 1; group <= plan().partitions; ++group)
      if (!holds_events(span.node, group, *watcher.position)) return;
    fail(span, "is told that events are gone which its own node has of each partition");
  }

  std::array<Watcher, kWatchers> watchers_;
};

}  // namespace

std::string check_merged_events(const ClusterModel& model, const WatchOptions& watch,
                                const KeyRange& range, Revision after, Revision until,
                                WatchEvents events) {
  std::vector<const ClusterModel::Change*> owed;
  for (const ClusterModel::Change& change : model.between(after, until))
    if (range.contains(change.key)) owed.push_back(&change);
  std::ranges::stable_sort(owed, {}, [](const auto* c) { return std::tie(c->revision, c->key); });
  std::ranges::stable_sort(events, {}, [](const kv::Event& event) {
    return std::tie(event.item.mod_revision, event.item.key);
  });
  const std::string batch =
      "between " + std::to_string(after) + " and " + std::to_string(until) + " it ";
  for (std::size_t i = 0; i < owed.size(); ++i) {
    if (i == events.size()) return batch + "misses " + owed[i]->text();
    if (const std::string wrong = check_event(watch, events[i], *owed[i]); !wrong.empty())
      return batch + wrong + "; it owes " + owed[i]->text();
  }
  if (events.size() == owed.size()) return {};
  const kv::Event& extra = events[owed.size()];
  return batch + "has a further event of " + extra.item.key + " at " +
         std::to_string(revision_of_event(extra));
}

std::unique_ptr<Workload> make_spanning_watch_workload(Scene& scene) {
  return std::make_unique<SpanningWatchWorkload>(scene);
}

}  // namespace cairn::kv::sim
