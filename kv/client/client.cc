#include "cairn/kv/client.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>
#include <variant>

#include "cairn/kv/driver.h"
#include "kv/client/core.h"
#include "kv/client/environment.h"
#include "kv/client/requests.h"
#include "kv/command/codec/builders.h"
#include "kv/command/requests/health.h"
#include "kv/command/types/stopped.h"
#include "kv/key_value/retry_turns.h"
#include "kv/store/host/lack_of_resources.h"
#include "kv/store/host/one_answer.h"
#include "kv/store/host/run_detached.h"
#include "kv/store/host/stop_tasks.h"
#include "net/address.h"
#include "net/tls/tls_context.h"
#include "wal/port/system.h"

namespace cairn::kv {
namespace {

using client::CallPtr;
using std::chrono::milliseconds;

Error wrong(std::string field, const char* range) {
  return Error(Errc::kConfiguration, std::move(field) + ": must be " + range);
}

Result<void> validate_token(const Secret& token) {
  if (token.reveal().size() > door::kTokenBytesMax) return wrong("token", "at most 1024 bytes");
  return {};
}

/// Wraps `done` so that no view of the cluster hides a change of members that the client has made:
/// the next call may reach a node that has not heard of it. A removed node hears of none any more.
Callback<Reply> tracking_changes(std::shared_ptr<std::uint64_t> newest, Callback<Reply> done) {
  return [newest = std::move(newest), done = std::move(done)](Result<Reply> reply) {
    if (const auto* plan = reply ? std::get_if<MemberPlan>(&*reply) : nullptr)
      *newest = std::max(*newest, plan->change);
    if (auto* view = reply ? std::get_if<ClusterView>(&*reply) : nullptr) {
      if (health::is_of_removed_node(*view))
        return done(removed_for_good().because(ErrorReason::kNone));
      view->change_under_way = view->change_under_way || view->epoch < *newest;
    }
    done(std::move(reply));
  };
}

}  // namespace

namespace client {

/// The callback of a timer. It is told of the stop if the timer is dropped.
class TimerAnswer {
 public:
  explicit TimerAnswer(Callback<void> done) : done_(std::move(done)) {}
  TimerAnswer(const TimerAnswer&) = delete;
  TimerAnswer& operator=(const TimerAnswer&) = delete;
  ~TimerAnswer() {
    if (done_) give(stopped_for_good("the client has stopped"));
  }

  void give(Result<void> result) {
    try {
      std::exchange(done_, nullptr)(std::move(result));
    } catch (...) {
      // What a program's callback throws is its own matter.
    }
  }

 private:
  Callback<void> done_;
};

}  // namespace client

Result<void> validate(const ClientOptions& o) {
  struct Time {
    const char* field;
    milliseconds value, low, high;
    const char* range;
  };
  constexpr milliseconds kDay = std::chrono::hours{24};
  constexpr milliseconds kTenMinutes = std::chrono::minutes{10};
  const Time times[] = {
      {"timeout", o.timeout, milliseconds{1}, kDay, "from 1 ms to 24 h"},
      {"connect_timeout", o.connect_timeout, milliseconds{1}, kDay, "from 1 ms to 24 h"},
      {"dial_timeout", o.dial_timeout, milliseconds{1}, kTenMinutes, "from 1 ms to 10 min"},
      {"stall_timeout", o.stall_timeout, milliseconds{10}, kTenMinutes, "from 10 ms to 10 min"},
      {"breaker.after", o.breaker.after, milliseconds{1}, kTenMinutes, "from 1 ms to 10 min"},
      {"breaker.pause_min", o.breaker.pause_min, milliseconds{1}, kTenMinutes,
       "from 1 ms to 10 min"},
      {"breaker.pause_max", o.breaker.pause_max, o.breaker.pause_min, kTenMinutes,
       "from breaker.pause_min to 10 min"},
  };
  for (const Time& t : times)
    if (t.value < t.low || t.value > t.high) return wrong(t.field, t.range);
  if (o.connections_per_node < 1 || o.connections_per_node > 64)
    return wrong("connections_per_node", "from 1 to 64");
  if (o.calls_max < 1 || o.calls_max > 10'000'000) return wrong("calls_max", "from 1 to 10^7");
  if (o.bytes_max < (64u << 10) || o.bytes_max > (64ull << 30))
    return wrong("bytes_max", "from 64 KiB to 64 GiB");
  if (o.retries.burst < 1 || o.retries.burst > 10'000'000)
    return wrong("retries.burst", "from 1 to 10^7");
  const auto within = [](double n, double low, double high) { return n >= low && n <= high; };
  if (!within(o.retries.per_answer, 0, 10)) return wrong("retries.per_answer", "from 0 to 10");
  if (!within(o.retries.per_second, 1, 1e6)) return wrong("retries.per_second", "from 1 to 10^6");
  return validate_token(o.token);
}

/// It outlives its Client for as long as a handle, a watch or a lock refers to it.
struct Client::Impl final : Driver {
  Impl(std::vector<std::string> endpoints, const ClientOptions& options,
       std::shared_ptr<net::TlsContext> tls, client::Environment environment)
      : core(std::make_shared<client::Core>(std::move(endpoints), options, std::move(tls),
                                            std::move(environment))) {
    core->start();
  }
  Impl(const Impl& other, const TraceParent& parent, std::stop_token token)
      : core(other.core),
        stop_tasks(other.stop_tasks),
        turns(other.turns),
        newest_change(other.newest_change),
        trace(parent),
        cancellation(std::move(token)) {}

