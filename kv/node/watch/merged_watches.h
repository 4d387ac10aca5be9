// Answers the polls whose keys are in several partitions. Event loop only.
//
// The watchers of the same keys share a Feed. It follows each partition in a Lane, and merges the
// lanes' events up to the horizon: the revision that all of them have reached. When an event waits
// for an idle partition, the feed advances that partition to the event's revision. A feed reads
// only while a poll waits, so it holds about one batch per lane. It is dropped soon after its last
// watcher leaves.
//
// A lane stops before a key handover that the feed's partition map lacks, so the horizon never
// skips events in a partition without a lane. A feed also serves keys that are in one partition
// now, for the revisions at which they were in other partitions.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/watch/ownership_interval.h"
#include "kv/node/watch/poll.h"

namespace cairn::kv {

/// The interface through which MergedWatches polls single partitions. Watches implements it.
class PollHost {
 public:
  /// Begins an internal poll of one partition, whose events MergedWatches merges with the others'.
  virtual void begin_lane_poll(const PollPtr& poll) = 0;
  /// Returns the revision up to which a waiting poll is known to have no events.
  [[nodiscard]] virtual Revision passed_by(const Poll& poll) const = 0;
  /// Continues a watcher's poll in `group`.
  virtual void route(const PollPtr& poll, raft::GroupId group) = 0;
  /// Ends a poll with these events, and with its position as the batch's revision.
  virtual void answer(const PollPtr& poll, std::vector<Event> events, bool more) = 0;
  virtual void end(const PollPtr& poll, Result<EventBatch> result) = 0;

 protected:
  ~PollHost() = default;
};

class MergedWatches {
 public:
  /// Advance one partition, or all, to a revision, so that later entries get higher ones
  /// (kv/node/service/revisions/closed_revisions.h). CloseEverywhere waits for keys that are
  /// moving.
  using Close = std::function<void(raft::GroupId, Revision, Micros deadline, Callback<void>)>;
  using CloseEverywhere =
      std::function<void(std::optional<Revision>, Micros deadline, Callback<Revision>)>;

  MergedWatches(PollHost& host, Runtime& runtime, const Routes& routes, const Options& options,
                Close close, CloseEverywhere close_everywhere)
      : host_(host),
        runtime_(runtime),
        routes_(routes),
        options_(options),
        close_(std::move(close)),
        close_everywhere_(std::move(close_everywhere)) {}

  void begin(const PollPtr& poll);
  /// Drops the merged event streams (feeds) that no watcher uses.
  void tick();
  /// Drops all merged event streams (feeds). The PollHost must end their polls.
  void clear();

 private:
  struct Lane {
    raft::GroupId group = 0;
    Revision position = 0;     // the partition's events up to here have been received
    std::deque<Event> events;  // the events that are not merged yet
    PollPtr waiting;           // a poll that ends at the next event
    PollPtr catching_up;       // a poll that ends at any progress
    Revision closed = 0;       // the last revision passed to close_() for this partition
    std::uint32_t epoch = 0;   // of the partition's last handover
    Revision ends_at = 0;      // from here on the partition has none of the keys

    [[nodiscard]] bool finished() const { return position >= ends_at; }
    [[nodiscard]] Revision reached() const { return finished() ? kOpenEnded : position; }
  };
  struct Feed {
    EventFilter filter;
    std::vector<Lane> lanes;  // one per partition, including those that have left the map
    std::uint32_t map_epoch = 0;
    Revision last_handover = 0;  // the revision of the newest handover as of `map_epoch`
    /// `merged` has the events above revision `base`, up to `horizon`, which all partitions
    /// reached.
    Revision base = 0, horizon = 0;
    std::deque<Event> merged;
    std::size_t merged_bytes = 0;
    Revision wanted = 0;  // the revision to reach before timed-out polls are answered
    std::vector<PollPtr> waiters;
    std::optional<Micros> alarm;
    Micros used{0};
    bool advancing = false, must_advance = false, dropped = false;
  };
  using FeedPtr = std::shared_ptr<Feed>;
  using FeedKey = std::tuple<std::string, std::string, std::optional<Event::Kind>, bool>;

  void note_previous(const PollPtr& poll);
  void close_everywhere(const PollPtr& poll, std::optional<Revision> wanted, Micros deadline,
                        const std::function<void(Revision)>& done);
  void locate(const PollPtr& poll);
  [[nodiscard]] FeedPtr feed_at(const Poll& poll) const;
  [[nodiscard]] FeedPtr new_feed(const Poll& poll);
  void join(const PollPtr& poll);

  void advance(const FeedPtr& feed);
  void follow_map(const FeedPtr& feed);
  [[nodiscard]] bool leaves_feed(Feed& feed, const PollPtr& poll);
  static void merge(Feed& feed);
  /// Returns true if the poll has ended or left the feed.
  bool serve(const FeedPtr& feed, const PollPtr& poll);
  void confirm(const FeedPtr& feed, const PollPtr& poll);
  void drive_lanes(const FeedPtr& feed);
  void poll_lane(const FeedPtr& feed, std::size_t index, bool catches_up);
  void set_alarm(const FeedPtr& feed);
  void fail(const FeedPtr& feed, const Error& error);
  void drop(const FeedPtr& feed);
  void drop_unused(Micros since);
  void bound_memory();

  PollHost& host_;
  Runtime& runtime_;
  const Routes& routes_;
  const Options& options_;
  const Close close_;
  const CloseEverywhere close_everywhere_;
  std::multimap<FeedKey, FeedPtr> feeds_;
  std::size_t uncounted_bytes_ = 0;  // of events that have come since bound_memory() last ran
};

}  // namespace cairn::kv
