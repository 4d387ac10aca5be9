// How a program under test ends when an invariant of the store is broken.
#pragma once

#include <cstdio>
#include <cstdlib>

#include "kv/command/types/invariant.h"

namespace cairn::tools {

[[noreturn]] inline void abort_for_invariant(const char* sentence) {
  std::fprintf(stderr, "error: an invariant is broken: %s\n", sentence);
  std::abort();
}

/// Turns the checks on if KVD_INVARIANT_FILE names a file. A violation is appended to that file,
/// since a test that kills nodes may not notice that one has ended by itself. The name does not
/// begin with CAIRN_, because it is no setting, and earlier releases would warn of it.
inline void check_invariants_if_asked() {
  static const char* const path = std::getenv("KVD_INVARIANT_FILE");
  if (path == nullptr || *path == '\0') return;
  kv::invariant_handler = +[](const char* sentence) {
    if (std::FILE* const file = std::fopen(path, "a")) {
      std::fprintf(file, "%s\n", sentence);
      std::fclose(file);
    }
    abort_for_invariant(sentence);
  };
}

}  // namespace cairn::tools
