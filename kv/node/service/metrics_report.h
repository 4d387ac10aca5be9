// The node's part of the metrics page. docs/reference/metrics.md lists every name, and a test
// compares the two.
#pragma once

#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"
#include "kv/node/service/services.h"

namespace cairn::kv {

[[nodiscard]] std::vector<Sample> report_metrics(const Services& parts);

}  // namespace cairn::kv
