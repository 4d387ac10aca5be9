// The processor's instruction for CRC-32C. CAIRN_CRC_INSTRUCTION is defined where the compiler can
// use it, and has_crc_instruction() then says whether this processor has it.
#pragma once

#if defined(__x86_64__) && defined(__GNUC__)
#define CAIRN_CRC_INSTRUCTION
#include <cpuid.h>

#include <cstdint>
#include <cstring>
#include <string_view>

namespace cairn::port {

inline bool has_crc_instruction() {
  unsigned eax = 0, ebx = 0, ecx = 0, edx = 0;
  return __get_cpuid(1, &eax, &ebx, &ecx, &edx) != 0 && (ecx & bit_SSE4_2) != 0;
}

/// The instruction is part of SSE 4.2, but zig's clang switches it off unless it is named too.
[[gnu::target("sse4.2,crc32")]] inline std::uint32_t crc32c_by_instruction(std::string_view bytes) {
  std::uint64_t wide = 0xFFFFFFFF;
  for (std::uint64_t word = 0; bytes.size() >= sizeof word; bytes.remove_prefix(sizeof word)) {
    std::memcpy(&word, bytes.data(), sizeof word);
    wide = __builtin_ia32_crc32di(wide, word);
  }
  auto crc = static_cast<std::uint32_t>(wide);
  for (const char byte : bytes) crc = __builtin_ia32_crc32qi(crc, static_cast<unsigned char>(byte));
  return ~crc;
}

}  // namespace cairn::port
#endif
