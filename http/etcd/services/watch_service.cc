// Watch. Each watch of a stream polls the store behind its own position. What a slow client has not
// taken stays in the store's event log.
#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <utility>

#include "http/etcd/services/conversions.h"
#include "http/etcd/services/services.h"
#include "http/etcd/wire/json_number.h"
#include "http/handlers/event_stream.h"

namespace cairn::http::etcd {
namespace {

constexpr std::int64_t kNoWatch = -1;
constexpr std::chrono::seconds kProgressEvery{5};
constexpr std::chrono::seconds kQuietPollWait{60};
// A request for progress holds up the stream's events for at most so long, and is then dropped.
constexpr std::chrono::seconds kBarrierMax{1};
// After so long without a quorum a stream that requires a leader ends, and its client resumes at
// another node.
constexpr std::chrono::seconds kWatchOutageMax{5};
// If no quorum confirms the present within this time, a watch begins at what this node has applied.
constexpr std::chrono::seconds kPresentWaitMax{1};
constexpr std::size_t kFragmentBytes = 1u << 20;

struct Watcher {
  std::int64_t id = 0;
  /// The client has all events up to `after`, which is the watch's position.
  kv::WatchOptions options;
  kv::Revision start = 0;  // Earlier events are dropped, so that it can be in the future.
  /// If the start was rounded, the highest revision that the client can mean; otherwise 0. A lower
  /// header would look to it like a store that was reset, so events are withheld until then.
  kv::Revision start_max = 0;
  std::vector<kv::Event> withheld;
  kv::Revision last_event = 0;  // Until it has had one, the position at which it began.
  bool wants_nothing = false;
  bool wants_progress = false;
  bool takes_fragments = false;
  std::stop_token stop;
  std::stop_source hurry;
  std::optional<Time> failing_since;

  [[nodiscard]] kv::Revision position() const { return options.after.value_or(0); }
  [[nodiscard]] bool has_begun() const {
    return position() + 1 >= start && position() >= start_max;
  }
};
using WatcherPtr = std::shared_ptr<Watcher>;

/// What a quorum round has shown. It holds for all requests that had arrived when the round began.
struct QuorumRound {
  std::uint64_t arrived_bytes = 0;  // see Exchange::arrived_bytes()
  kv::Revision revision = 0;
  kv::Revision compacted = 0;
};

WatcherPtr watcher_of(wire::WatchCreateRequest&& request) {
  auto watcher = std::make_shared<Watcher>();
  kv::WatchOptions& options = watcher->options;
  if (request.key.empty()) request.key = kZeroByte;
  (request.range_end.empty() ? options.key : options.start) = std::move(request.key);
  if (request.range_end != kZeroByte) options.end = std::move(request.range_end);
  options.previous = request.prev_kv;
  for (const wire::WatchFilter filter : request.filters) {
    const auto left =
        filter == wire::WatchFilter::kNoPut ? kv::Event::Kind::kRemove : kv::Event::Kind::kPut;
    if (options.only.value_or(left) != left) watcher->wants_nothing = true;
    options.only = left;
  }
  watcher->id = request.watch_id;
  watcher->start = request.start_revision < 0 ? 1 : zero_if_negative(request.start_revision);
  watcher->start_max = zero_if_negative(request.start_revision_max);
  watcher->wants_progress = request.progress_notify;
  watcher->takes_fragments = request.fragment;
  return watcher;
}

std::size_t bytes_of(const kv::Event& event) {
  return event.item.key.size() + event.item.value.size() +
         (event.previous ? event.previous->value.size() : 0);
}

std::size_t bytes_of(const std::vector<kv::Event>& events) {
  std::size_t bytes = 0;
  for (const kv::Event& event : events) bytes += bytes_of(event);
  return bytes;
}

bool lacks_quorum(const kv::Error& error) {
  return is_passing(error) && error.code != kv::Errc::kOverloaded;
}

void append_event_of(wire::EncodedList& out, wire::Format format, const kv::Event& event) {
  const bool is_put = event.kind == kv::Event::Kind::kPut;
  const wire::KeyValueView deleted{.key = event.item.key,
                                   .mod_revision = as_signed(event.item.mod_revision)};
  const wire::KeyValueView previous =
      event.previous ? view_of(*event.previous) : wire::KeyValueView();
  wire::append_event(out, format, is_put ? wire::EventType::kPut : wire::EventType::kDelete,
                     is_put ? view_of(event.item) : deleted, event.previous ? &previous : nullptr);
}

/// Go's clients sign in again if the reason has this very form.
std::string reason_of(const wire::Status& status) {
  return std::string("rpc error: code = ") + wire::name_of(status.code) +
         " desc = " + status.message;
}

/// Makes a write that changes nothing. `then` gets its revision once this node has it, or 0.
void move_revision_on(const CallPtr& call, std::function<void(kv::Revision)> then) {
  kv::RangeTxn nothing{.otherwise = {{kv::RangeOp::Kind::kRemove, {std::string(kZeroByte)}}},
                       .timeout = kPresentWaitMax};
  call->context().backend().request(
      std::move(nothing), [call, then = std::move(then)](const kv::Result<kv::Reply>& reply) {
        if (!reply) return then(0);
        const kv::Revision written = std::get<kv::RangeTxnResult>(*reply).revision;
        call->store().catch_up(written, kPresentWaitMax, std::bind_front(then, written));
      });
}

class WatchStream final : public LastingCall, public std::enable_shared_from_this<WatchStream> {
 public:
  explicit WatchStream(CallPtr call) : call_(std::move(call)) {}

