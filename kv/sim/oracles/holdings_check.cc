#include "kv/sim/oracles/holdings_check.h"

#include <cstddef>
#include <cstdint>
#include <map>

#include "kv/engine/core/holding_records.h"

namespace cairn::kv::sim {

std::string check_holdings(const Engine& engine, raft::GroupId group) {
  const HoldingsReport report = engine.holdings(group, true);
  if (engine.level(group) < kHoldingsLevel || report.counting) return {};
  std::map<std::uint64_t, HoldingAmounts> counted;
  for (const Space space :
       {Space::kIdempotency, Space::kSession, Space::kLease, Space::kLock, Space::kLockWaiter}) {
    const auto records = engine.records(group, static_cast<std::uint8_t>(space), {});
    if (!records) return {};
    if (space == Space::kSession && records->size() != report.total[kHeldSessions])
      return "it counts " + std::to_string(report.total[kHeldSessions]) + " sessions, and has " +
             std::to_string(records->size());
    for (const auto& [key, value] : *records) {
      const Holding one = holding_of_record(space, key, value).value_or(Holding());
      for (std::size_t kind = 0; kind < one.amounts.size(); ++kind)
        counted[one.principal][kind] += one.amounts[kind];
    }
  }
  std::map<std::uint64_t, HoldingAmounts> shown = report.by_principal;
  for (const auto& [principal, amounts] : counted) shown.try_emplace(principal);
  for (const auto& [principal, amounts] : shown)
    if (encode_holding_account(amounts) != encode_holding_account(counted[principal]))
      return "the account of principal " + std::to_string(principal) +
             " is not that of its records";
  return {};
}

}  // namespace cairn::kv::sim
