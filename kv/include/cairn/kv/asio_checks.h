// Catches Asio macros of a program that are incompatible with the library. The linker merges the
// program's Asio with ours, so macros that change its classes would crash both. Programs do not
// include this header themselves.
#pragma once

// As in build_checks.h, the library defines only the function of its own build, and the linker's
// error names what the program needs.
#if defined(BOOST_ASIO_DISABLE_THREADS)
#define CAIRN_MATCHING_ASIO runs_threads_so_compile_without_BOOST_ASIO_DISABLE_THREADS
#elif defined(BOOST_ASIO_ENABLE_HANDLER_TRACKING)
#define CAIRN_MATCHING_ASIO needs_a_cairn_that_is_built_with_BOOST_ASIO_ENABLE_HANDLER_TRACKING
#elif defined(BOOST_ASIO_DISABLE_EPOLL) && defined(__linux__)
#define CAIRN_MATCHING_ASIO needs_a_cairn_that_is_built_with_BOOST_ASIO_DISABLE_EPOLL
#endif

#ifdef CAIRN_MATCHING_ASIO
namespace cairn::kv::detail {

bool CAIRN_MATCHING_ASIO() noexcept;
// A program that has such a macro, but no Asio in the same binary, may turn the check off.
#ifndef CAIRN_NO_ASIO_CHECK
[[maybe_unused]] static const bool kAsioMatches = CAIRN_MATCHING_ASIO();
#endif

}  // namespace cairn::kv::detail
#endif
