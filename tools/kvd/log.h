// kvd's log lines: for people, or an object a line for programs.
#pragma once

#include <chrono>
#include <string>

#include "cairn/kv/options.h"

namespace cairn::tools {

enum class LogFormat { kText, kJson };

/// "2026-12-21T03:12:07.482Z warning node 1: …" or {"time","level","node","event","message"}, with
/// its line end. `node` and `event` are left out of the object where the line has none.
[[nodiscard]] std::string format_line(const kv::LogLine& line, LogFormat format,
                                      std::chrono::system_clock::time_point now);

}  // namespace cairn::tools
