// Runs one seed of the simulator and prints kvsim's last line, since kvsim itself needs Linux.
// usage: run_seed PROFILE SEED [TRACE-FILE]
#include <fstream>
#include <iostream>
#include <string>
#include <vector>

#include "kv/sim/report/text_trace.h"
#include "kv/sim/run.h"

int main(int argc, char** argv) {
  namespace sim = cairn::kv::sim;
  if (argc < 3) return 2;
  const sim::RunRequest request =
      sim::with_profile_drawn({.seed = std::stoull(argv[2]), .profile = argv[1]});
  std::ofstream file;
  sim::TextTrace trace([&file](const std::string& line) { file << line << '\n'; });
  std::vector<sim::Observer*> watchers;
  if (argc > 3) {
    file.open(argv[3], std::ios::binary);
    watchers.push_back(&trace);
  }
  std::cout << sim::run(request, watchers).last_line(request.seed) << '\n';
}
