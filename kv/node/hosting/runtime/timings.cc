#include "kv/node/hosting/runtime/timings.h"

#include <array>
#include <memory>
#include <string>

#include "kv/command/requests/traits.h"

namespace cairn::kv {
namespace {

constexpr std::array<const char*, 11> kPhaseNames{"queue", "forward", "propose", "log",
                                                  "ack",   "commit",  "apply",   "confirm",
                                                  "read",  "prepare", "decide"};

std::string detail_of(const PhaseSpan& span) {
  std::string detail;
  const auto add = [&detail](const std::string& part) {
    detail += (detail.empty() ? "" : ", ") + part;
  };
  if (span.kind == PhaseSpan::Kind::kRead && !span.unfinished) add(name_of(span.path));
  if (span.node != 0) add("node " + std::to_string(span.node));
  if (span.unfinished) add("unfinished");
  return detail;
}

/// A request without spans gets one phase, "wait": it waited for a leader, a lock or an event, or
/// was refused.
Timing timing_of(const PhaseSpans& spans, Micros took, bool waits) {
  Timing timing{.total = took};
  if (spans.all().empty()) timing.phases.push_back({"wait", took});
  for (const PhaseSpan& span : spans.all())
    timing.phases.push_back({phase_name(span.kind, waits), span.took, detail_of(span)});
  return timing;
}

/// Sums the spans, except those in which a request may have waited on purpose on any node.
Micros working_time(const PhaseSpans& spans) {
  Micros time{0};
  for (const PhaseSpan& span : spans.all())
    if (!span.overlaps() && span.kind != PhaseSpan::Kind::kQueue &&
        span.kind != PhaseSpan::Kind::kForward)
      time += span.took;
  return time;
}

}  // namespace

const char* phase_name(PhaseSpan::Kind kind, bool waits) {
  const bool on_purpose = waits && kind == PhaseSpan::Kind::kQueue;
  return on_purpose ? "wait" : kPhaseNames[static_cast<std::size_t>(kind)];
}

const char* kind_of(const Command& command) {
  if (command.kind == CommandKind::kTxn) return "txn";
  return command.kind == CommandKind::kRemovePrefix ? "remove-prefix" : "write";
}

Timed timed_request(const Request& request) {
  // Admin calls count as waiting, not as slow: their duration depends on the job, not on the node.
  return {.kind = name_of(request),
          .explain = asks_to_explain(request),
          .waits = wait_of(request).count() > 0 || subject_of(request) != Subject::kData};
}

Callback<Answer> Timings::explained(const Timed& what,
                                    std::function<void(Result<Answer>, TimingPtr)> done) {
  return [this, what, begun = runtime_.now(), done = std::move(done)](Result<Answer> answer) {
    TimingPtr timing = conclude(what, begun, runtime_.now() - begun, failure_in(answer));
    const TraceContext::Scope hidden(&runtime_.trace(), nullptr);
    done(std::move(answer), std::move(timing));
  };
}

TimingPtr Timings::conclude(const Timed& what, Micros begun, Micros took,
                            std::optional<Errc> failure) {
  if (!what.explain && (slow_after_.count() == 0 || took <= slow_after_)) return nullptr;
  const PhaseSpans spans = runtime_.trace().since(begun);
  if (slow_after_.count() > 0 && (what.waits ? working_time(spans) : took) > slow_after_)
    keep({what, runtime_.date_ms(), failure, spans, took});
  if (!what.explain) return nullptr;
  return std::make_shared<const Timing>(timing_of(spans, took, what.waits));
}

void Timings::note_direct_write(const Timed& what, Micros begun, const PhaseSpans& spans,
                                std::optional<Errc> failure) {
  const Micros took = runtime_.now() - begun;
  if (slow_after_.count() == 0 || took <= slow_after_) return;
  const TraceContext::Scope shown(&runtime_.trace(), &spans);
  (void)conclude(what, begun, took, failure);
}

void Timings::note_slow_read(const Timed& what, ReadPath path, Micros took) {
  PhaseSpans spans;
  spans.add({.kind = PhaseSpan::Kind::kRead, .path = path, .took = took});
  keep({what, runtime_.date_ms(), std::nullopt, spans, took});
}

void Timings::keep(const Slow& request) {
  ++slow_total_;
  if (slow_.size() == kSlowKept) slow_.pop_front();
  slow_.push_back(request);
}

std::vector<SlowRequest> Timings::slow() const {
  std::vector<SlowRequest> requests;
  requests.reserve(slow_.size());
  for (const Slow& one : slow_) {
    const raft::GroupId group = one.what.group != 0 ? one.what.group : one.spans.group;
    const std::uint32_t partition = map_.partition_of_group(group);
    const std::chrono::milliseconds ended(static_cast<std::int64_t>(one.ended_ms));
    requests.push_back({.ended = std::chrono::system_clock::time_point(ended),
                        .kind = one.what.kind,
                        .partition = partition != kNoPartition ? partition : 0,
                        .outcome = one.failure ? name(*one.failure) : "ok",
                        .timing = timing_of(one.spans, one.took, one.what.waits),
                        .trace_id = one.what.trace_id.text()});
  }
  return requests;
}

}  // namespace cairn::kv
