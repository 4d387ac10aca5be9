// Writes and reads any struct that has a FieldList in the tagged form (README.md).
#pragma once

#include <algorithm>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/secret.h"
#include "kv/command/requests/codec.h"
#include "kv/command/requests/fields.h"
#include "kv/command/util/bytes.h"

namespace cairn::kv::wire_form {

/// A tag is `number << 3 | skippable << 2 | type`. The tag 0 ends a struct.
enum Type : std::uint8_t { kNumber, kText, kStruct, kList };
inline constexpr unsigned kTypeMask = 3, kSkippable = 4, kNumberShift = 3;
inline constexpr std::size_t kVarintBytesMax = 10;

template <class T>
concept Duration = std::derived_from<T, std::chrono::duration<typename T::rep, typename T::period>>;
template <class T>
concept Number = std::integral<T> || std::is_enum_v<T> || Duration<T> || std::same_as<T, Timeout> ||
    std::same_as<T, ListLimit>;
template <class T>
concept Text = std::derived_from<T, std::string> || std::same_as<T, Secret>;
template <class T>
concept List = std::same_as<T, std::vector<typename T::value_type>>;
template <class T>
concept Optional =
    std::same_as<T, std::optional<typename T::value_type>> || std::same_as<T, TimingPtr>;

template <class T>
inline constexpr Type kTypeOf = Number<T> ? kNumber
                                : Text<T> ? kText
                                : List<T> ? kList
                                          : kStruct;

/// Converts a Number (integer, bool, enum, duration or Timeout) to the integer sent on the wire.
template <Number T>
constexpr auto integer_of(const T& value) {
  if constexpr (std::same_as<T, Timeout>)
    return value.over() ? std::int64_t{-1} : std::int64_t{std::chrono::milliseconds(value).count()};
  else if constexpr (std::same_as<T, ListLimit>)
    return std::uint32_t{value};
  else if constexpr (Duration<T>)
    return std::int64_t{value.count()};
  else if constexpr (std::is_enum_v<T> || std::same_as<T, bool>)
    return static_cast<std::uint8_t>(value);
  else
    return value;
}

inline std::string_view text_of(const std::string& text) {
  return text;
}
inline std::string_view text_of(const Secret& secret) {
  return secret.reveal();
}

class Writer {
 public:
  explicit Writer(bool is_reply) : is_reply_(is_reply), out_(kFirstRoom, '\0') {}

  template <class T>
  void operator()(unsigned number, const T& field) {
    (*this)(number, {}, field);
  }
  template <class T>
  void operator()(unsigned number, std::string_view /*name*/, const T& field, FieldStyle how = {}) {
    const bool skippable = is_reply_ ? !how.has(style::kCritical) : how.has(style::kHint);
    tagged(number << kNumberShift | (skippable ? kSkippable : 0), field);
  }
  template <class T>
  void json(std::string_view /*name*/, const T& /*value*/, FieldStyle /*how*/ = {}) {}

  template <class T>
  void write(const T& value) {
    if constexpr (Number<T>) {
      integer(integer_of(value));
    } else if constexpr (Text<T>) {
      text(text_of(value));
    } else if constexpr (List<T>) {
      varint(std::uint64_t{static_cast<std::uint32_t>(value.size())} << 2 |
             kTypeOf<typename T::value_type>);
      for (const auto& element : value) write(element);
    } else {
      FieldList<T>::list(*this, value);
      varint(0);
    }
  }

  [[nodiscard]] std::string finish() {
    out_.resize(size_);
    return std::move(out_);
  }

 private:
  static constexpr std::size_t kFirstRoom = 240;

  template <class T>
  static bool is_set(const T& field) {
    if constexpr (Number<T>)
      return integer_of(field) != 0;
    else
      return !field.empty();
  }

  template <class T>
  void tagged(unsigned tag, const T& field) {
    if constexpr (Optional<T>) {
      if (!field) return;
      varint(tag | kTypeOf<std::remove_cvref_t<decltype(*field)>>);
      write(*field);
    } else if constexpr (kTypeOf<T> == kStruct) {
      const std::size_t before = size_;
      varint(tag | kStruct);
      const std::size_t inside = size_;
      write(field);
      if (size_ == inside + 1) size_ = before;
    } else if (is_set(field)) {
      varint(tag | kTypeOf<T>);
      write(field);
    }
  }

