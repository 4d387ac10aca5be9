#include "kv/sim/operators/ghosts.h"

#include "kv/offline/recover/recover.h"

namespace cairn::kv::sim {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr const char* kKey = "after the recovery";
/// The abandoned members (ghosts) must learn of the survivor within this time. A node probes peers
/// that have not connected 0.1 s after its start, and again every 2 s; links may be slow.
constexpr Time kHeardWithin = seconds{5};
constexpr Time kHauntsFor = seconds{5};
constexpr Time kReadyWithin = seconds{60};

}  // namespace

void Ghosts::haunt() {
  if (!survivor_goes_on()) return;
  ghosts_return();
  for (const NodeId ghost : ghosts_)
    if (world_.failures().empty()) bring_back(ghost);
}

bool Ghosts::survivor_goes_on() {
  const std::vector<NodeId> nodes = world_.running();
  survivor_ = nodes[chance_.next() % nodes.size()];
  for (const NodeId id : nodes) {
    world_.crash(id, CrashKind::kPower);
    if (id != survivor_) ghosts_.insert(id);
  }
  const auto done = recover(world_.disk(survivor_), {world_.options_of(survivor_).data_dir}, true);
  if (!done) {
    world_.fail("GHOST: the survivor could not be recovered: " + done.error().message());
    return false;
  }
  // Sometimes start the abandoned members first. They may elect a leader until the survivor runs.
  if (chance(chance_, 300)) {
    for (const NodeId ghost : ghosts_) (void)world_.start(ghost);
    world_.run_for(seconds{2});
  }
  // The survivor may be running already, if the nemesis had scheduled a restart before it stopped.
  const bool started = world_.running(survivor_) || world_.start(survivor_).has_value();
  const auto serves = [this] { return world_.node(survivor_).not_ready_reasons().empty(); };
  if (started && world_.run_until(serves, kReadyWithin) && put(survivor_, "survivor")) return true;
  world_.fail("GHOST: the survivor does not serve alone: " + reasons());
  return false;
}

void Ghosts::ghosts_return() {
  const bool survivor_was_first = world_.running().size() == 1;
  for (const NodeId ghost : ghosts_) {
    world_.run_for(milliseconds{static_cast<std::int64_t>(chance_.between(0, 1'500))});
    if (!world_.running(ghost)) (void)world_.start(ghost);
  }
  // Abandoned members that start after the survivor must never serve, even briefly.
  if (world_.run_until([&] { return survivor_was_first && haunted() != 0; }, kHeardWithin))
    return world_.fail("GHOST: node " + std::to_string(haunted()) + " serves before it has asked");
  if (world_.run_until([this] { return haunted() != 0; }, kHauntsFor)) {
    const NodeId ghost = haunted();
    world_.fail("GHOST: node " + std::to_string(ghost) + " leads and serves, though node " +
                std::to_string(survivor_) + " goes on without it: " + reasons());
    return;
  }
  for (const NodeId ghost : ghosts_)
    if (put(ghost, "ghost"))
      return world_.fail("GHOST: node " + std::to_string(ghost) + " took a write");
}

/// Returns an abandoned member that still leads a group and serves, or 0.
NodeId Ghosts::haunted() {
  for (const NodeId ghost : ghosts_) {
    if (!world_.running(ghost)) continue;
    for (const Node::GroupStatus& group : world_.node(ghost).groups())
      if (group.serves) return ghost;
  }
  return 0;
}

/// Adds an abandoned member to the new cluster with one command, as an operator would.
void Ghosts::bring_back(NodeId ghost) {
  MemberChange change;
  change.add.push_back({ghost, world_.options_of(ghost).peer, false});
  const Time deadline = world_.now() + kReadyWithin;
  bool taken = false;
  while (!taken && world_.now() < deadline) {
    const auto call =
        world_.call<MemberPlan>(survivor_, [&change](Node& node, Callback<MemberPlan> done) {
          node.change_members(change, std::move(done));
        });
    world_.run_until([&] { return call->done(); }, seconds{10});
    taken = call->ok() || (call->done() && call->answer->error().code == Errc::kMemberExists);
    if (!taken) world_.run_for(milliseconds{200});
  }
  const auto ready = [&] {
    return world_.running(ghost) && world_.node(ghost).not_ready_reasons().empty() &&
           !world_.node(survivor_).cluster().change_under_way;
  };
  while (!ready() && world_.now() < deadline) world_.run_for(milliseconds{100});
  if (!taken || !ready())
    return world_.fail("GHOST: node " + std::to_string(ghost) + " did not come back: " + reasons());
  ReadOptions read;
  const auto seen = world_.get(ghost, kKey, read);
  world_.run_until([&] { return seen->done(); }, seconds{10});
  if (!seen->ok() || !(**seen->answer).item || (**seen->answer).item->value != "survivor")
    world_.fail("GHOST: node " + std::to_string(ghost) + " has not the state of the new cluster");
}

bool Ghosts::put(NodeId at, const std::string& value) {
  WriteOptions options;
  options.timeout = milliseconds{2'000};
  const auto call = world_.put(at, kKey, value, options);
  world_.run_until([&] { return call->done(); }, seconds{10});
  return call->ok();
}

std::string Ghosts::reasons() {
  std::string all;
  for (const NodeId id : world_.running())
    for (const std::string& reason : world_.node(id).not_ready_reasons())
      all += "node " + std::to_string(id) + ": " + reason + "; ";
  return all;
}

}  // namespace cairn::kv::sim
