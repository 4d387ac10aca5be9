// What a seed decides: the shape of a run's data, and the options and the end of each life.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <random>
#include <string>

#include "cairn/kv/options.h"

namespace cairn::stress {

using std::chrono::milliseconds;

inline constexpr std::uint64_t kKiB = 1024, kMiB = 1024 * kKiB;
inline constexpr std::uint32_t kPartitionsMax = 5;

class Dice {
 public:
  explicit Dice(std::uint64_t seed) : engine_(seed) {}

  std::uint64_t next() { return engine_(); }
  std::uint64_t below(std::uint64_t bound) { return next() % bound; }
  std::uint64_t between(std::uint64_t low, std::uint64_t high) {
    return low + below(high - low + 1);
  }
  /// Like between(), but each order of magnitude is as likely as any other. `low` is at least 1.
  std::uint64_t of_any_size(std::uint64_t low, std::uint64_t high);
  /// Returns bytes that cannot be compressed.
  std::string noise(std::size_t bytes);
  bool one_in(std::uint64_t count) { return below(count) == 0; }
  template <class T>
  T among(std::initializer_list<T> choices) {
    return choices.begin()[below(choices.size())];
  }

 private:
  std::mt19937_64 engine_;
};

/// A run is a number of lives on the same directories.
struct RunShape {
  std::uint64_t seed = 0;
  std::size_t nodes = 1;
  std::size_t writers = 1;
  std::size_t keys = 0;  // of each writer
  std::size_t key_bytes_max = 0, value_bytes_max = 0;
  std::uint32_t partitions = 1, feature_level = 0;
  milliseconds length{0}, life_max{0};
  bool has_default_limits = false;

  [[nodiscard]] bool is_large() const { return seed % 2 == 1; }
  [[nodiscard]] bool has_lone_writer() const { return seed % 16 == 6 && nodes == 1; }
};

/// What happens to one of three members at the beginning of a life.
enum class Outage {
  kNone,
  kShortAbsence,
  kLongAbsence,
  kCutLink,
  kSlowReturn,
  kNoSpace,
  kIoError,
  kDeletedLog,
  kFlippedBits
};

/// A life begins when a process opens the directories, and ends with that process.
struct LifeShape {
  std::uint64_t seed = 0;
  kv::Options options;
  milliseconds length{0};
  std::uint64_t writes_max = 0;  // of each writer
  bool is_killed = false;
  std::size_t batch_max = 1;
  std::uint64_t deletes_percent = 0;
  std::uint64_t reads_one_in = 1;  // of the writes, which are followed by reads
  std::uint64_t delay_one_in = 0;  // 0: nothing is delayed
  std::uint64_t delay_us_max = 1;
  std::uint64_t work_percent = 0;  // of its last pause, for which a thread then works undisturbed
  std::string slow_thread;         // the end of the name of the thread that also pauses for seconds
  milliseconds hold_max{0};        // how long a thread is held, or gives way; 0: never
  Outage outage = Outage::kNone;
  bool shares_keys = false;
  bool has_slow_client = false;
  bool damages_a_dead_value = false;
  bool ages_the_manifest = false;
  bool outlasts_a_scrub = false;  // under steady overwrites
};

/// If `nodes` is 0, the seed decides that too.
[[nodiscard]] RunShape draw_run(std::uint64_t seed, std::size_t nodes);
[[nodiscard]] LifeShape draw_life(const RunShape& run, Dice& dice);
/// Gives some lives an outage, damage, a slow client or an aged manifest. Such a life is closed,
/// and not killed.
void draw_hardships(const RunShape& run, bool is_first, LifeShape& life);
[[nodiscard]] std::string describe(const RunShape& run);
[[nodiscard]] std::string describe(const LifeShape& life);

}  // namespace cairn::stress
