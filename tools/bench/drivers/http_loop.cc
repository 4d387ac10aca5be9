#include "tools/bench/drivers/http_loop.h"

#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "net/tls/tls_failures.h"
#include "tools/lib/client/http_client.h"

namespace cairn::tools::bench {
namespace {

constexpr std::uint64_t kTimerTag = UINT64_MAX;
constexpr std::chrono::milliseconds kSweep{50};
constexpr std::chrono::milliseconds kRetry{100};
constexpr std::chrono::seconds kConnectTimeout{5};
/// Sockets read, and then written, in one system call. With more the server would have nothing to
/// do until the last request is ready.
constexpr std::size_t kTogether = 8;
constexpr std::size_t kRecordsRead = 64u << 10;

}  // namespace

HttpLoop::HttpLoop(const Protocol& protocol, std::vector<Endpoint> endpoints, std::size_t first,
                   const std::vector<std::size_t>& depths, Clock::duration timeout)
    : protocol_(protocol),
      endpoints_(std::move(endpoints)),
      timeout_(timeout),
      epoll_(::epoll_create1(EPOLL_CLOEXEC)),
      timer_(::timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC)) {
  for (const Endpoint& endpoint : endpoints_) {
    hosts_.push_back(endpoint.head_fields());
  }
  for (std::size_t i = 0; i < depths.size(); ++i) {
    connections_.emplace_back(depths[i]).endpoint = (first + i) % endpoints_.size();
  }
  epoll_event event{};
  event.events = EPOLLIN;
  event.data.u64 = kTimerTag;
  ::epoll_ctl(epoll_, EPOLL_CTL_ADD, timer_, &event);
}

HttpLoop::~HttpLoop() {
  for (Connection& connection : connections_) {
    if (connection.socket >= 0) ::close(connection.socket);
  }
  ::close(timer_);
  ::close(epoll_);
}

std::string HttpLoop::open() {
  const auto start = Clock::now();
  sweep(start);
  while (open_count_ < connections_.size() && Clock::now() < start + kConnectTimeout) {
    poll_once(10);
    sweep(Clock::now());
    // Each connection goes from endpoint to endpoint; once all have been refused by all, enough.
    if (open_count_ == 0 && refusals_ >= connections_.size() * endpoints_.size()) break;
  }
  last_open_ = Clock::now();
  return open_count_ > 0 ? "" : last_error_;
}

std::string HttpLoop::run(Lane& lane) {
  lane_ = &lane;
  most_open_ = open_count_;
  auto now = Clock::now();
  if (!lane.open_loop()) {
    for (Connection& connection : connections_) fill(connection, now);
    send();
  }
  std::string lost;
  while (!lane.spent(now) || in_flight_ > 0) {
    if (lane.open_loop()) {
      start_due(now);
      send();
      arm_timer(now);
    }
    poll_once(static_cast<int>(kSweep.count()));
    now = Clock::now();
    if (now >= next_sweep_) sweep(now);
    if (open_count_ > 0) {
      last_open_ = now;
    } else if (now > last_open_ + timeout_) {
      lost = last_error_;
      break;
    }
  }
  for (Connection& connection : connections_) fail_in_flight(connection, "connection_lost", now);
  lane_ = nullptr;
  return lost;
}

void HttpLoop::remove_connected(DeadEndpoints& endpoints) const {
  for (const Connection& connection : connections_)
    if (connection.state == Connection::State::kOpen)
      endpoints.erase(endpoints_[connection.endpoint].url());
}

void HttpLoop::connect(Connection& connection, Clock::time_point now) {
  std::string error;
  connection.socket = begin_connect(endpoints_[connection.endpoint], error);
  if (connection.socket < 0) {
    lose(connection, error, now);
    return;
  }
  connection.state = Connection::State::kConnecting;
  connection.connect_until = now + kConnectTimeout;
  epoll_event event{};
  event.events = EPOLLIN | EPOLLOUT;
  event.data.u64 = static_cast<std::uint64_t>(&connection - connections_.data());
  ::epoll_ctl(epoll_, EPOLL_CTL_ADD, connection.socket, &event);
  connection.wants_write = true;
}

