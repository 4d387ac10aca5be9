// Chooses the requests that are sampled, and gives their spans to TracingOptions::on_spans. The
// node that takes a request makes all its spans, because replies bring the phases of peers back.
// Only the event loop uses this class.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "cairn/kv/tracing.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/timings.h"
#include "kv/node/replica/routing/request_trace.h"

namespace cairn::kv {

class Tracer {
 public:
  Tracer(NodeRuntime& runtime, const PartitionMap& map);

  [[nodiscard]] bool is_on() const { return is_on_; }
  /// Returns the request's trace, or null if it is not sampled. If the request begins a new trace,
  /// `parent` gets that trace's id.
  [[nodiscard]] std::shared_ptr<RequestTrace> sample(const Timed& what, TraceParent& parent) {
    return is_on_ && chooses(parent) ? begin(what, parent) : nullptr;
  }
  /// Wraps `done` so that it ends `trace`, which may be null. Steps that begin while the returned
  /// object lives belong to the trace. Call this after Timings has wrapped `done`, since that
  /// wrapper hides the phases.
  template <class T>
  [[nodiscard]] TraceContext::Working follow(std::shared_ptr<RequestTrace> trace,
                                             Callback<T>& done) {
    if (trace) {
      done = [this, trace, inner = std::move(done)](Result<T>&& result) {
        end(*trace, failure_in(result));
        inner(std::move(result));
      };
    }
    return {runtime_.trace(), std::move(trace)};
  }

 private:
  [[nodiscard]] bool chooses(const TraceParent& parent);
  [[nodiscard]] std::shared_ptr<RequestTrace> begin(const Timed& what, TraceParent& parent);
  void end(RequestTrace& trace, std::optional<Errc> failure);
  /// Returns a random number other than 0, without the system call of NodeRuntime::random().
  [[nodiscard]] std::uint64_t draw();

  NodeRuntime& runtime_;
  const PartitionMap& map_;
  const bool is_on_;
  std::uint64_t counter_;
};

}  // namespace cairn::kv
