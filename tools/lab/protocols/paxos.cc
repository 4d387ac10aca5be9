#include "tools/lab/protocols/paxos.h"

#include <algorithm>

#include "tools/lab/judge_words.h"
#include "tools/lab/protocol.h"

namespace cairn::lab::paxos {

namespace {

/// "ballot 2.3" is round 2 of node 3.
std::string ballot_text(Ballot ballot) {
  return "ballot " + std::to_string(ballot.round) + '.' + std::to_string(ballot.node);
}

}  // namespace

void Paxos::start() {
  if (wrong("forget-promise")) disk_.promised = {};
  heard_ = now();
  timeout_ = pace().patience;
  apply();
  if (id() == 1 && boot() == 1) campaign();  // so that somebody leads soon
}

void Paxos::tick() {
  if (leads_ && now() - told_ >= pace().beat) {
    told_ = now();
    for (NodeId to = 1; to <= nodes(); ++to) {
      if (to != id()) tell_news(to);
    }
  } else if (!leads_ && now() - heard_ > timeout_) {
    campaign();
  }
}

// --- phase 1: who leads
// ----------------------------------------------------------------------------

void Paxos::campaign() {
  disk_.promised = {disk_.promised.round + 1, id()};
  save();
  leads_ = false;
  leader_ = kNobody;
  heard_ = now();
  timeout_ = pace().patience + Time{static_cast<Time::rep>(random().between(
                                   0, static_cast<std::uint64_t>(pace().patience.count())))};
  promises_.clear();
  const auto from =
      disk_.slots.begin() + std::min<int>(applied_, static_cast<int>(disk_.slots.size()));
  promises_[id()] = {from, disk_.slots.end()};
  role("asks for " + ballot_text(disk_.promised));
  broadcast(Prepare{disk_.promised, applied_ + 1});
  if (promises_.size() >= enough()) lead();
}

void Paxos::on(NodeId from, const Prepare& prepare) {
  if (prepare.ballot <= disk_.promised) return;
  disk_.promised = prepare.ballot;
  save();
  obey(kNobody, prepare.ballot);
  Promise promise{prepare.ballot, prepare.from, {}};
  for (int slot = prepare.from; slot <= static_cast<int>(disk_.slots.size()); ++slot) {
    Slot told = slot_at(slot);
    if (told.chosen && wrong("hide-chosen")) told = {};
    promise.slots.push_back(told);
  }
  send(from, promise);
}

void Paxos::on(NodeId from, const Promise& promise) {
  const bool mine = promise.ballot == disk_.promised && !leads_ && !promises_.empty();
  if (!mine || promise.from != applied_ + 1) return;
  promises_[from] = promise.slots;
  if (promises_.size() >= enough()) lead();
}

/// A majority has promised: no lower ballot can choose anything any more. Whatever one may have
/// chosen before is among what it told.
void Paxos::lead() {
  leads_ = true;
  leader_ = id();
  role("leads, " + ballot_text(disk_.promised));
  filling_.clear();
  told_ = Time{0};
  applied_by_.clear();
  std::size_t slots = 0;
  for (const auto& [node, told] : promises_) slots = std::max(slots, told.size());
  const int first = applied_ + 1;
  next_ = first + static_cast<int>(slots);
  std::vector<Command> commands;
  for (int slot = first; slot < next_; ++slot) {
    commands.push_back(safe_command(slot).value_or(Command{}));
  }
  promises_.clear();
  for (int slot = first; slot < next_; ++slot) fill(slot, commands[slot - first]);
}

/// The command of the highest ballot that the majority accepted in: if any was chosen, it is this.
std::optional<Command> Paxos::safe_command(int slot) const {
  const Slot* best = nullptr;
  const auto at = static_cast<std::size_t>(slot - applied_ - 1);
  for (const auto& [node, told] : promises_) {
    if (at >= told.size() || told[at].accepted.round == 0) continue;
    const bool later = best == nullptr || told[at].accepted > best->accepted;
    if (best == nullptr || later != wrong("lowest-ballot")) best = &told[at];
  }
  return best == nullptr ? std::nullopt : std::optional(best->command);
}

// --- phase 2: a slot gets its command
// --------------------------------------------------------------

void Paxos::propose(const Call& call) {
  if (!leads_) return refuse(call.id, leader_);
  calls_[next_] = call.id;
  fill(next_++, {call.id, call.writes(), call.key, call.value});
}

void Paxos::fill(int slot, const Command& command) {
  slot_at(slot) = {disk_.promised, command, slot_at(slot).chosen};
  save();
  filling_[slot] = {{id()}, now()};
  broadcast(Accept{disk_.promised, slot, command});
  count(slot);
}

void Paxos::on(NodeId from, const Accept& accept) {
  if (accept.ballot < disk_.promised && !wrong("break-promise")) return;
  obey(from, accept.ballot);
  disk_.promised = accept.ballot;
  Slot& slot = slot_at(accept.slot);
  slot.accepted = accept.ballot;
  slot.command = accept.command;
  save();
  send(from, Accepted{accept.ballot, accept.slot});
}

void Paxos::on(NodeId from, const Accepted& accepted) {
  const auto waiting = filling_.find(accepted.slot);
  if (!leads_ || accepted.ballot != disk_.promised || waiting == filling_.end()) return;
  waiting->second.accepted.insert(from);
  count(accepted.slot);
}

void Paxos::count(int slot) {
  if (filling_[slot].accepted.size() < enough()) return;
  filling_.erase(slot);
  learn(slot, slot_at(slot).command);
  apply();
}

std::size_t Paxos::enough() const {
  return static_cast<std::size_t>(wrong("less-than-a-majority") ? majority() - 1 : majority());
}

// --- what is chosen
// --------------------------------------------------------------------------------

void Paxos::learn(int slot, const Command& command) {
  Slot& known = slot_at(slot);
  if (known.chosen) return;
  if (known.accepted.round == 0) known.accepted = disk_.promised;
  known.command = command;
  known.chosen = true;
  save();
  std::string text = "nothing";
  if (command.call >= 0) {
    text = (command.writes ? "write " : "read ") + name_of_key(command.key);
    if (command.writes) text += " = " + in_words(command.value);
    text += " of call " + std::to_string(command.call);
  }
  chosen(slot, text);
}

/// In order, without gaps.
void Paxos::apply() {
  while (applied_ < static_cast<int>(disk_.slots.size()) && disk_.slots[applied_].chosen) {
    const Command& command = disk_.slots[applied_++].command;
    if (command.writes) values_[command.key] = command.value;
    const auto waiting = calls_.find(applied_);
    if (waiting == calls_.end()) continue;
    const auto value = values_.find(command.key);
    if (waiting->second == command.call) {
      answer(command.call, value == values_.end() ? 0 : value->second);
    } else {
      refuse(waiting->second, leader_);  // another command has the slot: this one never will
    }
    calls_.erase(waiting);
  }
}

/// The leader says that it lives, what this node has not applied yet, and what was lost before.
void Paxos::tell_news(NodeId to) {
  const int known = applied_by_[to];
  Learn news{disk_.promised, known + 1, {}};
  for (int slot = known + 1; slot <= applied_; ++slot)
    news.commands.push_back(slot_at(slot).command);
  send(to, news);
  for (const auto& [slot, filling] : filling_) {
    const bool lost = !filling.accepted.contains(to) && now() - filling.sent >= pace().beat;
    if (lost) send(to, Accept{disk_.promised, slot, slot_at(slot).command});
  }
}

void Paxos::on(NodeId from, const Learn& news) {
  if (news.ballot < disk_.promised) return;
  if (news.ballot > disk_.promised) {
    disk_.promised = news.ballot;
    save();
  }
  obey(from, news.ballot);
  int slot = news.from;
  for (const Command& command : news.commands) learn(slot++, command);
  apply();
  send(from, Learnt{news.ballot, applied_});
}

void Paxos::on(NodeId from, const Learnt& learnt) {
  if (!leads_ || learnt.ballot != disk_.promised) return;
  applied_by_[from] = std::max(applied_by_[from], learnt.slot);
}

// --- small things
// ----------------------------------------------------------------------------------

/// Somebody with a ballot as high as any that this node knows is there.
void Paxos::obey(NodeId leader, Ballot ballot) {
  heard_ = now();
  if (leader != kNobody && leader != leader_) role("follows " + std::to_string(leader));
  leader_ = leader;
  if (ballot > disk_.promised || leader != id()) leads_ = false;
  promises_.clear();
}

Slot& Paxos::slot_at(int slot) {
  if (static_cast<int>(disk_.slots.size()) < slot) disk_.slots.resize(slot);
  return disk_.slots[slot - 1];
}

void Paxos::step(NodeId from, const Message& message) {
  std::visit([this, from](const auto& m) { on(from, m); }, message);
}

Words describe(const Message& message) {
  struct Describe {
    static std::string of(Ballot ballot) { return ballot_text(ballot); }
    static std::string at(int slot) { return ", slot " + std::to_string(slot); }
    Words operator()(const Prepare& m) const { return {"prepare", of(m.ballot)}; }
    Words operator()(const Promise& m) const {
      return {"promise", of(m.ballot) + ", told slots: " + std::to_string(m.slots.size())};
    }
    Words operator()(const Accept& m) const {
      return {"accept", of(m.ballot) + at(m.slot) + ", " + name_of_key(m.command.key) +
                            (m.command.writes ? " = " + in_words(m.command.value) : "?")};
    }
    Words operator()(const Accepted& m) const { return {"accepted", of(m.ballot) + at(m.slot)}; }
    Words operator()(const Learn& m) const {
      return {"learn", of(m.ballot) + ", chosen: " + std::to_string(m.commands.size()), true};
    }
    Words operator()(const Learnt& m) const { return {"learnt", of(m.ballot) + at(m.slot), true}; }
  };
  return std::visit(Describe{}, message);
}

}  // namespace cairn::lab::paxos

