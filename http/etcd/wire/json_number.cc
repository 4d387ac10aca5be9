#include "http/etcd/wire/json_number.h"

#include <algorithm>
#include <charconv>
#include <string>

namespace cairn::http::etcd::wire {
namespace {

template <class Unsigned>
bool read_all_digits(std::string_view text, Unsigned& value) {
  const char* const end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data(), end, value);
  return parsed.ec == std::errc() && parsed.ptr == end;
}

std::optional<int> read_exponent(std::string_view text) {
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.remove_prefix(1);
  std::uint8_t magnitude = 0;
  if (!read_all_digits(text, magnitude)) return std::nullopt;
  return negative ? -int{magnitude} : int{magnitude};
}

/// Returns the value of a number's 14th digit, or 1 if it has fewer.
std::uint64_t rounding_step(std::uint64_t number) {
  constexpr std::uint64_t kLowestOf15Digits = 100'000'000'000'000;
  std::uint64_t step = 1;
  for (; number >= kLowestOf15Digits; number /= 10) step *= 10;
  return step;
}

}  // namespace

std::optional<WholeNumber> read_whole_number(std::string_view text) {
  constexpr std::size_t kLengthMax = 64;
  WholeNumber number{.negative = text.starts_with('-')};
  if (number.negative) text.remove_prefix(1);
  if (text.size() > kLengthMax) return std::nullopt;
  if (read_all_digits(text, number.magnitude)) return number;

  int exponent = 0;
  if (const std::size_t at = text.find_first_of("eE"); at != std::string_view::npos) {
    const auto read = read_exponent(text.substr(at + 1));
    if (!read) return std::nullopt;
    exponent = *read;
    number.has_exponent = true;
    text = text.substr(0, at);
  }
  std::string digits(text);
  if (const std::size_t point = text.find('.'); point != std::string_view::npos) {
    if (point == 0 || point + 1 == text.size()) return std::nullopt;
    digits.erase(point, 1);
    exponent -= static_cast<int>(digits.size() - point);
  }
  if (digits.empty()) return std::nullopt;
  for (; exponent < 0 && digits != "0"; ++exponent) {
    if (digits.back() != '0') return std::nullopt;
    digits.pop_back();
  }
  digits.append(static_cast<std::size_t>(std::max(exponent, 0)), '0');
  if (!read_all_digits(digits, number.magnitude)) return std::nullopt;
  return number;
}

std::pair<std::uint64_t, std::uint64_t> all_that_round_to(std::uint64_t number) {
  if (number == 0 || number % rounding_step(number) != 0) return {number, number};
  // At a power of ten the numbers below have a digit less.
  return {number - rounding_step(number - 1) / 2, number + rounding_step(number) / 2};
}

std::uint64_t first_rounded_from(std::uint64_t floor) {
  std::uint64_t number = floor - floor % rounding_step(floor);
  while (all_that_round_to(number).first < floor) number += rounding_step(number);
  return number;
}

}  // namespace cairn::http::etcd::wire
