// Whole numbers as JSON encoders write them, which may be with a fraction and an exponent.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

namespace cairn::http::etcd::wire {

struct WholeNumber {
  bool negative = false;
  std::uint64_t magnitude = 0;
  bool has_exponent = false;
};

/// Reads "12", "12.0" or "1.2e+1" exactly. Returns nothing unless it is whole and below 2^64.
[[nodiscard]] std::optional<WholeNumber> read_whole_number(std::string_view text);

/// Lua's cjson writes 14 significant digits. Returns the lowest and the highest number that it may
/// write as this one.
[[nodiscard]] std::pair<std::uint64_t, std::uint64_t> all_that_round_to(std::uint64_t number);
/// Returns the lowest number that cjson writes exactly, and that stands for none below `floor`.
[[nodiscard]] std::uint64_t first_rounded_from(std::uint64_t floor);

}  // namespace cairn::http::etcd::wire
