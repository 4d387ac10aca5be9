// Injects faults that make wall clocks jump.
#include "kv/sim/faults/nemesis.h"

namespace cairn::kv::sim {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::uint64_t kMinuteMs = 60'000;
constexpr std::uint64_t kYearMs = kMinuteMs * 60 * 24 * 365;

/// Returns an offset of ten minutes to a year, either way. Half of the offsets exceed a day.
std::int64_t far_off_ms(raft::Random& random) {
  const std::uint64_t most = chance(random, 500) ? kYearMs : kYearMs / 365;
  const auto ms = static_cast<std::int64_t>(random.between(10 * kMinuteMs, most));
  return chance(random, 600) ? ms : -ms;
}

}  // namespace

void Nemesis::set_wall_clocks(std::int64_t ms) {
  for (NodeId id = 1; id <= world_.nodes(); ++id) world_.set_wall_offset(id, ms);
}

bool Nemesis::jump_wall_clock(NodeId node, raft::Random& random) {
  const bool is_judged = plan_.workloads.contains(WorkloadKind::kClocks);
  if (is_judged && world_.now() < clocks_rest_until_) return false;
  auto ms = static_cast<std::int64_t>(random.between(0, 40'000'000)) - 20'000'000;
  if (chance(random, 500)) ms /= 1'000;
  // Large jumps need feature level 6. Below it, retention windows follow revisions and
  // thus the wall clock, and the simulator's windows are only a month long.
  if (is_judged || (plan_.levels != Levels::kOlder && chance(random, 500))) ms = far_off_ms(random);
  if (is_judged && chance(random, 250)) ms = 0;
  const std::string how = "to " + std::to_string(ms) + " ms off";

  if (plan_.wrong_clocks == WrongClocks::kBriefly) {
    const Time length = span(random, milliseconds{100}, seconds{6});
    clocks_rest_until_ = world_.now() + length + seconds{3};
    set_wall_clocks(ms);
    undo_later(Fault::kWallJump, 0, length, how, [this] { set_wall_clocks(0); });
  } else if (plan_.wrong_clocks == WrongClocks::kMinority) {
    node = random.between(1, (plan_.nodes - 1) / 2);
    world_.set_wall_offset(node, ms);
    told(Fault::kWallJump, node, how);
  } else if (chance(random, is_judged ? 600 : 150)) {
    // Leave the clocks alone for a while, since the nodes adopt only a clock jump that persists.
    clocks_rest_until_ = world_.now() + span(random, seconds{1}, seconds{20});
    set_wall_clocks(ms);
    told(Fault::kWallJump, 0, how);
  } else {
    world_.set_wall_offset(node, ms);
    told(Fault::kWallJump, node, how);
  }
  return true;
}

}  // namespace cairn::kv::sim
