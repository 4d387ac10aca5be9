#include "kv/node/service/tick_schedule.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <tuple>
#include <utility>

#include "cairn/kv/options.h"
#include "kv/command/types/stopped.h"
#include "kv/node/hosting/node_ticks.h"
#include "kv/node/hosting/runtime/ticks.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/service/status_report.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kTicksPerExpiry = 2;
constexpr std::uint64_t kTicksPerLeaseLook = 10;
constexpr std::uint64_t kTicksPerUpkeep = 20;
constexpr std::uint64_t kTicksUntilUnused = 100;  // without requests, until a single node idles
constexpr std::uint64_t kTicksPerIdleUpkeep = 200;
constexpr std::uint64_t kTicksPerIdleLook = 800;  // between disk and directory checks when idle
constexpr std::uint64_t kTicksPerGossip = 100;
constexpr std::uint64_t kTicksPerDiskLook = 5;
constexpr std::uint64_t kTicksPerDirectoryLook = 40;
/// A tick that is later than this shows that the process did not run.
constexpr Micros kPauseMin = std::chrono::milliseconds{250};

std::uint64_t ticks_per_beat(const Options& options) {
  return std::max<std::uint64_t>(1, options.heartbeat / Ticks::kLength);
}

/// Says whether the node is alone and gets no requests, so that it may tick less often. A node
/// whose disk is nearly full keeps its usual pace, to notice when there is room again.
bool is_unused(Services& parts) {
  return !parts.links.networked() && parts.ticker.ticks_since_request() > kTicksUntilUnused &&
         !parts.disk.low();
}

/// Returns the components with lists of their own, whose waiting calls keep the node from sleeping,
/// in tick order.
auto parts_with_deadlines(Services& parts) {
  return std::tie(parts.conflicts, parts.merges, parts.pacer, parts.admin, parts.resharder);
}

/// Ends or repeats the requests that have waited too long.
void expire_calls(Services& parts, bool was_paused) {
  if (!was_paused) expire_replica_calls(parts);
  parts.runtime.waits().tick(parts.runtime.now());
  std::apply([](auto&... part) { (part.tick(), ...); }, parts_with_deadlines(parts));
}

bool has_waiting_calls(Services& parts) {
  const auto any = [](const auto&... part) { return (part.waited_for() || ...); };
  return parts.runtime.waits().needs_ticks() ||
         any(parts.replicas, parts.forwarder, parts.reads, parts.requests) ||
         std::apply(any, parts_with_deadlines(parts));
}

void maintain_without_disk(Services& parts) {
  maintain_replicas(parts);
  if (parts.membership.has_left()) {  // These calls may wait for hours, and nothing comes any more.
    parts.watches.end_all(removed_for_good());
    parts.locks.end_all(removed_for_good());
  }
  parts.watches.tick();
  parts.storage.maintain_events();
  parts.config.tick();
  maintain_placement(parts);
  parts.holdings.tick();
  parts.resolver.tick();
}

/// Trims the logs, proposes the leaders' maintenance commands, and runs the engine's background
/// work.
void maintain_with_disk(Services& parts) {
  maintain_logs(parts);
  parts.catch_up_pacer.tick();
  parts.levels.reconcile(parts.replicas.all());
  parts.history.tick();
  parts.quota_manager.tick();
  follow_cluster_record(parts);
  parts.resharder.reconcile();
  parts.damage.tick(parts.disk.low());
  parts.upkeep.remove_old_states();
}

}  // namespace

TickSchedule::TickSchedule(Services& parts, Shutdown& shutdown)
    : parts_(parts), shutdown_(shutdown) {
  parts_.ticker.attach(*this);
  parts_.runtime.waits().on_first_deadline([&ticker = parts.ticker] { ticker.wake_after(1); });
}

void TickSchedule::tick() {
  if (parts_.life.stopped()) return;
  const std::uint64_t now = parts_.ticker.ticks();
  const std::uint64_t before = std::exchange(last_tick_, now);
  const auto comes = [now, before](std::uint64_t every) { return now / every != before / every; };
  if (parts_.life.failed()) {  // a Raft core that threw must not be used again
    if (parts_.life.stopping()) shutdown_.advance();
    return;
  }
  const Lifecycle& life = parts_.life;
  tick_raft(parts_);
  if (life.running() && parts_.links.networked() && comes(ticks_per_beat(parts_.runtime.options())))
    send_heartbeats(parts_);
  // After a breakpoint or a suspend, the calls of a node without peers get back the time that they
  // lost. Nothing else can have happened to them, and there is no other node to ask.
  if (const Micros late = parts_.ticker.lateness(); late > kPauseMin && !parts_.links.networked())
    deadlines_rest_until_ =
        parts_.runtime.now() + std::min<Micros>(late, parts_.runtime.options().timeout);
  const bool was_paused = parts_.runtime.now() < deadlines_rest_until_;
  if (comes(kTicksPerExpiry)) expire_calls(parts_, was_paused);
  if (comes(kTicksPerLeaseLook)) {
    parts_.lease_expiry.tick();
    if (!was_paused) parts_.keep_alives.tick();
  }
  // Check the disk less often after skipped ticks, since an idle node has written nothing.
  const std::uint64_t look = now - before > 1 ? kTicksPerUpkeep : kTicksPerDiskLook;
  const bool looks = life.running() && (!is_unused(parts_) || comes(kTicksPerIdleLook));
  if (looks && comes(look)) parts_.disk_monitor.look();
  if (looks && comes(kTicksPerDirectoryLook))
    parts_.directory.check_in_place(parts_.storage.wal(),
                                    std::bind_front(&LogRescue::segment_lost, &parts_.log_rescue));
  if (comes(kTicksPerUpkeep)) parts_.adjust_date();
  if (comes(kTicksPerUpkeep) && parts_.suspension.active())
    parts_.suspension.tick();
  else if (comes(kTicksPerUpkeep) && (life.works() || life.joining()))
    check_health(parts_);
  if (life.running() && comes(kTicksPerUpkeep)) {
    maintain_without_disk(parts_);
    if (parts_.upkeep.storage_is_sound()) maintain_with_disk(parts_);
    parts_.access.tick();
  }
  if (life.running() && (parts_.gossip.due() || comes(kTicksPerGossip))) {
    if (parts_.links.networked()) parts_.gossip.announce_ready(takes_requests(parts_));
    parts_.gossip.send();
  }
  if (comes(kTicksPerGossip)) parts_.joining.announce();
  if (parts_.life.stopping()) shutdown_.advance();
  parts_.direct_reads.refresh();
  parts_.links.flush();
  parts_.ticker.wake_after(idle_ticks());
}

std::uint64_t TickSchedule::idle_ticks() {
  if (!parts_.life.running()) return 0;
  if (parts_.gossip.due() || parts_.storage.apply().gathers()) return 0;
  const auto before = [now = parts_.ticker.ticks()](std::uint64_t every) {
    return every - 1 - now % every;
  };
  std::uint64_t idle = before(is_unused(parts_) ? kTicksPerIdleUpkeep : kTicksPerUpkeep);
  if (parts_.links.networked())
    idle = std::min(idle, before(ticks_per_beat(parts_.runtime.options())));
  if (parts_.lease_expiry.busy()) idle = std::min(idle, before(kTicksPerLeaseLook));
  if (has_waiting_calls(parts_)) idle = std::min(idle, before(kTicksPerExpiry));
  for (const auto& [group, replica] : parts_.replicas) idle = std::min(idle, replica->idle_ticks());
  return idle;
}

}  // namespace cairn::kv
