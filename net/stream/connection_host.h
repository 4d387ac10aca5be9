// What every server does for the connections of one loop, whatever protocol they speak: it counts
// them and their memory, enforces their deadlines, and drains them. The host never sees a request,
// so a connection may carry one at a time, a pipeline, or many streams.
//
// A ServerPort (net/stream/server_port.h) creates the host. It belongs to its loop's thread, but
// any thread may read its counts. Its connections keep it alive.
#pragma once

#include <array>
#include <atomic>
#include <boost/intrusive/list.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "net/loop/asio_loop.h"
#include "net/stream/tally.h"

namespace cairn::net {

class ConnectionHost;

/// The bytes that all hosts of a port hold, in each budget. Any thread may use it.
using SharedBudgets = std::array<std::atomic<std::size_t>, 2>;

/// One event loop's usage of a shared memory budget. It adds only multiples of kStep to the shared
/// counter, so that small requests write to no shared memory. The counter may therefore miss up to
/// kStep bytes per loop.
class ByteAccount {
 public:
  explicit ByteAccount(std::atomic<std::size_t>& shared) : shared_(shared) {}

  void replace(std::size_t before, std::size_t now) {
    const std::size_t own = own_.value() - before + now;
    own_.set(own);
    const std::size_t steps = own - own % kStep;
    if (steps != told_) shared_ += steps - std::exchange(told_, steps);
  }
  [[nodiscard]] std::size_t own() const { return own_.value(); }
  [[nodiscard]] std::size_t of_all_hosts() const { return shared_ - told_ + own(); }

 private:
  static constexpr std::size_t kStep = 32u << 10;

  std::atomic<std::size_t>& shared_;
  Tally own_;
  std::size_t told_ = 0;
};

/// The part of a server's connection that the host works with. The connection is counted from its
/// construction until leave_host() or its destruction. The host does not own it.
class HostedConnection {
 public:
  using Time = std::chrono::steady_clock::time_point;

  /// What a connection waits for. ConnectionLimits has a timeout for each phase but kBusy.
  enum class Phase : std::uint8_t {
    kHandshake,    // TLS, and the protocol's own hello
    kOverLimit,    // a request, in order to refuse it
    kIdle,         // the next request, with none in flight
    kRequestHead,  // the rest of a request's head
    kRequestBody,  // the rest of its body
    kClosing,      // the client's close, after the last bytes were sent
    kBusy,         // the server, or an open stream; may last for ever
  };
  struct Status {
    Phase phase = Phase::kBusy;
    Time since{};  // The phase's timeout counts from here.
    /// The client must have taken the pending output by this time.
    Time write_deadline = Time::max();
    /// Set while answers wait for the client, to the bytes that it has taken since the start. If
    /// that hardly grows while requests are over their budget, the host aborts the connection.
    std::optional<std::uint64_t> bytes_taken{};
  };
  enum class AbortCause : std::uint8_t { kEvicted, kWriteTimeout, kShutdown };
  /// Streams of events have their own budget, so that slow readers cannot make other requests fail.
  enum class Budget : std::uint8_t { kRequests, kStreams };

  HostedConnection(const HostedConnection&) = delete;
  HostedConnection& operator=(const HostedConnection&) = delete;

  /// Says whether the client has got through the handshake. Until then a new connection may evict
  /// it.
  [[nodiscard]] virtual bool established() const = 0;
  /// Reports the connection's status. The host calls this each time it checks the connection's
  /// deadlines. It must not close the connection.
  [[nodiscard]] virtual Status poll(Time now) = 0;
  /// Called when `phase` times out. The connection closes, or reports the error and changes phase.
  virtual void on_timeout(Phase phase) = 0;
  /// Takes no new request, and closes once the running requests are answered. May be called
  /// repeatedly.
  virtual void drain() = 0;
  /// Closes at once, which includes leave_host().
  virtual void abort(AbortCause cause) = 0;

 protected:
  explicit HostedConnection(std::shared_ptr<ConnectionHost> host);
  ~HostedConnection() { leave_host(); }

  [[nodiscard]] const ConnectionHost& host() const { return *host_; }
  /// Sets the bytes that the connection counts against its budget. A no-op after leave_host().
  void charge(std::size_t bytes);
  /// Moves the connection's present and future charges to another budget.
  void use_budget(Budget budget);
  /// A long-lived connection does not count against connections_max. The server must bound such
  /// connections itself.
  void set_long_lived(bool long_lived);
  /// Releases the connection's slot and its charged bytes. A second call does nothing.
  void leave_host();

 private:
  friend class ConnectionHost;
  using Hook = boost::intrusive::list_member_hook<
      boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;