namespace cairn::lab {

std::vector<Protocol> paxos_protocols() {
  Protocol paxos;
  paxos.name = "paxos";
  paxos.title = "Multi-Paxos";
  paxos.source =
      "Lamport: Paxos Made Simple (2001); van Renesse, Altinbuken: Paxos Made Moderately "
      "Complex (2015)";
  paxos.what =
      "A majority chooses one command a slot, and a value once chosen stays. One round a "
      "call while somebody leads.";
  paxos.promises = {&kAgreement, &kLinearizable, &kRecovery};
  paxos.bears =
      with_link_faults({FaultKind::kCut, FaultKind::kMute, FaultKind::kDeaf, FaultKind::kKill,
                        FaultKind::kPowerCut, FaultKind::kBlackout, FaultKind::kPause,
                        FaultKind::kSlowDisk, FaultKind::kSlowLinks, FaultKind::kClockJump});
  paxos.mistakes = {
      {"less-than-a-majority", "one answer less than a majority is enough", &kAgreement, 50},
      {"lowest-ballot", "a new leader takes over the command of the lowest ballot, not the highest",
       &kAgreement, 500},
      {"hide-chosen", "a promise leaves out what the acceptor knows to be chosen", &kAgreement, 50},
      {"forget-promise", "a node that restarts has forgotten what it promised", &kAgreement, 500},
      {"break-promise", "an acceptor accepts in a ballot lower than it promised", &kAgreement, 100},
      {"answer-before-sync", "a node says that it has accepted before its disk has", &kAgreement,
       500},
  };
  paxos.start = start<paxos::Paxos>;
  return {paxos};
}

}  // namespace cairn::lab
