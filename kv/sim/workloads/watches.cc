// Clients that watch while others write, and resume their watches at other nodes. A batch must hold
// exactly the final log's changes between the watch's position and the batch's revision. So events
// are ordered, unique and complete, those of a revision come together, and progress reports never
// run ahead of them (hazards K8 and K9).
#include <algorithm>
#include <array>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/watch/event_log.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

namespace {

bool is_watched(const WatchOptions& watch, const Model::Change& change) {
  const kv::Event::Kind kind = change.after ? kv::Event::Kind::kPut : kv::Event::Kind::kRemove;
  if (watch.only && kind != *watch.only) return false;
  if (!watch.key.empty()) return change.key == watch.key;
  if (!watch.prefix.empty()) return change.key.starts_with(watch.prefix);
  return change.key >= watch.start && change.key < watch.end;
}

/// Returns the changes that a batch must contain, with revisions above `after` and up to `until`.
std::vector<Model::Change> changes_owed(const WatchOptions& watch, const Model& model,
                                        Revision after, Revision until) {
  std::vector<Model::Change> owed;
  for (raft::Index index = model.index_at(after) + 1; index <= model.index_at(until); ++index) {
    for (const Model::Change& change : model.changes_at(index)) {
      if (!is_watched(watch, change)) continue;
      if (watch.latest) std::erase_if(owed, [&](const auto& old) { return old.key == change.key; });
      owed.push_back(change);
    }
  }
  return owed;
}

}  // namespace

std::string check_event(const WatchOptions& watch, const kv::Event& event,
                        const Model::Change& owed) {
  if (event.item.key != owed.key || event.item.mod_revision != owed.revision) {
    return "tells of " + event.item.key + " at " + std::to_string(event.item.mod_revision) +
           " where the log has " + owed.key + " at " + std::to_string(owed.revision);
  }
  if ((event.kind == kv::Event::Kind::kPut) != owed.after.has_value())
    return "is of the wrong kind";
  if (event.expired != owed.expired) return "is wrong about expiry";
  const std::string previous =
      check_item(event.previous, watch.previous ? owed.before : std::nullopt);
  if (!previous.empty()) return "as the previous item " + previous;
  return owed.after ? check_item(event.item, owed.after) : "";
}

namespace {

std::string check_event_batch(const WatchOptions& watch, Revision after, const EventBatch& batch,
                              const Model& model) {
  if (batch.revision < after) return "goes back behind its position";
  const std::vector<Model::Change> owed = changes_owed(watch, model, after, batch.revision);
  const std::vector<kv::Event>& events = batch.events;
  for (std::size_t i = 0; i < std::min(owed.size(), events.size()); ++i) {
    if (std::string wrong = check_event(watch, events[i], owed[i]); !wrong.empty())
      return "event " + std::to_string(i) + " " + wrong;
    const bool last = i + 1 == owed.size() || owed[i + 1].revision != owed[i].revision;
    if (last == events[i].cursor.empty())
      return "only the last event of a revision, and every such event, has a cursor";
  }
  if (owed.size() == events.size()) return {};
  return "has " + std::to_string(events.size()) + " events between " + std::to_string(after) +
         " and " + std::to_string(batch.revision) + ", the log has " + std::to_string(owed.size());
}

class WatchWorkload final : public Workload {
 public:
  explicit WatchWorkload(Scene& scene)
      : Workload(scene, "WATCH", "watch", kWatchers + 2,
                 {"watch-events", "watch-progress", "watch-expiries", "watch-batches-cut",
                  "watch-resumed-elsewhere", "watch-resumed-behind-event", "watch-compacted",
                  "watch-cancelled"}) {}

 private:
  static constexpr std::size_t kWatchers = 3;

  struct Watcher {
    KeyArea* area = nullptr;  // null before its first watch
    WatchOptions options;
    std::optional<Revision> position;  // empty until the watch's start revision is known
    NodeId told_by = 0;
  };

  /// Says whether a watcher has yet to receive the last write.
  [[nodiscard]] bool owes(const Actor& actor) const override {
    if (actor.number >= kWatchers) return false;
    const Watcher& watcher = watchers_.at(actor.number);
    return watcher.area && watcher.position < watcher.area->newest();
  }

