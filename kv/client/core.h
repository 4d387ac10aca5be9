// The client's thread and what lives on it: calls are taken in, numbered, sent, repeated, ended.
#pragma once

#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/client.h"
#include "kv/client/call.h"
#include "kv/client/environment.h"
#include "kv/client/numbering.h"
#include "kv/client/retry_budget.h"
#include "kv/client/routes.h"
#include "net/loop/asio_loop.h"
#include "wal/process.h"

namespace cairn::kv::client {

class Core final : private LinkHost, private NumberingHost {
 public:
  /// `options` are valid.
  Core(std::vector<std::string> endpoints, const ClientOptions& options,
       std::shared_ptr<net::TlsContext> tls, Environment environment);
  /// stop() came before.
  ~Core() override;

  void start() { loop_.start(); }
  /// As Host::left_behind(): submit() refuses, and nothing else may be called.
  [[nodiscard]] bool left_behind() const { return made_here_.elsewhere(); }
  [[nodiscard]] bool on_thread() const { return loop_.on_loop_thread(); }
  [[nodiscard]] const ClientOptions& options() const { return options_; }
  /// Any thread. The call ends by its callback, once.
  void submit(CallPtr call);
  /// Any thread. A first node has told its map, or not in time.
  void await_first_node(std::function<void(Result<void>)> done);
  /// Any thread.
  void look(std::function<void(ClientStats)> done);
  /// The client's thread.
  [[nodiscard]] ClientStats stats();
  /// Any thread. Calls that are submitted afterwards show this token.
  void set_token(Secret token);
  /// Any thread. The task runs on the client's thread after `delay`, or is dropped at a stop.
  void call_after(Micros delay, std::function<void()> task);
  [[nodiscard]] Micros now() const override { return clock_.monotonic(); }
  [[nodiscard]] std::uint64_t random() override { return random_(); }
  /// Any thread. Refuses further calls, and has those under way ended.
  void close();
  /// Any thread but the client's. Closes, and joins the thread.
  void stop();

 private:
  using Deadlines = boost::intrusive::list<Call, boost::intrusive::constant_time_size<false>>;

  // --- calls, in core.cc
  [[nodiscard]] std::optional<Error> refuse(const Call& call);
  void take_in();
  void adopt_new_token();
  void begin(const CallPtr& call);
  void route(const CallPtr& call);
  /// False: no connection has room for it now.
  [[nodiscard]] bool try_route(const CallPtr& call);
  [[nodiscard]] static std::optional<Error> refuse(Call& call, const Link& link, std::size_t bytes);
  void route_parked();
  void again(const CallPtr& call, Micros pause);
  void end(const CallPtr& call, Error error);
  void cancel(const CallPtr& call);
  void expire(const CallPtr& call);
  /// Ends the call, and lets `tell` call its callback. It takes a copy, as `self` may be the last.
  void give(CallPtr call, const std::function<void(Done&)>& tell);
  void end_all();
  void schedule_tick();
  void tick();
  void end_late(Micros moment);
  void close_retired_links();

  // --- what becomes of an attempt, in outcomes.cc
  void succeeded(const CallPtr& call, door::Reply& reply);
  void session_over(const CallPtr& call);
  void fate_unknown(const CallPtr& call, const std::string& why);
  [[nodiscard]] bool withdraws_revision(Call& call, const Error& error);
  void failed(Link& link, const CallPtr& call, door::Failure failure);
  void no_leader(Link& link, const CallPtr& call, const door::Failure& failure);
  void overloaded(const CallPtr& call, Error error);
  void unauthenticated(const Link& link, const CallPtr& call, Error error);
  void final_failure(const CallPtr& call, Error error);
  [[nodiscard]] Micros pause_of(const Call& call);

  // --- nodes that are silent or slow, in silence.cc
  void look_at_links(Micros moment);
  void handle_silence(Link& link, Micros moment);
  [[nodiscard]] static bool defers_refusal(const Link& link, Call& call, const door::Reply& reply);
  void answered_late(Link& link, CallPtr call, door::Reply reply) override;

  // --- breakers, in holding.cc
  struct Signs {
    Breaker::Sign node, partition;
  };
  static constexpr Signs kBothWork{Breaker::Sign::kWorks, Breaker::Sign::kWorks};
  static constexpr Signs kBothFail{Breaker::Sign::kFails, Breaker::Sign::kFails};
  static constexpr Signs kNodeFails{Breaker::Sign::kFails, Breaker::Sign::kNothing};
  [[nodiscard]] static Signs signs_of(const Error& answer);
  /// Every attempt ends with this call, while its door still exists.
  void judge_attempt(Call& call, Signs signs);
  void hold(const CallPtr& call);
  void route_held();

  // --- LinkHost, NumberingHost
  const Secret& token() const override { return token_; }
  std::uint64_t cluster_id() const override { return routes_.cluster_id(); }
  bool hello(Link& link, std::uint64_t cluster, NodeNumber node, door::ServerHello hello) override;
  void map_changed(ClusterMap map) override;
  void answered(Link& link, CallPtr call, door::Reply reply) override;
  void caught_up(Link& link) override;
  void link_lost(Link& link, std::vector<CallPtr> calls, const std::string& why) override;
  void link_refused(Link& link, const door::Goodbye& word) override;
  void numbered(const CallPtr& call) override { route(call); }
  void open_session(SessionScope scope, std::uint64_t client,
                    std::chrono::milliseconds timeout) override;
  void refused(const CallPtr& call, const Error& error) override;

  std::shared_ptr<Link> dial(Door& door);
  void learned();
  [[nodiscard]] std::string what_doors_said() const;

  const wal::MadeHere made_here_;
  const ClientOptions options_;
  const std::shared_ptr<net::TlsContext> tls_;  // null without TLS
  net::AsioLoop loop_;
  net::Clock& clock_;
  const std::function<std::uint64_t()> random_;
  const std::uint64_t number_;  // the client's, in its frames

  // Any thread.
  std::atomic<std::size_t> under_way_{0};
  std::atomic<std::size_t> bytes_{0};
  std::recursive_mutex stop_mutex_;  // A callback that the stop runs may stop the client again.
  std::mutex mutex_;                 // guards the three below
  std::optional<Secret> new_token_;
  std::vector<CallPtr> inbox_;
  enum class Inbox { kOpen, kWoken, kClosed } inbox_state_ = Inbox::kOpen;

  // The client's thread.
  Secret token_;
  std::vector<CallPtr> taken_;
  ClientRoutes routes_;
  Numbering numbering_;
  RetryBudget budget_;
  std::map<std::chrono::milliseconds, Deadlines> deadlines_;  // by timeout: each in order
  std::deque<CallPtr> parked_;                                // until a connection has room
  std::multimap<Micros, CallPtr> pausing_;                    // before the next attempt
  std::map<std::size_t, std::vector<CallPtr>> held_;  // by lane, until its breakers admit them
  std::vector<std::shared_ptr<Link>> gone_;           // links that may be on the stack still
  struct FirstNode {
    Micros deadline{0};
    std::function<void(Result<void>)> done;
  };
  std::vector<FirstNode> first_node_;
  std::optional<Error> not_let_in_;  // what a node said of the credentials, while there is no map
  Revision newest_ = 0;              // that any answer has told, for causal reads and for writes
  bool tick_due_ = false;
  bool stopping_ = false;
  ClientStats stats_;
};

}  // namespace cairn::kv::client