void HttpLoop::connected(Connection& connection, Clock::time_point now) {
  const std::string error = connect_result(connection.socket);
  if (!error.empty()) {
    lose(connection, error, now);
    return;
  }
  watch(connection, false);
  const Endpoint& endpoint = endpoints_[connection.endpoint];
  if (!endpoint.https) return opened(connection, now);
  records_.resize(kTogether * kRecordsRead);
  connection.state = Connection::State::kSecuring;
  connection.tls = std::make_shared<net::TlsSession>(endpoint.tls, endpoint.authority());
  connection.tls->handshake();
  send_later(connection);
}

void HttpLoop::opened(Connection& connection, Clock::time_point now) {
  connection.state = Connection::State::kOpen;
  connection.was_told_to_close = false;
  connection.prompt_tries = 0;
  most_open_ = std::max(most_open_, ++open_count_);
  for (std::size_t i = 0; i < connection.in_flight.size(); ++i)
    append_request(connection, connection.in_flight.at(i));
  if (!connection.in_flight.empty()) send_later(connection);
  if (lane_) fill(connection, now);
}

void HttpLoop::lose(Connection& connection, const std::string& code, Clock::time_point now) {
  const std::string url = endpoints_[connection.endpoint].url();
  if (connection.state == Connection::State::kOpen) {
    --open_count_;
    if (connection.was_told_to_close)
      failures_.erase(url);
    else
      failures_[url] = code;
  } else {
    ++refusals_;
    failures_[url] = net::tls_explanation(code).value_or(code);
    last_error_ = url + ": " + failures_[url];
  }
  if (connection.socket >= 0) ::close(connection.socket);
  connection.socket = -1;
  connection.state = Connection::State::kClosed;
  connection.retry_at = now + kRetry;
  connection.endpoint = (connection.endpoint + 1) % endpoints_.size();
  connection.out.clear();
  connection.out_at = 0;
  connection.tls.reset();
  connection.records.clear();
  connection.reader.clear();
  second_steps_ = false;
  if (!connection.was_told_to_close) fail_in_flight(connection, code, now);
  if (connection.prompt_tries == 0) return;
  --connection.prompt_tries;
  connect(connection, now);
}

void HttpLoop::fail_in_flight(Connection& connection, const std::string& code,
                              Clock::time_point now) {
  in_flight_ -= connection.in_flight.size();
  while (!connection.in_flight.empty()) {
    lane_->ended(connection.in_flight.pop(), {Outcome::Result::kError, code}, now);
  }
}

void HttpLoop::watch(Connection& connection, bool wants_write) {
  if (connection.wants_write == wants_write) return;
  connection.wants_write = wants_write;
  epoll_event event{};
  event.events = wants_write ? EPOLLIN | EPOLLOUT : EPOLLIN;
  event.data.u64 = static_cast<std::uint64_t>(&connection - connections_.data());
  ::epoll_ctl(epoll_, EPOLL_CTL_MOD, connection.socket, &event);
}

void HttpLoop::poll_once(int timeout_ms) {
  std::array<epoll_event, 256> events;
  const int n = ::epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), timeout_ms);
  const auto now = Clock::now();
  for (int i = 0; i < n; ++i) {
    const epoll_event& event = events[static_cast<std::size_t>(i)];
    if (event.data.u64 == kTimerTag) {
      std::uint64_t times = 0;
      [[maybe_unused]] auto got = ::read(timer_, &times, sizeof times);
    } else {
      handle(connections_[event.data.u64], event.events, now);
    }
  }
  for (std::size_t at = 0; at < to_read_.size(); at += kTogether)
    receive(std::span(to_read_).subspan(at, std::min(kTogether, to_read_.size() - at)));
  to_read_.clear();
  send();
}

