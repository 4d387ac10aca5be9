// The client's sources of time and randomness. Tests replace them to run a Client in virtual time.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "cairn/kv/client.h"
#include "net/clock.h"
#include "wal/executor.h"

namespace cairn::kv::client {

struct Environment {
  /// Returns a clock that outlives the client and runs its timers on `home`, the client's thread.
  /// If this is empty, the system's clock is used.
  std::function<net::Clock&(wal::Executor& home)> clock;
  /// Returns random bits. Any thread may call it.
  std::function<std::uint64_t()> random;
};

/// Does what Client::connect() does, with `environment` instead of the system's clock and
/// randomness.
[[nodiscard]] Result<Client> connect(std::vector<std::string> endpoints,
                                     const ClientOptions& options, Environment environment);

}  // namespace cairn::kv::client