  void act(Actor& actor) override {
    if (actor.number >= kWatchers) return scribble(actor, pick_area(actor));
    Watcher& watcher = watchers_.at(actor.number);
    if (!watcher.area || (!stopped() && chance(actor.random, 80))) watch_anew(actor, watcher);
    // At the end, use full batches: tiny ones could not carry a long backlog in the time left.
    if (stopped()) watcher.options.bytes_max = WatchOptions().bytes_max;
    // Pause one watcher at times, so that it needs events that nodes no longer hold in memory.
    if (actor.number == 0 && !scene().healed_at && chance(actor.random, 100))
      return after(between(actor.random, Time(0), Time(2'000'000)),
                   [this, &actor] { rest(actor); });
    poll(actor, watcher);
  }

  void watch_anew(Actor& actor, Watcher& watcher) {
    raft::Random& random = actor.random;
    KeyArea& area = pick_area(actor);
    watcher = {&area, {}, {}, 0};
    WatchOptions& options = watcher.options;
    const std::uint64_t scope = random.between(1, 6);
    if (scope == 1) {
      options.key = pick_key(actor, area);
    } else if (scope == 2) {
      options.start = area.prefix + "k2";
      options.end = area.prefix + "x/2";
    } else {
      options.prefix = area.prefix + (scope == 3 ? "x/" : "");
    }
    options.previous = chance(random, 400);
    if (chance(random, 200)) options.only = static_cast<kv::Event::Kind>(random.between(0, 1));
    options.latest = !options.only && !options.previous && chance(random, 200);
    if (chance(random, 400)) options.bytes_max = random.between(1, 400);
    if (area.answered.empty() || chance(random, 300)) return;
    // Skip revision 0, which a delete gets in a partition without changes. A watch after 0 would
    // start at the oldest event kept.
    if (const Revision after = area.answered[random.next() % area.answered.size()].second)
      watcher.position = options.after = after;
  }

