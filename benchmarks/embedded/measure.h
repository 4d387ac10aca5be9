// The measurements. The stores take turns within each round, so a ratio compares neighbours in
// time.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "benchmarks/embedded/contender.h"
#include "benchmarks/embedded/session.h"

namespace cairn::embedded {

struct Entrant {
  std::string name;
  ContenderPtr (*open)(const std::string& directory, Sync sync) = nullptr;
  Connect (*connect)(const std::string& directory, Sync sync) = nullptr;  // for transactions
};

using Names = std::set<std::string>;

inline constexpr std::size_t kBatchItems = 1000;

struct Plan {
  std::vector<Entrant> stores;  // The ratios refer to the first.
  Names sections{"footprint", "mixes", "batches", "gets", "scans", "sizes", "puts"};
  Names rows{};  // the ids of those to measure; all if it is empty
  std::size_t keys = 200'000;
  std::size_t value_bytes = 250;
  std::size_t rounds = 3;
  std::chrono::milliseconds slice{600};  // of one store in one round, at least
  std::chrono::seconds idle{15};         // without a write, before directories are measured
};

struct Measurement {
  double value = 0;   // in the unit of its row
  double cpu_us = 0;  // of the whole process, for each item
};

enum class Unit : std::uint8_t { kItemsPerSecond, kBytes, kNumber };

struct Row {
  std::string id, title;
  Unit unit = Unit::kItemsPerSecond;
  std::vector<std::vector<Measurement>> stores{};  // by store, then by round
};

[[nodiscard]] inline std::string threads_text(unsigned threads) {
  return std::to_string(threads) + (threads == 1 ? " thread" : " threads");
}

[[nodiscard]] std::vector<Row> measure(const Plan& plan);

}  // namespace cairn::embedded
