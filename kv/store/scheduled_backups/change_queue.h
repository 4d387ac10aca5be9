// Writes one node's change files, ships them in order, and deletes old ones when the disk is short
// of space. One file is open for new changes, and the closed ones wait for `ship`.
//
// Each file begins at the revision where the one before it ends, so the files form a chain. Each
// also records a digest, which is the sum of the hashes of all changes of its timeline so far. Two
// files with different digests at one revision are therefore of different timelines.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <vector>

#include "kv/store/scheduled_backups/backup_files.h"
#include "kv/store/scheduled_backups/shipped_files.h"

namespace cairn::kv {

/// A place in the chain of change files.
struct ChainPosition {
  Revision after = 0;  // where the next file begins
  Revision quiet = 0;  // No key has changed above `after` and up to here, so a watch may resume.
  std::uint64_t digest = 0;
  /// The chain has had no hole since `began`. Its last hole, if any, starts at `broke`.
  Revision began = 0, broke = 0;
};

class ChangeQueue {
 public:
  explicit ChangeQueue(ScheduleContext& context);
  ~ChangeQueue() { stop_.request_stop(); }

  [[nodiscard]] std::uint64_t cluster() const { return cluster_; }
  /// Returns the point up to which all changes have been added.
  [[nodiscard]] HistoryMark position() const;
  /// These return the places up to which all changes are in closed files, and have been shipped.
  [[nodiscard]] const ChainPosition& saved() const { return next_; }
  [[nodiscard]] const ChainPosition& shipped() const;
  /// Returns the date of the oldest change that is not shipped, or 0.
  [[nodiscard]] std::uint64_t oldest_ms() const;
  [[nodiscard]] bool has_open_file() const { return open_.has_value(); }
  /// Says whether `ship` has failed last time, or seems to hang.
  [[nodiscard]] bool is_stuck() const;

  /// Continues the chain where the replicated status says that shipping has got to, unless the
  /// queue is ahead of that. It adopts the files of this timeline that an earlier process left
  /// unshipped.
  void resume(const ChangeBackupStatus& status);
  /// Notes up to which revision the replicated status knows this chain, for ChangeHeader::recorded.
  void follow(const ChangeBackupStatus& status) {
    if (status.began == next_.began) recorded_ = status.seen.revision;
  }
  /// Closes the open file, and goes on at `mark`, up to which an earlier writer has read. The
  /// changes between may lie only on that writer's disk and never be shipped, so a full backup must
  /// follow.
  void skip_to(HistoryMark mark);
  /// Deletes old change files while the disk is short of space. Fails with kDiskFull if the disk or
  /// the queue still has no room for more changes.
  [[nodiscard]] Result<void> make_room();
  /// Adds the changes up to a revision. Without changes it opens a file only if it `catches_up`. If
  /// this or close() fails, the open file is dropped, and position() goes back to its beginning.
  [[nodiscard]] Result<void> add(std::span<const SavedChange> changes, Revision upto,
                                 bool has_access_control, bool catches_up);
  /// Says whether the open file is old or large enough to be closed.
  [[nodiscard]] bool is_due() const;
  [[nodiscard]] bool is_full() const;
  /// Syncs, verifies and names the open file, if there is one.
  [[nodiscard]] Result<void> close();
  void drop_open();
  /// Starts `ship` for the oldest file, or takes its outcome. Returns the last outcome.
  [[nodiscard]] const Result<void>& ship();
  void stop_shipping() { stop_.request_stop(); }

 private:
  struct Open {
    ChangeFileWriter writer;
    ChangeHeader header;
    std::uint64_t oldest_ms = 0;
    Micros since{0};
  };
  struct Closed {
    std::string name;
    ChainPosition begin;
    std::uint64_t bytes = 0, oldest_ms = 0;
  };

  [[nodiscard]] std::string path_of(const std::string& name) const { return dir_ + '/' + name; }
  [[nodiscard]] std::vector<ChangeHeader> own_unshipped_files(
      const ChangeBackupStatus& status) const;
  [[nodiscard]] bool is_short_of_room() const;
  /// Deletes shipped files while the disk is short of space. Returns whether the directory also has
  /// files that were not shipped from here, and that do not wait in the queue either.
  [[nodiscard]] bool remove_shipped_files();
  void remove_superseded_files();
  void enqueue(const ChangeHeader& header, std::uint64_t bytes, std::uint64_t oldest_ms);

  ScheduleContext& context_;
  const BackupPlan& plan_ = context_.plan;
  wal::FileSystem& files_ = context_.seams.files();
  const std::uint64_t cluster_ = context_.view.cluster;
  const std::string dir_, part_;
  ShippedFiles shipped_files_{context_, dir_};
  ChainPosition next_;  // the beginning of the open file, or of the next one
  Revision recorded_ = 0;
  std::optional<Open> open_;
  bool catches_up_ = false;  // for the header of the next file that is closed
  std::deque<Closed> closed_;
  Awaited<void> shipping_;
  Result<void> last_ship_;
  Micros ship_began_{0};
  int hangs_ = 0;  // of `ship`, since it last succeeded
  std::stop_source stop_;
};

/// Reports in the log, the status and the metrics that no file has the changes after a revision.
void report_backup_hole(ScheduleContext& context, Revision after, const char* why);

}  // namespace cairn::kv
