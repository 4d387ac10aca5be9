// Answers EventsRequest, a long poll by position. A node keeps nothing of a watcher between two
// polls, so a slow watcher costs no memory and any node can answer its next poll.
//
// A poll takes one of three paths. Behind the newest revision, it reads the event log: inline if
// that is quick, else on the read executor, one poll at a time. At the newest revision, it waits
// (is parked) until a change matches. If this node lacks its events, it asks the other replicas. A
// poll whose caller accepts each batch by callback stays parked, which saves most of the work.
//
// MergedWatches answers a poll whose keys are in several partitions, by polling each of them. A
// poll whose keys move reads their old group up to the handover, and goes on in the new group. A
// node whose replica has moved away still gives the events that it applied.
//
// An answer without events is given only after a quorum has confirmed the replica, so a watcher is
// never told that nothing happened by a node that is cut off. Only a hurried poll skips that
// confirmation. Event loop only.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/events.h"
#include "cairn/kv/options.h"
#include "kv/cluster/membership.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/routing/map_waits.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/watch/event_log.h"
#include "kv/node/watch/merged_watches.h"
#include "kv/node/watch/ownership_interval.h"
#include "kv/node/watch/poll.h"
#include "kv/node/watch/previous_ranges.h"
#include "kv/node/watch/range_index.h"

namespace cairn::kv {

class Watches final : private PollHost {
 public:
  struct Needs {
    const Options& options;
    const Lifecycle& life;
    Runtime& runtime;
    const Membership& membership;
    const Routes& routes;
    const LocalReplicas& replicas;
    LocalData& data;
    MapWaits& map_waits;
    const Leaders& leaders;
    Reads& reads;
    /// Null until the node has opened its data.
    const std::shared_ptr<EventLog>& log;
    /// Wraps a task so that any thread may call it. It then runs on the event loop, if the node
    /// still exists.
    std::function<std::function<void()>(std::function<void()>)> from_any_thread;
    MergedWatches::Close close;
    MergedWatches::CloseEverywhere close_everywhere;
  };
  struct Counters {
    std::uint64_t events = 0;
    std::uint64_t slow_reads = 0;
    std::uint64_t relayed = 0;
    std::uint64_t compacted = 0;
    std::uint64_t refused = 0;
  };

  explicit Watches(Needs needs);

  /// Answers a client of this node, or with `peers_group`, a peer that asks about that group.
  void poll(const EventsRequest& request, Callback<EventBatch> done,
            std::optional<raft::GroupId> peers_group = {}, const PollTerms& terms = {});
  /// Wakes the polls that the changes of these entries match. After a large batch the writers are
  /// served first: the polls are woken at the next lull(), or after a few milliseconds.
  void applied(std::span<const ApplyResult> results);
  /// Signals that the event loop has time to spare, because the node has begun a log write.
  void lull();
  /// Periodically handles the polls of replicas that got a snapshot, lost their leader or left.
  void tick();
  /// Notes what is needed to read the group's events once the engine has forgotten the group.
  void replica_leaves(raft::GroupId group);
  /// Notes the ranges that are watched at another node (RequestKind::kWatchedRanges).
  void note_watched_elsewhere(raft::GroupId group, const std::vector<KeyRange>& ranges);
  void end_all(const Error& error);

  [[nodiscard]] std::size_t size() const { return polls_.size() - lane_polls_; }
  [[nodiscard]] bool had_replica(raft::GroupId group) const {
    return needs_.log != nullptr && needs_.log->former_replica(group);
  }
  [[nodiscard]] const Counters& counters() const { return counters_; }

 private:
  struct Partition {
    RangeIndex<Poll*> parked;
    std::map<std::uint64_t, Poll*> awaiting_progress;  // parked polls woken by any progress, by id
    /// The changes up to this revision have been matched against all waiting polls.
    Revision offered = 0;
    /// The last key handover that waiting polls have seen: its epoch, and the revision of its
    /// freeze.
    std::pair<std::uint32_t, Revision> offered_handover;
    /// When the last successful read index request was made.
    Micros confirmed_at{0};
    bool probing = false;
    PreviousRanges previous;
    std::vector<KeyRange> unannounced;  // newly watched ranges not yet sent to the other replicas
    raft::Index commit_asked = 0;       // the last entry whose commit was asked for

    [[nodiscard]] bool has_parked() const { return !parked.empty() || !awaiting_progress.empty(); }
  };
  struct Search {
    raft::GroupId group = 0;
    std::vector<NodeNumber> nodes;  // still to be asked, from the back
    Error refusal;                  // the kCompacted refusal with the oldest revision
    bool incomplete = false;        // A node that should have a replica gave no answer.
  };
  struct Matches {
    std::vector<PollPtr> polls;
    std::size_t count = 0;                // the number of matching (poll, change) pairs
    std::vector<EventLog::Slice> slices;  // own the bytes that each Poll::waking points into
  };