void HttpLoop::handle(Connection& connection, std::uint32_t events, Clock::time_point now) {
  if (connection.state == Connection::State::kConnecting) {
    connected(connection, now);
    return;
  }
  if ((events & EPOLLOUT) != 0) send_later(connection);
  if ((events & ~EPOLLOUT) != 0) to_read_.push_back(&connection);
}

void HttpLoop::receive(std::span<Connection* const> from) {
  calls_.clear();
  for (Connection* connection : from) {
    const AnswerReader::Space space =
        connection->tls ? AnswerReader::Space{&records_[calls_.size() * kRecordsRead], kRecordsRead}
                        : connection->reader.space();
    calls_.push_back({net::SocketCall::Kind::kReceive, connection->socket, space.data, space.size});
  }
  sockets_.perform(calls_);
  const auto now = Clock::now();
  for (std::size_t i = 0; i < calls_.size(); ++i) received(*from[i], calls_[i], now);
  send();
}

bool HttpLoop::decrypt(Connection& connection, std::string_view records, Clock::time_point now) {
  net::TlsSession& tls = *connection.tls;
  tls.feed(records);
  if (connection.state == Connection::State::kSecuring) {
    tls.handshake();
    send_later(connection);
    if (!tls.established()) return tls.failure() == nullptr;
    opened(connection, now);
  }
  for (;;) {
    const AnswerReader::Space space = connection.reader.space();
    const std::size_t bytes = tls.read({space.data, space.size});
    connection.reader.feed(bytes);
    if (!take_answers(connection, now)) return false;
    if (bytes < space.size) return tls.failure() == nullptr && !tls.input_ended();
  }
}

void HttpLoop::received(Connection& connection, const net::SocketCall& read,
                        Clock::time_point now) {
  const int result = read.result;
  if (result == -EAGAIN) return;
  bool alive = result > 0;
  if (alive && connection.tls) {
    alive = decrypt(connection,
                    {static_cast<const char*>(read.data), static_cast<std::size_t>(result)}, now);
  } else if (alive) {
    connection.reader.feed(static_cast<std::size_t>(result));
    alive = take_answers(connection, now);
  }
  if (!alive) {
    const char* const failure = connection.tls ? connection.tls->failure() : nullptr;
    lose(connection, failure != nullptr ? failure : "connection_lost", now);
  } else if (lane_) {
    fill(connection, now);
  }
}

bool HttpLoop::take_answers(Connection& connection, Clock::time_point now) {
  for (Answer answer;;) {
    const auto outcome = connection.reader.next(answer);
    if (outcome == AnswerReader::Outcome::kNeedMore) return true;
    if (outcome == AnswerReader::Outcome::kBroken || connection.in_flight.empty()) return false;
    const Operation operation = connection.in_flight.pop();
    --in_flight_;
    const auto second = lane_->ended(operation, protocol_.judge(operation, answer), now);
    if (second) {
      begin(connection, *second);
      second_steps_ = true;
    }
    if (!answer.closes) continue;
    connection.was_told_to_close = true;
    // A server that turns connections away is given the pause.
    if (answer.status != 429 && answer.status < 500) connection.prompt_tries = endpoints_.size();
    return false;
  }
}

void HttpLoop::append_request(Connection& connection, const Operation& operation) {
  const std::size_t start = connection.out.size();
  protocol_.append(connection.out, operation, hosts_[connection.endpoint]);
  if (const std::string& path = endpoints_[connection.endpoint].path; !path.empty())
    connection.out.insert(connection.out.find('/', start), path);
}

void HttpLoop::begin(Connection& connection, const Operation& operation) {
  append_request(connection, operation);
  connection.in_flight.push(operation);
  ++in_flight_;
}

