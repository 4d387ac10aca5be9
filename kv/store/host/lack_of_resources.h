// The error for a store or client that cannot get a thread, a file descriptor or memory.
#pragma once

#include <exception>
#include <string>

#include "cairn/kv/error.h"

namespace cairn::kv {

[[nodiscard]] inline Error lack_of_resources(const std::exception& thrown) {
  return Error(Errc::kIo, std::string("no thread, file descriptor or memory is left (") +
                              thrown.what() + "): raise the limits of this process");
}

}  // namespace cairn::kv
