// Text of JSON, written straight into the answer: escaping, UTF-8 and numbers.
// docs/dependencies.md says why no library does it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::http {

/// Strict UTF-8: no overlong forms, surrogates, or code points past U+10FFFF.
[[nodiscard]] bool is_utf8(std::string_view bytes) noexcept;
/// The length in bytes of the UTF-8 character that the text begins with; 0: none.
[[nodiscard]] std::size_t utf8_length(std::string_view text);

/// Returns how many bytes at the front are ASCII that needs no escape in a JSON string.
[[nodiscard]] std::size_t plain_prefix_size(std::string_view text) noexcept;
/// Returns a name that a client sent as it may stand in an error: short and printable.
[[nodiscard]] std::string printable(std::string_view name);

/// Appends `text` quoted. It should be UTF-8; a byte that is not becomes U+FFFD.
void append_json_string(std::string& out, std::string_view text);
/// Appends `"name":"text"`, or `"name_base64":"…"` when the bytes are not UTF-8.
void append_json_bytes(std::string& out, std::string_view name, std::string_view bytes);

void append_number(std::string& out, std::uint64_t n);
/// Appends null for 0.
void append_number_or_null(std::string& out, std::uint64_t n);
void append_signed(std::string& out, std::int64_t n);
/// The number in quotes: how 64-bit numbers other than revisions are written.
void append_number_string(std::string& out, std::uint64_t n);

/// `each(out, element)` appends one element.
template <class Range, class Each>
void append_array(std::string& out, const Range& range, Each each) {
  out += '[';
  bool first = true;
  for (const auto& element : range) {
    if (!first) out += ',';
    first = false;
    each(out, element);
  }
  out += ']';
}

}  // namespace cairn::http
