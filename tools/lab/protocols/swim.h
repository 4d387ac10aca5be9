// SWIM (Das, Gupta, Motivala, 2002): who is there? Every node asks one other at a time whether it
// lives, and what is found out travels on these same messages, as gossip does.
//
// A node that does not answer may be dead, or slow, or the one that asks is. So it is suspected
// first, and has time to object. `lifeguard` (Dadgar, Phillips, Currey, 2018) adds two things. A
// node that misses answers probes more slowly and waits longer for each answer. And the time to
// object starts long, and shrinks with each other node that suspects the same node by itself.
// The paper's third part, telling a suspect first, is in both variants here.
#pragma once

#include <compare>
#include <map>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "tools/lab/machine.h"

namespace cairn::lab::swim {

enum class Health { kAlive, kSuspected, kDead };

/// What is said of a node. The greater one is believed, so all come to believe the same: only the
/// node itself raises its incarnation, and only to object.
struct Belief {
  int incarnation = 0;
  Health health = Health::kAlive;
  friend auto operator<=>(const Belief&, const Belief&) = default;
};
struct News {
  NodeId about = kNobody;
  Belief belief;
  std::set<NodeId> suspected_by;  // those whose own probe of it failed
};

/// "Are you there?" `asker` is somebody else when the question is passed on.
struct Ping {
  std::uint64_t probe = 0;
  NodeId asker = kNobody;
  std::vector<News> news;
};
struct Ack {
  std::uint64_t probe = 0;
  NodeId asker = kNobody;
  std::vector<News> news;
};
/// "I hear nothing from `target`: do you?"
struct PingFor {
  std::uint64_t probe = 0;
  NodeId target = kNobody;
  std::vector<News> news;
};
/// Lifeguard: "I hear you, but nothing from the target." Without it the asker may be at fault.
struct Nack {
  std::uint64_t probe = 0;
  std::vector<News> news;
};
using Message = std::variant<Ping, Ack, PingFor, Nack>;
[[nodiscard]] Words describe(const Message& message);

class Swim : public Machine<Message> {
 public:
  using Machine::Machine;

  void start() override;
  void tick() override;
  void step(NodeId from, const Message& message) override;
  void propose(const Call& call) override { refuse(call.id); }  // it keeps no keys
  /// Node -> 1 for those that are not held for dead.
  [[nodiscard]] std::map<Key, Value> state() const override;

 protected:
  /// Lifeguard: does this node doubt itself?
  [[nodiscard]] virtual bool doubts_itself() const { return false; }

 private:
  struct Member {
    Belief belief;
    Time since{0};
    std::set<NodeId> suspected_by;
    int told = 0;  // how often this belief was passed on
  };

  void on(NodeId from, const Ping& ping);
  void on(NodeId from, const Ack& ack);
  void on(NodeId from, const PingFor& ask);
  void on(NodeId from, const Nack& nack);

  void begin_probe();
  void end_probe();
  void ask_others();
  void learn(const News& news);
  void object(const Belief& belief);
  void believe(NodeId node, Belief belief, std::set<NodeId> suspected_by = {});
  void confirm(NodeId node, NodeId by);
  void declare_dead(NodeId node);
  void send_nacks();
  [[nodiscard]] std::size_t confirmations_wanted() const;
  [[nodiscard]] std::vector<News> news_for(NodeId to);
  [[nodiscard]] Time timeout_with(const Member& suspect) const;

  std::map<NodeId, Member> members_;  // this node too
  std::vector<NodeId> round_;         // whom to probe before anybody comes twice
  std::uint64_t probe_ = 0;
  NodeId target_ = kNobody;
  bool answered_ = false, asked_others_ = false;
  Time began_{0};
  int own_trouble_ = 0;              // Lifeguard's local health: 0 is well
  std::set<NodeId> silent_helpers_;  // asked about the target, and not heard from
  /// By asker and probe: when this node, as a helper, says that the target has not answered.
  std::map<std::pair<NodeId, std::uint64_t>, Time> nacks_due_;
};

class Lifeguard final : public Swim {
 public:
  using Swim::Swim;

 protected:
  [[nodiscard]] bool doubts_itself() const override { return !wrong("never-doubt-oneself"); }
};

}  // namespace cairn::lab::swim
