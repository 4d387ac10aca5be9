// A backup that is read piece by piece.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "cairn/kv/item.h"

namespace cairn::kv {

/// A backup under way: its bytes, piece by piece. Any thread, one call at a time; given up after a
/// minute without one. Harmless after the store's stop().
class BackupStream {
 public:
  virtual ~BackupStream() = default;
  /// nullopt after the last piece. After an error the backup is over and what was read of it is not
  /// whole.
  virtual void async_next(Callback<std::optional<std::string>> done) = 0;
};

struct BackupOptions {
  /// Compress it with Snappy. Restoring and verifying take both kinds, in this and later versions.
  bool compress = false;
};

/// Returns the compressed form of a backup of which no piece has been read yet.
[[nodiscard]] std::shared_ptr<BackupStream> compressed(std::shared_ptr<BackupStream> backup);

}  // namespace cairn::kv
