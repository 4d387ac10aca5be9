// Builds and reads byte forms: little-endian values, big-endian where the order
// of keys must be the order of numbers. The reader trusts nothing and never throws.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "kv/command/util/little_endian.h"

namespace cairn::kv {

template <std::unsigned_integral T>
inline void append_le(std::string& out, T value) {
  char bytes[sizeof(T)];
  store_le(value, bytes);
  out.append(bytes, sizeof(T));
}

/// Appends several fields with a single append to the string.
template <std::unsigned_integral... T>
requires(sizeof...(T) > 1) inline void append_le(std::string& out, T... values) {
  char bytes[(sizeof(T) + ...)];
  char* end = bytes;
  ((store_le(values, end), end += sizeof(T)), ...);
  out.append(bytes, static_cast<std::size_t>(end - bytes));
}

template <std::unsigned_integral T>
inline void append_be(std::string& out, T value) {
  char bytes[sizeof(T)];
  for (std::size_t i = 0; i < sizeof(T); ++i) {
    bytes[i] = static_cast<char>(static_cast<unsigned char>(value >> (8 * (sizeof(T) - 1 - i))));
  }
  out.append(bytes, sizeof(T));
}

/// Appends the number of bytes as a `Length`, then the bytes.
template <std::unsigned_integral Length = std::uint32_t>
inline void append_sized(std::string& out, std::string_view bytes) {
  append_le(out, static_cast<Length>(bytes.size()));
  out.append(bytes);
}

/// A byte form of many small fields is written twice by the same template: to a ByteCounter for its
/// size, and then to a ByteStorer of that size. Appending to a string would cost a call per field.
struct ByteCounter {
  std::size_t size = 0;

  template <std::unsigned_integral T>
  void le(T /*value*/) {
    size += sizeof(T);
  }
  void bytes(std::string_view text) { size += text.size(); }
  void sized(std::string_view text) { size += sizeof(std::uint32_t) + text.size(); }
};

struct ByteStorer {
  char* at = nullptr;

  template <std::unsigned_integral T>
  void le(T value) {
    store_le(value, std::exchange(at, at + sizeof(T)));
  }
  void bytes(std::string_view text) { at += text.copy(at, text.size()); }
  void sized(std::string_view text) {
    le(static_cast<std::uint32_t>(text.size()));
    bytes(text);
  }
};

/// Reads a byte form from front to back. After a read past the end `ok()` is false, and everything
/// read from then on is zero or empty.
class ByteReader {
 public:
  explicit ByteReader(std::string_view bytes) : bytes_(bytes) {}

  template <std::unsigned_integral T>
  [[gnu::always_inline]] T le() {
    if (bytes_.size() < sizeof(T)) [[unlikely]] {
      fail();
      return 0;
    }
    const T value = load_le<T>(bytes_.data());
    bytes_.remove_prefix(sizeof(T));
    return value;
  }

  template <std::unsigned_integral T>
  T be() {
    T value = 0;
    for (const char c : take(sizeof(T))) value = static_cast<T>((value << 8) | byte(c));
    return value;
  }

  /// Reads what append_sized() wrote.
  template <std::unsigned_integral Length = std::uint32_t>
  std::string_view sized() {
    return take(le<Length>());
  }

  /// Returns `stated` if that many items of at least `item_bytes` each can still follow, and
  /// otherwise fails. Call it before a count sizes an allocation.
  std::size_t count(std::size_t stated, std::size_t item_bytes) {
    if (stated <= bytes_.size() / item_bytes) return stated;
    fail();
    return 0;
  }

  std::string_view take(std::size_t size) {
    if (size > bytes_.size()) {
      fail();
      return {};
    }
    const std::string_view out(bytes_.data(), size);
    bytes_.remove_prefix(size);
    return out;
  }

  std::string_view rest() const { return bytes_; }
  bool ok() const { return ok_; }
  /// Everything was there and nothing is left over.
  bool done() const { return ok_ && bytes_.empty(); }

 private:
  void fail() {
    ok_ = false;
    bytes_ = {};
  }
  static std::uint8_t byte(char c) { return static_cast<unsigned char>(c); }

  std::string_view bytes_;
  bool ok_ = true;
};

}  // namespace cairn::kv