  template <std::integral T>
  void integer(T n) {
    const auto bits = static_cast<std::make_unsigned_t<T>>(n);
    if constexpr (std::is_signed_v<T>) {
      varint(n < 0 ? ~(std::uint64_t{bits} << 1) : std::uint64_t{bits} << 1);
    } else {
      varint(bits);
    }
  }
  void varint(std::uint64_t n) {
    char* const begin = room(kVarintBytesMax);
    char* at = begin;
    for (; n > 0x7F; n >>= 7) *at++ = static_cast<char>(n | 0x80);
    *at++ = static_cast<char>(n);
    size_ += static_cast<std::size_t>(at - begin);
  }
  void text(std::string_view bytes) {
    integer(static_cast<std::uint32_t>(bytes.size()));
    size_ += bytes.copy(room(bytes.size()), bytes.size());
  }
  char* room(std::size_t bytes) {
    if (out_.size() - size_ < bytes) [[unlikely]]
      out_.resize(size_ + bytes + std::max(size_ / 2, kFirstRoom));
    return out_.data() + size_;
  }

  const bool is_reply_;
  std::string out_;
  std::size_t size_ = 0;
};

/// Decodes untrusted bytes. After the first error, every value read is zero or empty.
class Reader {
 public:
  /// The elements of all lists together may take `memory` bytes.
  Reader(std::string_view bytes, std::size_t memory) : in_(bytes), memory_(memory) {}

  template <class T>
  void operator()(unsigned number, T& field) {
    while (tag_ != 0 && tag_ >> kNumberShift < number) skip_field();
    if (tag_ >> kNumberShift != number) return clear(field);
    const std::uint64_t tag = tag_;
    read_as(tag & kTypeMask, field);
    next_tag(tag);
  }
  template <class T>
  void operator()(unsigned number, std::string_view /*name*/, T& field, FieldStyle /*how*/ = {}) {
    (*this)(number, field);
  }
  template <class T>
  void json(std::string_view /*name*/, const T& /*value*/, FieldStyle /*how*/ = {}) {}

  template <class T>
  void read(T& value) {
    if constexpr (Number<T>) {
      read_number(value);
    } else if constexpr (Text<T>) {
      // Construct a new string, which is cheaper than assigning to a string that has to grow.
      if (const std::string_view bytes = in_.take(integer<std::uint32_t>()); !bytes.empty())
        value = T(bytes);
    } else if constexpr (Optional<T>) {
      read_present(value);
    } else if constexpr (List<T>) {
      read_list(value);
    } else {
      if (++depth_ > kDepthMax) return fail();
      next_tag(0);
      FieldList<T>::list(*this, value);
      while (tag_ != 0) skip_field();
      --depth_;
    }
  }

  /// Fails decoding, and records the unknown kind, field or enumerator that a newer build wrote.
  void unknown(const char* what, std::uint64_t number) {
    if (in_.ok()) unknown_ = std::string(what) + ' ' + std::to_string(number);
    fail();
  }
  void fail() { (void)in_.take(std::numeric_limits<std::size_t>::max()); }
  [[nodiscard]] bool done() const { return in_.done(); }
  /// Returns what was unknown, such as "field 9", or nothing.
  [[nodiscard]] const std::string& unknown() const { return unknown_; }

 private:
  static constexpr unsigned kDepthMax = 32;

