#include "kv/sim/oracles/value_files_check.h"
#include "kv/storage/database.h"

#include <string>

namespace cairn::kv::sim {

std::uint64_t check_value_files(World& world) {
  std::uint64_t files = 0;
  for (const NodeId id : world.running()) {
    const Engine* const engine = world.node(id).engine();
    if (engine == nullptr) continue;
    for (const std::string& name : engine->database().value_files().names())
      (void)engine->check_value_file(name);
    const ValueFileMetrics found = engine->metrics().value_files;
    files += found.files;
    if (found.miscounts != 0)
      world.fail("VALUE FILES: node " + std::to_string(id) + " had counted the live bytes of " +
                 std::to_string(found.miscounts) + " files wrongly");
  }
  return files;
}

}  // namespace cairn::kv::sim
