#include "kv/sim/oracles/value_files_check.h"
#include "kv/engine/storage/database.h"

#include <chrono>
#include <string>

namespace cairn::kv::sim {

std::uint64_t check_value_files(World& world) {
  std::uint64_t files = 0;
  for (const NodeId id : world.running()) {
    const Engine* const engine = world.node(id).engine();
    if (engine == nullptr) continue;
    for (const std::string& name : engine->database().value_files().names())
      (void)engine->database().check_value_file(name);
    const ValueFileMetrics found = engine->metrics().value_files;
    files += found.files;
    if (found.miscounts != 0)
      world.fail("VALUE FILES: node " + std::to_string(id) + " had counted the live bytes of " +
                 std::to_string(found.miscounts) + " files wrongly");
  }
  return files;
}

void expect_value_files_collected(World& world) {
  for (const NodeId id : world.running()) {
    ValueFileMetrics found;
    const auto is_collected = [&] {
      if (!world.running(id) || world.node(id).engine() == nullptr) return true;
      found = world.node(id).engine()->database().value_files().metrics();
      return found.bytes <= 2 * found.live_bytes || !world.node(id).not_ready_reasons().empty();
    };
    if (is_collected() || world.run_until(is_collected, std::chrono::seconds{30})) continue;
    world.fail("SPACE: node " + std::to_string(id) + " keeps " + std::to_string(found.bytes) +
               " bytes of value files for " + std::to_string(found.live_bytes) + " live ones");
  }
}

}  // namespace cairn::kv::sim