void HttpLoop::fill(Connection& connection, Clock::time_point now) {
  if (connection.state != Connection::State::kOpen) return;
  bool any = std::exchange(second_steps_, false);
  while (!connection.in_flight.full()) {
    auto operation = lane_->take(now);
    if (!operation) break;
    begin(connection, *operation);
    any = true;
  }
  if (any) send_later(connection);
}

void HttpLoop::start_due(Clock::time_point now) {
  std::size_t busy = 0;
  while (lane_->next_due() <= now && busy < connections_.size()) {
    Connection& connection = connections_[cursor_];
    cursor_ = (cursor_ + 1) % connections_.size();
    const bool free = connection.state == Connection::State::kOpen && !connection.in_flight.full();
    if (!free) {
      ++busy;
      continue;
    }
    auto operation = lane_->take(now);
    if (!operation) return;
    begin(connection, *operation);
    send_later(connection);
    busy = 0;
  }
}

void HttpLoop::send_later(Connection& connection) {
  if (!std::exchange(connection.will_send, true)) to_send_.push_back(&connection);
}

void HttpLoop::send() {
  std::erase_if(to_send_, [](Connection* connection) {
    connection->will_send = false;
    return connection->state != Connection::State::kOpen && !connection->tls;
  });
  calls_.clear();
  for (Connection* connection : to_send_) {
    if (connection->tls) {
      if (!connection->out.empty()) connection->tls->write(connection->out);
      connection->out.clear();
      connection->records += connection->tls->output();
      connection->tls->output().clear();
    }
    std::string& wire = connection->wire();
    calls_.push_back({net::SocketCall::Kind::kSend, connection->socket,
                      wire.data() + connection->out_at, wire.size() - connection->out_at});
  }
  sockets_.perform(calls_);
  for (std::size_t i = 0; i < calls_.size(); ++i) sent(*to_send_[i], calls_[i].result);
  to_send_.clear();
}

void HttpLoop::sent(Connection& connection, int result) {
  if (result > 0) connection.out_at += static_cast<std::size_t>(result);
  const bool rest = connection.out_at < connection.wire().size();
  if (rest && (result > 0 || result == -EAGAIN)) return watch(connection, true);
  // An error shows when reading: an answer may still be there.
  connection.wire().clear();
  connection.out_at = 0;
  watch(connection, false);
}

void HttpLoop::sweep(Clock::time_point now) {
  next_sweep_ = now + kSweep;
  for (Connection& connection : connections_) {
    const bool is_late =
        !connection.in_flight.empty() && now - connection.in_flight.front().asked > timeout_;
    if (is_late && connection.was_told_to_close) fail_in_flight(connection, "client_timeout", now);
    switch (connection.state) {
      case Connection::State::kClosed:
        if (now >= connection.retry_at) connect(connection, now);
        break;
      case Connection::State::kConnecting:
      case Connection::State::kSecuring:
        if (now >= connection.connect_until) lose(connection, "no connection in time", now);
        break;
      case Connection::State::kOpen:
        if (is_late) {
          lose(connection, "client_timeout", now);
        } else if (lane_ != nullptr && !lane_->open_loop()) {
          fill(connection, now);  // No answer wakes a client that has paused.
        }
        break;
    }
  }
  send();
}

void HttpLoop::arm_timer(Clock::time_point now) {
  // The clock of time_point is the timer's: CLOCK_MONOTONIC. All in the past: at once.
  const auto due =
      std::chrono::duration_cast<std::chrono::nanoseconds>(lane_->next_due().time_since_epoch());
  itimerspec when{};
  when.it_value.tv_sec = due.count() / 1'000'000'000;
  when.it_value.tv_nsec = due.count() % 1'000'000'000;
  // What is due already waits for a free connection, not for the timer.
  if (lane_->next_due() <= now) return;
  ::timerfd_settime(timer_, TFD_TIMER_ABSTIME, &when, nullptr);
}

}  // namespace cairn::tools::bench
