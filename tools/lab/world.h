// One run: nodes with their clocks and disks, links between them, clients, and what goes wrong.
// One thread, virtual time, a seed for all chance.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "kv/sim/world/event_queue.h"
#include "tools/lab/clients.h"
#include "tools/lab/master.h"
#include "tools/lab/network.h"
#include "tools/lab/protocol.h"
#include "tools/lab/stage.h"

namespace cairn::lab {

/// Where the process is in a run. It is global and volatile so that the handler of a crash, which
/// can be given no arguments, is able to name the seed and the node.
struct Position {
  bool in_run = false;
  std::uint64_t seed = 0;
  NodeId node = kNobody;  // whose code is running
  Time::rep time = 0;
  std::uint64_t turns = 0;  // that nodes have begun
};
inline volatile Position position;

class World final : public Stage {
 public:
  /// `film`: keep every message with its words. Slower, and needed by pages and traces.
  World(const Protocol& protocol, Setting setting, std::uint64_t seed, Slip slip, bool film);

  [[nodiscard]] Record run();
  /// After the run: how often the protocol asked for the mistake that is on.
  [[nodiscard]] const Slip& slip() const { return slip_; }

  [[nodiscard]] Time now() const override { return queue_.now(); }
  void at(Time when, std::function<void()> task) override;
  void ask(int site, NodeId node, const Call& call) override;
  void tell_view(NodeId node, int boot, const View& view) override;

 private:
  struct Seat {
    std::unique_ptr<AnyMachine> machine;  // null: down
    int boot = 0;
    double rate = 1;  // of the steady clock
    Time wall_off{0};
    Time paused_until{0};
    int slow_disk = 0, lies = 0;  // faults under way
    // The disk: what was written, and what a power cut leaves.
    std::shared_ptr<const void> written, durable;
    Token saved = 0, synced = 0;  // of this life
    bool syncing = false;
    std::deque<Said> held;  // until their saves are durable
  };

  void schedule_faults();
  void run_until(const std::function<bool()>& done);
  void start(NodeId node);
  void end(NodeId node, const char* what);
  void tick(NodeId node);
  void report_to_master(NodeId node);
  /// Something for the node to do at `when`, if it still lives its present life then.
  void at_node(Time when, NodeId node, std::function<void()> task);
  /// Now, or when the paused node goes on; never if it is down.
  void when_awake(NodeId node, const std::function<void()>& task);
  /// Runs a protocol's code. If that throws, the node is down from then on and this returns false.
  template <class Code>
  bool guarded(NodeId node, Code code);
  /// The machine takes one turn, and what it says goes out.
  template <class Turn>
  void turn(NodeId node, Turn turn);
  void take_ready(NodeId node);
  /// Throws if `said` names a node or a call that does not exist.
  void check(const Said& said) const;
  /// Counts a message or a save, and cuts the run short when there are far too many.
  void count_work(NodeId node);
  void save(NodeId node, Token token, std::shared_ptr<const void> disk);
  void sync(NodeId node);
  void synced(NodeId node, Token token, std::shared_ptr<const void> disk);
  void speak(NodeId node, Said said);
  void post(NodeId from, Post post);
  void deliver(NodeId from, const Post& post, std::optional<Time> way);
  void film(NodeId from, NodeId to, std::optional<Time> way, const Words& words);
  void apply(const Fault& fault, bool begins);
  void heal();
  void look_at_states();
  void mix(std::uint64_t value) { record_.hash = (record_.hash ^ value) * 0x100000001b3ull; }

  [[nodiscard]] Seat& seat(NodeId node) { return seats_[node - 1]; }
  [[nodiscard]] kv::sim::LifeId life(NodeId node) {
    return static_cast<kv::sim::LifeId>(node) * 10'000 +
           static_cast<kv::sim::LifeId>(seat(node).boot);
  }
  [[nodiscard]] Time steady(NodeId node) {
    return Time{static_cast<Time::rep>(static_cast<double>(now().count()) * seat(node).rate)};
  }

  const Protocol& protocol_;
  Record record_;
  Slip slip_;
  bool film_;
  kv::sim::EventQueue queue_;
  Network network_;
  std::vector<Seat> seats_;
  std::unique_ptr<Master> master_;
  Clients clients_;
  Time beat_began_{0};
  std::size_t work_in_beat_ = 0;
};

}  // namespace cairn::lab
