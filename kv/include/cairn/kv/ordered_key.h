// Keys made of strings and integers, whose byte order is the order of their parts.
//
//   store.put(OrderedKey("order/").add(customer).add(day), "tea");
//   auto it = snapshot.iterator({.prefix = OrderedKey("order/").add(customer)});
//   auto [name, day] = read_ordered_key<std::string, std::int64_t>(it.key(), "order/").value();
//
// A key is a prefix of exactly those keys that begin with its parts. No part has a brace in its
// bytes, so only the prefix can hold a {tag}. Programs store these bytes, so they never change:
//
//   string    its bytes and '!'; a byte up to '"' is '"' and two hexadecimal digits, and a byte
//             from 'z' to '}' is 'z' and two such digits
//   integer   'n' if it is negative, else 'p'; then its 64 bits as 16 hexadecimal digits
#pragma once

#include <charconv>
#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <system_error>
#include <tuple>
#include <utility>

#include "cairn/kv/error.h"
#include "cairn/kv/string_arg.h"

namespace cairn::kv {
namespace detail {

/// An integer type of up to 64 bits, other than bool and the character types.
template <class T>
concept KeyNumber = std::integral<T> && sizeof(T) <= 8 && !std::same_as<T, bool> &&
                    !std::same_as<T, char> && !std::same_as<T, wchar_t> &&
                    !std::same_as<T, char8_t> && !std::same_as<T, char16_t> &&
                    !std::same_as<T, char32_t>;

/// Returns the escape character that precedes the byte's hex digits, or 0 if it needs no escape.
constexpr char key_escape_of(unsigned char byte) {
  if (byte <= '"') return '"';
  return byte >= 'z' && byte <= '}' ? 'z' : '\0';
}

inline bool take_key_digits(std::string_view& rest, std::size_t digits, std::uint64_t& number) {
  if (rest.size() < digits) return false;
  const auto [end, error] = std::from_chars(rest.data(), rest.data() + digits, number, 16);
  const bool whole = error == std::errc() && end == rest.data() + digits;
  rest.remove_prefix(digits);
  return whole;
}

inline bool take_key_part(std::string_view& rest, std::string& text) {
  while (!rest.empty()) {
    const char first = rest.front();
    rest.remove_prefix(1);
    if (first == '!') return true;
    std::uint64_t byte = static_cast<unsigned char>(first);
    if (key_escape_of(static_cast<unsigned char>(byte)) != 0 &&
        !(take_key_digits(rest, 2, byte) &&
          key_escape_of(static_cast<unsigned char>(byte)) == first))
      return false;
    text += static_cast<char>(byte);
  }
  return false;
}

template <KeyNumber Number>
bool take_key_part(std::string_view& rest, Number& number) {
  const bool negative = rest.starts_with('n');
  if (!negative && !rest.starts_with('p')) return false;
  rest.remove_prefix(1);
  std::uint64_t bits = 0;
  if (!take_key_digits(rest, 16, bits)) return false;
  number = static_cast<Number>(bits);
  const auto below_zero = static_cast<std::int64_t>(bits);
  return negative ? below_zero < 0 && std::in_range<Number>(below_zero)
                  : std::in_range<Number>(bits);
}

}  // namespace detail

class OrderedKey {
 public:
  /// Starts a key with `prefix`, which is not escaped.
  explicit OrderedKey(StringViewArg prefix = {}) : bytes_(prefix) {}

  /// Adds a string of any bytes.
  OrderedKey& add(StringViewArg text) {
    for (const char c : text) {
      const auto byte = static_cast<unsigned char>(c);
      const char escape = detail::key_escape_of(byte);
      bytes_ += escape != 0 ? escape : c;
      if (escape != 0) add_digits(byte, 2);
    }
    bytes_ += '!';
    return *this;
  }

  /// Adds an integer. The bytes depend on its value only, and not on its type.
  template <detail::KeyNumber Number>
  OrderedKey& add(Number number) {
    bytes_ += std::cmp_less(number, 0) ? 'n' : 'p';
    add_digits(static_cast<std::uint64_t>(number), 16);
    return *this;
  }

  [[nodiscard]] const std::string& str() const { return bytes_; }
  operator std::string() const { return bytes_; }       // NOLINT: converts
  operator std::string_view() const { return bytes_; }  // NOLINT: converts

 private:
  void add_digits(std::uint64_t number, int digits) {
    for (int shift = 4 * (digits - 1); shift >= 0; shift -= 4)
      bytes_ += "0123456789abcdef"[(number >> shift) & 15];
  }

  std::string bytes_;
};

/// Returns the parts of a key, each a std::string or an integer. It fails with kBadRequest unless
/// the key consists of the prefix and exactly such parts, and each number fits its type.
template <class... Parts>
[[nodiscard]] Result<std::tuple<Parts...>> read_ordered_key(StringViewArg key,
                                                            StringViewArg prefix = {}) {
  std::tuple<Parts...> parts;
  const auto take_all = [&key](Parts&... each) {
    return (detail::take_key_part(key, each) && ...);
  };
  if (key.starts_with(prefix)) {
    key.remove_prefix(prefix.size());
    if (std::apply(take_all, parts) && key.empty()) return parts;
  }
  return Error(Errc::kBadRequest, "the key does not consist of this prefix and these parts");
}

}  // namespace cairn::kv
