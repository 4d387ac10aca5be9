#include "tools/lib/text/text_table.h"

#include <algorithm>
#include <array>

#include "http/text/encodings.h"

namespace cairn::tools {
namespace {

constexpr std::size_t kColumnWidthMax = 80;

// Characters, which is near enough to columns.
std::size_t width(std::string_view text) {
  return static_cast<std::size_t>(std::count_if(text.begin(), text.end(), [](char c) {
    return (static_cast<unsigned char>(c) & 0xc0) != 0x80;
  }));
}

struct CodePoints {
  char32_t first, last;
};
/// Unicode's categories Cf, Co and Z, and its default ignorable code points.
constexpr auto kHiddenInKeys = std::to_array<CodePoints>(
    {{0xa0, 0xa0},       {0xad, 0xad},       {0x34f, 0x34f},      {0x600, 0x605},
     {0x61c, 0x61c},     {0x6dd, 0x6dd},     {0x70f, 0x70f},      {0x890, 0x891},
     {0x8e2, 0x8e2},     {0x115f, 0x1160},   {0x1680, 0x1680},    {0x17b4, 0x17b5},
     {0x180b, 0x180f},   {0x2000, 0x200f},   {0x2028, 0x202f},    {0x205f, 0x206f},
     {0x3000, 0x3000},   {0x3164, 0x3164},   {0xe000, 0xf8ff},    {0xfe00, 0xfe0f},
     {0xfeff, 0xfeff},   {0xffa0, 0xffa0},   {0xfff0, 0xfffb},    {0x110bd, 0x110bd},
     {0x110cd, 0x110cd}, {0x13430, 0x1343f}, {0x1bca0, 0x1bca3},  {0x1d173, 0x1d17a},
     {0xe0000, 0xe0fff}, {0xf0000, 0xffffd}, {0x100000, 0x10fffd}});
/// The bidirectional controls, and the spaces without a width.
constexpr auto kHiddenInValues = std::to_array<CodePoints>({{0x61c, 0x61c},
                                                            {0x200b, 0x200b},
                                                            {0x200e, 0x200f},
                                                            {0x202a, 0x202e},
                                                            {0x2066, 0x2069},
                                                            {0xfeff, 0xfeff}});

bool is_hidden(std::string_view character, Hidden hidden) {
  if (character.size() < 2 || hidden == Hidden::kNone) return false;
  const char32_t code = http::first_code_point(character);
  const auto has_it = [code](CodePoints range) {
    return code >= range.first && code <= range.last;
  };
  return hidden == Hidden::kInKeys ? std::ranges::any_of(kHiddenInKeys, has_it)
                                   : std::ranges::any_of(kHiddenInValues, has_it);
}

}  // namespace

std::string printable(std::string_view bytes, Hidden hidden) {
  std::string out;
  while (!bytes.empty()) {
    const std::size_t length = utf8_length(bytes);
    const auto first = static_cast<unsigned char>(bytes.front());
    const bool control =
        first < 0x20 || first == 0x7f ||
        (first == 0xc2 && length == 2 && static_cast<unsigned char>(bytes[1]) < 0xa0);
    if (length == 0 || control || is_hidden(bytes.substr(0, length), hidden)) {
      for (std::size_t i = 0; i < std::max<std::size_t>(length, 1); ++i) {
        const auto byte = static_cast<unsigned char>(bytes[i]);
        if (byte == '\n') {
          out += "\\n";
        } else if (byte == '\t') {
          out += "\\t";
        } else {
          http::append_hex(out.append("\\x"), byte);
        }
      }
    } else if (first == '\\') {
      out += "\\\\";
    } else {
      out += bytes.substr(0, length);
    }
    bytes.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return out;
}

std::string TextTable::text() const {
  std::vector<std::size_t> widths;
  for (const auto& row : rows_) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i)
      if (width(row[i]) <= kColumnWidthMax) widths[i] = std::max(widths[i], width(row[i]));
  }
  std::string out;
  for (const auto& row : rows_) {
    for (std::size_t i = 0; i < row.size(); ++i) {
      out += row[i];
      if (i + 1 < row.size()) out.append(widths[i] - std::min(widths[i], width(row[i])) + 2, ' ');
    }
    out += '\n';
  }
  return out;
}

}  // namespace cairn::tools
