// A clock that tests set.
#pragma once

#include "kv/node/replica/time/revision_clock.h"
#include "net/clock.h"

namespace cairn::kv {

class ManualClock final : public net::Clock {
 public:
  std::chrono::microseconds monotonic() const override { return since; }
  std::uint64_t wall_ms() const override { return wall; }
  void call_after(std::chrono::microseconds, wal::Task) override {}

  std::chrono::microseconds since{0};
  std::uint64_t wall = kRevisionEpochMs + 1'000'000'000;
};

}  // namespace cairn::kv
