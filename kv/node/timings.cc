#include "kv/node/timings.h"

#include <array>
#include <memory>
#include <string>

#include "kv/api/traits.h"

namespace cairn::kv {
namespace {

constexpr std::array<const char*, 9> kPhaseNames{"queue",  "forward", "propose", "log", "ack",
                                                 "commit", "apply",   "confirm", "read"};

std::string detail_of(const Lap& lap) {
  std::string detail;
  const auto add = [&detail](const std::string& part) {
    detail += (detail.empty() ? "" : ", ") + part;
  };
  if (lap.kind == Lap::Kind::kRead && !lap.unfinished) add(name_of(lap.path));
  if (lap.node != 0) add("node " + std::to_string(lap.node));
  if (lap.unfinished) add("unfinished");
  return detail;
}

/// A request without laps got nowhere: it waited for a leader, a lock or an event, or was refused.
Timing timing_of(const Laps& laps, Micros took, bool waits) {
  Timing timing{.total = took};
  if (laps.all().empty()) timing.phases.push_back({"wait", took});
  for (const Lap& lap : laps.all()) {
    const bool on_purpose = waits && lap.kind == Lap::Kind::kQueue;
    timing.phases.push_back({on_purpose ? "wait" : kPhaseNames[static_cast<std::size_t>(lap.kind)],
                             lap.took, detail_of(lap)});
  }
  return timing;
}

/// Leaves out the laps in which a request may have waited on purpose, here or on another node.
Micros working_time(const Laps& laps) {
  Micros time{0};
  for (const Lap& lap : laps.all())
    if (!lap.overlaps() && lap.kind != Lap::Kind::kQueue && lap.kind != Lap::Kind::kForward)
      time += lap.took;
  return time;
}

}  // namespace

const char* kind_of(const Command& command) {
  if (command.kind == CommandKind::kTxn) return "txn";
  return command.kind == CommandKind::kRemovePrefix ? "remove-prefix" : "write";
}

Timed timed_request(const Request& request) {
  // An admin call takes as long as its job does, which says nothing about the node's speed.
  return {.kind = name_of(request),
          .explain = asks_to_explain(request),
          .waits = wait_of(request).count() > 0 || subject_of(request) != Subject::kData};
}

Callback<Answer> Timings::explained(const Timed& what,
                                    std::function<void(Result<Answer>, TimingPtr)> done) {
  return [this, what, begun = runtime_.now(), done = std::move(done)](Result<Answer> answer) {
    TimingPtr timing = conclude(what, begun, runtime_.now() - begun, failure_of(answer));
    const Trail::Scope hidden(&runtime_.trail(), nullptr);
    done(std::move(answer), std::move(timing));
  };
}

TimingPtr Timings::conclude(const Timed& what, Micros begun, Micros took,
                            std::optional<Errc> failure) {
  const Laps laps = runtime_.trail().since(begun);
  if (slow_after_.count() > 0 && (what.waits ? working_time(laps) : took) > slow_after_)
    keep({what, runtime_.wall_ms(), failure, laps, took});
  if (!what.explain) return nullptr;
  return std::make_shared<const Timing>(timing_of(laps, took, what.waits));
}

void Timings::note_slow_read(const Timed& what, ReadPath path, Micros took) {
  Laps laps;
  laps.add({.kind = Lap::Kind::kRead, .path = path, .took = took});
  keep({what, runtime_.wall_ms(), std::nullopt, laps, took});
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
    const raft::GroupId group = one.what.group != 0 ? one.what.group : one.laps.group;
    const std::uint32_t partition = map_.partition_of_group(group);
    const std::chrono::milliseconds ended(static_cast<std::int64_t>(one.ended_ms));
    requests.push_back({.ended = std::chrono::system_clock::time_point(ended),
                        .kind = one.what.kind,
                        .partition = partition != kNoPartition ? partition : 0,
                        .outcome = one.failure ? name(*one.failure) : "ok",
                        .timing = timing_of(one.laps, one.took, one.what.waits)});
  }
  return requests;
}

}  // namespace cairn::kv
