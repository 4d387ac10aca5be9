// What people see on stderr while a run goes on.
#pragma once

#include <string>

#include "tools/bench/drivers/driver.h"

namespace cairn::tools::bench {

/// Returns "run 3 s: 61234 ops, 20411 a second, 0 errors, p99 4.10 ms, 7s left". The rate and the
/// p99 are of the time from `then`, when the lanes were at `before`, to `now`.
[[nodiscard]] std::string progress_line(const std::string& label, const Work& work,
                                        const Phase& phase, const Advance& before,
                                        const Advance& advance, Clock::time_point then,
                                        Clock::time_point now);

/// Says such a line at each call. `work` and `phase` must outlive the result.
[[nodiscard]] Progress progress_of(const std::string& label, const Work& work, const Phase& phase);

}  // namespace cairn::tools::bench
