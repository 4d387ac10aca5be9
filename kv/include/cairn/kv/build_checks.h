// Catches compiler options of a program that are incompatible with the library. Programs do not
// include this header themselves.
#pragma once

#include <version>

#ifdef __cpp_exceptions
#define CAIRN_NEEDS_EXCEPTIONS
#else
#define CAIRN_NEEDS_EXCEPTIONS                                                             \
  [[deprecated(                                                                            \
      "without exceptions, transact skips the destructors in its function when it leaves " \
      "it after a conflict or an error: use txn, or compile with -fexceptions")]]
#endif

// These options change the layout of the standard types in our interface. The library defines only
// the function of its own build, so the linker's error names what the program needs.
#if defined(_LIBCPP_VERSION)
#define CAIRN_MATCHING_BUILD needs_a_cairn_that_is_built_with_libcxx
#elif defined(_MSVC_STL_VERSION) && _ITERATOR_DEBUG_LEVEL == 0
#define CAIRN_MATCHING_BUILD needs_a_cairn_that_is_built_with_ITERATOR_DEBUG_LEVEL_0
#elif defined(_MSVC_STL_VERSION) && _ITERATOR_DEBUG_LEVEL == 1
#define CAIRN_MATCHING_BUILD needs_a_cairn_that_is_built_with_ITERATOR_DEBUG_LEVEL_1
#elif defined(_MSVC_STL_VERSION)
#define CAIRN_MATCHING_BUILD needs_a_cairn_that_is_built_with_ITERATOR_DEBUG_LEVEL_2
#elif defined(_GLIBCXX_DEBUG)
#define CAIRN_MATCHING_BUILD needs_a_cairn_that_is_built_with_GLIBCXX_DEBUG
#elif !_GLIBCXX_USE_CXX11_ABI
#define CAIRN_MATCHING_BUILD needs_a_cairn_that_is_built_with_GLIBCXX_USE_CXX11_ABI_0
#else
#define CAIRN_MATCHING_BUILD needs_a_cairn_that_is_built_with_libstdcxx_and_without_GLIBCXX_DEBUG
#endif

namespace cairn::kv::detail {

bool CAIRN_MATCHING_BUILD() noexcept;
/// Forces the link check from every source file. The initialiser survives even if the linker drops
/// unused sections.
[[maybe_unused]] static const bool kBuildsMatch = CAIRN_MATCHING_BUILD();

}  // namespace cairn::kv::detail
