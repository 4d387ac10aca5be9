#include "tools/bench/drivers/http_loop.h"

#include <algorithm>
#include <utility>

#include "net/tls/tls_failures.h"

namespace cairn::tools::bench {
namespace {

constexpr std::chrono::milliseconds kSweep{50};
constexpr std::chrono::milliseconds kRetry{100};
constexpr std::chrono::seconds kConnectTimeout{5};
constexpr std::size_t kRecordsRead = 64u << 10;

}  // namespace

HttpLoop::HttpLoop(const Protocol& protocol, std::vector<Endpoint> endpoints, std::size_t first,
                   const std::vector<std::size_t>& depths, Clock::duration timeout)
    : protocol_(protocol), endpoints_(std::move(endpoints)), timeout_(timeout) {
  for (const Endpoint& endpoint : endpoints_) {
    hosts_.push_back(endpoint.head_fields());
  }
  for (std::size_t i = 0; i < depths.size(); ++i) {
    connections_.emplace_back(depths[i]).endpoint = (first + i) % endpoints_.size();
    in_flight_max_ += depths[i];
  }
}

std::string HttpLoop::open() {
  const auto start = Clock::now();
  sweep(start);
  while (open_count_ < connections_.size() && Clock::now() < start + kConnectTimeout) {
    sockets_.run_one(next_sweep_);
    if (const auto now = Clock::now(); now >= next_sweep_) sweep(now);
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
    }
    sockets_.run_one(std::min(next_sweep_, lane.wake_at(now)));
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
  connection.socket = std::make_unique<TcpSocket>(
      sockets_, [this, &connection](TcpSocket::For ready) { handle(connection, ready); });
  connection.state = Connection::State::kConnecting;
  connection.connect_until = now + kConnectTimeout;
  connection.socket->connect(endpoints_[connection.endpoint]);
  if (!connection.socket->is_connecting()) connected(connection, now);
}

void HttpLoop::connected(Connection& connection, Clock::time_point now) {
  if (const std::string error = connection.socket->failure(); !error.empty())
    return lose(connection, error, now);
  const Endpoint& endpoint = endpoints_[connection.endpoint];
  if (!endpoint.https) return opened(connection, now);
  records_.resize(kRecordsRead);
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
  connection.socket.reset();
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

/// The wait for input begins last, so that no request waits for its system call.
void HttpLoop::handle(Connection& connection, TcpSocket::For ready) {
  const auto now = Clock::now();
  if (connection.state == Connection::State::kConnecting) {
    connected(connection, now);
  } else if (ready == TcpSocket::For::kRoom) {
    send_later(connection);
  } else {
    receive(connection, now);
  }
  send();
  if (connection.socket) connection.socket->await(TcpSocket::For::kInput);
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

void HttpLoop::receive(Connection& connection, Clock::time_point now) {
  const AnswerReader::Space space = connection.tls
                                        ? AnswerReader::Space{records_.data(), records_.size()}
                                        : connection.reader.space();
  const TcpSocket::Transfer read = connection.socket->receive({space.data, space.size});
  if (read.would_block) return;
  bool alive = read.bytes > 0;
  if (alive && connection.tls) {
    alive = decrypt(connection, {space.data, read.bytes}, now);
  } else if (alive) {
    connection.reader.feed(read.bytes);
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
    Operation operation = connection.in_flight.pop();
    operation.endpoint = connection.endpoint;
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
  while (in_flight_ < in_flight_max_ && lane_->next_due() <= now && busy < connections_.size()) {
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
  for (Connection* connection : to_send_) {
    connection->will_send = false;
    if (connection->state == Connection::State::kOpen || connection->tls) send(*connection);
  }
  to_send_.clear();
}

void HttpLoop::send(Connection& connection) {
  if (connection.tls) {
    if (!connection.out.empty()) connection.tls->write(connection.out);
    connection.out.clear();
    connection.records += connection.tls->output();
    connection.tls->output().clear();
  }
  std::string& wire = connection.wire();
  const TcpSocket::Transfer written =
      connection.socket->send(std::string_view(wire).substr(connection.out_at));
  connection.out_at += written.bytes;
  if (connection.out_at < wire.size() && written.error.empty())
    return connection.socket->await(TcpSocket::For::kRoom);
  // An error shows when reading: an answer may still be there.
  wire.clear();
  connection.out_at = 0;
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

}  // namespace cairn::tools::bench
