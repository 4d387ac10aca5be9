#include "http/wire/target.h"

#include <algorithm>

#include "http/text/encodings.h"
#include "http/text/json_text.h"

namespace cairn::http {
namespace {

constexpr std::size_t kParametersMax = 32;

std::optional<std::string> decode_parameter(std::string_view text) {
  if (text.find('+') == std::string_view::npos) return percent_decode(text);
  std::string blanks(text);
  std::replace(blanks.begin(), blanks.end(), '+', ' ');
  return percent_decode(blanks);
}

}  // namespace

std::optional<Query> parse_query(std::string_view text) {
  Query query;
  while (!text.empty()) {
    const std::string_view part(text.begin(), std::find(text.begin(), text.end(), '&'));
    text.remove_prefix(std::min(part.size() + 1, text.size()));
    if (part.empty()) continue;
    const std::size_t equals = std::min(part.find('='), part.size());
    auto name = decode_parameter(part.substr(0, equals));
    auto value = decode_parameter(part.substr(std::min(equals + 1, part.size())));
    if (!name || !value || name->empty() || query.size() == kParametersMax) return std::nullopt;
    for (const auto& [known, ignored] : query) {
      if (known == *name) return std::nullopt;
    }
    query.emplace_back(std::move(*name), std::move(*value));
  }
  return query;
}

Target split_target(std::string_view target) noexcept {
  const std::size_t mark = target.find('?');
  if (mark == std::string_view::npos) return {target, {}};
  return {target.substr(0, mark), target.substr(mark + 1)};
}

bool has_only_target_bytes(std::string_view text) noexcept {
  const auto is_allowed = [](unsigned char c) { return c > 0x20 && c != 0x7F && c != '#'; };
  return std::ranges::all_of(text, is_allowed) && is_utf8(text);
}

}  // namespace cairn::http