  const std::shared_ptr<ConnectionHost> host_;
  Hook in_all_;
  Hook in_newcomers_;
  const Time made_ = std::chrono::steady_clock::now();
  ByteAccount* account_;  // null after leave_host()
  std::size_t charged_ = 0;
  std::chrono::microseconds stalled_for_{0};
  std::uint64_t taken_at_progress_ = 0;
  bool long_lived_ = false;
};

struct ConnectionLimits {
  using Timeout = std::optional<std::chrono::milliseconds>;  // none: no limit

  std::size_t connections_max = 1000;
  /// The bytes that all connections together may hold, in each budget. A connection checks
  /// over_budget(), and refuses requests with its protocol's own error.
  std::size_t bytes_max = SIZE_MAX;
  Timeout handshake_timeout{};
  Timeout over_limit_timeout{};
  Timeout idle_timeout{};
  Timeout request_head_timeout{};
  Timeout request_body_timeout{};
  Timeout closing_timeout{};
  /// The time from shut_down() until the remaining connections are aborted.
  Timeout shutdown_timeout{};
  /// The longest time between two checks of a connection's deadlines. The host shortens it to a
  /// quarter of the shortest timeout.
  std::chrono::microseconds round_max = std::chrono::milliseconds{250};
};

class ConnectionHost : public std::enable_shared_from_this<ConnectionHost> {
 public:
  using Time = HostedConnection::Time;
  using Budget = HostedConnection::Budget;

  ConnectionHost(AsioLoop& loop, const ConnectionLimits& limits,
                 std::shared_ptr<SharedBudgets> budgets);

  [[nodiscard]] AsioLoop& loop() const { return loop_; }
  void before_rounds(std::function<void()> task) { on_round_ = std::move(task); }
  /// Returns when the oldest connection that is not yet established was made, if there is one.
  [[nodiscard]] std::optional<Time> oldest_newcomer();
  void evict_oldest_newcomer();

  /// Drains the connections that are open after `delay`. With nullopt it cancels an earlier call.
  void drain_after(std::optional<std::chrono::milliseconds> delay);
  /// Drains all connections. `done` is called when none is left, perhaps inside this call.
  void shut_down(std::function<void()> done);
  [[nodiscard]] bool is_shutting_down() const { return shutting_down_; }
  /// Visits all connections. `visit` may close connections.
  void for_each(const std::function<void(HostedConnection&)>& visit) {
    visit_next(connections(), visit);
  }

  /// Reads the clock on which all Time values of this class are based.
  [[nodiscard]] static Time now() { return std::chrono::steady_clock::now(); }
  [[nodiscard]] std::size_t connections() const { return count_.value(); }
  /// Counts the connections that are not long-lived.
  [[nodiscard]] std::size_t places_taken() const { return places_taken_.value(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_[0].own() + bytes_[1].own(); }
  /// Says whether the port's hosts together exceed the budget. Only this host's thread may ask.
  [[nodiscard]] bool over_budget(Budget budget = Budget::kRequests) const {
    return bytes_[static_cast<std::size_t>(budget)].of_all_hosts() > limits_.bytes_max;
  }

 private:
  friend class HostedConnection;
  template <HostedConnection::Hook HostedConnection::*kHook>
  using List = boost::intrusive::list<
      HostedConnection,
      boost::intrusive::member_hook<HostedConnection, HostedConnection::Hook, kHook>,
      boost::intrusive::constant_time_size<false>>;

  /// Visits the `count` connections that have not been visited for the longest time.
  void visit_next(std::size_t count, const std::function<void(HostedConnection&)>& visit);
  void schedule_tick();
  void tick(std::size_t parts);
  void check_deadlines(HostedConnection& connection, Time now) const;
  void finish_if_empty();

  AsioLoop& loop_;
  const ConnectionLimits limits_;
  const std::chrono::microseconds round_;
  const std::shared_ptr<SharedBudgets> budgets_;
  std::function<void()> on_round_;
  std::function<void()> on_shut_down_;
  List<&HostedConnection::in_all_> all_;
  /// The connections that may not be established yet, oldest first. Established connections are
  /// removed lazily, when an eviction passes them.
  List<&HostedConnection::in_newcomers_> newcomers_;
  Tally count_;
  Tally places_taken_;
  std::array<ByteAccount, 2> bytes_;  // by Budget
  bool tick_scheduled_ = false;
  bool shutting_down_ = false;
  Time next_round_{};
  Time drain_at_ = Time::max();
  Time abort_at_ = Time::max();
};

inline void HostedConnection::charge(std::size_t bytes) {
  if (account_ != nullptr && bytes != charged_)
    account_->replace(std::exchange(charged_, bytes), bytes);
}

}  // namespace cairn::net
