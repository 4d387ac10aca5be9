// What the shared libraries of this process offer.
#pragma once

#ifndef _WIN32
#include <dlfcn.h>
#endif

namespace cairn::port {

/// Returns the address of a function, or null. Windows cannot search all libraries for a name.
/// This is inline, so that only its callers need the dynamic loader.
[[nodiscard]] inline void* find_function([[maybe_unused]] const char* name) noexcept {
#ifdef _WIN32
  return nullptr;
#else
  return ::dlsym(RTLD_DEFAULT, name);
#endif
}

}  // namespace cairn::port
