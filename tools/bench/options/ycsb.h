// -P and -p: a workload that is given by the properties of YCSB's CoreWorkload.
#pragma once

#include <optional>
#include <string>

#include "tools/bench/options/options.h"
#include "tools/bench/options/repeated_flags.h"

namespace cairn::tools::bench {

/// Sets Options::own_mix, and those settings that no flag has given. It warns of each property
/// that it cannot honour, and fails if that would change the mix of operations. Without -P and -p
/// it does nothing.
[[nodiscard]] std::optional<std::string> read_ycsb_workload(const RepeatedFlags& flags,
                                                            Settings& settings, Options& options);

}  // namespace cairn::tools::bench
