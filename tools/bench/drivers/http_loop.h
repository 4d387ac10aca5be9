// Many kept-alive connections under load on one thread, by epoll.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "net/loop/socket_calls.h"
#include "net/tls/tls_session.h"
#include "tools/bench/drivers/answers.h"
#include "tools/bench/drivers/lane.h"
#include "tools/bench/drivers/load_loop.h"
#include "tools/bench/drivers/protocol.h"
#include "tools/lib/client/http_message.h"

namespace cairn::tools::bench {

/// The operations of a connection that wait for their answers, oldest first: as many as fit.
class InFlight {
 public:
  explicit InFlight(std::size_t capacity) : ring_(capacity) {}
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] bool full() const { return size_ == ring_.size(); }
  [[nodiscard]] const Operation& at(std::size_t i) const {
    return ring_[(first_ + i) % ring_.size()];
  }
  [[nodiscard]] const Operation& front() const { return ring_[first_]; }
  void push(const Operation& operation) { ring_[(first_ + size_++) % ring_.size()] = operation; }
  Operation pop() {
    const Operation& operation = ring_[first_];
    first_ = (first_ + 1) % ring_.size();
    --size_;
    return operation;
  }

 private:
  std::vector<Operation> ring_;
  std::size_t first_ = 0;
  std::size_t size_ = 0;
};

class HttpLoop final : public LoadLoop {
 public:
  /// Connection i of this loop begins at endpoint (first + i) of the list, and goes to the next one
  /// when it is lost.
  HttpLoop(const Protocol& protocol, std::vector<Endpoint> endpoints, std::size_t first,
           const std::vector<std::size_t>& depths, Clock::duration timeout);
  ~HttpLoop() override;
  HttpLoop(const HttpLoop&) = delete;
  HttpLoop& operator=(const HttpLoop&) = delete;

  [[nodiscard]] std::string open() override;
  [[nodiscard]] std::string run(Lane& lane) override;
  [[nodiscard]] std::size_t connections() const override { return most_open_; }
  [[nodiscard]] DeadEndpoints failures() const override { return failures_; }
  void remove_connected(DeadEndpoints& endpoints) const override;

 private:
  struct Connection {
    explicit Connection(std::size_t pipeline) : in_flight(pipeline) {}

    int socket = -1;
    enum class State { kClosed, kConnecting, kSecuring, kOpen } state = State::kClosed;
    bool wants_write = false;
    std::size_t endpoint = 0;
    bool was_told_to_close = false;  // So the server has not acted on what is still in flight.
    std::size_t prompt_tries = 0;    // to connect again, which are made without a pause
    Clock::time_point retry_at{};
    Clock::time_point connect_until{};
    std::shared_ptr<net::TlsSession> tls;
    std::string records;  // With TLS, `out` is encrypted into these, which `out_at` then counts in.
    std::string out;
    std::size_t out_at = 0;
    bool will_send = false;
    [[nodiscard]] std::string& wire() { return tls ? records : out; }
    AnswerReader reader;
    InFlight in_flight;  // answers come in this order
  };

  void connect(Connection& connection, Clock::time_point now);
  void connected(Connection& connection, Clock::time_point now);
  /// Closes it. What is in flight has failed, unless it can be sent again after an orderly close.
  void lose(Connection& connection, const std::string& code, Clock::time_point now);
  void fail_in_flight(Connection& connection, const std::string& code, Clock::time_point now);
  void append_request(Connection& connection, const Operation& operation);
  void handle(Connection& connection, std::uint32_t events, Clock::time_point now);
  /// Reads them together; then what their answers bring about leaves.
  void receive(std::span<Connection* const> from);
  /// Takes in the bytes of a read, and returns false if the connection has ended.
  bool decrypt(Connection& connection, std::string_view records, Clock::time_point now);
  void opened(Connection& connection, Clock::time_point now);
  void received(Connection& connection, const net::SocketCall& read, Clock::time_point now);
  /// False: an answer said that the connection ends.
  bool take_answers(Connection& connection, Clock::time_point now);
  void begin(Connection& connection, const Operation& operation);
  /// Closed loop: as many operations as the connection may have. Open loop: those that are due.
  void fill(Connection& connection, Clock::time_point now);
  void start_due(Clock::time_point now);
  void send_later(Connection& connection);
  void send();
  void sent(Connection& connection, int result);
  void watch(Connection& connection, bool wants_write);
  void poll_once(int timeout_ms);
  void sweep(Clock::time_point now);
  void arm_timer(Clock::time_point now);

  const Protocol& protocol_;
  std::vector<Endpoint> endpoints_;
  std::vector<std::string> hosts_;
  Clock::duration timeout_;
  std::vector<Connection> connections_;
  std::size_t cursor_ = 0;     // open loop: who gets the next operation
  std::size_t in_flight_ = 0;  // of all connections
  std::size_t open_count_ = 0;
  std::size_t most_open_ = 0;
  std::size_t refusals_ = 0;       // connections that were not made
  Clock::time_point last_open_{};  // when some connection was last seen open
  Clock::time_point next_sweep_{};
  std::string last_error_;
  DeadEndpoints failures_;
  Lane* lane_ = nullptr;
  bool second_steps_ = false;  // of the connection that is read: begun, not sent
  net::SocketCalls sockets_;
  std::vector<net::SocketCall> calls_;
  std::vector<char> records_;  // where the reads of one batch put what TLS has encrypted
  std::vector<Connection*> to_read_, to_send_;
  int epoll_ = -1;
  int timer_ = -1;
};

}  // namespace cairn::tools::bench
