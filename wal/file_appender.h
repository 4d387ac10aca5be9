// Writes a large file from front to back, and syncs it in pieces. One sync at the end would make
// the log's syncs on the same disk wait until the whole file is written out.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "wal/file_system.h"

namespace cairn::wal {

inline constexpr std::uint64_t kSyncPieceBytes = 1u << 20;

class FileAppender {
 public:
  explicit FileAppender(std::unique_ptr<File> file) : file_(std::move(file)) {}

  /// The last piece is durable only after file().sync().
  [[nodiscard]] Result<void> append(std::string_view bytes) {
    const std::uint64_t offset = std::exchange(size_, size_ + bytes.size());
    const Result<void> written = file_->write_at(offset, bytes);
    return written && offset / kSyncPieceBytes != size_ / kSyncPieceBytes ? file_->sync() : written;
  }
  [[nodiscard]] std::uint64_t size() const { return size_; }
  [[nodiscard]] File& file() { return *file_; }

 private:
  std::unique_ptr<File> file_;
  std::uint64_t size_ = 0;
};

}  // namespace cairn::wal
