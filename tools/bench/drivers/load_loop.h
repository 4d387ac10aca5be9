// One thread's share of the connections of a run.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "tools/bench/drivers/lane.h"

namespace cairn::tools::bench {

class LoadLoop {
 public:
  virtual ~LoadLoop() = default;
  /// Connects all that can be connected; an error if none can.
  [[nodiscard]] virtual std::string open() = 0;
  /// Works until the lane is spent and every answer is in; an error if no server is left.
  [[nodiscard]] virtual std::string run(Lane& lane) = 0;
};

/// Makes the loop for so many connections, of which the first has this number among all.
using LoopMaker =
    std::function<std::unique_ptr<LoadLoop>(std::size_t first, std::size_t connections)>;

}  // namespace cairn::tools::bench
