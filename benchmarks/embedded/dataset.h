// The keys and values of the benchmark. They are the same in every run.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::embedded {

struct Record {
  std::string key;
  std::string value;
};

/// Keys have the order of their numbers, which have at most ten digits.
[[nodiscard]] std::string key_of(std::size_t id);

struct Dataset {
  Dataset(std::size_t count, std::size_t value_bytes);

  std::vector<Record> records;  // in key order
  std::vector<const Record*> in_order, shuffled;
  std::uint64_t checksum = 0;  // the sum of checksum_of() over all values
};

/// Reads a byte of each cache line, so that no store gains by handing out a value unread.
[[nodiscard]] inline std::uint64_t checksum_of(std::string_view value) {
  std::uint64_t sum = value.size();
  for (std::size_t i = 0; i < value.size(); i += 64) sum += static_cast<unsigned char>(value[i]);
  return sum;
}

}  // namespace cairn::embedded
