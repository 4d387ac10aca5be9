#include "http/text/times.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "http/text/json_text.h"
#include "http/text/quantities.h"

namespace cairn::http {
namespace {

namespace chrono = std::chrono;

/// Takes the parts of a time from the front of a text. A mismatch is remembered.
class TimeScanner {
 public:
  explicit TimeScanner(std::string_view text) : text_(text) {}

  /// Takes one of these characters, if it comes next.
  bool takes(std::string_view choices) {
    if (text_.empty() || choices.find(text_.front()) == std::string_view::npos) return false;
    text_.remove_prefix(1);
    return true;
  }
  bool takes_word(std::string_view word) {
    if (!text_.starts_with(word)) return false;
    text_.remove_prefix(word.size());
    return true;
  }
  void needs(std::string_view choices) { fine_ = takes(choices) && fine_; }

  /// Takes a field of a date or a time, which has exactly `width` digits.
  int field(std::size_t width, int max) {
    const std::string_view run = digits(width);
    fine_ = fine_ && run.size() == width && value_of(run) <= max;
    return fine_ ? static_cast<int>(value_of(run)) : 0;
  }
  /// Takes a decimal point and its digits, if there are any, as billionths.
  std::int64_t fraction() {
    if (!takes(".")) return 0;
    const std::string_view run = digits().substr(0, 9);
    std::int64_t value = value_of(run);
    for (std::size_t i = run.size(); i < 9; ++i) value *= 10;
    return value;
  }

  [[nodiscard]] bool fine() const { return fine_; }
  [[nodiscard]] std::string_view rest() const { return text_; }

 private:
  std::string_view digits(std::size_t count_max = SIZE_MAX) {
    const std::string_view run =
        text_.substr(0, std::min(count_max, text_.find_first_not_of("0123456789")));
    text_.remove_prefix(run.size());
    fine_ = fine_ && !run.empty();
    return run;
  }
  static std::int64_t value_of(std::string_view run) {
    std::int64_t value = 0;
    for (const char c : run) value = value * 10 + (c - '0');
    return value;
  }

  std::string_view text_;
  bool fine_ = true;
};

chrono::minutes take_offset(TimeScanner& in) {
  const bool has_blank = in.takes(" ");
  if (in.takes("Zz") || in.takes_word("UTC") || in.takes_word("utc") || in.takes_word("GMT"))
    return {};
  const bool west = in.takes("-");
  if (!west && !in.takes("+ ") && !has_blank) in.needs("+");
  chrono::minutes offset = chrono::hours(in.field(2, 23));
  if (in.takes(":") || !in.rest().empty()) offset += chrono::minutes(in.field(2, 59));
  return west ? -offset : offset;
}

void append_thousandths(std::string& out, std::int64_t thousandths) {
  const auto n = static_cast<std::uint64_t>(std::max<std::int64_t>(thousandths, 0));
  append_number(out, n / 1000);
  if (n % 1000 != 0) out += '.';
  for (std::uint64_t rest = n % 1000; rest != 0; rest = rest % 100 * 10)
    out += static_cast<char>('0' + rest / 100);
}

}  // namespace

std::optional<chrono::milliseconds> parse_duration(std::string_view text) {
  const bool is_bare_number = text.find_first_not_of("0123456789.") == std::string_view::npos &&
                              !text.starts_with('.') && !text.ends_with('.');
  const auto exact = is_bare_number ? read_duration(std::string(text) + "s") : read_duration(text);
  if (!exact) return std::nullopt;
  return chrono::milliseconds(exact->milliseconds + (exact->picoseconds > 0 ? 1 : 0));
}

std::optional<WallTime> parse_time(std::string_view text, WallTime now) {
  if (text.starts_with('-')) {
    const auto ago = parse_duration(text.substr(1));
    return ago ? std::optional(now - *ago) : std::nullopt;
  }
  TimeScanner in(text);
  const chrono::year year(in.field(4, 9999));
  const bool has_separators = in.takes("-");
  const auto separator = [&in, has_separators](std::string_view sign) {
    if (has_separators) in.needs(sign);
  };
  const int month = in.field(2, 12);
  separator("-");
  const chrono::year_month_day date = year / month / in.field(2, 31);
  in.needs("Tt ");
  chrono::milliseconds time = chrono::hours(in.field(2, 23));
  separator(":");
  time += chrono::minutes(in.field(2, 59));
  separator(":");
  time += chrono::seconds(in.field(2, 60));
  time += chrono::milliseconds(in.fraction() / 1'000'000);
  time -= take_offset(in);
  if (!in.fine() || !in.rest().empty() || !date.ok()) return std::nullopt;
  return chrono::sys_days(date) + time;
}

void append_seconds(std::string& out, chrono::milliseconds duration) {
  append_thousandths(out, duration.count());
}

void append_milliseconds(std::string& out, chrono::microseconds duration) {
  append_thousandths(out, duration.count());
}

}  // namespace cairn::http
