// Writes one node's change files, ships them in order, and deletes old ones when the disk is short
// of space. One file is open for new changes. The closed ones wait in a queue for BackupPlan::ship,
// the program's function that copies a file off the machine.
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
  Revision after = 0;  // the revision at which the next file begins
  Revision quiet = 0;  // No key changed between `after` and here, so a watch may resume here.
  std::uint64_t digest = 0;
  /// `began` is the revision since which the chain has had no hole. If there was a hole before, it
  /// reaches from `broke` to `began`.
  Revision began = 0, broke = 0;
};

class ChangeQueue {
 public:
  explicit ChangeQueue(ScheduleContext& context);
  ~ChangeQueue() { stop_.request_stop(); }

  [[nodiscard]] std::uint64_t cluster() const { return cluster_; }
  /// Returns the revision up to which all changes have been added, and the digest at that revision.
  [[nodiscard]] HistoryMark position() const;
  /// saved() returns the place in the chain up to which all changes are in closed files, and
  /// shipped() the place up to which they have been shipped.
  [[nodiscard]] const ChainPosition& saved() const { return next_; }
  [[nodiscard]] const ChainPosition& shipped() const;
  /// Returns the date of the oldest change that is not shipped, or 0.
  [[nodiscard]] std::uint64_t oldest_ms() const;
  [[nodiscard]] bool has_open_file() const { return open_.has_value(); }
  /// Says whether the last attempt to ship a file has failed, or the running one seems to hang.
  [[nodiscard]] bool is_stuck() const;

  /// Prepares the queue for a node that has become the writer. The chain continues at the revision
  /// up to which the replicated `status` says that files are shipped, unless this queue is ahead of
  /// that. Unshipped files that an earlier process left in the directory are queued again, if they
  /// are of the present timeline.
  void resume(const ChangeBackupStatus& status);
  /// Notes up to which revision the replicated `status` has recorded the changes of this chain.
  /// Each file gets that revision in its header (ChangeHeader::recorded) when it is closed.
  void follow(const ChangeBackupStatus& status) {
    if (status.began == next_.began) recorded_ = status.seen.revision;
  }
  /// Closes the open file, and continues the chain at `mark`, up to which an earlier writer has
  /// read. The skipped changes may lie only on that writer's disk, and never be shipped. So this
  /// also requests a full backup.
  void skip_to(HistoryMark mark);
  /// Deletes old change files while the disk is short of space. Fails with kDiskFull if the disk or
  /// the queue still has no room for more changes.
  [[nodiscard]] Result<void> make_room();
  /// Appends `changes`, which are all changes up to the revision `upto`, to the open file. If no
  /// file is open, it opens one, but for no changes only if `catches_up` is set: a new writer,
  /// which is catching up with the present, writes even an empty file, to show a restore which
  /// timeline the store is on. If add() or close() fails, the open file is dropped, and position()
  /// goes back to its beginning.
  [[nodiscard]] Result<void> add(std::span<const SavedChange> changes, Revision upto,
                                 bool has_access_control, bool catches_up);
  /// Says whether the open file is old or large enough to be closed.
  [[nodiscard]] bool is_due() const;
  [[nodiscard]] bool is_full() const;
  /// Finishes the open file, if there is one: syncs it, reads it back, gives it its final name, and
  /// queues it for shipping.
  [[nodiscard]] Result<void> close();
  void drop_open();
  /// Advances the shipping without blocking: collects the result of the running attempt, and starts
  /// one for the oldest closed file. Returns the result of the last attempt.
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
  ChainPosition next_;  // the beginning of the open file, or of the next file
  Revision recorded_ = 0;
  std::optional<Open> open_;
  /// The next file to be closed covers time from before this node became the writer. Its header
  /// says so (ChangeHeader::catches_up).
  bool catches_up_ = false;
  std::deque<Closed> closed_;
  Awaited<void> shipping_;
  Result<void> last_ship_;
  Micros ship_began_{0};
  int hangs_ = 0;  // attempts to ship that were cancelled as hanging, since the last success
  std::stop_source stop_;
};

/// Reports a hole in the node's log, status and metrics: no change file has the changes that follow
/// the revision `after`.
void report_backup_hole(ScheduleContext& context, Revision after, const char* why);

}  // namespace cairn::kv
