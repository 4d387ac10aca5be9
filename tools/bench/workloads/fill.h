// --fill: every key is written once, in random order, while readers get those that are written.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "tools/bench/workloads/keys.h"
#include "tools/bench/workloads/work.h"

namespace cairn::tools::bench {

/// Returns the number at this place of a permutation of 0 .. count - 1, which the seed chooses.
[[nodiscard]] std::uint64_t shuffled(std::uint64_t place, std::uint64_t count, std::uint64_t seed);

/// One lane's share of a fill. A reader's place is never given to a write, so gets go on while all
/// writes hang. A client whose operation fails pauses, and then repeats a write.
class Fill {
 public:
  /// The `index`-th of `count` lanes, which has `writes` keys to write and `readers` readers.
  Fill(const Work& work, std::uint64_t index, std::uint64_t count, std::uint64_t writes,
       std::uint64_t readers);

  /// Makes `operation` the next get or put. Returns false if none may begin now.
  [[nodiscard]] bool choose(Operation& operation, Random& random, Clock::time_point now);
  void ended(const Operation& operation, bool succeeded, Clock::time_point now);
  [[nodiscard]] bool is_complete() const { return unacknowledged_ == 0; }

 private:
  struct Pause {
    Clock::time_point until;
    std::optional<std::uint64_t> place;  // of the write to repeat; none for a reader
  };

  void make_put(Operation& operation, std::uint64_t place) const;

  const Work& work_;
  KeyChooser places_;
  std::deque<Pause> pauses_;
  // While clients pause, a new write may only follow an acknowledged one. Otherwise their
  // connections would go on with other keys.
  std::uint64_t idle_writers_ = 0;
  std::uint64_t unsent_;
  std::uint64_t unacknowledged_;
  std::uint64_t idle_readers_;
};

}  // namespace cairn::tools::bench
