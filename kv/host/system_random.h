// Random numbers from the operating system, for those who run on a real machine.
#pragma once

#include <sys/random.h>

#include <cstdint>

namespace cairn::kv {

[[nodiscard]] inline std::uint64_t system_random() {
  std::uint64_t value = 0;
  while (::getrandom(&value, sizeof value, 0) != sizeof value) {
    // Only a signal, early at boot, can make a request of 8 bytes fail.
  }
  return value;
}

}  // namespace cairn::kv
