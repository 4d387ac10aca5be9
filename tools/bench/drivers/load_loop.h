// One thread's share of the connections of a run.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tools/bench/drivers/lane.h"

namespace cairn::tools::bench {

class LoadLoop {
 public:
  virtual ~LoadLoop() = default;
  /// Connects all that can be connected; an error if none can.
  [[nodiscard]] virtual std::string open() = 0;
  /// Works until the lane is spent and every answer is in; an error if no server is left.
  [[nodiscard]] virtual std::string run(Lane& lane) = 0;
  /// Returns the most connections that were open at once in the last run.
  [[nodiscard]] virtual std::size_t connections() const = 0;
  /// Returns the last failure of each endpoint that has had one.
  [[nodiscard]] virtual DeadEndpoints failures() const = 0;
  /// Takes out the endpoints to which it has a connection.
  virtual void remove_connected(DeadEndpoints& endpoints) const = 0;
};

/// Makes the loop whose first connection has this number among all. `depths` says for each
/// connection how many operations it may have in flight.
using LoopMaker = std::function<std::unique_ptr<LoadLoop>(std::size_t first,
                                                          const std::vector<std::size_t>& depths)>;

}  // namespace cairn::tools::bench
