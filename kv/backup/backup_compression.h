// Compresses and decompresses full backups. A compressed backup is the bytes of an uncompressed
// one, wrapped in Snappy's framing format (kv/FORMAT.md).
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

/// Compresses a backup as it is streamed. It must get the uncompressed pieces in their order.
class BackupCompressor {
 public:
  [[nodiscard]] std::string compress(std::string_view piece);

 private:
  bool begun_ = false;
};

/// Reads a backup from its beginning, compressed or not, and gives its uncompressed bytes.
class BackupInput {
 public:
  explicit BackupInput(const BackupBytes& source) : source_(source) {}

  /// Fills `out`, or less of it at the end of the backup, and returns the number of bytes. If the
  /// source is unreadable or damaged, it returns nullopt, and fault() says why.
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