  /// Returns the Client that owns `impl`, once a first node has answered.
  static Result<Client> await_first_node(const std::shared_ptr<Impl>& impl) {
    Client client(impl);
    Latch<Result<void>> latch;
    impl->core->await_first_node([&latch](Result<void> first) { latch.set(std::move(first)); });
    if (auto first = latch.wait(); !first) return first.error();
    return client;
  }

  /// Stops the thread, when the Client goes.
  void close() {
    if (core->left_behind())
      wal::keep_for_good(core);
    else
      stop();
  }

  void stop() {
    if (auto run_tasks = stop_tasks->begin()) core->call_after({}, std::move(run_tasks));
    // The copies outlive a callback that destroys the Client meanwhile.
    const auto finish = [stopping = core, tasks = stop_tasks] {
      tasks->await_end();
      stopping->stop();
    };
    if (!core->on_thread()) return finish();
    // A thread cannot join itself, so another one does it and keeps the core until then.
    if (std::exchange(stopped_in_callback, true)) return;
    if (stop_tasks->finished()) core->close();
    if (run_detached(finish)) return;
    core->close();
    wal::keep_for_good(core);
  }

  void put(std::string&& key, std::string&& value, WriteOptions&& options,
           Callback<PutResult>&& done) override {
    submit(client::write_call(put_command(std::move(key), std::move(value), options), options),
           done);
  }
  void remove(std::string&& key, WriteOptions&& options, Callback<RemoveResult>&& done) override {
    submit(client::write_call(remove_command(std::move(key), options), options), done);
  }
  void write(WriteBatch&& batch, WriteOptions&& options, Callback<BatchResult>&& done) override {
    submit(client::write_call(batch_command(std::move(batch), options), options), done);
  }
  void remove_prefix(std::string&& prefix, RemovePrefixOptions&& options,
                     Callback<RemovePrefixResult>&& done) override {
    submit(client::remove_prefix_call(std::move(prefix), std::move(options)), done);
  }
  void get(std::string&& key, ReadOptions&& options, Callback<ReadResult>&& done) override {
    submit(client::get_call(std::move(key), std::move(options)), done);
  }
  void scan(ScanOptions&& options, Callback<ScanResult>&& done) override {
    submit(client::scan_call(std::move(options)), done);
  }
  void request(Request&& request, Callback<Reply>&& done) override {
    if (std::holds_alternative<MemberChange>(request) ||
        std::holds_alternative<ClusterRequest>(request))
      done = tracking_changes(newest_change, std::move(done));
    submit(client::request_call(std::move(request)), done);
  }

  void after(std::chrono::microseconds delay, Callback<void>&& done) override {
    const auto answer = std::make_shared<client::TimerAnswer>(std::move(done));
    if (core->left_behind()) return answer->give(forked_away());
    core->call_after(delay, [answer] { answer->give({}); });
  }
  std::chrono::microseconds now() const override { return core->now(); }
  std::uint64_t random() override { return core->random(); }
  std::shared_ptr<RetryTurns> retry_turns() override { return turns; }
  milliseconds timeout() const override { return core->options().timeout; }
  /// A client is not told the window. It needs no key either: its session lets it repeat a commit.
  std::optional<milliseconds> idempotency_window() const override { return std::nullopt; }

