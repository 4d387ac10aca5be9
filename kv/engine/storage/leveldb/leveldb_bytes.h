// LevelDB's own byte forms, as far as they are read or written without it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::kv {

/// Row n holds the CRC-32C of each byte with n zero bytes behind it.
inline constexpr auto kCrcRows = [] {
  constexpr std::uint32_t kPolynomial = 0x82F63B78;  // with its bits reversed
  std::array<std::array<std::uint32_t, 256>, 8> rows{};
  for (std::uint32_t byte = 0; byte < 256; ++byte) {
    std::uint32_t crc = byte;
    for (auto& row : rows) {
      for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) * kPolynomial);
      row[byte] = crc;
    }
  }
  return rows;
}();

/// Takes eight bytes a step, because the scrubber checks every table that is written.
inline std::uint32_t crc32c(std::string_view bytes) {
  std::uint32_t crc = 0xFFFFFFFF;
  const auto term = [&](std::size_t at, std::size_t row, std::uint32_t carried) {
    return kCrcRows[row][(static_cast<unsigned char>(bytes[at]) ^ carried) & 0xFF];
  };
  for (; bytes.size() >= 8; bytes.remove_prefix(8))
    crc = term(0, 7, crc) ^ term(1, 6, crc >> 8) ^ term(2, 5, crc >> 16) ^ term(3, 4, crc >> 24) ^
          term(4, 3, 0) ^ term(5, 2, 0) ^ term(6, 1, 0) ^ term(7, 0, 0);
  for (; !bytes.empty(); bytes.remove_prefix(1)) crc = term(0, 0, crc) ^ (crc >> 8);
  return ~crc;
}

/// LevelDB stores CRC-32C rotated and offset, because checks of checks are weak.
inline std::uint32_t masked_crc(std::string_view bytes) {
  const std::uint32_t value = crc32c(bytes);
  return ((value >> 15) | (value << 17)) + 0xa282ead8u;
}

inline void append_varint(std::string& bytes, std::uint64_t value) {
  for (; value >= 0x80; value >>= 7) bytes += static_cast<char>(value | 0x80);
  bytes += static_cast<char>(value);
}

inline bool take_varint(std::string_view& bytes, std::uint64_t* value) {
  *value = 0;
  for (unsigned shift = 0; shift < 64 && !bytes.empty(); shift += 7) {
    const auto byte = static_cast<unsigned char>(bytes.front());
    bytes.remove_prefix(1);
    *value |= std::uint64_t{byte & 0x7fu} << shift;
    // Nobody writes a number longer than it is: that is a flipped bit before a zero.
    if ((byte & 0x80u) == 0) return byte != 0 || shift == 0;
  }
  return false;
}

}  // namespace cairn::kv
