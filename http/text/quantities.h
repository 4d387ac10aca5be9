// Durations and sizes as people write them: 7d, 1h30m, 1GB. Requests, flags, settings and the
// simulator's files are all read by these functions. They are pure, and inline so that a tool can
// use them without linking the server.
#pragma once

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string_view>

namespace cairn::http {

/// A duration that is not rounded yet: each caller decides what a part of a millisecond means.
struct ExactDuration {
  std::int64_t milliseconds = 0;
  std::int64_t picoseconds = 0;  // in addition, and less than a millisecond
};

namespace quantity_detail {

inline constexpr std::uint64_t kBillion = 1'000'000'000;

/// A decimal number with the letters behind it.
struct Term {
  std::uint64_t whole = 0;
  std::uint64_t billionths = 0;
  bool has_point = false;
  bool has_finer_digits = false;  // than billionths
  std::string_view unit;

  /// `name` is in lower case, and the unit may be in any.
  [[nodiscard]] bool has_unit(std::string_view name) const {
    return std::equal(unit.begin(), unit.end(), name.begin(), name.end(), [](char a, char b) {
      return (a >= 'A' && a <= 'Z' ? a - 'A' + 'a' : a) == b;
    });
  }
};

inline std::string_view take_until(std::string_view& text, std::size_t end) {
  const std::string_view taken = text.substr(0, end);
  text.remove_prefix(taken.size());
  return taken;
}

/// Takes a term from the front of the text. Spaces may stand between its number and its unit.
inline std::optional<Term> take_term(std::string_view& text) {
  constexpr std::string_view kDigits = "0123456789";
  const std::string_view whole = take_until(text, text.find_first_not_of(kDigits));
  Term term;
  term.has_point = text.starts_with('.');
  std::string_view fraction;
  if (term.has_point) {
    text.remove_prefix(1);
    fraction = take_until(text, text.find_first_not_of(kDigits));
  }
  if (whole.empty() && fraction.empty()) return std::nullopt;
  if (!whole.empty() &&
      std::from_chars(whole.data(), whole.data() + whole.size(), term.whole).ec != std::errc{})
    return std::nullopt;
  for (std::size_t i = 0; i < 9; ++i) {
    const int digit = i < fraction.size() ? fraction[i] - '0' : 0;
    term.billionths = term.billionths * 10 + static_cast<std::uint64_t>(digit);
  }
  term.has_finer_digits = fraction.find_first_not_of('0', 9) != std::string_view::npos;
  const bool spaced = !take_until(text, text.find_first_not_of(' ')).empty();
  term.unit = take_until(text, text.find_first_of("0123456789. "));
  if (spaced && term.unit.empty()) return std::nullopt;
  return term;
}

struct Unit {
  std::string_view name;
  std::uint64_t factor;
};

}  // namespace quantity_detail

/// Reads one or more decimal numbers, each with one of the units d, h, m, s, ms and us, largest
/// first. Letter case does not matter, and spaces may stand between the parts.
[[nodiscard]] inline std::optional<ExactDuration> read_duration(std::string_view text) {
  using namespace quantity_detail;
  // In milliseconds, with 0 for the one unit that is smaller.
  constexpr std::array<Unit, 6> kUnits{
      {{"d", 86'400'000}, {"h", 3'600'000}, {"m", 60'000}, {"s", 1000}, {"ms", 1}, {"us", 0}}};
  constexpr std::uint64_t kMillisecondsMax = 10 * kBillion * 86'400'000;
  std::uint64_t milliseconds = 0;
  std::uint64_t picoseconds = 0;
  std::size_t next_unit = 0;
  do {
    if (next_unit > 0) take_until(text, text.find_first_not_of(' '));
    const std::optional<Term> term = take_term(text);
    if (!term) return std::nullopt;
    while (next_unit < kUnits.size() && !term->has_unit(kUnits[next_unit].name)) ++next_unit;
    if (next_unit == kUnits.size()) return std::nullopt;
    const std::uint64_t factor = kUnits[next_unit++].factor;
    if (factor == 0) {
      milliseconds += term->whole / 1000;
      picoseconds += term->whole % 1000 * 1'000'000 + (term->billionths + 999) / 1000;
    } else {
      if (term->whole >= kMillisecondsMax / factor) return std::nullopt;
      milliseconds += term->whole * factor;
      picoseconds += term->billionths * factor;
    }
    if (term->has_finer_digits) ++picoseconds;  // so that it does not pass for a round number
  } while (!text.empty());
  milliseconds += picoseconds / kBillion;
  if (milliseconds > kMillisecondsMax) return std::nullopt;
  return ExactDuration{static_cast<std::int64_t>(milliseconds),
                       static_cast<std::int64_t>(picoseconds % kBillion)};
}

/// Reads a number of bytes: alone, with B, with kB, MB, GB or TB for powers of 1000, or with KiB,
/// MiB, GiB or TiB (also Ki, Mi, Gi, Ti) for powers of 1024. Decimals must come to whole bytes.
/// "1G" is refused, because programs differ on what it means.
[[nodiscard]] inline std::optional<std::uint64_t> read_size(std::string_view text) {
  using namespace quantity_detail;
  constexpr std::uint64_t kKi = 1024, kMi = kKi * kKi, kGi = kMi * kKi, kTi = kGi * kKi;
  constexpr std::array<Unit, 14> kUnits{{{"", 1},
                                         {"b", 1},
                                         {"kb", 1000},
                                         {"mb", 1'000'000},
                                         {"gb", kBillion},
                                         {"tb", 1000 * kBillion},
                                         {"kib", kKi},
                                         {"mib", kMi},
                                         {"gib", kGi},
                                         {"tib", kTi},
                                         {"ki", kKi},
                                         {"mi", kMi},
                                         {"gi", kGi},
                                         {"ti", kTi}}};
  const std::optional<Term> term = take_term(text);
  if (!term || !text.empty() || term->has_finer_digits) return std::nullopt;
  for (const auto& [name, factor] : kUnits) {
    if (!term->has_unit(name)) continue;
    // "1.000" is a thousand in many countries.
    if (factor == 1 && term->has_point) return std::nullopt;
    // The factor is split so that no product leaves 64 bits.
    const std::uint64_t low = term->billionths * (factor % kBillion);
    if (low % kBillion != 0) return std::nullopt;
    const std::uint64_t part = term->billionths * (factor / kBillion) + low / kBillion;
    if (term->whole > (std::numeric_limits<std::uint64_t>::max() - part) / factor)
      return std::nullopt;
    return term->whole * factor + part;
  }
  return std::nullopt;
}

}  // namespace cairn::http
