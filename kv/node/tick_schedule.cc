#include "kv/node/tick_schedule.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "cairn/kv/options.h"
#include "cairn/kv/status.h"
#include "kv/node/node_runtime.h"
#include "kv/node/ticks.h"
#include "kv/replica/replica.h"
#include "kv/replica/routes.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kTicksPerExpiry = 2;
constexpr std::uint64_t kTicksPerLeaseLook = 10;
constexpr std::uint64_t kTicksPerUpkeep = 20;
constexpr std::uint64_t kTicksPerIdleUpkeep = 100;  // on a node alone that gets no requests
constexpr std::uint64_t kTicksPerGossip = 100;
constexpr std::uint64_t kTicksPerDiskLook = 5;
constexpr std::uint64_t kTicksPerDirectoryLook = 40;

std::uint64_t ticks_per_beat(const Options& options) {
  return std::max<std::uint64_t>(1, options.heartbeat / Ticks::kLength);
}

}  // namespace

TickSchedule::TickSchedule(NodeParts& parts, Shutdown& shutdown)
    : parts_(parts),
      shutdown_(shutdown),
      health_log_(parts.routes.map(), std::bind_front(&NodeRuntime::write, &parts.runtime)) {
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
  for (auto& [group, replica] : parts_.replicas) replica->tick();
  if (parts_.storage.has_engine()) parts_.storage.apply().kick(true);
  if (comes(ticks_per_beat(parts_.runtime.options()))) show_life();
  if (comes(kTicksPerExpiry)) {
    for (auto& [group, replica] : parts_.replicas) replica->expire();
    parts_.forwarder.tick();
    parts_.reads.tick();
    parts_.relay.tick();
    parts_.requests.expire();
    parts_.surveys.tick();
    parts_.transfers.tick();
    parts_.admin.tick();
  }
  if (comes(kTicksPerLeaseLook)) {
    parts_.lease_expiry.tick();
    parts_.keep_alives.tick();
  }
  // A node that has slept has written nothing, so it looks at its disk less often.
  const std::uint64_t look = now - before > 1 ? kTicksPerUpkeep : kTicksPerDiskLook;
  if (parts_.life.running() && comes(look)) parts_.disk_watch.look();
  if (parts_.life.running() && comes(kTicksPerDirectoryLook)) parts_.directory.check_in_place();
  if (comes(kTicksPerUpkeep) && (parts_.life.works() || parts_.life.joining())) look_at_health();
  if (parts_.life.running() && comes(kTicksPerUpkeep)) upkeep();
  if (parts_.life.running() && comes(kTicksPerUpkeep)) parts_.access.tick();
  if (parts_.life.running() && (parts_.gossip.due() || comes(kTicksPerGossip)))
    parts_.gossip.send();
  if (comes(kTicksPerGossip)) parts_.joining.announce();
  if (parts_.life.stopping()) shutdown_.advance();
  parts_.links.flush();
  parts_.ticker.wake_after(idle_ticks());
}

std::uint64_t TickSchedule::idle_ticks() {
  if (!parts_.life.running() || parts_.gossip.due() || parts_.storage.apply().gathers()) return 0;
  const auto before = [now = parts_.ticker.ticks()](std::uint64_t every) {
    return every - 1 - now % every;
  };
  const bool unused =
      !parts_.links.networked() && parts_.ticker.ticks_since_request() > kTicksPerIdleUpkeep;
  std::uint64_t idle = before(unused ? kTicksPerIdleUpkeep : kTicksPerUpkeep);
  if (parts_.links.networked())
    idle = std::min(idle, before(ticks_per_beat(parts_.runtime.options())));
  if (parts_.lease_expiry.busy()) idle = std::min(idle, before(kTicksPerLeaseLook));
  bool waited_for = parts_.surveys.waited_for() || parts_.requests.waited_for() ||
                    parts_.forwarder.waiting() > 0 || parts_.reads.waited_for() ||
                    parts_.admin.size() > 0 || parts_.transfers.waited_for() ||
                    parts_.relay.size() > 0;
  for (const auto& [group, replica] : parts_.replicas) {
    idle = std::min(idle, replica->idle_ticks());
    waited_for = waited_for || replica->waited_for();
  }
  return waited_for ? std::min(idle, before(kTicksPerExpiry)) : idle;
}

void TickSchedule::show_life() {
  if (!parts_.links.networked() || !parts_.life.running()) return;
  if (parts_.life.works()) parts_.states.say();
  const bool quiet = std::any_of(parts_.replicas.begin(), parts_.replicas.end(),
                                 [](const auto& r) { return r.second->core().quiet(); });
  if (quiet) {
    net::RaftBatch here;
    here.wall_ms = parts_.runtime.wall_ms();
    parts_.links.send_to_all(net::PeerMessage(std::move(here)));
  }
  for (const NodeNumber peer :
       parts_.beats.gone_silent(parts_.runtime.now(), parts_.runtime.options().election_timeout))
    for (auto& [group, r] : parts_.replicas)
      if (r->core().quiet() && parts_.membership.member_of(peer) != raft::kNobody)
        r->unreachable(parts_.membership.member_of(peer));
}

void TickSchedule::look_at_health() {
  HealthFacts facts;
  for (PeerStatus& peer : parts_.links.statuses())
    facts.peers.push_back({peer.node, std::move(peer.address), peer.up, std::move(peer.trouble)});
  for (const auto& [group, r] : parts_.replicas) {
    if (r->leads()) facts.leads.push_back(group);
    if (r->has_state() && r->core().leader() == raft::kNobody) facts.leaderless.push_back(group);
  }
  facts.clock_offset = parts_.clocks.offset();
  facts.founded = !parts_.life.joining() || parts_.joining.cluster_id() != 0;
  health_log_.look(facts, parts_.runtime.now());
  if (parts_.balance.draining()) parts_.balance.hand_leaders_over();
}

void TickSchedule::upkeep() {
  parts_.outbox.tick();
  parts_.inbox.tick();
  parts_.backups.tick();
  if (parts_.disk.low()) parts_.reads.pins().clear();  // they keep what is deleted on the disk
  parts_.states.tick();
  parts_.watches.tick();
  parts_.storage.tend_events();
  if (!parts_.upkeep.storage_is_sound()) return;
  parts_.upkeep.trim_and_flush();
  if (Replica* metadata = parts_.replicas.find(kMetadataGroup))
    parts_.records.propose_founding(*metadata);
  parts_.levels.tend(parts_.replicas.all());
  parts_.history.tend();
  parts_.short_writes.tend();
  parts_.quota_keeper.tend();
  parts_.keeper.campaign_first();
  reconcile();
  parts_.admission.watch_refusal();
  for (const NodeNumber node : parts_.links.drop_departed()) parts_.states.forget_node(node);
  parts_.keeper.create_wanted();
  parts_.damage.tick();
  parts_.upkeep.remove_old_states();
}

void TickSchedule::reconcile() {
  if (parts_.life.withdrawn() || parts_.life.lacks_room()) return;
  parts_.records.tend();
  for (const auto& [group, replica] : parts_.replicas)
    if (replica->serves()) parts_.reconciler.step(*replica);
  parts_.balance.ask_to_lead();
}

}  // namespace cairn::kv
