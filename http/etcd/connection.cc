#include "http/etcd/connection.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "http/etcd/services/call.h"

namespace cairn::http::etcd {
namespace {

// A connection may hold so much even while others have used up the budget.
constexpr std::size_t kAssuredBytes = 64u << 10;
constexpr std::size_t kSendBufferKept = 16u << 10;
// A stream that has waited for its client for so long is the first to go when room is needed.
constexpr std::chrono::seconds kStreamStall{1};

Time later_by(Time since, std::chrono::milliseconds time) {
  return since == Time::max() ? since : since + time;
}

}  // namespace

Connection::Connection(std::shared_ptr<Context> context, net::AsioLoop& loop)
    : HostedConnection(context->door->host()),
      context_(std::move(context)),
      stream_(loop, *this),
      in_(unread_max(limits())) {}

void Connection::start(net::Socket socket, bool over_limit, std::shared_ptr<net::TlsContext> tls) {
  over_limit_ = over_limit;
  stream_.accept_http2();
  stream_.adopt(std::move(socket), shared_from_this(), std::move(tls));
  pump();
}

/// This is the one place where a call's header fields become its handle of the store.
std::shared_ptr<Exchange> Connection::make_call(CallHead& head) {
  if (over_limit_) {
    head.refusal = wire::errors::kTooManyRequests;
    draining_ = true;
  }
  guest_ = Guest::showing(head.token, std::move(guest_), context_->door->handlers(), stream_);
  guest_ = Guest::traced(head.trace, std::move(guest_), context_->door->handlers());
  return std::make_shared<Call>(context_, guest_, stream_, head);
}

/// One connection gets half of the budget, so that it cannot have the others refused.
bool Connection::may_hold(std::size_t more_bytes) {
  const std::size_t held = protocol_->held_bytes();
  if (held + more_bytes <= kAssuredBytes) return true;
  recharge();
  return !host().over_budget() && held <= limits().buffer_bytes_max / 2;
}

void Connection::recharge() {
  charge(in_.extra() + sending_.size() + (protocol_ ? protocol_->held_bytes() : 0));
}

// --- bytes -------------------------------------------------------------------------------------

/// All responses of one turn of the loop leave in one write.
void Connection::wake() {
  if (!pumping_) stream_.notify_at_turn_end();
}

void Connection::pump() {
  pumping_ = true;
  try {
    if (!protocol_)
      protocol_ = make_protocol(in_.unread(), *this, limits(), context_->door->policy());
    if (protocol_) serve();
    if (input_ended_ && (!protocol_ || closing_since_)) close();
    if (!reading_ && !input_ended_ && !in_.full()) {
      reading_ = true;
      stream_.receive(in_.prepare(expect_));
    }
    recharge();
  } catch (const std::exception&) {
    close();  // This connection ends, and the others go on.
  }
  pumping_ = false;
}

void Connection::serve() {
  if (closing_since_) return in_.consume(in_.unread().size());
  in_.consume(protocol_->consume(in_.unread()));
  protocol_->advance();
  // While the buffer is full nothing is read, and only a read shows that the client has hung up.
  const bool is_deaf = input_ended_ || in_.full();
  if (draining_ || (input_ended_ && !protocol_->has_calls()) ||
      (is_deaf && protocol_->has_lasting_call()))
    protocol_->drain();
  if (sending_.empty()) {
    protocol_->produce(sending_);
    // An orderly close would mark such a body as complete, even if the process were killed.
    if (protocol_->ends_body_by_close()) stream_.socket().set_reset_on_close();
    if (!sending_.empty()) stream_.send({&sending_, 1});
  }
  if (protocol_->can_advance()) stream_.notify_at_turn_end();
  if (!sending_.empty() || !protocol_->is_done()) return;
  // Closing on unread bytes would reset the connection, and the client might miss the last answer.
  protocol_->cancel_all();
  closing_since_ = Clock::now();
  if (protocol_->ends_body_by_close()) stream_.socket().set_reset_on_close(false);
  if (!stream_.end_output() || host().is_shutting_down()) close();
}

void Connection::on_received(std::size_t bytes) {
  using Expect = InBuffer::Expect;
  reading_ = false;
  was_active_ = true;
  input_ended_ = bytes == 0;
  in_.commit(bytes);
  const bool more_waits = bytes >= static_cast<std::size_t>(Expect::kHead) && !host().over_budget();
  expect_ = more_waits ? Expect::kBody : Expect::kHead;
  pump();
}

void Connection::on_sent() {
  if (stream_.unsent() > 0) return;
  sending_.clear();
  sending_since_.reset();
  pump();
  if (sending_.empty() && sending_.capacity() > kSendBufferKept) std::string().swap(sending_);
}

void Connection::close() {
  stream_.close();
  if (protocol_) protocol_->cancel_all();
  leave_host();
}

// --- deadlines ---------------------------------------------------------------------------------

/// A stream may be as slow as it likes while it is in nobody's way.
Time Connection::write_deadline(const Protocol::Delays& delays, Time now) {
  if (!sending_.empty() && !sending_since_) sending_since_ = now;
  Time response = delays.response, stream = delays.stream;
  if (sending_since_) {
    Time& oldest = protocol_->has_lasting_call() ? stream : response;
    oldest = std::min(oldest, *sending_since_);
  }
  const bool in_the_way = draining_ || input_ended_ || host().over_budget();
  return std::min(
      later_by(response, time_to_send(delays.response_bytes + sending_.size(), limits())),
      in_the_way ? later_by(stream, kStreamStall) : Time::max());
}

Connection::Status Connection::poll(Time now) {
  stream_.check_peer(now);
  if (closing_since_) return {Phase::kClosing, *closing_since_};
  if (!protocol_) return {Phase::kHandshake, accepted_};
  if (over_limit_ && !draining_) return {Phase::kOverLimit, accepted_};
  const Protocol::Delays delays = protocol_->tick(now);
  const Time write_by = write_deadline(delays, now);
  if (std::exchange(was_active_, false) || protocol_->has_calls() || !sending_.empty())
    idle_since_ = now;
  stream_.retry_send();
  const bool answers_wait = delays.response != Time::max() || !sending_.empty();
  const auto taken = answers_wait ? std::optional(stream_.bytes_sent()) : std::nullopt;
  if (delays.request != Time::max()) return {Phase::kRequestBody, delays.request, write_by, taken};
  if (delays.head != Time::max()) return {Phase::kRequestHead, delays.head, write_by, taken};
  return {Phase::kIdle, idle_since_, write_by, taken};
}

void Connection::on_timeout(Phase phase) {
  if ((phase == Phase::kIdle || phase == Phase::kOverLimit) && !draining_) return drain();
  if (phase != Phase::kClosing) ++context_->metrics.timeouts;
  close();
}

void Connection::drain() {
  draining_ = true;
  protocol_ && !closing_since_ ? pump() : close();
}

void Connection::abort(AbortCause cause) {
  if (cause == AbortCause::kEvicted) ++context_->metrics.refused.connection;
  if (cause == AbortCause::kWriteTimeout) ++context_->metrics.timeouts;
  close();
}

}  // namespace cairn::http::etcd