  void on_request(std::string_view message) override {
    wire::WatchRequest asked;
    if (!call_->decode(message, asked)) return;
    if (auto* const wanted = std::get_if<wire::WatchCreateRequest>(&asked.request))
      create(watcher_of(std::move(*wanted)));
    else if (const auto* const ended = std::get_if<wire::WatchCancelRequest>(&asked.request))
      cancel({.watch_id = ended->watch_id});
    else if (std::holds_alternative<wire::WatchProgressRequest>(asked.request))
      ask_for_progress();
  }

  void on_room() override {
    for (std::size_t n = resting_.size(); n > 0 && !resting_.empty() && call_->has_room(); --n) {
      const WatcherPtr watcher = std::move(resting_.front());
      resting_.pop_front();
      poll(watcher);
    }
  }

  void on_tick(Time now) override {
    if (postponed_) create(std::exchange(postponed_, nullptr));
    if (barrier_) now >= barrier_ends_ ? lift_barrier() : hurry_to_barrier();
    on_room();
  }

 private:
  // --- beginning and end -----------------------------------------------------------------------

  /// Clients match the answers to their requests by order, so the next request has to wait.
  void create(const WatcherPtr& watcher) {
    const kv::WatchOptions& options = watcher->options;
    if (!options.end.empty() && options.end <= options.start)
      return refuse("mvcc: watcher range is empty");
    if (watcher->id == kNoWatch || (watcher->id != 0 && watchers_.contains(watcher->id)))
      return refuse("mvcc: duplicate watch ID provided on the WatchStream");
    if (!call_->may_begin_wait()) return refuse(reason_of(wire::errors::kTooManyRequests));
    call_->pause();
    const kv::PartitionSummary here = call_->store().summary();
    if (call_->delivered_bytes() <= round_.arrived_bytes)
      return check_rights(watcher, std::max(round_.revision, here.revision),
                          std::max(round_.compacted, here.compacted), false);
    if (here.revision != 0 && here.leader == 0)
      return check_rights(watcher, here.revision, here.compacted, false);
    ask_quorum(watcher, here.revision != 0 ? kv::Timeout(kPresentWaitMax) : kv::Timeout());
  }

  void ask_quorum(const WatcherPtr& watcher, kv::Timeout timeout) {
    const auto answered = [self = shared_from_this(), watcher,
                           arrived = call_->arrived_bytes()](const kv::Result<kv::Reply>& reply) {
      const kv::PartitionSummary now = self->call_->store().summary();
      if (!reply && lacks_quorum(reply.error()) && now.revision != 0) {
        self->round_ = {arrived, now.revision, now.compacted};
      } else {
        if (!self->may_create(watcher, reply)) return;
        const auto& history = std::get<kv::HistoryState>(*reply);
        self->round_ = {arrived, history.revision, history.compacted};
      }
      self->check_rights(watcher, self->round_.revision, self->round_.compacted, true);
    };
    call_->store().request(kv::HistoryRequest{.timeout = timeout}, answered);
  }

