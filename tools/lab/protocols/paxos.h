// Multi-Paxos (Lamport, 1998 and 2001): a log of slots, each filled once by Paxos. Whoever leads
// has asked a majority once for all slots to come, and then needs one round a call.
#pragma once

#include <compare>
#include <map>
#include <optional>
#include <set>
#include <variant>
#include <vector>

#include "tools/lab/machine.h"

namespace cairn::lab::paxos {

/// Of two proposals the higher ballot is the later one. The node makes it unique.
struct Ballot {
  int round = 0;
  NodeId node = kNobody;
  friend auto operator<=>(const Ballot&, const Ballot&) = default;
};
struct Command {
  CallId call = -1;  // -1: nothing, to fill a slot that nobody knows a value of
  bool writes = false;
  Key key = 0;
  Value value = 0;
  friend bool operator==(const Command&, const Command&) = default;
};
struct Slot {
  Ballot accepted;  // the highest ballot in which this node accepted; round 0: none
  Command command;
  bool chosen = false;
};
/// What an acceptor must never forget. Slot i is at i - 1.
struct Memory {
  Ballot promised;
  std::vector<Slot> slots;
};

/// Phase 1: will you refuse all lower ballots, and what have you accepted from `from` on?
struct Prepare {
  Ballot ballot;
  int from = 1;
};
struct Promise {
  Ballot ballot;
  int from = 1;
  std::vector<Slot> slots;
};
/// Phase 2.
struct Accept {
  Ballot ballot;
  int slot = 0;
  Command command;
};
struct Accepted {
  Ballot ballot;
  int slot = 0;
};
/// The leader lives; these commands are chosen, from slot `from` on.
struct Learn {
  Ballot ballot;
  int from = 1;
  std::vector<Command> commands;
};
/// This node has applied everything up to `slot`.
struct Learnt {
  Ballot ballot;
  int slot = 0;
};
using Message = std::variant<Prepare, Promise, Accept, Accepted, Learn, Learnt>;
[[nodiscard]] Words describe(const Message& message);

class Paxos final : public Machine<Message, Memory> {
 public:
  using Machine::Machine;

  void start() override;
  void tick() override;
  void step(NodeId from, const Message& message) override;
  void propose(const Call& call) override;
  [[nodiscard]] std::map<Key, Value> state() const override { return values_; }

 private:
  struct Filling {
    std::set<NodeId> accepted;
    Time sent{0};
  };

  void on(NodeId from, const Prepare& prepare);
  void on(NodeId from, const Promise& promise);
  void on(NodeId from, const Accept& accept);
  void on(NodeId from, const Accepted& accepted);
  void on(NodeId from, const Learn& learn);
  void on(NodeId from, const Learnt& learnt);

  void campaign();
  void lead();
  void fill(int slot, const Command& command);
  void count(int slot);
  void learn(int slot, const Command& command);
  void apply();
  void obey(NodeId leader, Ballot ballot);
  void tell_news(NodeId to);
  [[nodiscard]] std::optional<Command> safe_command(int slot) const;
  [[nodiscard]] std::size_t enough() const;
  [[nodiscard]] Slot& slot_at(int slot);

  bool leads_ = false;
  NodeId leader_ = kNobody;
  Time heard_{0}, timeout_{0};
  std::map<NodeId, std::vector<Slot>> promises_;  // candidate: from the first unapplied slot on
  int next_ = 1;                                  // leader: the first free slot
  std::map<int, Filling> filling_;                // leader: slots that are not chosen yet
  Time told_{0};                                  // leader: when it last told the news
  std::map<NodeId, int> applied_by_;              // leader
  std::map<int, CallId> calls_;                   // by slot: who waits here for an answer
  std::map<Key, Value> values_;
  int applied_ = 0;
};

}  // namespace cairn::lab::paxos
