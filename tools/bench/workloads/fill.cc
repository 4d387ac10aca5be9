#include "tools/bench/workloads/fill.h"

#include <bit>

namespace cairn::tools::bench {

// Each step is a bijection of the numbers below a power of two. Repeating all of them until the
// result is below `count` makes one of the smaller range.
std::uint64_t shuffled(std::uint64_t place, std::uint64_t count, std::uint64_t seed) {
  const std::uint64_t mask = std::bit_ceil(count) - 1;
  const int shift = std::popcount(mask) / 2 + 1;
  do {
    Random keys(seed);
    for (int round = 0; round < 4; ++round) {
      place = (place * (keys.next() | 1)) & mask;
      place = (place + keys.next()) & mask;
      place ^= place >> shift;
    }
  } while (place >= count);
  return place;
}

Fill::Fill(const Work& work, std::uint64_t index, std::uint64_t count, std::uint64_t writes,
           std::uint64_t readers)
    : work_(work),
      places_(Distribution::kUniform, work.keys, index, count),
      unsent_(writes),
      unacknowledged_(writes),
      idle_readers_(readers) {}

void Fill::make_put(Operation& operation, std::uint64_t place) const {
  operation.kind = Kind::kPut;
  operation.action = Operation::Action::kPut;
  operation.place = place;
  operation.key = shuffled(place, work_.keys, work_.seed);
  operation.fresh_value = true;
}

bool Fill::choose(Operation& operation, Random& random, Clock::time_point now) {
  if (!pauses_.empty() && pauses_.front().until <= now) {
    const std::optional<std::uint64_t> place = pauses_.front().place;
    pauses_.pop_front();
    if (place) {
      make_put(operation, *place);
      return true;
    }
    ++idle_readers_;
  }
  if (const auto written = idle_readers_ > 0 ? places_.any_inserted(random) : std::nullopt) {
    --idle_readers_;
    operation.key = shuffled(*written, work_.keys, work_.seed);
    return true;
  }
  if (unsent_ == 0 || (!pauses_.empty() && idle_writers_ == 0)) return false;
  if (idle_writers_ > 0) --idle_writers_;
  --unsent_;
  make_put(operation, places_.to_insert());
  return true;
}

void Fill::ended(const Operation& operation, bool succeeded, Clock::time_point now) {
  constexpr std::chrono::milliseconds kPause{50};
  const bool is_get = operation.kind == Kind::kGet;
  if (!succeeded) {
    pauses_.push_back({now + kPause, is_get ? std::nullopt : std::optional(operation.place)});
  } else if (is_get) {
    ++idle_readers_;
  } else {
    places_.insert_ended(operation.place);
    --unacknowledged_;
    ++idle_writers_;
  }
}

}  // namespace cairn::tools::bench