  Result<void> wait(const std::function<void(Wake)>& begin) override {
    if (core->left_behind()) return forked_away();
    if (core->on_thread()) {
      return Error(Errc::kBadRequest,
                   "a plain call on the client's thread would wait for itself: use async_");
    }
    Latch<bool> latch;
    begin([&latch] { latch.set(true); });
    (void)latch.wait();
    return {};
  }

  std::shared_ptr<void> before_stop(const std::function<void()>& task) override {
    return core->left_behind() ? nullptr : stop_tasks->add(task);
  }

  std::shared_ptr<Driver> traced(const TraceParent& parent) override {
    return std::make_shared<Impl>(*this, parent, cancellation);
  }
  std::shared_ptr<Driver> stoppable(const std::stop_token& token) override {
    return token == cancellation ? nullptr : std::make_shared<Impl>(*this, trace, token);
  }

  template <class T>
  void submit(CallPtr call, Callback<T>& done) {
    call->done = std::move(done);
    call->request.trace = trace;
    if (!call->stop.stop_possible()) call->stop = cancellation;
    core->submit(std::move(call));
  }

  const std::shared_ptr<client::Core> core;
  const std::shared_ptr<StopTasks> stop_tasks = std::make_shared<StopTasks>();
  const std::shared_ptr<RetryTurns> turns = std::make_shared<RetryTurns>();
  /// The highest MemberPlan::change so far. Only the client's thread uses it.
  const std::shared_ptr<std::uint64_t> newest_change = std::make_shared<std::uint64_t>();
  const TraceParent trace{};
  const std::stop_token cancellation{};
  bool stopped_in_callback = false;  // the client's thread only
};

Result<Client> client::connect(std::vector<std::string> endpoints, const ClientOptions& options,
                               Environment environment) {
  if (auto valid = validate(options); !valid) return valid.error();
  if (endpoints.empty()) return wrong("endpoints", "at least one host:port");
  for (const std::string& endpoint : endpoints) {
    if (!net::parse_dialable(endpoint))
      return wrong("endpoints", ("host:port, which this is not: " + endpoint).c_str());
  }
  std::shared_ptr<net::TlsContext> tls;
  if (const auto& files = options.tls) {
    auto loaded =
        net::TlsContext::load({net::TlsRole::kClient, {files->cert, files->key, files->ca}});
    if (!loaded) return Error(Errc::kConfiguration, "tls: " + loaded.error().message);
    tls = std::move(*loaded);
  }
  try {
    return Client::Impl::await_first_node(std::make_shared<Client::Impl>(
        std::move(endpoints), options, std::move(tls), std::move(environment)));
  } catch (const std::exception& thrown) {
    return lack_of_resources(thrown);
  }
}

Result<Client> Client::connect(std::vector<std::string> endpoints, ClientOptions options) {
  return client::connect(std::move(endpoints), options, {.random = port::system_random});
}

Client::Client(std::shared_ptr<Impl> impl) : KeyValue(impl), impl_(std::move(impl)) {}

Client::Client(Client&& other) noexcept : Client(other.impl_) {
  moved_from_ = std::exchange(other.moved_from_, true);
}

Client::~Client() {
  if (!moved_from_) impl_->close();
}

Client& Client::operator=(Client&& other) noexcept {
  if (this == &other) return *this;
  if (!moved_from_) impl_->close();
  KeyValue::operator=(other);
  impl_ = other.impl_;
  moved_from_ = std::exchange(other.moved_from_, true);
  return *this;
}

Result<void> Client::set_token(Secret token) {
  if (impl_->core->left_behind()) return forked_away();
  if (auto valid = validate_token(token); !valid) return valid;
  impl_->core->set_token(std::move(token));
  return {};
}

ClientStats Client::stats() const {
  if (impl_->core->left_behind()) return {};
  if (impl_->core->on_thread()) return impl_->core->stats();
  Latch<ClientStats> latch;
  impl_->core->look([&latch](ClientStats stats) { latch.set(stats); });
  return latch.wait();
}

void Client::stop() {
  if (!moved_from_ && !impl_->core->left_behind()) impl_->stop();
}

}  // namespace cairn::kv
