// A compressed backup is a plain backup in Snappy's framing format (kv/FORMAT.md).
#pragma once

#include <boost/system/result.hpp>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "kv/backup/backup_format.h"

namespace cairn::kv {

/// Turns the pieces of a plain backup, in order, into those of a compressed one.
class BackupCompressor {
 public:
  [[nodiscard]] std::string compress(std::string_view piece);

 private:
  bool begun_ = false;
};

/// Reads a plain or compressed backup from its beginning, and gives the plain bytes.
class BackupInput {
 public:
  explicit BackupInput(const BackupBytes& source) : source_(source) {}

  /// Fills `out`, or less of it at the end, and returns the count. Returns nullopt after a fault.
  [[nodiscard]] std::optional<std::size_t> read(std::span<char> out);
  [[nodiscard]] const BackupFault& fault() const { return fault_; }
  /// Returns how many bytes of the source have been read.
  [[nodiscard]] std::uint64_t consumed() const { return offset_; }
  [[nodiscard]] bool is_compressed() const { return compressed_; }

 private:
  [[nodiscard]] std::optional<std::size_t> read_source(std::span<char> out);
  [[nodiscard]] bool read_beginning();
  /// Decodes the next frame into `buffer_`, which stays empty at the end of the source.
  [[nodiscard]] bool read_frame();

  const BackupBytes& source_;
  std::uint64_t offset_ = 0;
  bool begun_ = false, compressed_ = false;
  std::string buffer_;
  std::size_t taken_ = 0;  // bytes of the buffer that have been handed out
  BackupFault fault_;
};

}  // namespace cairn::kv
