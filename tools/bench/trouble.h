// How a run ends early.
#pragma once

#include <string>

namespace cairn::tools::bench {

enum Exit { kDone = 0, kFailed = 1, kUsage = 2, kUnreachable = 3 };

/// Why a step could not be finished.
struct Trouble {
  Exit status = kUnreachable;
  std::string text;
};

}  // namespace cairn::tools::bench