  /// A poll that does not wait shows whether all keys of the range may be read.
  void check_rights(const WatcherPtr& watcher, kv::Revision present, kv::Revision floor,
                    bool is_admitted) {
    watcher->options.after = present;
    watcher->hurry.request_stop();
    call_->store({.is_admitted = is_admitted, .all_or_nothing = true})
        .request(kv::EventsRequest{.watch = watcher->options, .hurry = watcher->hurry.get_token()},
                 [self = shared_from_this(), watcher, floor](const kv::Result<kv::Reply>& reply) {
                   if (self->may_create(watcher, reply)) self->begin_between_events(watcher, floor);
                 });
  }

  /// Go's clients resume a watch of the present at the very revision of its first answer. If that
  /// had an event, the watch would seem to have missed it once it has expired.
  void begin_between_events(const WatcherPtr& watcher, kv::Revision floor) {
    const kv::Revision present = watcher->position();
    if (watcher->start != 0 || present <= 1 || call_->store().summary().leader == 0)
      return begin(watcher, floor);
    kv::EventsRequest probe{
        .watch = watcher->options, .timeout = kPresentWaitMax, .hurry = watcher->hurry.get_token()};
    probe.watch.after = present - 1;
    probe.watch.previous = false;
    probe.watch.bytes_max = 1;
    const auto begin_at = [self = shared_from_this(), watcher, floor](kv::Revision revision) {
      watcher->options.after = std::max(revision, watcher->position());
      if (!self->call_->ended()) self->begin(watcher, floor);
    };
    call_->store({.is_admitted = true})
        .request(std::move(probe),
                 [call = call_, present, begin_at](const kv::Result<kv::Reply>& reply) {
                   const auto* const batch = reply ? &std::get<kv::EventBatch>(*reply) : nullptr;
                   const bool is_free =
                       batch != nullptr &&
                       (batch->events.empty() || batch->events[0].item.mod_revision != present);
                   is_free ? begin_at(present) : move_revision_on(call, begin_at);
                 });
  }

  bool may_create(const WatcherPtr& watcher, const kv::Result<kv::Reply>& reply) {
    if (call_->ended()) return false;
    if (reply) return true;
    // Clients take a refusal for final, so a brief overload is waited out.
    if (!watcher->failing_since) watcher->failing_since = Clock::now();
    if (waits_for_quorum(reply.error()) ||
        (reply.error().code == kv::Errc::kOverloaded &&
         Clock::now() - *watcher->failing_since < kWatchOutageMax)) {
      postponed_ = watcher;
      return false;
    }
    const wire::Status status = call_->status_of(reply.error());
    status.code == wire::Code::kUnavailable ? call_->finish(status) : refuse(reason_of(status));
    return false;
  }

  [[nodiscard]] bool waits_for_quorum(const kv::Error& error) const {
    return lacks_quorum(error) && !call_->needs_leader();
  }

  void refuse(std::string reason) {
    call_->send(wire::WatchResponse{.header = call_->header(),
                                    .watch_id = kNoWatch,
                                    .created = true,
                                    .canceled = true,
                                    .cancel_reason = std::move(reason)});
    call_->resume();
  }

  void begin(const WatcherPtr& watcher, kv::Revision floor) {
    if (watcher->id == 0) {
      while (watchers_.contains(next_id_)) ++next_id_;
      watcher->id = next_id_++;
    }
    const auto stop = call_->begin_wait(static_cast<std::uint64_t>(watcher->id));
    if (!stop) return refuse(reason_of(wire::errors::kTooManyRequests));
    watcher->stop = *stop;
    watcher->failing_since.reset();
    watchers_.emplace(watcher->id, watcher);
    call_->send(wire::WatchResponse{
        .header = call_->header(watcher->position()), .watch_id = watcher->id, .created = true});
    call_->resume();
    if (watcher->start != 0) {
      if (std::max(watcher->start, watcher->start_max) < floor)
        return cancel({.watch_id = watcher->id, .compact_revision = as_signed(floor)});
      // Position 0 would skip lost events in silence, and no event has revision 1.
      watcher->options.after =
          std::max<kv::Revision>(std::min(watcher->start - 1, watcher->position()), 1);
    }
    watcher->last_event = watcher->position();
    poll(watcher);
  }

