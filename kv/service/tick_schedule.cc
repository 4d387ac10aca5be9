#include "kv/service/tick_schedule.h"

#include <algorithm>
#include <utility>

#include "cairn/kv/options.h"
#include "kv/node/runtime/ticks.h"
#include "kv/replica/replica.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kTicksPerExpiry = 2;
constexpr std::uint64_t kTicksPerLeaseLook = 10;
constexpr std::uint64_t kTicksPerUpkeep = 20;
constexpr std::uint64_t kTicksUntilUnused = 100;  // on a node alone that gets no requests
constexpr std::uint64_t kTicksPerIdleUpkeep = 200;
constexpr std::uint64_t kTicksPerIdleLook = 800;  // at the disk and the directory
constexpr std::uint64_t kTicksPerGossip = 100;
constexpr std::uint64_t kTicksPerDiskLook = 5;
constexpr std::uint64_t kTicksPerDirectoryLook = 40;

std::uint64_t ticks_per_beat(const Options& options) {
  return std::max<std::uint64_t>(1, options.heartbeat / Ticks::kLength);
}

/// A node whose disk is nearly full keeps its usual pace, to notice when there is room again.
bool is_unused(NodeParts& parts) {
  return !parts.links.networked() && parts.ticker.ticks_since_request() > kTicksUntilUnused &&
         !parts.disk.low();
}

}  // namespace

TickSchedule::TickSchedule(NodeParts& parts, Shutdown& shutdown)
    : parts_(parts), shutdown_(shutdown) {
  parts_.ticker.attach(*this);
}

void TickSchedule::tick() {
  if (parts_.life.stopped()) return;
  const std::uint64_t now = parts_.ticker.ticks();
  const std::uint64_t before = std::exchange(last_tick_, now);
  const auto comes = [now, before](std::uint64_t every) { return now / every != before / every; };
  if (parts_.life.failed()) {  // a core that threw must not be used again
    if (parts_.life.stopping()) shutdown_.advance();
    return;
  }
  const Lifecycle& life = parts_.life;
  const Duties& duties = parts_.duties;
  duties.tick(TickPhase::kRaft);
  if (life.running() && parts_.links.networked() && comes(ticks_per_beat(parts_.runtime.options())))
    duties.tick(TickPhase::kHeartbeat);
  if (comes(kTicksPerExpiry)) duties.tick(TickPhase::kDeadlines);
  if (comes(kTicksPerLeaseLook)) duties.tick(TickPhase::kLeases);
  // A node that has slept has written nothing, so it looks at its disk less often.
  const std::uint64_t look = now - before > 1 ? kTicksPerUpkeep : kTicksPerDiskLook;
  const bool looks = life.running() && (!is_unused(parts_) || comes(kTicksPerIdleLook));
  if (looks && comes(look)) duties.tick(TickPhase::kDiskSpace);
  if (looks && comes(kTicksPerDirectoryLook)) duties.tick(TickPhase::kDirectory);
  if (comes(kTicksPerUpkeep)) duties.tick(TickPhase::kDate);
  if (comes(kTicksPerUpkeep) && (life.works() || life.joining())) duties.tick(TickPhase::kHealth);
  if (life.running() && comes(kTicksPerUpkeep)) {
    duties.tick(TickPhase::kUpkeep);
    if (parts_.upkeep.storage_is_sound())
      for (const auto phase : {TickPhase::kLogs, TickPhase::kProposals, TickPhase::kMaintenance})
        duties.tick(phase);
    duties.tick(TickPhase::kAccess);
  }
  if (life.running() && (duties.waited_for(TickPhase::kGossip) || comes(kTicksPerGossip)))
    duties.tick(TickPhase::kGossip);
  if (comes(kTicksPerGossip)) duties.tick(TickPhase::kFounding);
  if (parts_.life.stopping()) shutdown_.advance();
  parts_.direct_reads.refresh();
  parts_.links.flush();
  parts_.ticker.wake_after(idle_ticks());
}

std::uint64_t TickSchedule::idle_ticks() {
  const Duties& duties = parts_.duties;
  if (!parts_.life.running()) return 0;
  if (duties.waited_for(TickPhase::kGossip) || duties.waited_for(TickPhase::kRaft)) return 0;
  const auto before = [now = parts_.ticker.ticks()](std::uint64_t every) {
    return every - 1 - now % every;
  };
  std::uint64_t idle = before(is_unused(parts_) ? kTicksPerIdleUpkeep : kTicksPerUpkeep);
  if (parts_.links.networked())
    idle = std::min(idle, before(ticks_per_beat(parts_.runtime.options())));
  if (duties.waited_for(TickPhase::kLeases)) idle = std::min(idle, before(kTicksPerLeaseLook));
  if (duties.waited_for(TickPhase::kDeadlines)) idle = std::min(idle, before(kTicksPerExpiry));
  for (const auto& [group, replica] : parts_.replicas) idle = std::min(idle, replica->idle_ticks());
  return idle;
}

}  // namespace cairn::kv
