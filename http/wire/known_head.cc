#include "http/wire/known_head.h"

#include <algorithm>
#include <charconv>

namespace cairn::http {
namespace {

constexpr std::size_t kBytesMax = 1024;    // ten thousand connections keep two of them each
constexpr std::size_t kLengthDigits = 18;  // see head_check.cc

bool is_ordinary(const CheckedHead& head, const Request& request) {
  // A target with a host of its own outweighs Host, which was not judged then.
  const bool is_path = head.target.data() == head.request_target.data();
  return is_path && head.keep_alive && !head.http_1_0 && !head.chunked && !head.expect_continue &&
         head.origin.empty() && request.fields.empty() && request.cookie.empty();
}

/// Reads the digits in front of `text` and takes them away. None: no number, or one that is written
/// in more than one way.
std::optional<std::uint64_t> take_length(std::string_view& text) {
  std::uint64_t n = 0;
  const auto [end, error] =
      std::from_chars(text.data(), text.data() + std::min(text.size(), kLengthDigits), n);
  const auto digits = static_cast<std::size_t>(end - text.data());
  if (error != std::errc() || (text.front() == '0' && digits > 1)) return std::nullopt;
  text.remove_prefix(digits);
  return n;
}

bool take(std::string_view& text, std::string_view expected) {
  if (!text.starts_with(expected)) return false;
  text.remove_prefix(expected.size());
  return true;
}

}  // namespace

void KnownHead::learn(std::string_view head, const CheckedHead& checked, const Request& request,
                      const ServerOptions& limits) {
  const std::string_view target = checked.request_target;
  const std::string_view digits = checked.length_digits;
  const auto target_at = static_cast<std::size_t>(target.data() - head.data());
  std::string_view rest = head.substr(target_at + target.size());
  // A longer number must not take the fields over their limit.
  const std::size_t bytes_max = std::min(kBytesMax, limits.head_bytes_max);
  if (rest.size() + kLengthDigits > bytes_max || !is_ordinary(checked, request)) return;
  begin_ = head.substr(0, target_at);
  method_ = request.method;
  token_ = request.token;
  end_.clear();
  if (!digits.empty()) {
    const auto digits_at = static_cast<std::size_t>(digits.data() - rest.data());
    end_ = rest.substr(digits_at + digits.size());
    rest = rest.substr(0, digits_at);
  }
  middle_ = rest;
}

std::optional<KnownHead::Repeat> KnownHead::repeated_by(std::string_view in,
                                                        const ServerOptions& limits) const {
  std::string_view left = in;
  if (begin_.empty() || !take(left, begin_)) return std::nullopt;
  const std::size_t space = left.substr(0, limits.target_bytes_max + 1).find(' ');
  if (space == std::string_view::npos) return std::nullopt;
  Repeat repeat;
  repeat.target = left.substr(0, space);
  left.remove_prefix(space);
  if (!is_path_target(repeat.target) || !take(left, middle_)) return std::nullopt;
  if (!end_.empty()) {
    const auto length = take_length(left);
    if (!length || *length > body_limit(repeat.target, limits) || !take(left, end_))
      return std::nullopt;
    repeat.content_length = *length;
  }
  repeat.size = in.size() - left.size();
  return repeat;
}

}  // namespace cairn::http