  void cancel(wire::WatchResponse last) {
    const auto gone = watchers_.extract(last.watch_id);
    if (!gone) return;
    call_->end_wait(static_cast<std::uint64_t>(last.watch_id));
    last.header = call_->header();
    last.canceled = true;
    call_->send(last);
    if (barrier_ && !is_at_barrier(*gone.mapped()) && --behind_barrier_ == 0) pass_barrier();
  }

  // --- events ----------------------------------------------------------------------------------

  void poll(const WatcherPtr& watcher) {
    if (watcher->stop.stop_requested()) return;
    if (!call_->has_room() || is_at_barrier(*watcher)) return resting_.push_back(watcher);
    if (watcher->hurry.stop_requested()) watcher->hurry = {};
    if (!watcher->withheld.empty() ||
        (barrier_ && (applied() == 0 || watcher->position() < applied())))
      watcher->hurry.request_stop();
    const auto self = shared_from_this();
    kv::EventsRequest request{.watch = watcher->options,
                              .wait = watcher->wants_progress ? kProgressEvery : kQuietPollWait,
                              .stop = watcher->stop,
                              .hurry = watcher->hurry.get_token()};
    request.take = [self, watcher](const kv::EventBatch& batch) {
      return !watcher->stop.stop_requested() && !self->barrier_ && self->call_->has_room() &&
             watcher->position() >= watcher->start_max && self->tell(*watcher, batch);
    };
    call_->store({.all_or_nothing = true})
        .request(std::move(request), [self, watcher](const kv::Result<kv::Reply>& reply) {
          if (watcher->stop.stop_requested()) return;
          reply ? self->polled(watcher, std::get<kv::EventBatch>(*reply))
                : self->failed(watcher, reply.error());
        });
  }

  void polled(const WatcherPtr& watcher, const kv::EventBatch& batch) {
    if (is_at_barrier(*watcher) || !tell(*watcher, batch)) return resting_.push_back(watcher);
    const bool was_quiet = batch.events.empty() && !batch.more && !watcher->hurry.stop_requested();
    if (was_quiet && watcher->wants_progress && watcher->has_begun()) {
      tell_progress(watcher->id, watcher->position());
      // The next notification then names a revision without an event; see begin_between_events().
      if (std::exchange(watcher->last_event, 0) == watcher->position())
        move_revision_on(call_, [](kv::Revision) {});
    }
    if (is_at_barrier(*watcher) && --behind_barrier_ == 0) pass_barrier();
    // A header may name only a revision that no later write can get.
    if (watcher->withheld.empty() || batch.more) return poll(watcher);
    move_revision_on(call_, [self = shared_from_this(), watcher](kv::Revision moved_to) {
      moved_to != 0 ? self->poll(watcher) : self->resting_.push_back(watcher);
    });
  }

  /// Returns false if memory is short. The position then stays, so the batch is read again.
  bool tell(Watcher& watcher, const kv::EventBatch& batch) {
    watcher.failing_since.reset();
    if (!call_->may_hold(bytes_of(watcher.withheld) + bytes_of(batch.events))) return false;
    const kv::Revision upto = std::min(batch.revision, barrier_.value_or(batch.revision));
    wire::WatchResponse response{
        .header = call_->header(upto), .watch_id = watcher.id, .fragment = true};
    const bool withholds = upto < watcher.start_max;
    if (!withholds)
      for (const kv::Event& event : std::exchange(watcher.withheld, {}))
        add(watcher, event, response);
    for (const kv::Event& event : batch.events) {
      const kv::Revision revision = event.item.mod_revision;
      if (revision < watcher.start) continue;
      if (revision > upto || watcher.wants_nothing) break;
      withholds ? watcher.withheld.push_back(event) : add(watcher, event, response);
    }
    response.fragment = false;
    if (!batch.events.empty()) watcher.last_event = batch.events.back().item.mod_revision;
    if (response.encoded_events.count > 0) call_->send(response);
    watcher.options.after = std::max(upto, watcher.position());
    return true;
  }

