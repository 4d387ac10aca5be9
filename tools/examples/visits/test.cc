// Tests the service of docs/growing.md in the simulator.
#include <cairn/kv/sim/cluster.h>

#include <iostream>

#include "visits.h"

using namespace std::chrono_literals;

bool limits_visits_across_a_crash(std::uint64_t seed) {
  cairn::sim::Cluster cluster(seed);
  if (!cluster.start()) return false;
  int admitted = 0;
  for (int i = 0; i < 4; ++i) admitted += visits::admit(cluster.node(1), "ann").value();

  cluster.cut_power(1);
  cluster.run_for(30s);  // virtual time, so this does not wait
  for (int i = 0; i < 4; ++i) admitted += visits::admit(cluster.node(2), "ann").value();

  cluster.run_for(35s);  // Ann's minute is over.
  return admitted == 5 && visits::admit(cluster.node(3), "ann").value() &&
         cluster.failures().empty();
}

int main() {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    if (limits_visits_across_a_crash(seed)) continue;
    std::cerr << "failed with seed " << seed << '\n';
    return 1;
  }
}
