// A driver for one node of a simulated world, which counts what its calls cost.
#pragma once

#include <map>
#include <memory>
#include <utility>

#include "cairn/kv/driver.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

class CountingDriver final : public Driver, public std::enable_shared_from_this<CountingDriver> {
 public:
  CountingDriver(World& world, NodeId node) : world_(world), node_(node) {}

  /// Counts the requests and timers that have not ended.
  [[nodiscard]] std::size_t pending() const { return requests_ + timers_.size(); }
  /// Fails all timers and all later calls, as a stopped store does.
  void stop() {
    is_stopped_ = true;
    for (const auto& [id, done] : std::exchange(timers_, {})) done(Error(Errc::kShuttingDown));
  }

  void put(std::string&& key, std::string&& value, WriteOptions&& options,
           Callback<PutResult>&& done) override {
    send(done, [&] { return world_.put(node_, key, value, options); });
  }
  void remove(std::string&& key, WriteOptions&& options, Callback<RemoveResult>&& done) override {
    send(done, [&] { return world_.remove(node_, key, options); });
  }
  void write(WriteBatch&& batch, WriteOptions&& options, Callback<BatchResult>&& done) override {
    send(done, [&] { return world_.write(node_, batch, options); });
  }
  void remove_prefix(std::string&& prefix, RemovePrefixOptions&& options,
                     Callback<RemovePrefixResult>&& done) override {
    send(done, [&] { return world_.remove_prefix(node_, prefix, options); });
  }
  void get(std::string&& key, ReadOptions&& options, Callback<ReadResult>&& done) override {
    send(done, [&] { return world_.get(node_, key, options); });
  }
  void scan(ScanOptions&& options, Callback<ScanResult>&& done) override {
    send(done, [&] { return world_.scan(node_, options); });
  }
  void request(Request&& request, Callback<Reply>&& done) override {
    const auto reply = std::make_shared<Result<Reply>>();
    const auto ask = [request, reply](Node& node, const Callback<bool>& answered) {
      node.request(request, [reply, answered](Result<Reply> answer) {
        *reply = std::move(answer);
        answered(true);
      });
    };
    send<bool>([reply, done](const Result<bool>& came) { done(came ? *reply : came.error()); },
               [&] { return world_.call<bool>(node_, ask); });
  }

  void after(Time delay, Callback<void>&& done) override {
    if (is_stopped_) return done(Error(Errc::kShuttingDown));
    timers_[++last_number_] = std::move(done);
    world_.at(now() + delay, [self = shared_from_this(), id = last_number_] {
      if (const auto timer = self->timers_.extract(id)) timer.mapped()({});
    });
  }
  Time now() const override { return world_.now(); }
  std::uint64_t random() override { return ++last_number_ * 0x9e3779b97f4a7c15; }
  std::chrono::milliseconds timeout() const override { return Options().timeout; }
  Result<void> wait(const std::function<void(Wake)>& begin) override {
    if (!may_wait) return Error(Errc::kBadRequest, "a plain call cannot wait in a callback");
    const auto is_woken = std::make_shared<bool>();
    begin([is_woken] { *is_woken = true; });
    if (world_.run_until([&] { return *is_woken; }, std::chrono::minutes{1})) return {};
    return Error(Errc::kInternal, "no answer");
  }

  bool may_wait = true;

 private:
  template <class T, class Begin>
  void send(const Callback<T>& done, Begin begin) {
    if (is_stopped_) return done(Error(Errc::kShuttingDown));
    ++requests_;
    begin()->then = [self = shared_from_this(), done](Call<T>& call) {
      --self->requests_;
      done(*call.answer);
    };
  }

  World& world_;
  const NodeId node_;
  std::map<std::uint64_t, Callback<void>> timers_;
  std::uint64_t last_number_ = 0;
  std::size_t requests_ = 0;
  bool is_stopped_ = false;
};

}  // namespace cairn::kv::sim
