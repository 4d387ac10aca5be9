// The checks that are made while the load runs.
#pragma once

#include <thread>
#include <vector>

#include "tests/stress/nodes.h"

namespace cairn::stress {

/// While it lives, it checks each node twice a second, and notes the paths and the causes of delay
/// that the node's metrics show.
class Monitors {
 public:
  Monitors(const Site& site, const RunShape& run, const LifeShape& life, const Nodes& nodes);
  ~Monitors();
  Monitors(const Monitors&) = delete;
  Monitors& operator=(const Monitors&) = delete;

 private:
  std::vector<std::jthread> threads_;
};

}  // namespace cairn::stress
