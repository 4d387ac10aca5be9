// One life of a node in a world: from a start to a stop or crash. Owns the node and the seams that
// it sees; world.cc and calls.cc share it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "kv/sim/world/world.h"
#include "raft/invariants.h"
#include "wal/deferred_syncs.h"

namespace cairn::kv::sim {

/// Passes on what a node shows.
class World::Witness final : public NodeWitness {
 public:
  Witness(World& world, NodeId node, LifeId life) : world_(world), node_(node), life_(life) {}
  void committed(raft::GroupId group, std::span<const raft::Entry> entries) override;
  void applied(std::span<const ApplyResult> results) override;
  void installed(raft::GroupId group, const raft::SnapshotMeta& meta) override;
  void distrusts(Distrust what, const std::string& why) override;

 private:
  World& world_;
  NodeId node_;
  LifeId life_;
};

/// Virtual time stands still within a task, so a node would measure no time for a sync. Where its
/// log's tasks have a fixed cost, this clock shows that between two readings in one such task.
struct SyncTimingClock final : net::Clock {
  explicit SyncTimingClock(SimClock& machine) : below(machine) {}
  Time monotonic() const override {
    return below.monotonic() + (readings ? sync_takes * (*readings)++ : Time(0));
  }
  std::uint64_t wall_ms() const override { return below.wall_ms(); }
  void call_after(Time delay, wal::Task task) override { below.call_after(delay, std::move(task)); }

  SimClock& below;
  Time sync_takes{0};
  mutable std::optional<std::int64_t> readings;  // in the task of the log that runs
};

struct World::Life {
  Life(World& world, LifeId life, NodeId node_id, const MachineClocks& machine)
      : id(life),
        home(world.queue_, life, "home", world.options_.home, world.chance_of("home", life),
             &memory),
        log(world.queue_, life, "log", world.options_.log, world.chance_of("log", life), &memory),
        apply(world.queue_, life, "apply", world.options_.apply, world.chance_of("apply", life),
              &memory),
        read(world.queue_, life, "read", world.options_.read, world.chance_of("read", life),
             &memory),
        clock(world.queue_, home, life, machine),
        chance(world.chance_of("node", life)),
        witness(world, node_id, life) {}

  /// Nothing is posted any more.
  void end() {
    for (SimExecutor* e : {&home, &log, &apply, &read}) e->end();
    clock.end();
  }

  /// A task of one of its executors?
  [[nodiscard]] bool is_task(const Event& event) const {
    return event.kind == home.kind() || event.kind == log.kind() || event.kind == apply.kind() ||
           event.kind == read.kind();
  }

  void count_task(const Event& event) {
    for (SimExecutor* e : {&home, &log, &apply, &read})
      if (event.kind == e->kind()) e->count_task();
  }

  LifeId id;
  Memory memory;
  SimExecutor home, log, apply, read;
  SimClock clock;
  SyncTimingClock shown_clock{clock};
  raft::Random chance;
  Witness witness;
  Time hung_until{0};
  Time paused_until{0};
  Time paused_slot{0};                 // where the next event goes that the pause holds up
  std::optional<Time> outrun_until{};  // when its apply thread last ended a wait as a follower
  std::map<raft::GroupId, GroupEvent::State> seen;  // of its groups, by observers
  std::map<raft::GroupId, raft::InvariantWatch> cores;
  std::unique_ptr<SimTransport> transport;
  std::optional<wal::DeferredSyncs> deferred_syncs;           // with Storage::kBackgroundSync
  std::map<std::uint64_t, std::shared_ptr<Pending>> pending;  // by number: calls without an answer
  std::shared_ptr<Node> node;
};

/// Calls that a life has not answered yet, told of its end.
struct World::Pending {
  Pending(World& w, LifeId l, std::uint64_t n) : world(w), life(l), number(n) {}
  virtual ~Pending() = default;
  virtual void lost() = 0;
  World& world;
  LifeId life;
  std::uint64_t number;
  bool begun = false;  // the node has been called
  bool done = false;
};

}  // namespace cairn::kv::sim
