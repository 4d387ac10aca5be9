// Checks the requests that list leases and locks, and merges what the partitions answer to them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/lease.h"

namespace cairn::kv {

[[nodiscard]] std::optional<Error> check_list_request(const LeaseListRequest& asked);
[[nodiscard]] std::optional<Error> check_list_request(const LockListRequest& asked);

/// Returns the cursor from which a list continues after this id.
[[nodiscard]] std::string lease_cursor_after(LeaseId id);

[[nodiscard]] LeaseList merge_lists(std::vector<LeaseList> parts, std::uint32_t limit);
[[nodiscard]] LockList merge_lists(std::vector<LockList> parts, std::uint32_t limit);

}  // namespace cairn::kv
