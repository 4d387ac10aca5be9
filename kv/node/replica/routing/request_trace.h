// The steps that a sampled request takes in partitions. Its RequestTrace is on the TraceContext
// while the request begins and while one of its steps calls back, so the parts in between need not
// know of the trace. Only the event loop uses these types.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/tracing.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/rpc/trace_context.h"

namespace cairn::kv {

template <class T>
[[nodiscard]] std::optional<Errc> failure_in(const Result<T>& result) {
  if (!result) return result.error().code;
  if constexpr (std::is_same_v<T, Answer>) return result->error;
  return std::nullopt;
}

[[nodiscard]] inline std::optional<Errc> failure_in(const std::optional<Error>& error) {
  return error ? std::optional(error->code) : std::nullopt;
}

struct TracedStep {
  const char* name = "";
  raft::GroupId group = 0;
  Micros begun{0};
  std::optional<Micros> ended{};
  std::optional<Errc> failure{};
  PhaseSpans phases{};

  /// Ends the step, and takes its phases from the TraceContext.
  void end(Runtime& runtime, std::optional<Errc> outcome) {
    ended = runtime.now();
    failure = outcome;
    phases = runtime.trace().since(begun);
  }
};

struct RequestTrace {
  static constexpr std::size_t kStepsMax = 128;

  TraceParent parent{};  // The parent's span is 0 if this node began the trace.
  TracedStep whole{};
  bool waits = false;  // The request waits for a lock or for events.
  std::vector<TracedStep> steps{};
  std::uint32_t steps_omitted = 0;
};

/// If the current request is sampled, records a step in its trace from now until `done` is called.
template <class Outcome>
void trace_step(Runtime& runtime, const char* name, raft::GroupId group,
                std::function<void(Outcome)>& done) {
  const std::shared_ptr<RequestTrace>& sampled = runtime.trace().sampled();
  if (!sampled || sampled->whole.ended) return;
  const std::size_t index = sampled->steps.size();
  if (index < RequestTrace::kStepsMax)
    sampled->steps.push_back({name, group, runtime.now()});
  else
    ++sampled->steps_omitted;
  done = [&runtime, trace = sampled, index, inner = std::move(done)](Outcome outcome) {
    if (index < RequestTrace::kStepsMax) trace->steps[index].end(runtime, failure_in(outcome));
    const TraceContext::Working resumed(runtime.trace(), trace);
    inner(std::move(outcome));
  };
}

}  // namespace cairn::kv
