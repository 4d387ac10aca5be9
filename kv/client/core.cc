#include "kv/client/core.h"

#include <algorithm>
#include <utility>

#include "kv/client/requests.h"
#include "kv/command/types/stopped.h"
#include "kv/store/host/one_answer.h"

namespace cairn::kv::client {
namespace {

using std::chrono::milliseconds;

constexpr Micros kTickBusy = milliseconds{10};
constexpr Micros kTickIdle = milliseconds{200};
// What the node is told to take less than the caller gives, so that its word comes in time.
constexpr Micros kOnTheWayMax = milliseconds{100};

}  // namespace

Core::Core(std::vector<std::string> endpoints, const ClientOptions& options,
           std::shared_ptr<net::TlsContext> tls, Environment environment)
    : options_(options),
      tls_(std::move(tls)),
      loop_("cairn-client",
            [this](std::exception_ptr) {
              // An invariant of ours is broken: nobody may wait for what does not come.
              loop_.post([this] { end_all(); });
            }),
      clock_(environment.clock ? environment.clock(loop_) : loop_),
      random_(std::move(environment.random)),
      number_(std::max<std::uint64_t>(random_(), 1)),
      token_(options_.token),
      routes_(
          options_, std::move(endpoints), [this](Door& door) { return dial(door); }, random_),
      numbering_(*this),
      budget_(options_.retries, random_()) {}

Core::~Core() = default;

// --- taking in ---------------------------------------------------------------------------------

std::optional<Error> Core::refuse(const Call& call) {
  const std::size_t calls = under_way_.fetch_add(1) + 1;
  const std::size_t bytes = bytes_.fetch_add(call.bytes) + call.bytes;
  if (left_behind()) return forked_away();
  if (call.asked.over()) return no_time_left();
  if (calls > options_.calls_max || (calls > 1 && bytes > options_.bytes_max)) {
    Error full(Errc::kOverloaded, "this client has too many calls in flight");
    full.retry_after_ms = 10;
    return full;
  }
  return std::nullopt;
}

void Core::submit(CallPtr call) {
  if (auto refused = refuse(*call)) return end(call, std::move(*refused));
  bool wake = false;
  {
    const std::lock_guard lock(mutex_);
    if (inbox_state_ != Inbox::kClosed) {
      inbox_.push_back(std::move(call));
      wake = std::exchange(inbox_state_, Inbox::kWoken) == Inbox::kOpen;
    }
  }
  if (call) return end(call, stopped_for_good("the client has stopped"));
  // What comes until then is taken in the same turn, and sent in one write a connection.
  if (wake) loop_.post([this] { take_in(); });
}

void Core::take_in() {
  {
    const std::lock_guard lock(mutex_);
    taken_.swap(inbox_);
    if (inbox_state_ == Inbox::kWoken) inbox_state_ = Inbox::kOpen;
  }
  adopt_new_token();
  for (CallPtr& call : taken_) begin(std::exchange(call, nullptr));
  taken_.clear();
}

void Core::set_token(Secret token) {
  {
    const std::lock_guard lock(mutex_);
    new_token_ = std::move(token);
  }
  loop_.post([this] { adopt_new_token(); });
}

/// A node learns the token from a connection's hello, so a new token needs new connections.
void Core::adopt_new_token() {
  std::unique_lock lock(mutex_);
  std::optional<Secret> next = std::exchange(new_token_, std::nullopt);
  lock.unlock();
  if (!next || next->reveal() == token_.reveal()) return;
  token_ = std::move(*next);
  for (const auto& door : routes_.doors())
    for (const auto& link : door->links) link->retire();
}

void Core::begin(const CallPtr& call) {
  call->timeout = call->asked.or_else(options_.timeout) + call->wait;
  call->deadline = now() + call->timeout;
  call->self = call;
  if (stopping_) return end(call, stopped_for_good("the client has stopped"));
  deadlines_[call->timeout].push_back(*call);
  if (ReadOptions* read = door::read_options_of(call->request);
      read != nullptr && read->consistency == Consistency::kCausal && read->revision == 0) {
    // A later page keeps the moment of its list, which a higher revision would give up.
    const auto* scan = std::get_if<ScanOptions>(&call->request.body);
    if (scan == nullptr || scan->cursor.empty())
      read->min_revision = std::max(read->min_revision, newest_);
  }
  const bool follows = call->is_write() && !call->internal;
  call->request.min_revision = std::max(call->min_revision, follows ? newest_ : 0);
  if (call->stop.stop_possible()) {
    if (call->stop.stop_requested()) return cancel(call);
    call->on_stop.emplace(call->stop, [this, weak = std::weak_ptr(call)] {
      loop_.post([this, weak] {
        if (const CallPtr open = weak.lock()) cancel(open);
      });
    });
  }
  schedule_tick();
  route(call);
}

// --- on their way ------------------------------------------------------------------------------

void Core::route(const CallPtr& call) {
  if (call->ended) return;
  if (!parked_.empty() || !try_route(call)) parked_.push_back(call);
}

bool Core::try_route(const CallPtr& call) {
  if (call->link != nullptr) return true;  // A late answer has queued it a second time.
  if (call->cancelled || (call->internal && numbering_.has_only_cancelled(call->scope))) {
    cancel(call);
    return true;
  }
  const Micros moment = now();
  // A job may run for long, but it gets no longer than any other call to find a node that takes it.
  // A piece of a backup is asked for only once, since a repeat would get the piece behind it.
  if (call->general && call->general->is_job &&
      (moment > call->deadline - call->timeout + options_.timeout ||
       (call->attempts > 0 && subject_of(call->general->request) == Subject::kBackupPiece))) {
    final_failure(call, call->last_error);
    return true;
  }
  if (!routes_.mapped()) {
    for (const auto& door : routes_.doors()) routes_.want(*door, moment);
    return false;
  }
  const SessionScope scope = routes_.locate(*call);
  if (options_.sessions && call->stamp() != nullptr) {
    if (!call->numbered) {
      numbering_.submit(call, scope);
      return true;
    }
    if (!numbering_.stamp(*call)) {
      session_over(call);
      return true;
    }
  }
  const std::size_t bytes = door::frame_bytes(call->request);
  const auto [link, turned_away] = routes_.pick(*call, bytes, moment);
  if (turned_away) hold(call);
  if (link == nullptr) return turned_away;
  if (auto refused = refuse(*call, *link, bytes)) {
    final_failure(call, std::move(*refused));
    return true;
  }
  // A second copy would only queue behind the first.
  if (link->resume(*call)) return true;
  const Micros wait = shorten_wait(*call, moment - (call->deadline - call->timeout));
  const Micros left = std::max(call->deadline - moment - wait, Micros{1000});
  const Micros told = left - std::min(left / 10, kOnTheWayMax);
  link->send(call, static_cast<std::uint32_t>(
                       std::max<std::int64_t>(1, std::chrono::ceil<milliseconds>(told).count())));
  routes_.count_attempt(*call, *link);
  ++stats_.attempts;
  if (call->attempts++ > 0) ++stats_.retries;
  return true;
}

std::optional<Error> Core::refuse(Call& call, const Link& link, std::size_t bytes) {
  if (bytes > link.frame_bytes_max())
    return Error(Errc::kTooLarge, "the request is over the " +
                                      std::to_string(link.frame_bytes_max()) +
                                      " bytes that the node takes");
  if (call.waits() && !link.has_room_for_wait())
    return Error(Errc::kOverloaded,
                 "too many calls wait on one connection: raise connections_per_node");
  return std::nullopt;
}

void Core::route_parked() {
  while (!parked_.empty()) {
    const CallPtr call = std::move(parked_.front());
    parked_.pop_front();
    if (call->ended || try_route(call)) continue;
    parked_.push_front(call);
    return;
  }
}

void Core::again(const CallPtr& call, Micros pause) {
  if (call->cancelled) return cancel(call);
  call->redirects = 0;
  pausing_.emplace(now() + pause, call);
}

void Core::open_session(SessionScope scope, std::uint64_t client, milliseconds timeout) {
  auto call = std::make_shared<Call>();
  call->internal = true;
  call->scope = scope;
  call->asked = std::max(timeout, options_.timeout);
  call->request.body = door::OpenSession{scope.partition, client};
  call->done = [this, scope, client](const Result<door::Opened>& result) {
    if (!stopping_) numbering_.opened(scope, client, result);
  };
  begin(call);
}

/// No session: the write was never sent.
void Core::refused(const CallPtr& call, const Error& error) {
  Error refusal(error.code, "no session could be opened (" + error.message() + ")");
  refusal.retry_after_ms = error.retry_after_ms;
  end(call, std::move(refusal));
}

// --- the end of a call -------------------------------------------------------------------------

void Core::give(CallPtr call, const std::function<void(Done&)>& tell) {
  if (std::exchange(call->ended, true)) return;
  call->self = nullptr;
  Link::forget_earlier(*call);
  if (call->is_linked()) call->unlink();
  call->on_stop.reset();
  if (call->numbered) numbering_.release(*call);
  if (!call->internal) {
    bytes_.fetch_sub(call->bytes);
    under_way_.fetch_sub(1);
  }
  try {
    tell(call->done);
  } catch (...) {
    // What a program's callback throws is its own matter.
  }
}

void Core::end(const CallPtr& call, Error error) {
  if (on_thread()) {
    ++stats_.calls;
    if (error.code == Errc::kOutcomeUnknown) ++stats_.unknown;
  }
  give(call, [&error](Done& done) { std::visit([&error](auto& tell) { tell(error); }, done); });
}

/// A call that a node has is answered by that node, which may have granted a lock meanwhile.
void Core::cancel(const CallPtr& call) {
  if (call->ended) return;
  call->cancelled = true;
  if (call->general && stop_token_of(call->general->request) != nullptr) {
    if (call->link != nullptr) return call->link->cancel(*call);
  } else if (call->link != nullptr || (call->general && !call->earlier.empty())) {
    return;  // A slow node may yet grant a lease, which must be given back.
  }
  end(call, Error(Errc::kCancelled, "the call was cancelled",
                  call->maybe_done() ? Committed::kUnknown : Committed::kNo));
}

void Core::expire(const CallPtr& call) {
  const bool open = call->link != nullptr || call->maybe_done();
  if (call->link != nullptr) call->link->forget(*call);
  judge_attempt(*call, kBothFail);
  if (call->is_write() && open) {
    return end(call, Error(Errc::kOutcomeUnknown,
                           "no answer came in time (" + call->last_error.message() + ")",
                           Committed::kUnknown));
  }
  Error error = call->last_error;
  error.committed = Committed::kNo;
  if (!call->is_write() && (open || call->attempts > 0))
    error = Error(Errc::kTimeout, "no answer came in time (" + call->last_error.message() + ")");
  else if (call->attempts == 0 && call->was_held)
    error = Error(call->is_write() ? Errc::kNoLeader : Errc::kTimeout,
                  "the call was not sent, since the cluster keeps failing" + what_doors_said());
  else if (call->attempts == 0)
    error = Error(Errc::kNoLeader, "no node could be reached in time" + what_doors_said());
  end(call, std::move(error));
}

void Core::end_all() {
  stopping_ = true;
  {
    const std::lock_guard lock(mutex_);
    inbox_state_ = Inbox::kClosed;
    taken_.insert(taken_.end(), inbox_.begin(), inbox_.end());
    inbox_.clear();
  }
  std::vector<CallPtr> calls = std::exchange(taken_, {});
  for (auto& [timeout, list] : deadlines_)
    for (Call& call : list) calls.push_back(call.self);
  for (const CallPtr& call : calls) {
    if (!call) continue;
    const bool open = call->is_write() && (call->link != nullptr || call->maybe_done());
    if (call->link != nullptr) call->link->forget(*call);
    end(call, open ? Error(Errc::kOutcomeUnknown, "the client has stopped", Committed::kUnknown)
                   : stopped_for_good("the client has stopped"));
  }
  parked_.clear();
  pausing_.clear();
  held_.clear();
  for (const auto& door : routes_.doors()) {
    for (const auto& link : door->links) (void)link->close();
    std::move(door->links.begin(), door->links.end(), std::back_inserter(gone_));
    door->links.clear();
  }
  for (FirstNode& waiter : std::exchange(first_node_, {}))
    waiter.done(stopped_for_good("the client has stopped"));
}

void Core::close() {
  {
    const std::lock_guard lock(mutex_);
    inbox_state_ = Inbox::kClosed;
  }
  loop_.post([this] { end_all(); });
}

void Core::stop() {
  const std::lock_guard one_at_a_time(stop_mutex_);
  close();
  loop_.stop();
}

// --- time --------------------------------------------------------------------------------------

void Core::call_after(Micros delay, std::function<void()> task) {
  loop_.post([this, delay, task = std::move(task)]() mutable {
    if (!stopping_) clock_.call_after(delay, std::move(task));
  });
}

void Core::schedule_tick() {
  if (tick_due_ || stopping_) return;
  tick_due_ = true;
  std::size_t waits = 0;
  for (const auto& door : routes_.doors())
    for (const auto& link : door->links) waits += link->waits();
  const bool busy = under_way_ > waits || !pausing_.empty() || !first_node_.empty();
  const Micros delay = busy ? kTickBusy : kTickIdle;
  clock_.call_after(delay, [this, delay] {
    tick_due_ = false;
    if (stopping_) return;
    budget_.passed(delay);
    tick();
  });
}

void Core::tick() {
  const Micros moment = now();
  gone_.clear();
  close_retired_links();
  look_at_links(moment);
  end_late(moment);
  while (!pausing_.empty() && pausing_.begin()->first <= moment) {
    const CallPtr call = std::move(pausing_.begin()->second);
    pausing_.erase(pausing_.begin());
    if (call->ended) continue;
    if (call->attempts == 0 || budget_.take()) {
      route(call);
    } else {
      ++stats_.retries_put_off;
      again(call, budget_.pause(call->attempts));
    }
  }
  route_parked();
  route_held();
  bool links = false;
  for (const auto& door : routes_.doors()) links = links || !door->links.empty();
  if (links || under_way_ > 0 || !pausing_.empty() || !first_node_.empty()) schedule_tick();
}

void Core::end_late(Micros moment) {
  for (auto at = deadlines_.begin(); at != deadlines_.end();) {
    Deadlines& list = at->second;
    while (!list.empty() && list.front().deadline <= moment) {
      const CallPtr late = list.front().self;
      expire(late);
    }
    at = list.empty() ? deadlines_.erase(at) : std::next(at);
  }
  std::erase_if(first_node_, [&](FirstNode& waiter) {
    if (moment < waiter.deadline) return false;
    waiter.done(not_let_in_.value_or(
        Error(Errc::kTimeout, "no endpoint answered in time" + what_doors_said())));
    return true;
  });
  if (!first_node_.empty())
    for (const auto& door : routes_.doors()) routes_.want(*door, moment);
}

void Core::close_retired_links() {
  for (const auto& door : routes_.doors()) {
    for (auto& link : door->links) {
      if (!link->retired() || !link->is_unused()) continue;
      (void)link->close();
      gone_.push_back(std::move(link));
    }
    std::erase(door->links, nullptr);
  }
}

}  // namespace cairn::kv::client
