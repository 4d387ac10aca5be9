#include "kv/node/service/write/catch_up_pacer.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <limits>
#include <utility>

namespace cairn::kv {

void CatchUpPacer::tick() {
  const Micros now = runtime_.now();
  const double seconds =
      std::chrono::duration<double>(now - std::exchange(ticked_at_, now)).count();
  std::map<raft::GroupId, std::uint64_t> limits;
  for (const LogRetention::Straggler& straggler : log_.stragglers()) {
    if (!straggler.write_limit) continue;
    const std::uint64_t limit = *straggler.write_limit;
    std::uint64_t& lowest = limits.try_emplace(straggler.group, limit).first->second;
    lowest = std::min(lowest, limit);
  }
  std::erase_if(allowances_, [&limits](const auto& one) { return !limits.contains(one.first); });
  for (const auto& [group, limit] : limits) {
    std::shared_ptr<WriteAllowance>& allowance = allowances_[group];
    if (!allowance) allowance = pacer_.make_allowance(group, "a member has to catch up");
    const auto bytes = static_cast<std::uint64_t>(static_cast<double>(limit) * seconds);
    pacer_.grant(*allowance, {bytes + 1, std::numeric_limits<std::uint64_t>::max()});
  }
}

}  // namespace cairn::kv
