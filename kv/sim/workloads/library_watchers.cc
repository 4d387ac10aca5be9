// Programs that keep a Watch or a Follower while another one writes. A watch hands out each change
// once and in order, even if its waits are cancelled or it is resumed at another node. A follower's
// state is the cluster's at its revision, and after sync() has every write that was answered
// before. Neither ends because nodes fail, unless its own is removed, nor calls back after
// cancel().
#include <algorithm>

#include "kv/sim/workloads/library.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {
namespace {

class LibraryWatcherWorkload final : public LibraryWorkload {
 public:
  explicit LibraryWatcherWorkload(Scene& scene)
      : LibraryWorkload(scene, "LIBRARY-WATCHER", "library-watcher", 4,
                        {"library-events-taken", "library-events-called-back",
                         "library-watches-resumed", "library-syncs", "library-loads"}) {}

 private:
  /// A watch or a follower, from the call that begins it.
  struct Subscription {
    OpenCallPtr call;
    Time until{0};
    Watch watch;
    Follower follower;
    Items items;  // the follower's state
    bool is_cancelled = false;
  };

  void use_library(Actor& actor) override {
    if (actor.number >= 2 || area().answered.empty()) return write_anywhere(actor);
    Subscription& own = subscriptions_.emplace_back();
    own.until = world().now() + Time(200'000 << actor.random.between(0, 4));
    const std::size_t bytes_max = std::size_t{256} << actor.random.between(0, 5);
    actor.number == 0 ? watch(actor, own, bytes_max) : follow(actor, own, bytes_max);
  }

  [[nodiscard]] KeyRange range() { return keys_below(area().prefix); }
  [[nodiscard]] bool is_over(const Subscription& own) {
    return stopped() || world().now() >= own.until;
  }

  void called_back(const Subscription& own) {
    note_callback(*own.call);
    if (own.is_cancelled) fail(own.call->span, "calls back after cancel()");
  }

  // --- the watch

  void watch(Actor& actor, Subscription& own, std::size_t bytes_max) {
    if (position_ == 0) position_ = area().newest();
    if (!cursor_.empty()) reached("library-watches-resumed");
    own.call = open_call(actor, "watch", {Errc::kCompacted});
    const bool calls_back = chance(actor.random, 300);
    const Callback<EventBatch> on_batch = [this, &own](const Result<EventBatch>& batch) {
      called_back(own);
      if (!batch) ended_by_itself(own, batch.error());
      batch ? take(own.call->span, *batch, "library-events-called-back")
            : watch_failed(own.call->span, batch.error());
    };
    const auto then = [this, &actor, &own, calls_back](const Span& span, Result<Watch>& begun) {
      if (!begun) {
        watch_failed(span, begun.error());
        return rest(actor);
      }
      own.watch = std::move(*begun);
      if (!calls_back) return next(actor, own);
      after(std::max(own.until - span.end, Time(0)),
            [this, &actor, &own] { end_watch(actor, own); });
    };
    store(actor).async_watch(
        {.prefix = area().prefix, .after = position_, .cursor = cursor_, .bytes_max = bytes_max},
        calls_back ? on_batch : nullptr, cancellable<Watch>(actor, own.call, Committed::kNo, then));
  }

  void next(Actor& actor, Subscription& own) {
    if (is_over(own) || position_ == 0) return end_watch(actor, own);
    actor.at = own.call->span.node;
    const OpenCallPtr call = open_call(actor, "next", {Errc::kCompacted});
    const auto then = [this, &actor, &own](const Span& span, const Result<EventBatch>& batch) {
      batch ? take(span, *batch, "library-events-taken") : watch_failed(span, batch.error());
      after(between(actor.random, Time(10), plan().think / 2),
            [this, &actor, &own] { next(actor, own); });
    };
    own.watch.async_next(
        {std::chrono::milliseconds{700}, maybe_cancel(actor, call), plan().timeout},
        ending<EventBatch>(call, then));
  }

  void take(const Span& span, const EventBatch& batch, const char* probe) {
    if (!batch.events.empty()) reached(probe);
    const auto revision = [](const kv::Event& event) { return event.item.mod_revision; };
    if (batch.revision < position_ || !std::ranges::is_sorted(batch.events, {}, revision))
      fail(span, "goes back");
    expect_of_cluster(span, [this, batch, from = position_](const ClusterModel& model) {
      return check_merged_events(model, {}, range(), from, batch.revision, batch.events);
    });
    position_ = batch.revision;
    if (scene().healed_at) watch_works_ = true;
  }

  void watch_failed(const Span& span, const Error& error) {
    if (error != Errc::kCompacted) return;
    if (!events_may_be_gone(std::nullopt, position_))
      fail(span, "is told that events are gone which every replica keeps");
    position_ = 0;
    cursor_.clear();
  }

  void end_watch(Actor& actor, Subscription& own) {
    own.watch.cancel();
    own.is_cancelled = true;
    if (position_ != 0) cursor_ = own.watch.cursor();
    rest(actor);
  }

  /// Judges the error of a watch or a follower that no call was waiting for.
  void ended_by_itself(const Subscription& own, const Error& error) {
    if (error == Errc::kCompacted || (blames_disk(error) && !plan().calm)) return;
    const bool is_member = newest_record(world()).node(own.call->span.node) != nullptr;
    if (error.reason == ErrorReason::kRemoved && !is_member) return;
    fail(own.call->span, "has ended by " + in_ms(world().now()) + " with " + error.message());
  }

  // --- the follower

  void follow(Actor& actor, Subscription& own, std::size_t bytes_max) {
    own.call = open_call(actor, "follow");
    const auto reset = [this, &own] {
      called_back(own);
      reached("library-loads");
      own.items.clear();
    };
    const auto apply = [this, &own](const EventBatch& batch) {
      called_back(own);
      for (const kv::Event& event : batch.events) {
        own.items.erase(event.item.key);
        if (event.kind == kv::Event::Kind::kPut) own.items[event.item.key] = event.item;
      }
      if (!batch.initial || !batch.more) expect_items(own.call->span, own.items, batch.revision);
    };
    const auto then = [this, &actor, &own](const Span&, Result<Follower>& begun) {
      if (!begun) return rest(actor);
      own.follower = std::move(*begun);
      sync(actor, own);
    };
    store(actor).async_follow({.prefix = area().prefix, .bytes_max = bytes_max}, {reset, apply},
                              cancellable<Follower>(actor, own.call, Committed::kNo, then));
  }

  void sync(Actor& actor, Subscription& own) {
    const Result<FollowerStatus> status = own.follower.status();
    if (!status) ended_by_itself(own, status.error());
    if (status && status->loaded) expect_items(own.call->span, own.items, status->revision);
    if (!status || is_over(own)) {
      own.follower.cancel();
      own.is_cancelled = true;
      return rest(actor);
    }
    const auto then = [this, &actor, &own](const Span& span, const Result<Revision>& synced) {
      after(between(actor.random, Time(10), 2 * plan().think),
            [this, &actor, &own] { sync(actor, own); });
      if (!synced) return;
      reached("library-syncs");
      if (watch_works_) worked(area());
      expect_of_cluster(span, [this, span, revision = *synced](const ClusterModel& model) {
        return check_present(model, span, range(), revision);
      });
    };
    actor.at = own.call->span.node;
    own.follower.async_sync(plan().timeout, ending<Revision>(open_call(actor, "sync"), then));
  }

  void expect_items(const Span& span, const Items& items, Revision revision) {
    std::vector<Item> seen;
    for (const auto& [key, item] : items) seen.push_back(item);
    expect_of_cluster(span, [this, seen, revision](const ClusterModel& model) {
      return check_state(model, range(), revision, seen);
    });
  }

  std::deque<Subscription> subscriptions_;
  Revision position_ = 0;  // up to which the watches have handed events out; 0: begin anew
  std::string cursor_;
  bool watch_works_ = false;  // since the faults have ended
};

}  // namespace

std::unique_ptr<Workload> make_library_watcher_workload(Scene& scene) {
  return std::make_unique<LibraryWatcherWorkload>(scene);
}

}  // namespace cairn::kv::sim
