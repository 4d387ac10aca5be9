// The types of the parameters that take keys, values and names. Programs pass strings to them and
// do not name them.
//
// The standard string types take the number 0 as a null pointer, so `put("n", 0)` would compile and
// crash. These take everything else that the standard types take, and refuse a number. They also
// take a span, a vector or a std::array of bytes: `put("photo", std::vector<std::byte>(...))`.
#pragma once

#include <concepts>
#include <cstddef>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace cairn::kv {
namespace detail {

template <class T>
concept NumberOrNull =
    std::integral<std::remove_cvref_t<T>> || std::same_as<std::remove_cvref_t<T>, std::nullptr_t>;

template <class T>
concept Byte = std::same_as<T, std::byte> || std::same_as<T, unsigned char> ||
    std::same_as<T, signed char> || std::same_as<T, char>;

/// Contiguous bytes that are no string. A built-in array does not count, because it is unclear
/// whether its last byte ends a text or belongs to the value.
template <class T>
concept ByteSequence = !std::convertible_to<const T&, std::string_view> &&
                       !std::convertible_to<const T&, std::string> && requires(const T& bytes) {
  requires Byte<std::remove_cvref_t<decltype(*bytes.data())>>;
  { bytes.size() } -> std::convertible_to<std::size_t>;
};

template <class String>
class CheckedString : public String {
 public:
  using String::String;
  CheckedString() = default;
  template <std::convertible_to<String> Text>
  requires(!NumberOrNull<Text>) CheckedString(Text&& text)  // NOLINT: converts
      : String(converted(std::forward<Text>(text))) {}
  template <ByteSequence Bytes>
  CheckedString(const Bytes& bytes)  // NOLINT: converts
      : String(std::string_view(reinterpret_cast<const char*>(bytes.data()), bytes.size())) {}
  template <NumberOrNull Number>
  CheckedString(Number /*number*/) {  // NOLINT: converts
    static_assert(!NumberOrNull<Number>,
                  "a string is expected here: write \"0\" or std::to_string(number)");
  }

 private:
  /// Converts implicitly, because a direct conversion is ambiguous for a type such as OrderedKey.
  static String converted(String text) { return text; }
};

}  // namespace detail

/// A std::string_view that can also be made from bytes, but not from a number or from `nullptr`.
using StringViewArg = detail::CheckedString<std::string_view>;
/// A std::string that can also be made from bytes, but not from a number or from `nullptr`.
using StringArg = detail::CheckedString<std::string>;

}  // namespace cairn::kv
