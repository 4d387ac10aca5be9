// CRC-32C, the checksum of LevelDB's files.
#pragma once

#include <cstdint>
#include <string_view>

namespace cairn::kv {

/// Uses the processor's CRC instruction if it has one, and otherwise crc32c_by_table().
[[nodiscard]] std::uint32_t crc32c(std::string_view bytes) noexcept;
[[nodiscard]] std::uint32_t crc32c_by_table(std::string_view bytes) noexcept;

}  // namespace cairn::kv
