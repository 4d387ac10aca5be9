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

bool Fill::choose(Operation& operation, Random& random) {
  if (const auto written = idle_readers_ > 0 ? places_.any_inserted(random) : std::nullopt) {
    --idle_readers_;
    operation.key = shuffled(*written, work_.keys, work_.seed);
    return true;
  }
  if (!failed_places_.empty()) {
    operation.place = failed_places_.front();
    failed_places_.pop_front();
  } else if (unsent_ > 0) {
    --unsent_;
    operation.place = places_.to_insert();
  } else {
    return false;
  }
  operation.kind = Kind::kPut;
  operation.action = Operation::Action::kPut;
  operation.key = shuffled(operation.place, work_.keys, work_.seed);
  operation.fresh_value = true;
  return true;
}

void Fill::ended(const Operation& operation, bool succeeded) {
  if (operation.kind == Kind::kGet) {
    ++idle_readers_;
  } else if (succeeded) {
    places_.insert_ended(operation.place);
    --unacknowledged_;
  } else {
    failed_places_.push_back(operation.place);
  }
}

}  // namespace cairn::tools::bench
