#include "tools/lib/text/units.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cinttypes>
#include <cmath>
#include <cstdio>

#include "http/text/quantities.h"

namespace cairn::tools {
namespace {

struct Unit {
  std::string_view name;
  std::uint64_t factor;
};

constexpr std::array<Unit, 5> kBytes{
    {{"TiB", 1ull << 40}, {"GiB", 1ull << 30}, {"MiB", 1ull << 20}, {"KiB", 1ull << 10}, {"B", 1}}};
constexpr std::array<Unit, 4> kDurations{{{"h", 3'600'000}, {"ms", 1}, {"m", 60'000}, {"s", 1000}}};

template <std::size_t N>
std::string format(std::uint64_t value, const std::array<Unit, N>& units) {
  const Unit* best = nullptr;
  for (const Unit& unit : units) {
    if (value % unit.factor == 0 && value != 0 && (!best || unit.factor > best->factor)) {
      best = &unit;
    }
  }
  return best ? std::to_string(value / best->factor) + std::string(best->name) : "0";
}

}  // namespace

std::string_view without_blanks(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r\n";
  const auto first = text.find_first_not_of(kBlanks);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(kBlanks) - first + 1);
}

std::optional<std::uint64_t> parse_number(std::string_view text) {
  std::uint64_t value = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return value;
}

std::optional<double> parse_decimal(std::string_view text) {
  double value = 0;
  const auto [end, error] =
      std::from_chars(text.data(), text.data() + text.size(), value, std::chars_format::fixed);
  if (error != std::errc() || end != text.data() + text.size() || text.empty()) return std::nullopt;
  if (!std::isfinite(value) || value < 0) return std::nullopt;
  return value;
}

std::optional<double> parse_scaled(std::string_view text, double thousand) {
  const std::size_t suffix =
      text.empty() ? text.npos : std::string_view("kKmMgG").find(text.back());
  if (suffix == text.npos) return parse_decimal(text);
  auto value = parse_decimal(text.substr(0, text.size() - 1));
  for (std::size_t power = 0; value && power <= suffix / 2; ++power) *value *= thousand;
  return value;
}

std::optional<std::uint64_t> parse_suffixed(std::string_view text, double thousand) {
  const auto scaled = parse_scaled(text, thousand);
  // Without a suffix a point is refused, since "1.000" is a thousand in many countries.
  if (!scaled || parse_decimal(text) || *scaled >= 1e18 ||
      std::abs(*scaled - std::round(*scaled)) >= 1e-3)
    return std::nullopt;
  return static_cast<std::uint64_t>(std::llround(*scaled));
}

std::optional<std::uint64_t> parse_bytes(std::string_view text) {
  return http::read_size(text);
}

std::optional<std::chrono::milliseconds> parse_duration(std::string_view text) {
  constexpr std::int64_t kMax = 1'000'000'000'000;  // some thirty years
  if (text == "0") return std::chrono::milliseconds(0);
  const auto exact = http::read_duration(text);
  if (!exact || exact->picoseconds != 0 || exact->milliseconds > kMax) return std::nullopt;
  return std::chrono::milliseconds(exact->milliseconds);
}

std::string format_id(std::uint64_t id) {
  std::array<char, 17> text{};
  std::snprintf(text.data(), text.size(), "%016" PRIx64, id);
  return text.data();
}

std::string format_bytes(std::uint64_t bytes) {
  return format(bytes, kBytes);
}

std::string format_duration(std::chrono::milliseconds duration) {
  return format(static_cast<std::uint64_t>(duration.count()), kDurations);
}

std::string format_rough_duration(std::chrono::milliseconds duration) {
  constexpr std::array<Unit, 4> kUnits{
      {{"d", 86'400'000}, {"h", 3'600'000}, {"m", 60'000}, {"s", 1000}}};
  const auto ms = static_cast<std::uint64_t>(std::max<std::int64_t>(duration.count(), 0));
  const auto part = [](std::uint64_t time, const Unit& unit) {
    return time < unit.factor ? "" : std::to_string(time / unit.factor) + std::string(unit.name);
  };
  for (std::size_t i = 0; i + 1 < kUnits.size(); ++i)
    if (ms >= kUnits[i].factor)
      return part(ms, kUnits[i]) + part(ms % kUnits[i].factor, kUnits[i + 1]);
  if (ms < 1000) return format(ms, kDurations);
  const std::uint64_t tenths = ms % 1000 / 100;
  return std::to_string(ms / 1000) + (tenths != 0 ? "." + std::to_string(tenths) : "") + "s";
}

std::optional<MemberAddress> parse_member(std::string_view text) {
  const auto equals = text.find('=');
  if (equals == std::string_view::npos) return std::nullopt;
  const auto id = parse_number(without_blanks(text.substr(0, equals)));
  const std::string_view peer = without_blanks(text.substr(equals + 1));
  if (!id || *id == 0 || *id > UINT32_MAX || peer.empty()) return std::nullopt;
  return MemberAddress{*id, std::string(peer)};
}

std::vector<std::string> split_list(std::string_view text) {
  std::vector<std::string> parts;
  while (!text.empty()) {
    const auto comma = text.find(',');
    const std::string_view part = without_blanks(text.substr(0, comma));
    if (!part.empty()) parts.emplace_back(part);
    text.remove_prefix(comma == std::string_view::npos ? text.size() : comma + 1);
  }
  return parts;
}

}  // namespace cairn::tools
