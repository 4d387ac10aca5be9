// The type of a thread's set of blocked signals.
#pragma once

#include <csignal>

namespace cairn::port {

#ifdef _WIN32
struct SignalMask {};  // Windows has no signals to block.
#else
using SignalMask = sigset_t;
#endif

}  // namespace cairn::port
