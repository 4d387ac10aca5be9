// Many kept-alive connections under load on one thread.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "net/tls/tls_session.h"
#include "tools/bench/drivers/answers.h"
#include "tools/bench/drivers/lane.h"
#include "tools/bench/drivers/load_loop.h"
#include "tools/bench/drivers/protocol.h"
#include "tools/lib/client/http_message.h"
#include "tools/lib/client/tcp_socket.h"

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

    std::unique_ptr<TcpSocket> socket;
    enum class State { kClosed, kConnecting, kSecuring, kOpen } state = State::kClosed;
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
  void handle(Connection& connection, TcpSocket::For ready);
  void receive(Connection& connection, Clock::time_point now);
  /// Takes in the bytes of a read, and returns false if the connection has ended.
  bool decrypt(Connection& connection, std::string_view records, Clock::time_point now);
  void opened(Connection& connection, Clock::time_point now);
  /// False: an answer said that the connection ends.
  bool take_answers(Connection& connection, Clock::time_point now);
  void begin(Connection& connection, const Operation& operation);
  /// Closed loop: as many operations as the connection may have. Open loop: those that are due.
  void fill(Connection& connection, Clock::time_point now);
  void start_due(Clock::time_point now);
  void send_later(Connection& connection);
  void send();
  static void send(Connection& connection);
  void sweep(Clock::time_point now);

  const Protocol& protocol_;
  std::vector<Endpoint> endpoints_;
  std::vector<std::string> hosts_;
  Clock::duration timeout_;
  SocketLoop sockets_;
  std::vector<Connection> connections_;
  std::size_t cursor_ = 0;     // open loop: who gets the next operation
  std::size_t in_flight_ = 0;  // of all connections
  std::size_t in_flight_max_ = 0;
  std::size_t open_count_ = 0;
  std::size_t most_open_ = 0;
  std::size_t refusals_ = 0;       // connections that were not made
  Clock::time_point last_open_{};  // when some connection was last seen open
  Clock::time_point next_sweep_{};
  std::string last_error_;
  DeadEndpoints failures_;
  Lane* lane_ = nullptr;
  bool second_steps_ = false;  // of the connection that is read: begun, not sent
  std::vector<char> records_;  // where a read puts what TLS has encrypted
  std::vector<Connection*> to_send_;
};

}  // namespace cairn::tools::bench
