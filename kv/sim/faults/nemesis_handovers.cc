// Faults that wait for a given step of a key handover, and then crash or isolate the leader of the
// giving, the receiving or the metadata group.
#include <array>
#include <utility>

#include "kv/cluster/placement/handover_command.h"
#include "kv/sim/faults/nemesis.h"

namespace cairn::kv::sim {

namespace {

constexpr std::array kAmbushedSteps{std::pair{HandoverCommand::Kind::kCopy, "copy"},
                                    std::pair{HandoverCommand::Kind::kFreeze, "freeze"},
                                    std::pair{HandoverCommand::Kind::kAccept, "accept"},
                                    std::pair{HandoverCommand::Kind::kRelease, "release"}};

bool is_handover_step(const raft::Entry& entry, HandoverCommand::Kind kind) {
  if (entry.kind != raft::EntryKind::kCommand || !entry.data) return false;
  const auto split = split_entry(*entry.data);
  Command command;
  if (!split || !decode_command(split->command, command)) return false;
  const std::optional<HandoverCommand> step = handover_command_of(command);
  return step && step->kind == kind;
}

}  // namespace

bool Nemesis::lay_ambush(Fault fault, raft::Random& random) {
  if (ambush_) return true;
  const std::size_t step = random.next() % kAmbushedSteps.size();
  ambush_ = {fault, step, plan_.nodes == 1 || chance(random, 500)};
  return true;
}

void Nemesis::on_committed(const EntriesCommitted& event) {
  watch_for_step(event.entries, true);
}

void Nemesis::watch_for_step(std::span<const raft::Entry> entries, bool committed) {
  for (const raft::Entry& entry : entries) {
    if (!ambush_ || ambush_->once_committed != committed) return;
    if (!is_handover_step(entry, kAmbushedSteps.at(ambush_->step).first)) continue;
    world_.at(world_.now(), [this, ambush = *ambush_] { spring(ambush); });
    ambush_.reset();
  }
}

void Nemesis::spring(const Ambush& ambush) {
  const std::optional<Move> move = newest_record(world_).resharding.move;
  if (ended_ || !move) return;
  raft::Random& random = streams_.at(ambush.fault).random;
  // Pick the group that gives up the keys twice as often, since its leader drives the handover.
  const std::array targets{std::pair{move->giver(), "giver"}, std::pair{move->giver(), "giver"},
                           std::pair{move->receiver(), "receiver"},
                           std::pair{kMetadataGroup, "metadata"}};
  const auto [group, role] = targets.at(random.next() % targets.size());
  const NodeId leader = world_.leader(group);
  if (leader == 0 || stopping_.contains(leader)) return;
  const std::string detail = std::string(role) + "-at-" + kAmbushedSteps.at(ambush.step).second;
  if (ambush.fault == Fault::kHandoverCrash) {
    told(ambush.fault, leader, detail);
    return world_.crash(leader, static_cast<CrashKind>(random.between(0, 3)));
  }
  Links links;
  for (NodeId other = 1; other <= world_.nodes(); ++other)
    if (other != leader) links.insert(links.end(), {{leader, other}, {other, leader}});
  cut(ambush.fault, links, span(random, Time(200'000), Time(1'500'000)), detail);
}

}  // namespace cairn::kv::sim
