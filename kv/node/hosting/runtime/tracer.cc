#include "kv/node/hosting/runtime/tracer.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <span>
#include <vector>

namespace cairn::kv {
namespace {

/// Lays a request's steps and phases out in time. Phases have only durations, so every span is on
/// this node's clock, and lies within its parent whatever the peers' clocks say.
class SpanTree {
 public:
  using Time = std::chrono::system_clock::time_point;
  using Phases = std::span<const PhaseSpan>;

  SpanTree(const PartitionMap& map, std::function<std::uint64_t()> new_id)
      : map_(map), new_id_(std::move(new_id)) {}

  /// Returns the trace's spans. `caller` stands for the caller's span, and lasts as long as the
  /// request did.
  std::vector<TraceSpan> of(const RequestTrace& trace, const TraceSpan& caller) && {
    const TracedStep& whole = trace.whole;
    const bool is_simple =
        trace.steps.empty() || (trace.steps.size() == 1 && !whole.phases.all().empty());
    spans_.reserve(PhaseSpans::kMost);
    TraceSpan root = step_span(caller, whole, caller.begun);
    root.kind = TraceSpan::Kind::kServer;
    root.steps_omitted = trace.steps_omitted;
    if (!is_simple) root.partition.reset();
    spans_.push_back(root);
    if (is_simple) {
      add_phases(root, whole.phases.all(), trace.waits);
      return std::move(spans_);
    }
    for (const TracedStep& step : trace.steps) {
      const TraceSpan span = step_span(root, step, root.begun + (step.begun - whole.begun));
      spans_.push_back(span);
      add_phases(span, step.phases.all(), false);
    }
    return std::move(spans_);
  }

 private:
  static Micros within(const TraceSpan& parent, Micros took) {
    return std::clamp(took, Micros{0}, parent.duration);
  }

  TraceSpan child(const TraceSpan& parent, const char* name, Time begun, Micros took) const {
    const Time end = parent.begun + parent.duration;
    begun = std::min(begun, end);
    return {.trace_id = parent.trace_id,
            .id = new_id_(),
            .parent_id = parent.id,
            .name = name,
            .begun = begun,
            .duration = std::clamp(took, Micros{0}, std::chrono::floor<Micros>(end - begun)),
            .node = parent.node,
            .partition = parent.partition};
  }

  TraceSpan step_span(const TraceSpan& parent, const TracedStep& step, Time begun) const {
    TraceSpan span =
        child(parent, step.name, begun, step.ended ? *step.ended - step.begun : parent.duration);
    const auto partition =
        map_.partition_of_group(step.group != 0 ? step.group : step.phases.group);
    if (partition != kNoPartition) span.partition = partition;
    if (step.failure) span.error = name(*step.failure);
    span.unfinished = !step.ended;
    return span;
  }

  void add_phases(const TraceSpan& parent, Phases phases, bool waits) {
    Time at = parent.begun;
    for (std::size_t i = 0; i < phases.size();) {
      const PhaseSpan& phase = phases[i++];
      // The phases that follow a forward and name a node are those that the peer has reported.
      const std::size_t first = i;
      const bool forwards = phase.kind == PhaseSpan::Kind::kForward;
      Micros there{0};
      for (; forwards && i < phases.size() && phases[i].node != 0; ++i)
        if (!phases[i].overlaps()) there += within(parent, phases[i].took);
      TraceSpan span =
          child(parent, phase_name(phase.kind, waits), at, within(parent, phase.took) + there);
      span.unfinished = phase.unfinished;
      if (forwards) span.kind = TraceSpan::Kind::kClient;
      if (forwards || phase.kind == PhaseSpan::Kind::kAck) span.peer = phase.node;
      if (phase.kind == PhaseSpan::Kind::kRead && !phase.unfinished)
        span.read_path = name_of(phase.path);
      spans_.push_back(span);
      if (i > first) add_peer(span, phases.subspan(first, i - first), within(span, there), waits);
      if (!phase.overlaps()) at += span.duration;
    }
  }

  /// Adds the peer's span in the middle of `forward`: both directions are taken to be equally long.
  void add_peer(const TraceSpan& forward, Phases phases, Micros took, bool waits) {
    TraceSpan span = child(forward, "serve", forward.begun + (forward.duration - took) / 2, took);
    span.kind = TraceSpan::Kind::kServer;
    span.node = forward.peer;
    spans_.push_back(span);
    add_phases(span, phases, waits);
  }

  const PartitionMap& map_;
  const std::function<std::uint64_t()> new_id_;
  std::vector<TraceSpan> spans_;
};

}  // namespace

// While tracing is off no random number is drawn, so simulated runs do not depend on this part.
Tracer::Tracer(NodeRuntime& runtime, const PartitionMap& map)
    : runtime_(runtime),
      map_(map),
      is_on_(runtime.options().tracing.on_spans != nullptr),
      counter_(is_on_ ? runtime.random() : 0) {}

std::uint64_t Tracer::draw() {
  std::uint64_t n = counter_ += 0x9e3779b97f4a7c15;  // SplitMix64
  n = (n ^ (n >> 30)) * 0xbf58476d1ce4e5b9;
  n = (n ^ (n >> 27)) * 0x94d049bb133111eb;
  return std::max<std::uint64_t>(n ^ (n >> 31), 1);
}

/// Decides whether to sample a request. If an I/O thread has already chosen the request, `parent`
/// is marked as sampled but has no ids.
bool Tracer::chooses(const TraceParent& parent) {
  if (!parent.empty() || parent.sampled) return parent.sampled;
  return static_cast<double>(draw() >> 11) * 0x1p-53 < runtime_.options().tracing.sample;
}

std::shared_ptr<RequestTrace> Tracer::begin(const Timed& what, TraceParent& parent) {
  if (parent.empty()) parent = {.trace_id = {draw(), draw()}, .sampled = true};
  return std::make_shared<RequestTrace>(
      RequestTrace{parent, {what.kind, what.group, runtime_.now()}, what.waits});
}

void Tracer::end(RequestTrace& trace, std::optional<Errc> failure) {
  trace.whole.end(runtime_, failure);
  const Micros took = runtime_.now() - trace.whole.begun;
  const TraceSpan caller{.trace_id = trace.parent.trace_id,
                         .id = trace.parent.span_id,
                         .begun = SpanTree::Time(runtime_.seams().clock->wall() - took),
                         .duration = took,
                         .node = runtime_.self()};
  std::vector<TraceSpan> spans = SpanTree(map_, [this] { return draw(); }).of(trace, caller);
  try {
    runtime_.options().tracing.on_spans(std::move(spans));
  } catch (...) {
    runtime_.log(LogLine::Level::kWarning, "tracing.on_spans threw an exception: spans are lost");
  }
}

}  // namespace cairn::kv
