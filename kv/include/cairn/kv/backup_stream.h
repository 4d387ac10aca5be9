// A backup that is read piece by piece.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "cairn/kv/item.h"

namespace cairn::kv {

/// The bytes of a running backup, in pieces. Any thread may call it, one call at a time. The backup
/// is abandoned after a minute without a call. The stream is safe to use after the store's stop().
class BackupStream {
 public:
  virtual ~BackupStream() = default;
  /// Gives `done` the next piece, or nullopt after the last. An error ends the backup, and the
  /// pieces read so far are an incomplete backup.
  virtual void async_next(Callback<std::optional<std::string>> done) = 0;
};

struct BackupOptions {
  /// Compress the backup with Snappy. This and later versions restore and verify both forms.
  bool compress = false;
};

/// Returns the compressed form of a backup of which no piece has been read yet. It is part of the
/// library cairn::kv, and not of cairn::client.
[[nodiscard]] std::shared_ptr<BackupStream> compressed(std::shared_ptr<BackupStream> backup);

// KeyValue::backup() is made of the two requests below.

struct BackupHandle {
  std::uint64_t node = 0;  // the only node that can serve the backup's pieces
  std::uint64_t handle = 0;
  Revision revision = 0;  // always 0; every reply has this member
  TimingPtr timing{};
  std::string file{};       // the node's file, after BeginBackupRequest::by_schedule
  std::uint64_t bytes = 0;  // of that file
};

struct BeginBackupRequest {
  using Reply = BackupHandle;
  std::uint64_t node = 0;  // 0: the node that gets the request; a Client picks any node
  Timeout timeout{};
  bool explain = false;
  /// Has the node's BackupSchedule write and ship a full backup now. The answer comes after that,
  /// and has no handle. Give a Client a `timeout` that is long enough.
  bool by_schedule = false;
};

struct BackupPiece {
  std::optional<std::string> bytes{};  // nullopt after the last piece
  Revision revision = 0;               // always 0; every reply has this member
  TimingPtr timing{};
};

/// Takes the next piece of a backup. After an error a piece may be lost, so begin a new backup.
struct BackupPieceRequest {
  using Reply = BackupPiece;
  std::uint64_t node = 0;
  std::uint64_t handle = 0;
  bool abandon = false;  // end the backup, and take no piece
  Timeout timeout{};     // how long a Client waits; two minutes by default
  bool explain = false;
};

}  // namespace cairn::kv
