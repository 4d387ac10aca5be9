// A byte form for structs that belong to one feature level, and so never get another field. The
// fields follow in order: numbers in little-endian at their own width, a text or a list after a
// 32-bit count, and an optional value after a flag. A struct names its fields once:
//
//   void plain_fields(auto& f, OfType<Point> auto& x) { f(x.left, x.top); }
#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "kv/command/codec/command.h"
#include "kv/command/util/bytes.h"
#include "kv/command/util/range.h"

namespace cairn::kv {

template <class MaybeConst, class T>
concept OfType = std::same_as<std::remove_const_t<MaybeConst>, T>;

void plain_fields(auto& f, OfType<KeyRange> auto& x) {
  f(x.start, x.end);
}

/// Sets a field that has another form in the bytes. It does nothing while the struct is written,
/// since its fields are const then.
template <class Field>
void if_read(Field& field, const auto& value) {
  if constexpr (!std::is_const_v<Field>) field = value;
}

/// A string or vector whose length prefix is not 32 bits: `f(counted<std::uint16_t>(x.name))`.
template <class Count, class T>
struct CountedField {
  T& value;
};
template <class Count, class T>
CountedField<Count, T> counted(T& value) {
  return {value};
}

struct PlainWriter {
  std::string& out;

  void operator()(const auto&... fields) { (write(fields), ...); }
  /// Says whether optional trailing fields follow. They have no count or flag before them.
  static bool goes_on(bool is_needed) { return is_needed; }

 private:
  void write(bool flag) { append_le(out, static_cast<std::uint8_t>(flag)); }
  void write(RemainingTtl time) { write(std::chrono::milliseconds(time)); }
  void write(std::chrono::milliseconds time) { write(static_cast<std::uint64_t>(time.count())); }
  void write(const std::string& text) { append_sized(out, text); }
  void write(const Answer& answer) { write(encode_answer(answer)); }
  template <class T>
  void write(const std::optional<T>& maybe) {
    write(maybe.has_value());
    if (maybe) write(*maybe);
  }
  template <class T>
  void write(const std::vector<T>& list) {
    write(counted<std::uint32_t>(list));
  }
  template <class Count, class T>
  void write(const CountedField<Count, T>& field) {
    write(static_cast<Count>(field.value.size()));
    if constexpr (OfType<T, std::string>)
      out += field.value;
    else
      for (const auto& one : field.value) write(one);
  }
  template <class T>
  void write(const T& value) {
    if constexpr (std::is_enum_v<T>)
      append_le(out, std::to_underlying(value));
    else if constexpr (std::is_integral_v<T>)
      append_le(out, static_cast<std::make_unsigned_t<T>>(value));
    else
      plain_fields(*this, value);
  }
};

/// Decodes the plain form from untrusted bytes. A vector grows only by elements that were read.
class PlainReader {
 public:
  explicit PlainReader(std::string_view bytes) : in_(bytes) {}

  void operator()(auto&&... fields) { (read(fields), ...); }
  [[nodiscard]] bool goes_on(bool /*is_needed*/) const { return !rest().empty(); }
  [[nodiscard]] std::string_view rest() const { return in_.rest(); }
  [[nodiscard]] bool ok() const { return valid_ && in_.ok(); }
  [[nodiscard]] bool done() const { return valid_ && in_.done(); }

 private:
  void read(bool& flag) {
    const auto byte = in_.le<std::uint8_t>();
    flag = byte != 0;
    valid_ = valid_ && byte <= 1;
  }
  void read(RemainingTtl& time) { read(static_cast<std::chrono::milliseconds&>(time)); }
  void read(std::chrono::milliseconds& time) {
    time = std::chrono::milliseconds(in_.le<std::uint64_t>());
  }
  void read(std::string& text) { text = in_.sized(); }
  void read(Answer& answer) {
    auto decoded = decode_answer(in_.sized());
    valid_ = valid_ && decoded;
    if (decoded) answer = std::move(*decoded);
  }
  template <class T>
  void read(std::optional<T>& maybe) {
    bool present = false;
    read(present);
    if (present) read(maybe.emplace());
  }
  template <class T>
  void read(std::vector<T>& list) {
    (*this)(counted<std::uint32_t>(list));
  }
  template <class Count, class T>
  void read(CountedField<Count, T>& field) {
    if constexpr (OfType<T, std::string>)
      field.value = in_.sized<Count>();
    else
      for (auto left = in_.le<Count>(); left > 0 && in_.ok(); --left)
        read(field.value.emplace_back());
  }
  template <class T>
  void read(T& value) {
    if constexpr (std::is_enum_v<T>)
      value = static_cast<T>(in_.le<std::underlying_type_t<T>>());
    else if constexpr (std::is_integral_v<T>)
      value = static_cast<T>(in_.le<std::make_unsigned_t<T>>());
    else
      plain_fields(*this, value);
  }

  ByteReader in_;
  bool valid_ = true;
};

[[nodiscard]] std::string to_plain_form(const auto&... fields) {
  std::string bytes;
  PlainWriter{bytes}(fields...);
  return bytes;
}

/// Returns false unless the bytes are exactly these fields.
[[nodiscard]] bool read_plain_form(std::string_view bytes, auto&... fields) {
  PlainReader read(bytes);
  read(fields...);
  return read.done();
}

template <class T>
[[nodiscard]] std::optional<T> from_plain_form(std::string_view bytes) {
  T value{};
  if (!read_plain_form(bytes, value)) return std::nullopt;
  return value;
}

}  // namespace cairn::kv
