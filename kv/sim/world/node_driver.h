// The driver by which a KeyValue calls one simulated node, in any of its lives.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "cairn/kv/driver.h"
#include "cairn/kv/sim/cluster.h"
#include "kv/command/types/stopped.h"
#include "kv/key_value/retry_turns.h"
#include "kv/sim/world/world.h"

namespace cairn::sim {

inline constexpr Duration kCalmWaitMax = std::chrono::hours{25};
/// Longer spans are refused, so that adding them to the time cannot overflow.
inline constexpr Duration kTroubleSpanMax = std::chrono::years{1000};

inline kv::Error cluster_is_gone() {
  return kv::stopped_for_good("the cluster was destroyed or moved from");
}

inline kv::Error time_is_over(kv::Committed committed) {
  return kv::Error(kv::Errc::kTimeout,
                   "virtual time has reached Cluster::Settings::time_max: end the test or raise it",
                   committed);
}

/// What the drivers know of their cluster, which they may outlive.
struct DriverStage {
  kv::sim::World* world = nullptr;  // null once the cluster is destroyed, and in a stand-in
  raft::Random random;
  Duration time_max{0};
  std::optional<Trouble> trouble{};  // from begin_trouble() to end_trouble(), calm spells included
  Duration longest_timer{0};         // of those that were set since the last plain call began
  int time_passes = 0;               // calls on the stack that let time pass

  [[nodiscard]] bool out_of_time() const { return world == nullptr || world->now() >= time_max; }
  /// Cuts `span` to the virtual time that is left.
  [[nodiscard]] Duration bounded(Duration span) const {
    return out_of_time() ? Duration(0) : std::min(span, time_max - world->now());
  }
  bool run_until(const std::function<bool()>& predicate, Duration span) {
    if (out_of_time()) return predicate();
    return pass_time([&] { return world->run_until(predicate, bounded(span)); });
  }

  /// Runs something that lets time pass, during which no callback may wait.
  template <class Pass>
  std::invoke_result_t<Pass> pass_time(Pass pass) {
    struct Counted {
      int& count;
      ~Counted() { --count; }
    } const counted{++time_passes};
    return pass();
  }
};

class NodeDriver final : public kv::Driver {
 public:
  NodeDriver(std::shared_ptr<DriverStage> stage, kv::sim::NodeId id, kv::Caller who = {})
      : stage_(std::move(stage)), id_(id), who_(std::move(who)) {}

  void put(std::string&& key, std::string&& value, kv::WriteOptions&& options,
           kv::Callback<kv::PutResult>&& done) override {
    send(std::move(done), [&](kv::sim::World& w) { return w.put(id_, key, value, options, who_); });
  }
  void remove(std::string&& key, kv::WriteOptions&& options,
              kv::Callback<kv::RemoveResult>&& done) override {
    send(std::move(done), [&](kv::sim::World& w) { return w.remove(id_, key, options, who_); });
  }
  void write(kv::WriteBatch&& batch, kv::WriteOptions&& options,
             kv::Callback<kv::BatchResult>&& done) override {
    send(std::move(done), [&](kv::sim::World& w) { return w.write(id_, batch, options, who_); });
  }
  void remove_prefix(std::string&& prefix, kv::RemovePrefixOptions&& options,
                     kv::Callback<kv::RemovePrefixResult>&& done) override {
    send(std::move(done),
         [&](kv::sim::World& w) { return w.remove_prefix(id_, prefix, options, who_); });
  }
  void get(std::string&& key, kv::ReadOptions&& options,
           kv::Callback<kv::ReadResult>&& done) override {
    send(std::move(done), [&](kv::sim::World& w) { return w.get(id_, key, options, who_); });
  }
  void scan(kv::ScanOptions&& options, kv::Callback<kv::ScanResult>&& done) override {
    send(std::move(done), [&](kv::sim::World& w) { return w.scan(id_, options, who_); });
  }
  void request(kv::Request&& request, kv::Callback<kv::Reply>&& done) override {
    std::visit(
        [&](auto& asked) {
          send(std::move(done),
               [&](kv::sim::World& w) { return w.request(id_, std::move(asked), who_); });
        },
        request);
  }

  void after(Duration delay, kv::Callback<void>&& done) override {
    if (stage_->world == nullptr) return done(cluster_is_gone());
    stage_->longest_timer = std::max(stage_->longest_timer, delay);
    stage_->world->at(now() + delay, [done = std::move(done)] { done({}); });
  }
  Duration now() const override { return stage_->world ? stage_->world->now() : kAfterTheEnd; }
  std::uint64_t random() override { return stage_->random.next(); }
  std::shared_ptr<kv::RetryTurns> retry_turns() override { return turns_; }
  std::chrono::milliseconds timeout() const override {
    return exists() ? stage_->world->options_of(id_).timeout : kv::Options().timeout;
  }
  std::optional<std::chrono::milliseconds> idempotency_window() const override {
    if (!exists()) return Driver::idempotency_window();
    return stage_->world->options_of(id_).idempotency_window;
  }

  kv::Result<void> wait(const std::function<void(Wake)>& begin) override {
    if (stage_->world == nullptr) return cluster_is_gone();
    if (stage_->time_passes > 0)
      return kv::Error(kv::Errc::kBadRequest, "a plain call cannot wait in a callback: use async_");
    if (stage_->out_of_time()) return time_is_over(kv::Committed::kNo);
    const auto woken = std::make_shared<bool>(false);
    stage_->longest_timer = Duration(0);
    begin([woken] { *woken = true; });
    const Duration slept = std::min(stage_->longest_timer, kTroubleSpanMax);
    const bool troubled = stage_->trouble.has_value();
    const Duration bound = (troubled ? stage_->trouble->wait_max : kCalmWaitMax) + slept;
    if (stage_->run_until([&] { return *woken; }, bound)) return {};
    if (stage_->out_of_time()) return time_is_over(kv::Committed::kUnknown);
    return kv::Error(kv::Errc::kTimeout,
                     troubled ? "no answer within Trouble::wait_max of virtual time: give the call "
                                "a bound of its own, or raise that one"
                              : "a day of virtual time passed without an answer",
                     kv::Committed::kUnknown);
  }

 private:
  static constexpr Duration kAfterTheEnd = std::chrono::years{1000};

  bool exists() const { return stage_->world && id_ >= 1 && id_ <= stage_->world->nodes(); }

  template <class T, class Begin>
  void send(kv::Callback<T>&& done, Begin begin) {
    if (stage_->world == nullptr) return done(cluster_is_gone());
    if (!exists()) return done(kv::Error(kv::Errc::kUnknownNode, "no node has this id"));
    begin(*stage_->world)->then = [done = std::move(done)](auto& call) {
      if (call.ok()) return done(T(std::move(**call.answer)));
      kv::Error error = call.answer->error();
      // Trouble starves nodes of memory. Unlike a Store, such a node is started again.
      if (error.code == kv::Errc::kInternal && error.committed == kv::Committed::kNo)
        error.code = kv::Errc::kShuttingDown;
      done(std::move(error));
    };
  }

  const std::shared_ptr<DriverStage> stage_;
  const kv::sim::NodeId id_;
  const kv::Caller who_;
  const std::shared_ptr<kv::RetryTurns> turns_ = std::make_shared<kv::RetryTurns>();
};

}  // namespace cairn::sim
