// Conversions between leveldb::Slice and std::string_view.
#pragma once

#include <leveldb/slice.h>

#include <string_view>

namespace cairn::kv {

[[nodiscard]] inline leveldb::Slice slice(std::string_view bytes) noexcept {
  return {bytes.data(), bytes.size()};
}
[[nodiscard]] inline std::string_view view_of(const leveldb::Slice& bytes) noexcept {
  return {bytes.data(), bytes.size()};
}

}  // namespace cairn::kv
