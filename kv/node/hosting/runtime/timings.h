// Reports where the time of a request went: to its caller if the caller asked, and to a ring of the
// latest slow requests. Neither report holds a key or a value. Only the event loop uses this class.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "cairn/kv/timing.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/codec/command.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/routing/request_trace.h"
#include "kv/node/replica/rpc/trace_context.h"

namespace cairn::kv {

/// Describes a request that is being timed.
struct Timed {
  const char* kind = "";
  bool explain = false;
  raft::GroupId group = 0;  // if 0, the partition of the request's last step is reported
  bool waits = false;       // The request waits for a lock or events, which does not count as slow.
  TraceId trace_id{};
};

/// Returns the name under which slow requests list a command of the native protocol.
[[nodiscard]] const char* kind_of(const Command& command);
[[nodiscard]] Timed timed_request(const Request& request);
/// Returns a phase's name. In a request that `waits` on purpose, the queue is called "wait".
[[nodiscard]] const char* phase_name(PhaseSpan::Kind kind, bool waits);

class Timings {
 public:
  static constexpr std::size_t kSlowKept = 256;

  Timings(NodeRuntime& runtime, const PartitionMap& map)
      : runtime_(runtime), map_(map), slow_after_(runtime.options().slow_request) {}

  /// Times a request until `done` is called.
  template <class T>
  void watch(const Timed& what, Micros begun, Callback<T>& done) {
    if (!what.explain && slow_after_.count() == 0) return;
    done = [this, what, begun, inner = std::move(done)](Result<T>&& result) {
      const Micros took = runtime_.now() - begun;
      if (what.explain || took > slow_after_)
        if (TimingPtr timing = conclude(what, begun, took, failure_in(result)))
          attach(std::move(timing), result);
      // Hide these spans from any new requests that `inner` starts.
      const TraceContext::Scope hidden(&runtime_.trace(), nullptr);
      inner(std::move(result));
    };
  }
  /// Times a command. `done` gets the timing separately, because Answer has no field for it.
  [[nodiscard]] Callback<Answer> explained(const Timed& what,
                                           std::function<void(Result<Answer>, TimingPtr)> done);

  /// Records a direct write that has just ended, if it was slow.
  void note_direct_write(const Timed& what, Micros begun, const PhaseSpans& spans,
                         std::optional<Errc> failure);
  /// Records a slow read that another thread has just served.
  void note_slow_read(const Timed& what, ReadPath path, Micros took);

  void set_slow_after(Micros time) { slow_after_ = time; }
  /// Returns the slow requests, oldest first.
  [[nodiscard]] std::vector<SlowRequest> slow() const;
  [[nodiscard]] std::uint64_t slow_total() const { return slow_total_; }

 private:
  struct Slow {
    Timed what;
    std::uint64_t ended_ms = 0;
    std::optional<Errc> failure;
    PhaseSpans spans;
    Micros took{0};
  };

  void keep(const Slow& request);
  /// Records the request if it was slow. Returns its timing if `what.explain` is set, or else null.
  [[nodiscard]] TimingPtr conclude(const Timed& what, Micros begun, Micros took,
                                   std::optional<Errc> failure);

  template <class T>
  static void attach(TimingPtr timing, Result<T>& result) {
    if (!result) {
      Error error = result.error();
      error.timing = std::move(timing);
      result = std::move(error);
      return;
    }
    if constexpr (std::is_same_v<T, Reply>)
      std::visit([&timing](auto& reply) { reply.timing = std::move(timing); }, *result);
    if constexpr (!std::is_same_v<T, Reply> && !std::is_same_v<T, Answer>)
      result->timing = std::move(timing);
  }

  NodeRuntime& runtime_;
  const PartitionMap& map_;
  Micros slow_after_;
  std::deque<Slow> slow_;
  std::uint64_t slow_total_ = 0;
};

}  // namespace cairn::kv
