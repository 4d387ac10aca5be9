#include "kv/engine/storage/common/crc32c.h"

#include <array>
#include <cstddef>

#include "wal/port/crc_instruction.h"

namespace cairn::kv {
namespace {

/// Row n holds the CRC-32C of each byte with n zero bytes behind it.
constexpr auto kCrcRows = [] {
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

}  // namespace

std::uint32_t crc32c(std::string_view bytes) noexcept {
#ifdef CAIRN_CRC_INSTRUCTION
  static const bool has_instruction = port::has_crc_instruction();
  if (has_instruction) return port::crc32c_by_instruction(bytes);
#endif
  return crc32c_by_table(bytes);
}

std::uint32_t crc32c_by_table(std::string_view bytes) noexcept {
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

}  // namespace cairn::kv
