// Restores a backup as the only member of a cluster, since kvctl itself needs Linux.
// usage: restore_backup BACKUP DATA-DIR PEER-ADDRESS
#include <iostream>

#include "cairn/kv/restore.h"

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  const auto restored = cairn::kv::restore(
      {.backup = argv[1], .data_dir = argv[2], .node_id = 1, .cluster = {{1, argv[3]}}});
  if (!restored) std::cerr << restored.error().message() << '\n';
  return restored ? 0 : 1;
}
