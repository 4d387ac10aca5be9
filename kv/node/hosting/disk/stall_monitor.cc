#include "kv/node/hosting/disk/stall_monitor.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include "kv/engine/storage/leveldb/merge_backlog.h"

namespace cairn::kv {
namespace {

constexpr Micros kStallSpanMin = std::chrono::seconds{10};
constexpr Micros kStallSuspectedAfter = std::chrono::seconds{1};
constexpr int kStallSpanInElectionTimeouts = 5;
/// Caps the stall time that one call of look() can add. A longer gap means that the event loop did
/// not run either, so the whole process may have been paused or starved.
constexpr Micros kStallCountedPerLook = std::chrono::milliseconds{500};

}  // namespace

Micros StallMonitor::span() const {
  return std::max<Micros>(kStallSpanMin,
                          kStallSpanInElectionTimeouts * runtime_.options().election_timeout);
}

std::array<wal::Executor::Activity, 4> StallMonitor::activities() const {
  const NodeSeams& seams = runtime_.seams();
  wal::Executor::Activity tables;
  if (seams.background != nullptr) tables = seams.background->activity();
  if (seams.merge_timer != nullptr) tables = seams.merge_timer->activity();
  // Count written bytes and merge steps as progress too: one task of the apply thread may write
  // many batches, or wait for merges that advance.
  wal::Executor::Activity apply = seams.apply->activity();
  if (apply.has_work)
    apply.steps += (tables.has_work ? tables.steps : 0) + storage_.engine().metrics().written_bytes;
  return {seams.log->activity(), tables, apply, seams.read->activity()};
}

void StallMonitor::look() {
  if (!storage_.has_engine()) return;
  const Micros now = runtime_.now();
  const Micros passed = std::min(now - looked_at_.value_or(now), kStallCountedPerLook);
  looked_at_ = now;
  const Part* const before = std::exchange(stalled_, nullptr);
  const auto present = activities();
  for (std::size_t i = 0; i < parts_.size(); ++i) {
    Part& part = parts_[i];
    const bool waits = present[i].has_work && present[i] == part.seen;
    part.waited = waits ? part.waited + passed : Micros{0};
    part.seen = present[i];
    if (stalled_ == nullptr && part.waited >= span()) stalled_ = &part;
  }
  if (stalled_ == before) return;
  if (stalled())
    runtime_.write({LogLine::Level::kError, reason() + "; check its disk", "stalled"});
  else
    runtime_.write({LogLine::Level::kInfo, "this node advances again", "stall_ended"});
}

bool StallMonitor::is_suspect() const {
  return std::ranges::max(parts_, {}, &Part::waited).waited >= kStallSuspectedAfter;
}

std::string StallMonitor::reason() const {
  return "stalled: " + std::string(stalled_->subject) + " do not advance";
}

void StallMonitor::add_metrics(Samples& out) const {
  for (const Part& part : parts_)
    out.gauge("cairn_stalled", "1 while this part of the node has work and does not advance",
              part.waited >= span(), label("part", std::string(part.label)));
}

}  // namespace cairn::kv
