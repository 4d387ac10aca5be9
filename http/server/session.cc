#include "http/server/session.h"
#include "http/handlers/event_stream.h"

#include <exception>
#include <utility>

namespace cairn::http {
namespace {

// While more than this waits to be sent, no further request is begun.
constexpr std::size_t kOutBytesMax = 256u << 10;
// A body up to this is read to its end even when memory is short: the answer then is orderly.
constexpr std::size_t kSmallBody = 4u << 10;
constexpr std::size_t kKeptCapacity = 64u << 10;
// A watcher whose write has waited for so long is the first to go when room is needed.
constexpr std::chrono::milliseconds kWatcherStall{1000};
constexpr std::size_t kLingerBytesMax = 8u << 20;

bool resumes_watch(const Call& call) {
  return call.is_watch() && call.fields.last_event_id;
}

}  // namespace

Session::Session(std::shared_ptr<Door> door, net::AsioLoop& loop)
    : HostedConnection(door->host()),
      door_(std::move(door)),
      stream_(loop, *this),
      in_(unread_max(door_->options())),
      reader_(door_->options(), door_->policy()),
      exchanges_(door_->options().pipeline_max),
      waits_(door_->waits()) {}

void Session::start(net::Socket socket, bool over_limit, std::shared_ptr<net::TlsContext> tls) {
  over_limit_ = over_limit;
  stream_.adopt(std::move(socket), shared_from_this(), std::move(tls));
  pump();
}

// --- going on ---------------------------------------------------------------------------------

void Session::pump() {
  if (pumping_ || closed_ || lingering_) return;
  pumping_ = true;
  recharge();  // what was sent meanwhile makes room
  try {
    do {
      while (step()) {
      }
    } while (settle());
  } catch (const std::exception&) {
    close();  // no memory, or a fault of ours: this connection ends, the others go on
  }
  pumping_ = false;
}

// Over the budget: nothing. Whoever takes no answers is given no more of them.
std::size_t Session::unsent_max() const {
  return host().over_budget() ? 0 : kOutBytesMax;
}

bool Session::room() const {
  return !exchanges_.full() && !held_ && out_.size() + exchanges_.waiting_bytes() <= unsent_max();
}

// One request further. False: nothing more can be done now.
bool Session::step() {
  if (held_) {
    if (!exchanges_.admits({held_->access, held_->key_hash})) return false;
    Call call = std::move(*held_);
    held_.reset();
    begin_call(std::move(call));
    return true;
  }
  if (no_more_ || !room()) return false;
  if (winding_down_ && reader_.phase() == RequestReader::Phase::kIdle) {
    no_more_ = true;
    return false;
  }
  const bool was_idle = reader_.phase() == RequestReader::Phase::kIdle;
  const RequestReader::Step step = reader_.next(in_.unread());
  const bool whole = step.event == RequestReader::Event::kRequest;
  if (was_idle && !whole && (step.consumed > 0 || !in_.unread().empty()))
    request_began_ = Clock::now();
  in_.consume(step.consumed);
  return on_event(step.event);
}

bool Session::on_event(RequestReader::Event event) {
  if (over_limit_) {
    const bool awaits_head = event == RequestReader::Event::kMore && !end_of_input_ &&
                             reader_.phase() != RequestReader::Phase::kBody;
    if (!awaits_head) refuse_over_limit(event == RequestReader::Event::kRequest);
    return false;
  }
  switch (event) {
    case RequestReader::Event::kRequest:
      admit();
      return true;
    case RequestReader::Event::kContinue:
      continue_due_ = true;
      return true;
    case RequestReader::Event::kRefused:
      door_->metrics().refused(HttpMetrics::Refused::kRequest);
      refuse(reader_.refusal());
      return false;
    case RequestReader::Event::kMore:
      break;
  }
  on_incomplete();
  return false;
}

void Session::on_incomplete() {
  if (end_of_input_) {
    if (reader_.phase() == RequestReader::Phase::kIdle) {
      no_more_ = true;
    } else {
      refuse({Code::kBadRequest, "the request is not complete", reader_.is_write()});
    }
  } else if (reader_.body_bytes() > kSmallBody) {
    recharge();
    if (!host().over_budget()) return;
    door_->metrics().refused(HttpMetrics::Refused::kMemory);
    refuse(
        {Code::kOverloaded, "too many bytes of requests and answers are held", reader_.is_write()});
  }
}

// Waits for the next request and for nothing else.
bool Session::rests() const {
  return reading_ && !no_more_ && !held_ && !streaming_ && out_.empty() && in_.unread().empty();
}

bool Session::finished() const {
  return no_more_ && exchanges_.empty() && !held_ && out_.empty() && !writing_;
}

// True: a streamed body had nothing to say and is to be asked again.
bool Session::settle() {
  pull();
  send_continue();
  write();
  if (cut_short_ && !writing_) {
    close();
    return false;
  }
  if (streaming_ && !writing_ && !pulling_) return true;
  if (finished()) {
    linger();
  } else {
    read();
  }
  recharge();
  return false;
}

// --- requests and answers ---------------------------------------------------------------------

void Session::admit() {
  Request request = reader_.take();
  continue_due_ = false;  // its body came without being asked for
  if (!request.keep_alive) no_more_ = true;
  Call call = make_call(std::move(request));
  if (call.is_watch()) no_more_ = true;
  if (host().over_budget() && call.access != Access::kNothing) {
    door_->metrics().refused(HttpMetrics::Refused::kMemory);
    call.problem.emplace().code = Code::kOverloaded;
    if (call.is_write()) call.problem->committed = kv::Committed::kNo;
    call.access = Access::kNothing;
  }
  if (exchanges_.admits({call.access, call.key_hash})) {
    begin_call(std::move(call));
  } else {
    held_.emplace(std::move(call));
  }
}

void Session::begin_call(Call&& call) {
  Exchange exchange;
  exchange.method = call.method;
  exchange.endpoint = call.endpoint;
  exchange.access = {call.access, call.key_hash};
  exchange.origin = call.origin;
  exchange.explain = call.explain;
  exchange.resumes_watch = resumes_watch(call);
  exchange.began = Clock::now();
  exchange.forwarded = Forwarded::of(call, door_->handlers().backend);
  const std::uint64_t id = exchanges_.push(std::move(exchange));
  guest_ = Guest::showing(call.token, std::move(guest_), door_->handlers(), stream_);
  const kv::TraceParent trace = call.fields.trace.value_or(kv::TraceParent());
  if (call.fields.trace && trace.empty()) door_->metrics().ignored_traceparent();
  guest_ = Guest::traced(trace, std::move(guest_), door_->handlers());
  std::shared_ptr<Guest> guest = Guest::making(call, guest_, door_->handlers());
  HandlerContext& context = guest->context();
  handle(context, std::move(call), Responder(shared_from_this(), id, std::move(guest)));
}

void Session::refuse(const Refusal& refusal) {
  if (no_more_) return;
  Problem problem;
  problem.code = refusal.code;
  problem.detail = refusal.detail;
  if (refusal.is_write) problem.committed = kv::Committed::kNo;
  Response response = problem_response(problem);
  response.origin = reader_.origin();
  answer_and_close(std::move(response), reader_.is_head());
}

// The request is read first, because a 429 would end an EventSource that resumes for good.
void Session::refuse_over_limit(bool has_request) {
  Response response =
      problem_response({.code = Code::kOverloaded, .detail = "there are too many connections"});
  response.origin = reader_.origin();
  const bool to_head = reader_.is_head();
  if (has_request) {
    const Call call = make_call(reader_.take());
    if (resumes_watch(call) && call.method == Method::kGet)
      tell_passing_refusal_in_stream(response);
  }
  answer_and_close(std::move(response), to_head);
}

// Answered in its turn, behind the requests that came before; then the connection closes.
void Session::answer_and_close(Response&& response, bool to_head) {
  no_more_ = true;
  reader_.abandon();
  Exchange exchange;
  if (to_head) exchange.method = Method::kHead;
  exchange.is_request = false;
  exchange.done = true;
  exchange.response = std::move(response);
  exchanges_.push(std::move(exchange));
  send_done();
}

void Session::answer(std::uint64_t id, Response&& response) {
  Exchange* e = closed_ ? nullptr : exchanges_.under_way(id);
  if (e == nullptr) return;
  // What was read can be read again; what was written must be told.
  if (e->access.access == Access::kRead && host().over_budget()) {
    door_->metrics().refused(HttpMetrics::Refused::kMemory);
    response = problem_response({.code = Code::kOverloaded});
  }
  if (e->forwarded) e->forwarded->name_leader(door_->handlers().backend, response);
  if (e->resumes_watch) tell_passing_refusal_in_stream(response);
  response.orders_writes = response.revision != 0;
  // A watch keeps its place among the waiting requests until the connection closes.
  e->waited = !waits_.empty() && !response.stream && waits_.end(id);
  if (e->waited) set_long_lived(!waits_.empty());
  exchanges_.answer(*e, std::move(response));
  send_done();
  pump();
}

std::optional<std::stop_token> Session::begin_wait(std::uint64_t id) {
  // A watcher that reads slowly keeps its place here without one in the store, so the store's own
  // shares do not cover these places.
  auto stop = waits_.begin(id, guest_->identity(), door_->options().watchers_max);
  if (!stop) {
    door_->metrics().refused(HttpMetrics::Refused::kWatcher);
    door_->handlers().backend.note_refusal(kv::RefusedAt::kHttpWatchers,
                                           door_->options().watchers_max);
    return std::nullopt;
  }
  set_long_lived(true);
  if (hung_up() || winding_down_) waits_.stop_all();
  return stop;
}

void Session::send_done() {
  while (const Exchange* e = streaming_ ? nullptr : exchanges_.front_done()) {
    const bool last = no_more_ && exchanges_.size() == 1 && !held_;
    append_response(out_, e->response, door_->date(), e->method == Method::kHead, last);
    said_close_ = last;
    if (e->is_request) {
      idle_since_ = Clock::now();
      door_->metrics().answered(e->method, e->endpoint, e->response.status,
                                e->waited ? std::nullopt : std::optional(idle_since_ - e->began));
    } else {
      door_->metrics().answered_unread(e->response.status);
    }
    if (e->response.stream) {
      streaming_ = e->response.stream;  // it stays at the front until its body's end
      in_chunks_ = !e->response.until_close;
      // An orderly close would mark this body as complete, even if the process were killed.
      if (!in_chunks_) stream_.socket().set_reset_on_close();
      if (e->response.type == ContentType::kEvents) {
        use_budget(Budget::kStreams);
        watching_ = true;
      }
    } else {
      exchanges_.pop();
    }
  }
}

// The next piece of a streamed body, as the client takes what was sent before.
void Session::pull() {
  if (!streaming_ || cut_short_ || pulling_ || out_.size() >= kOutBytesMax) return;
  if (watching_ && writing_) return;  // What a slow watcher has not taken stays in the log.
  pulling_ = true;
  streaming_->next([self = shared_from_this()](auto piece) { self->pulled(std::move(piece)); });
}

void Session::pulled(kv::Result<std::optional<std::string>> piece) {
  pulling_ = false;
  if (closed_) return;
  if (!piece) {
    cut_short_ = no_more_ = true;
  } else if (piece->has_value()) {
    if (!in_chunks_) {
      out_ += **piece;
    } else if (!(*piece)->empty()) {
      append_chunk(out_, **piece);
    }
  } else {
    if (in_chunks_) append_chunk(out_, {});
    streaming_.reset();
    exchanges_.pop();
    send_done();
  }
  pump();
}

// An interim answer must not overtake the answers before it.
void Session::send_continue() {
  if (!continue_due_ || !exchanges_.empty() || held_ || no_more_) return;
  continue_due_ = false;
  append_continue(out_);
}

void Session::recharge() {
  charge(in_.extra() + reader_.body_bytes() + (held_ ? held_->body.size() : 0) +
         exchanges_.waiting_bytes() + out_.size() + stream_.unsent());
}

// --- the stream -------------------------------------------------------------------------------

void Session::read() {
  using Expect = InBuffer::Expect;
  if (reading_ || end_of_input_) return;
  const bool takes_requests = !no_more_ && room();
  if (takes_requests && reader_.phase() == RequestReader::Phase::kBody) {
    // A larger buffer must be allocated, which a small body should not pay for.
    const bool is_large = reader_.may_lack_more_than(static_cast<std::size_t>(Expect::kHead));
    return read_some(is_large && !host().over_budget() ? Expect::kBody : Expect::kHead);
  }
  if (waits_.empty()) return takes_requests ? read_some(Expect::kHead) : void();
  // Only a read shows that the client of a waiting request has hung up.
  if (no_more_) in_.consume(in_.unread().size());
  if (!in_.full()) read_some(Expect::kEnd);
}

void Session::read_some(InBuffer::Expect expect) {
  stream_.receive(in_.prepare(expect));
  reading_ = true;
}

void Session::on_received(std::size_t bytes) {
  reading_ = false;
  in_.commit(bytes);
  if (bytes == 0) end_of_input_ = true;  // a client may close its side and still wait for answers
  if (lingering_) return linger_read();
  if (end_of_input_) waits_.stop_all();
  pump();
}

void Session::write() {
  if (writing_ || out_.empty()) return;
  sending_.swap(out_);
  writing_ = true;
  write_deadline_ = Clock::time_point::max();
  stream_.send({&sending_, 1});
}

// The socket nearly always takes an answer at once. Only a write that has to wait gets a deadline.
void Session::on_sent() {
  const bool at_once = write_deadline_ == Clock::time_point::max();
  if (stream_.unsent() > 0) {
    if (at_once)
      write_deadline_ =
          Clock::now() +
          (watching_ ? kWatcherStall : time_to_send(sending_.size(), door_->options()));
    return;
  }
  if (!at_once) idle_since_ = Clock::now();
  writing_ = false;
  let_go_of_sent();
  rests() ? recharge() : pump();
}

// Watchers are many and mostly idle, so they keep no buffer.
void Session::let_go_of_sent() {
  if (watching_ || sending_.capacity() > kKeptCapacity) {
    std::string().swap(sending_);
  } else {
    sending_.clear();
  }
}

// A watcher may be as slow as it likes while it is in nobody's way, and can resume if it is cut
// off.
Session::Time Session::write_deadline() const {
  const bool in_the_way =
      !watching_ || winding_down_ || end_of_input_ || host().over_budget(Budget::kStreams);
  return writing_ && in_the_way ? write_deadline_ : Time::max();
}

// The last answer is sent. What the client still sends is dropped for a while: closing on unread
// bytes would reset the connection, and the client might never see the answer.
void Session::linger() {
  if (!in_chunks_) stream_.socket().set_reset_on_close(false);
  if (!stream_.end_output() || end_of_input_ || !said_close_ || watching_) return close();
  lingering_ = true;
  lingering_since_ = Clock::now();
  if (!reading_) linger_read();
}

void Session::linger_read() {
  lingered_ += in_.unread().size();
  in_.consume(in_.unread().size());
  if (end_of_input_ || lingered_ > kLingerBytesMax) return close();
  read_some(InBuffer::Expect::kBody);
}

void Session::close() {
  if (closed_) return;
  closed_ = true;
  stream_.close();
  held_.reset();
  streaming_.reset();
  waits_.stop_all();
  waits_.clear();
  leave_host();
}

// --- deadlines --------------------------------------------------------------------------------

Session::Status Session::poll(Time now) {
  stream_.check_peer(now);
  if (lingering_) return {Phase::kClosing, lingering_since_};
  if (!established()) {
    if (over_limit_) idle_since_ = now;  // Its request cannot come before the handshake ends.
    return {Phase::kHandshake, accepted_};
  }
  if (over_limit_ && !no_more_) return {Phase::kOverLimit, idle_since_};
  Status status{.since = idle_since_, .write_deadline = write_deadline()};
  if (writing_ && !watching_) {
    stream_.retry_send();
    status.bytes_taken = stream_.bytes_sent();
  }
  const bool server_is_slow = !reading_ || (!waits_.empty() && !room());
  const RequestReader::Phase read = reader_.phase();
  if (!server_is_slow && read != RequestReader::Phase::kIdle) {
    status.phase = read == RequestReader::Phase::kHead ? Phase::kRequestHead : Phase::kRequestBody;
    status.since = request_began_;
  } else if (!server_is_slow && exchanges_.empty() && !writing_) {
    status.phase = Phase::kIdle;
  }
  return status;
}

void Session::on_timeout(Phase phase) {
  if (phase == Phase::kIdle || phase == Phase::kClosing) return close();
  if (phase == Phase::kOverLimit) {
    refuse_over_limit(false);
    return pump();
  }
  door_->metrics().connection_timed_out();
  if (phase == Phase::kHandshake) return close();
  refuse({Code::kTimeout,
          phase == Phase::kRequestHead ? "the head was not complete in time"
                                       : "the body was not complete in time",
          reader_.is_write()});
  pump();
}

void Session::abort(AbortCause cause) {
  if (cause == AbortCause::kEvicted) door_->metrics().refused(HttpMetrics::Refused::kConnection);
  if (cause == AbortCause::kWriteTimeout) door_->metrics().connection_timed_out();
  close();
}

void Session::drain() {
  winding_down_ = true;
  const bool idle = exchanges_.empty() && !held_ && !writing_ && in_.unread().empty() &&
                    reader_.phase() == RequestReader::Phase::kIdle;
  if (idle && !lingering_) return close();
  waits_.stop_all();
  pump();
}

}  // namespace cairn::http
