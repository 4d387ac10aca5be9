// The processor's instruction that loads a line of its cache ahead of its use.
#pragma once

#ifdef _MSC_VER
#include <xmmintrin.h>
#endif

namespace cairn::port {

inline void prefetch_line(const char* address) noexcept {
#ifdef _MSC_VER
  _mm_prefetch(address, _MM_HINT_T0);
#else
  __builtin_prefetch(address);
  // Without this, gcc considers a function that only prefetches to have no effect, and removes
  // its calls.
  asm volatile("");
#endif
}

}  // namespace cairn::port
