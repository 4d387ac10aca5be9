// Writes and reads change files, of which a continuous backup consists. Each has all changes of a
// range of revisions, in order. kv/FORMAT.md describes the bytes.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/error.h"
#include "kv/engine/core/change_sink.h"
#include "wal/file_appender.h"

namespace cairn::kv {

inline constexpr std::string_view kChangeFileSuffix = ".changes";
inline constexpr std::size_t kChangeHeaderBytes = 64;
/// From version 2 of the format on, the header has this many more bytes. They hold the fields of
/// ChangeHeader that tell which timeline the file belongs to.
inline constexpr std::size_t kChangeHistoryBytes = 72;

struct ChangeHeader {
  std::uint64_t cluster = 0;
  Revision after = 0, upto = 0;  // The file has every change above `after` and up to `upto`.
  std::uint64_t date_ms = 0;     // the cluster's date when the file was closed
  bool has_access_control = false;
  /// The checksum of the file's last block. Each block's checksum is seeded with that of the block
  /// before, so this one covers them all.
  std::uint64_t chain = 0;

  // The following fields are 0 in a file of version 1.

  /// `began` is the revision since which the chain of change files has had no hole. If there was a
  /// hole before, it reaches from `broke` to `began`.
  Revision began = 0, broke = 0;
  /// The timeline's digest at `after` and at `upto`. The digest is the sum of the hashes of all
  /// changes so far, so files with different digests at one revision are of different timelines.
  std::uint64_t digest_after = 0, digest_upto = 0;
  std::uint64_t backup_ms = 0;  // the date of the timeline's last scheduled full backup
  /// Set in the first files of a node that has just become the writer. They also cover time from
  /// before the node got its claim. A rollback may have undone writes of that time, so a restore
  /// uses a full backup from then only with proof of its timeline.
  bool catches_up = false;
  /// The revision up to which the writer had recorded its progress in the cluster's replicated
  /// status when it closed the file. It is below `upto` if the writer could not record the rest,
  /// because it lacked its claim, a majority or disk space.
  Revision recorded = 0;
  /// The date of the last full backup that was shipped. `backup_ms` may name a newer one that was
  /// only written. A folder may hold either without the other, so the header has both dates. A date
  /// here proves to a restore that the backup is of this file's timeline.
  std::uint64_t shipped_backup_ms = 0;
  /// The id of the last full backup that the writer's node had begun when the file was closed. It
  /// proves to a restore that the backup is of this file's timeline, even if the backup was still
  /// running, so that its date is in neither of the fields above.
  std::uint64_t begun_backup_id = 0;
};

/// Returns the hash of one change. A timeline's digest is the sum of these, and not a chained hash,
/// because two writers may order the changes of one revision differently.
[[nodiscard]] std::uint64_t digest_of_change(const ChangeView& change);

struct SavedChange {
  ChangeView change{};
  /// The ttl of the change's lease. It is 0 without a lease, or if that had already ended.
  std::chrono::milliseconds lease_ttl{0};
};
void append_saved_change(std::string& out, const SavedChange& saved);
/// Reads the first change of `bytes`, and moves `bytes` past it.
[[nodiscard]] std::optional<SavedChange> take_saved_change(std::string_view& bytes);

/// Returns cairn-CLUSTER-AFTER-UPTO.changes. The names of a cluster sort by their revisions.
[[nodiscard]] std::string change_file_name(const ChangeHeader& header);
/// Parses a name that change_file_name() has made. The result has only `cluster`, `after` and
/// `upto`. It is nullopt for any other name.
[[nodiscard]] std::optional<ChangeHeader> parse_change_file_name(std::string_view name);

class ChangeFileWriter {
 public:
  /// With `names_history`, the file gets version 2 of the format, whose header also identifies its
  /// timeline. Otherwise it gets version 1. A ttl of more than 30 days takes it from 2 to 3,
  /// because a reader of version 2 would shorten that ttl.
  explicit ChangeFileWriter(std::unique_ptr<wal::File> file, bool names_history = false)
      : out_(std::move(file)), names_history_(names_history) {}

  [[nodiscard]] wal::Result<void> add(const SavedChange& saved);
  /// Writes the last block and the header, and syncs the file.
  [[nodiscard]] wal::Result<void> finish(const ChangeHeader& header);
  [[nodiscard]] std::uint64_t bytes() const { return out_.size() + block_.size(); }

 private:
  [[nodiscard]] wal::Result<void> write_block();

  wal::FileAppender out_;
  bool names_history_;
  bool has_long_ttl_ = false;
  std::string block_;
  std::uint64_t chain_ = 0;
};

/// Reads only the header of a change file. This function and the next fail with kIo, kCorrupt or
/// kNewerFormat, and their errors name the file.
[[nodiscard]] Result<ChangeHeader> read_change_header(wal::FileSystem& files,
                                                      const std::string& path);
/// Reads and checks the whole file, one block at a time, and passes each change to `visit`. A later
/// block may prove damaged, so the caller may rely on those changes only if the call succeeds.
[[nodiscard]] Result<ChangeHeader> read_change_file(
    wal::FileSystem& files, const std::string& path,
    const std::function<void(const SavedChange&)>& visit = {});

}  // namespace cairn::kv
