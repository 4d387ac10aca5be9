// Says which periodic steps are due at a tick, and how long the node may sleep.
#pragma once

#include <cstdint>

#include "kv/node/hosting/runtime/ticker.h"
#include "kv/node/service/services.h"
#include "kv/node/service/shutdown.h"

namespace cairn::kv {

class TickSchedule final : private Ticker::Sleeper {
 public:
  TickSchedule(Services& parts, Shutdown& shutdown);

 private:
  /// Periodic work that fell due during a sleep is done at the first tick after it.
  void tick() override;
  std::uint64_t idle_ticks() override;

  Services& parts_;
  Shutdown& shutdown_;
  Micros deadlines_rest_until_{0};  // after a pause of a node without peers
  std::uint64_t last_tick_ = 0;
};

}  // namespace cairn::kv