  template <class T>
  void read_as(std::uint64_t type, T& field) {
    if constexpr (Optional<T>)
      type == kTypeOf<std::remove_cvref_t<decltype(*field)>> ? read(field) : fail();
    else
      type == kTypeOf<T> ? read(field) : fail();
  }
  template <class T>
  void read_present(std::optional<T>& value) {
    read(value.emplace());
  }
  template <class T>
  void read_present(std::shared_ptr<const T>& value) {
    const auto made = std::make_shared<T>();
    read(*made);
    value = made;
  }
  /// Zeroes a field that was not sent, whatever default its struct gives it.
  template <class T>
  void clear(T& field) {
    if constexpr (std::same_as<T, ListLimit>) {
      field = 0;
    } else if constexpr (Number<T>) {
      field = T{};
    } else if constexpr (!Optional<T> && kTypeOf<T> == kStruct) {
      const std::uint64_t next = std::exchange(tag_, 0);
      FieldList<T>::list(*this, field);
      tag_ = next;
    }
  }

  template <class T>
  void read_number(T& value) {
    const auto n = integer<decltype(integer_of(value))>();
    if constexpr (std::same_as<T, Timeout>) {
      value = n == 0 ? Timeout() : Timeout(std::chrono::milliseconds(n));  // 0 stands for none
    } else if constexpr (std::same_as<T, Ttl>) {
      value = RemainingTtl(n);  // 0 stands for none
    } else if constexpr (std::is_enum_v<T>) {
      if (n > integer_of(kLastEnumerator<T>)) return unknown("enumerator", n);
      value = static_cast<T>(n);
    } else {
      if constexpr (std::same_as<T, bool>)
        if (n > 1) fail();
      value = static_cast<T>(n);
    }
  }

  /// Charges the list against `memory_`. The input's size is no bound, since an empty element takes
  /// one byte there and may need hundreds in memory.
  template <class T>
  void read_list(std::vector<T>& values) {
    std::uint64_t count = varint();
    if ((count & kTypeMask) != kTypeOf<T>) return fail();
    count = in_.count(count >> 2, 1);
    if (count > memory_ / sizeof(T)) return fail();
    memory_ -= count * sizeof(T);
    values.reserve(count);
    for (; count > 0 && in_.ok(); --count) read(values.emplace_back());
  }

  template <std::integral T>
  T integer() {
    if constexpr (std::is_signed_v<T>) {
      static_assert(sizeof(T) == sizeof(std::int64_t));
      const std::uint64_t n = varint();
      return static_cast<T>((n & 1) != 0 ? ~(n >> 1) : n >> 1);
    } else {
      const std::uint64_t n = varint();
      if (n > std::numeric_limits<T>::max()) fail();
      return static_cast<T>(n);
    }
  }
  std::uint64_t varint() {
    const auto first = in_.le<std::uint8_t>();
    return first < 0x80 ? first : long_varint(first & 0x7FU);
  }
  std::uint64_t long_varint(std::uint64_t n) {
    for (unsigned shift = 7; shift < 64; shift += 7) {
      const std::uint64_t byte = in_.le<std::uint8_t>();
      if (byte == 0 || (shift == 63 && byte > 1)) break;
      n |= (byte & 0x7F) << shift;
      if (byte < 0x80) return n;
    }
    fail();
    return 0;
  }

  /// Reads the next tag. Fails unless field numbers rise, which rules out duplicate fields.
  void next_tag(std::uint64_t previous) {
    tag_ = varint();
    if (tag_ != 0 && tag_ >> kNumberShift <= previous >> kNumberShift) {
      fail();
      tag_ = 0;
    }
  }
  void skip_field() {
    const std::uint64_t tag = tag_;
    if ((tag & kSkippable) == 0) unknown("field", tag >> kNumberShift);
    skip(tag & kTypeMask);
    next_tag(tag);
  }
  void skip(std::uint64_t type) {
    if (++depth_ > kDepthMax) return fail();
    const std::uint64_t head = varint();
    if (type == kText) (void)in_.take(head);
    for (std::uint64_t left = type == kList ? head >> 2 : 0; left > 0 && in_.ok(); --left)
      skip(head & kTypeMask);
    for (std::uint64_t tag = type == kStruct ? head : 0; tag != 0; tag = varint())
      skip(tag & kTypeMask);
    --depth_;
  }

  ByteReader in_;
  std::size_t memory_;
  std::uint64_t tag_ = 0;  // of the next field
  unsigned depth_ = 0;
  std::string unknown_;
};

}  // namespace cairn::kv::wire_form
