// What all components of a node share: injected dependencies (NodeSeams), options and logging. It
// also keeps callbacks from running after the node is destroyed.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "cairn/kv/options.h"
#include "kv/node/hosting/runtime/node_log.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/member/seams.h"
#include "kv/node/replica/time/cluster_clock.h"

namespace cairn::kv {

class NodeRuntime final : public Runtime {
 public:
  NodeRuntime(const NodeSeams& seams, Options options, const Lifecycle& life);
  /// Sets the owner. Callbacks wrapped by guard() run only while it exists, and keep it alive.
  void bind(std::weak_ptr<const void> owner) { owner_ = std::move(owner); }

  void note_start() { started_at_ = now(); }
  [[nodiscard]] Micros running_for() const { return now() - started_at_; }
  [[nodiscard]] const NodeSeams& seams() const { return seams_; }
  [[nodiscard]] const Options& options() const { return options_; }
  /// Changes the options. `edit` may change only fields that no other thread reads.
  void edit_options(const std::function<void(Options&)>& edit) { edit(options_); }
  [[nodiscard]] NodeNumber self() const { return options_.node_id == 0 ? 1 : options_.node_id; }
  /// Returns the address at which etcd's clients reach this node, or "" if it serves none.
  [[nodiscard]] const std::string& etcd_address() const {
    return options_.etcd_advertise.empty() ? options_.etcd : options_.etcd_advertise;
  }
  /// Returns the wall-clock time that the cluster agrees on. Use now() for ages and timeouts.
  [[nodiscard]] std::uint64_t date_ms() const { return cluster_clock_.date_ms(); }
  [[nodiscard]] ClusterClock& cluster_clock() { return cluster_clock_; }
  [[nodiscard]] const ClusterClock& cluster_clock() const { return cluster_clock_; }
  [[nodiscard]] wal::Executor& executor(Worker worker) const;
  [[nodiscard]] NodeLog& lines() { return log_; }
  void write(LogLine line) { log_.write(std::move(line)); }

  Micros now() const override { return seams_.clock->monotonic(); }
  std::uint64_t earliest_date_ms() const override { return cluster_clock_.earliest_date_ms(); }
  std::uint64_t random() override { return seams_.random(); }
  void log(LogLine::Level level, std::string text) override { write({level, std::move(text)}); }
  void after(Micros delay, std::function<void()> done) override;
  void run(Worker worker, std::function<void()> work, std::function<void()> done) override;

  /// Wraps a callback for the event loop so that it does nothing once the node is destroyed.
  template <class F>
  [[nodiscard]] auto guard(F callback) const {
    return [owner = owner_, callback = std::move(callback)](auto&&... arguments) {
      if (const auto alive = owner.lock())
        callback(std::forward<decltype(arguments)>(arguments)...);
    };
  }
  /// Wraps a callback so that any thread may call it. It then runs on the event loop, guarded.
  template <class F>
  [[nodiscard]] auto back_home(F callback) const {
    return [loop = seams_.loop, guarded = guard(std::move(callback))](auto... arguments) {
      loop->post([guarded, arguments...] { guarded(arguments...); });
    };
  }
  /// Runs `callback` after `delay`. Unlike after(), it fires even on a failed or stopped node.
  template <class F>
  void set_timer(Micros delay, F callback) const {
    seams_.clock->call_after(delay, guard(std::move(callback)));
  }

 private:
  const NodeSeams seams_;
  Options options_;
  const Lifecycle& life_;
  NodeLog log_;
  ClusterClock cluster_clock_{*seams_.clock};
  std::weak_ptr<const void> owner_;
  Micros started_at_{0};
};

}  // namespace cairn::kv