  void add(const Watcher& watcher, const kv::Event& event, wire::WatchResponse& response) {
    wire::EncodedList& events = response.encoded_events;
    if (watcher.takes_fragments && events.count > 0 &&
        events.bytes.size() + bytes_of(event) > kFragmentBytes) {
      call_->send(response);
      events = {};
    }
    append_event_of(events, call_->format(), event);
  }

  void failed(const WatcherPtr& watcher, const kv::Error& error) {
    if (error.code == kv::Errc::kCompacted) {
      // A client that rounds must get a revision that is still kept after it has been rounded.
      const kv::Revision kept = error.revision + 1;
      const kv::Revision next = watcher->start_max != 0 ? wire::first_rounded_from(kept) : kept;
      return cancel({.watch_id = watcher->id, .compact_revision = as_signed(next)});
    }
    const Time now = Clock::now();
    if (!watcher->failing_since || error.code == kv::Errc::kOverloaded || waits_for_quorum(error))
      watcher->failing_since = now;
    if (is_passing(error) && now - *watcher->failing_since < kWatchOutageMax)
      return resting_.push_back(watcher);
    const wire::Status status = call_->status_of(error);
    if (status.code == wire::Code::kUnavailable) return call_->finish(status);
    cancel({.watch_id = watcher->id, .cancel_reason = reason_of(status)});
  }

  // --- progress on request ---------------------------------------------------------------------
  // The client resumes all its watches behind the revision of the answer. A watch that is behind
  // would lose events, and one that is ahead would get some twice. So all stop at one revision.

  /// It is 0 at a node without a replica.
  [[nodiscard]] kv::Revision applied() const { return zero_if_negative(call_->header().revision); }

  void ask_for_progress() {
    call_->pause();
    if (applied() != 0) return raise_barrier(applied());
    ask_store(call_, kv::HistoryRequest{},
              [self = shared_from_this()](const CallPtr&, const kv::HistoryState& history) {
                self->raise_barrier(history.revision);
              });
  }

  void raise_barrier(kv::Revision revision) {
    for (const auto& [id, watcher] : watchers_) revision = std::max(revision, watcher->position());
    barrier_ = revision;
    barrier_ends_ = Clock::now() + kBarrierMax;
    hurry_to_barrier();
  }

  void hurry_to_barrier() {
    std::vector<std::stop_source> behind;
    for (const auto& [id, watcher] : watchers_)
      if (!is_at_barrier(*watcher)) behind.push_back(watcher->hurry);
    behind_barrier_ = behind.size();
    if (behind.empty()) pass_barrier();
    for (std::stop_source& hurry : behind) hurry.request_stop();
  }

  [[nodiscard]] bool is_at_barrier(const Watcher& watcher) const {
    return barrier_ && watcher.position() >= *barrier_;
  }

  void pass_barrier() {
    const auto has_begun = [](const auto& entry) { return entry.second->has_begun(); };
    if (std::all_of(watchers_.begin(), watchers_.end(), has_begun))
      tell_progress(kNoWatch, *barrier_);
    lift_barrier();
  }

  void lift_barrier() {
    barrier_.reset();
    call_->resume();
    on_room();
  }

  void tell_progress(std::int64_t id, kv::Revision revision) {
    call_->send(wire::WatchResponse{.header = call_->header(revision), .watch_id = id});
  }

  const CallPtr call_;
  std::map<std::int64_t, WatcherPtr> watchers_;
  std::deque<WatcherPtr> resting_;  // those without a poll under way
  WatcherPtr postponed_;            // Its creation is tried again at the next tick.
  QuorumRound round_;               // the latest
  std::int64_t next_id_ = 0;
  std::optional<kv::Revision> barrier_;
  Time barrier_ends_;
  std::size_t behind_barrier_ = 0;
};

}  // namespace

void open_watch(const CallPtr& call) {
  call->attach(std::make_shared<WatchStream>(call));
}

}  // namespace cairn::http::etcd