  // watches.cc: the state machine of one poll.
  [[nodiscard]] bool reads_here(raft::GroupId group) const {
    return needs_.reads.reads_here(group);
  }
  [[nodiscard]] Revision head_of(raft::GroupId group) const;
  [[nodiscard]] ReadBounds bounds_of(const Poll& poll, Revision head) const;
  void begin_lane_poll(const PollPtr& poll) override;
  [[nodiscard]] Revision passed_by(const Poll& poll) const override;
  void advance(const PollPtr& poll);
  [[nodiscard]] bool find_position(const PollPtr& poll, Revision head);
  [[nodiscard]] bool skips_quiet_time(Poll& poll) const;
  [[nodiscard]] bool skips_summarised_time(Poll& poll) const;
  void note_watched(const Poll& poll);
  [[nodiscard]] bool previous_is_noted(const PollPtr& poll);
  void confirm(const PollPtr& poll);
  void was_read(const PollPtr& poll, EventsRead read);
  [[nodiscard]] bool may_ask_history(const Poll& poll) const;
  void read_slowly(const PollPtr& poll);
  void start_slow_read();
  void lacks_events(const PollPtr& poll, const EventsRead& read);
  [[nodiscard]] Micros trouble_ends_by(Poll& poll, Micros timeout) const;
  [[nodiscard]] bool retries(const PollPtr& poll, Micros timeout);
  [[nodiscard]] bool out_of_time(const Poll& poll) const;
  [[nodiscard]] std::string cursor_at(const Poll& poll, Revision position,
                                      std::optional<EventName> told = {}) const;
  [[nodiscard]] std::size_t mark_revision(const Poll& poll, std::span<Event> events) const;
  [[nodiscard]] EventBatch batch_of(const Poll& poll, std::vector<Event> events,
                                    Revision upto) const;
  void answer(const PollPtr& poll, std::vector<Event> events, bool more) override;
  void end(const PollPtr& poll, Result<EventBatch> result) override;

  // watches_remote.cc: polls that other nodes answer.
  [[nodiscard]] PeerQuery<EventBatch> query_of(const Poll& poll, Micros wait) const;
  void ask_peer(const PollPtr& poll);
  void search_peers(const PollPtr& poll, Error refusal);
  [[nodiscard]] bool should_have_replica(raft::GroupId group, NodeNumber node) const;
  void ask_next(const PollPtr& poll, Search search);
  void search_failed(const PollPtr& poll, Search search);
  void peer_answered(const PollPtr& poll, Result<EventBatch> batch);
  /// Sends the watch to every other replica, and ignores the answers.
  void tell_replicas(const Poll& poll, const WatchOptions& watch);
  /// Queues the poll's range for a batched message that tells the other replicas it is watched.
  void announce_watched(const Poll& poll);
  void send_unannounced(raft::GroupId group);

  // watches_moved.cc: polls whose keys or replicas move.
  void route(const PollPtr& poll, raft::GroupId group) override;
  [[nodiscard]] bool has_siblings(raft::GroupId group) const;
  [[nodiscard]] bool is_behind_map(const Poll& poll) const;
  [[nodiscard]] Revision limit_of(const Poll& poll, Revision head) const;
  [[nodiscard]] bool skips_foreign_time(Poll& poll) const;
  void follow_keys(const PollPtr& poll);
  void fail(const PollPtr& poll, Error error);
  void offer_handover(raft::GroupId group);
  [[nodiscard]] std::optional<ReadBounds> former_bounds_of(const Poll& poll) const;
  void was_read_as_former(const PollPtr& poll, EventsRead read);
  void pass_on(const PollPtr& poll);

  // watches_parked.cc: polls that wait.
  void park(const PollPtr& poll);
  void unpark(Poll& poll);
  void hurry(std::uint64_t id);
  [[nodiscard]] std::vector<PollPtr> unpark_all(raft::GroupId group);
  void offer_later(raft::GroupId group);
  void await_lull(Micros delay);
  void offer_postponed();
  void offer_changes(raft::GroupId group);
  void offer_progress(raft::GroupId group);
  [[nodiscard]] bool is_in_order(const Poll& poll, Revision head) const;
  [[nodiscard]] bool find_matches(raft::GroupId group, Revision head, Matches& matches);
  [[nodiscard]] bool hand_over(Poll& poll, Revision head, std::size_t& bytes);
  void set_alarm();
  void alarm_rang();
  void probe(raft::GroupId group);

  const Needs needs_;
  MergedWatches merged_;
  std::map<std::uint64_t, PollPtr> polls_;  // by id
  std::size_t lane_polls_ = 0;  // how many of polls_ are internal polls of MergedWatches
  std::uint64_t last_id_ = 0;
  std::map<raft::GroupId, Partition> partitions_;
  std::multimap<Micros, Poll*> wake_times_;  // of the parked polls
  std::optional<Micros> alarm_;
  std::set<raft::GroupId> postponed_;  // groups whose polls are woken at the next lull()
  Micros postponed_since_{0};
  bool awaits_lull_ = false;  // a timer is set
  std::deque<PollPtr> slow_reads_;
  bool reading_slowly_ = false;
  Counters counters_;
};

/// The most bytes of changes that a read may scan on the event loop.
inline constexpr std::size_t kQuickReadBytes = 256u << 10;
/// How often a poll that wants previous values renews that request, here and at the other replicas.
inline constexpr Micros kRenewPreviousEvery = std::chrono::seconds{10};

}  // namespace cairn::kv
