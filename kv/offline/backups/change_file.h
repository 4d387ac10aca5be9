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
/// From version 2 on, so many more bytes of the header tie the file to its timeline.
inline constexpr std::size_t kChangeHistoryBytes = 72;

struct ChangeHeader {
  std::uint64_t cluster = 0;
  Revision after = 0, upto = 0;  // The file has every change above `after` and up to `upto`.
  std::uint64_t date_ms = 0;     // the cluster's date when the file was closed
  bool has_access_control = false;
  std::uint64_t chain = 0;  // the check of the last block, which covers all blocks

  // The following fields are 0 in a file of version 1.

  /// The chain of files has had no hole since `began`. Its last hole, if any, starts at `broke`.
  Revision began = 0, broke = 0;
  /// The timeline's digest at `after` and at `upto`. Each change adds its own.
  std::uint64_t digest_after = 0, digest_upto = 0;
  std::uint64_t backup_ms = 0;  // the date of the timeline's last scheduled full backup
  bool catches_up = false;      // It covers time from before its writer's claim.
  /// The replicated status had the changes up to here when the file was closed. It is below `upto`
  /// if the writer lacked its claim, a majority or disk space.
  Revision recorded = 0;
  /// The date of the last shipped backup. A folder may have only this one, or only the newer one.
  std::uint64_t shipped_backup_ms = 0;
  /// The id of the last backup that the writer's node had begun. It may still have been running.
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
/// Returns the cluster and the revisions in such a name.
[[nodiscard]] std::optional<ChangeHeader> parse_change_file_name(std::string_view name);

class ChangeFileWriter {
 public:
  /// With `names_history` the file is of version 2.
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
  std::string block_;
  std::uint64_t chain_ = 0;
};

/// These fail with kIo, kCorrupt or kNewerFormat, and name the file.
[[nodiscard]] Result<ChangeHeader> read_change_header(wal::FileSystem& files,
                                                      const std::string& path);
/// Checks the whole file, one block at a time. What `visit` got counts only if the call succeeds.
[[nodiscard]] Result<ChangeHeader> read_change_file(
    wal::FileSystem& files, const std::string& path,
    const std::function<void(const SavedChange&)>& visit = {});

}  // namespace cairn::kv