  void poll(Actor& actor, Watcher& watcher) {
    EventsRequest request{.watch = watcher.options, .timeout = plan().timeout};
    request.wait = std::chrono::milliseconds{chance(actor.random, 700) ? 700 : 0};
    if (chance(actor.random, 50)) {
      const std::stop_source source;
      request.stop = source.get_token();
      after(between(actor.random, Time(1), Time(50'000)),
            [stop = source]() mutable { stop.request_stop(); });
    }
    const auto then = [this, &actor, &watcher](const Span& span, const Result<EventBatch>& result) {
      if (result) told(actor, watcher, span, *result);
      if (refused_with(result, Errc::kCancelled)) reached("watch-cancelled");
      if (refused_with(result, Errc::kCompacted)) compacted(watcher, span);
      rest(actor);
    };
    await(actor, "events", *watcher.area, world().request(actor.at, request), then,
          {Errc::kCompacted, Errc::kCancelled});
  }

  void told(Actor& actor, Watcher& watcher, const Span& span, const EventBatch& batch) {
    count(watcher, span, batch);
    // Without a position, the node chooses the start revision, so infer it from the batch.
    const Revision after = watcher.position.value_or(
        batch.events.empty() ? batch.revision : batch.events.front().item.mod_revision - 1);
    if (!watcher.position && after < watcher.area->newest_before(span.begin))
      fail(span, "watches from now on, and begins before a write that was answered earlier");
    expect(span, [this, span, after, batch, watch = watcher.options](const Model& model) {
      if (model.index_at(batch.revision) > span.commit_at_end)
        return std::string("names a revision whose entry was not committed");
      return check_event_batch(watch, after, batch, model) + check_prompt(span, batch, model);
    });
    watcher.told_by = span.node;
    go_on_behind(actor, watcher, batch);
  }

  void count(const Watcher& watcher, const Span& span, const EventBatch& batch) {
    reached(batch.events.empty() ? "watch-progress" : "watch-events");
    if (!batch.events.empty()) worked(*watcher.area);
    if (batch.more) reached("watch-batches-cut");
    if (watcher.told_by != 0 && watcher.told_by != span.node) reached("watch-resumed-elsewhere");
    if (std::ranges::any_of(batch.events, &kv::Event::expired)) reached("watch-expiries");
  }

  /// Checks that, in a run without faults, an event wakes its watcher well before the poll ends.
  [[nodiscard]] std::string check_prompt(const Span& span, const EventBatch& batch,
                                         const Model& model) const {
    if (!plan().calm || batch.events.empty()) return {};
    const raft::Index first = model.index_of(batch.events.front().item.mod_revision);
    if (first == 0) return {};
    const Time late = span.end - std::max(span.begin, committed_at(span.group, first));
    return late > Time(400'000) ? "was woken " + in_ms(late) + " after its event" : "";
  }

  /// Chooses where the watch resumes: at the batch's cursor, at its revision, or at an event's
  /// cursor, like a client that has lost the rest of a stream.
  void go_on_behind(Actor& actor, Watcher& watcher, const EventBatch& batch) {
    watcher.position = watcher.options.after = batch.revision;
    watcher.options.cursor.clear();
    if (chance(actor.random, 200) && batch.revision != 0) return;
    watcher.options.after.reset();
    watcher.options.cursor = batch.cursor;
    if (batch.events.empty() || watcher.options.latest || chance(actor.random, 800)) return;
    const kv::Event& event = batch.events[actor.random.next() % batch.events.size()];
    if (event.cursor.empty()) return;
    reached("watch-resumed-behind-event");
    watcher.position = event.item.mod_revision;
    watcher.options.cursor = event.cursor;
  }

  void compacted(Watcher& watcher, const Span& span) {
    reached("watch-compacted");
    if (!watcher.position) fail(span, "a watch from now on is told that its events are gone");
    // With faults, a previous value may be gone: it may predate all reachable replicas' snapshots.
    const bool needs_older = watcher.options.previous && !plan().calm;
    if (!events_may_be_gone(span.group, needs_older ? 0 : watcher.position.value_or(0)))
      fail(span, "is told that events are gone which every replica keeps");
    if (const NodeId holder = overlooked_holder(watcher, span))
      fail(span, "is told that events are gone which " + of_node(holder) + " has");
    watcher = {};
  }

  /// Returns a node that holds the refused events and must have been asked, or 0. A node waits for
  /// a silent replica, so an early refusal means that all replicas have answered.
  NodeId overlooked_holder(const Watcher& watcher, const Span& span) {
    if (plan().reshards() || watcher.options.previous || !watcher.position) return 0;
    std::vector<NodeId> asked{span.node};
    if (span.end - span.begin < plan().timeout / 4 && world().running(span.node))
      asked = world().node(span.node).ring(watcher.area->prefix).nodes;
    for (const NodeId node : asked)
      if (holds_events(node, span.group, *watcher.position)) return node;
    const Time reconnected_since = span.begin - std::chrono::seconds{2};
    const bool all_can_answer = scene().healed_at.value_or(Time::max()) < reconnected_since;
    return all_can_answer && scene().struck_disks.empty()
               ? healed_holder(span.group, *watcher.position)
               : 0;
  }

  /// Returns a healed node that has the events from `position` on, or 0. A former replica needs
  /// them only up to those that a current one keeps. Nodes that are not healed may stay cut off for
  /// good.
  NodeId healed_holder(raft::GroupId group, Revision position) {
    Revision kept_from = UINT64_MAX;
    std::vector<NodeId> others;
    for (const NodeId id : scene().nodes) {
      if (!world().running(id)) continue;
      if (holds_events(id, group, position)) return id;
      Node& node = world().node(id);
      if (node.event_log() == nullptr || node.record().node(id) == nullptr) continue;
      const auto replicas = node.groups();
      if (!std::ranges::contains(replicas, group, &Node::GroupStatus::group))
        others.push_back(id);
      else if (const Revision head = node.engine()->revision(group); head > position)
        kept_from = std::min(kept_from, node.event_log()->oldest(group, head));
    }
    if (kept_from <= position) return 0;  // Only a replica that is being removed has them.
    for (const NodeId id : others)
      if (world().node(id).event_log()->oldest(group, kept_from) <= position) return id;
    return 0;
  }

  std::array<Watcher, kWatchers> watchers_;
};

}  // namespace

std::unique_ptr<Workload> make_watch_workload(Scene& scene) {
  return std::make_unique<WatchWorkload>(scene);
}

}  // namespace cairn::kv::sim
