// The change files of one node: the open one, and the closed ones that wait to be shipped in order.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <future>
#include <optional>
#include <span>
#include <stop_token>
#include <string>

#include "kv/offline/change_file.h"
#include "kv/schedule/backup_files.h"
#include "wal/posix_file_system.h"

namespace cairn::kv {

/// A place in the chain of change files.
struct ChainPosition {
  Revision after = 0;  // where the next file begins
  Revision quiet = 0;  // No key has changed above `after` and up to here, so a watch may resume.
};

/// Only the thread of the ChangeWriter uses this class.
class ChangeQueue {
 public:
  ChangeQueue(Store& store, const BackupPlan& plan, std::uint64_t cluster)
      : store_(store), plan_(plan), cluster_(cluster) {}
  ~ChangeQueue() { stop_.request_stop(); }

  [[nodiscard]] std::uint64_t cluster() const { return cluster_; }
  /// Returns the revision up to which all changes have been added.
  [[nodiscard]] Revision position() const { return open_ ? open_->upto : next_.quiet; }
  /// Returns the place up to which all changes have been shipped.
  [[nodiscard]] ChainPosition shipped() const;
  /// Returns the date of the oldest change that is not shipped, or 0.
  [[nodiscard]] std::uint64_t oldest_ms() const;
  /// Says whether `ship` has failed last time, or seems to hang.
  [[nodiscard]] bool is_stuck() const;

  /// Goes on at a later place, and takes over the files that an earlier process has left there.
  void skip_to(ChainPosition place, std::uint64_t date_ms);
  /// Fails with kDiskFull if the queue or the disk has no room for more changes. Files up to
  /// `shipped_upto` may be removed for that.
  [[nodiscard]] Result<void> make_room(Revision shipped_upto);
  /// Adds the changes up to a revision. If this or close() fails, the open file is dropped, and
  /// position() goes back to its beginning.
  [[nodiscard]] Result<void> add(std::span<const SavedChange> changes, Revision upto,
                                 std::uint64_t date_ms, bool has_access_control);
  /// Says whether the open file is old or large enough to be closed.
  [[nodiscard]] bool is_due(std::uint64_t date_ms) const;
  /// Syncs, verifies and names the open file, if there is one.
  [[nodiscard]] Result<void> close();
  /// Starts `ship` for the oldest file, or takes its outcome. Returns the last outcome.
  [[nodiscard]] const Result<void>& ship();

 private:
  using Clock = std::chrono::steady_clock;
  struct Open {
    ChangeFileWriter writer;
    std::uint64_t oldest_ms = 0, date_ms = 0;
    Revision upto = 0;
    bool has_access_control = false;
    Clock::time_point since = Clock::now();
  };
  struct Closed {
    std::string path;
    ChainPosition begin;
    std::uint64_t bytes = 0, oldest_ms = 0;
  };

  [[nodiscard]] std::string part_path() const;
  void enqueue(const ChangeHeader& header, std::uint64_t bytes, std::uint64_t oldest_ms);
  void drop_open();

  Store& store_;
  const BackupPlan& plan_;
  const std::uint64_t cluster_;
  wal::PosixFileSystem files_;
  ChainPosition next_;  // the beginning of the open file, or of the next one
  std::optional<Open> open_;
  std::deque<Closed> closed_;
  std::optional<BackupRoom> room_;
  std::uint64_t spared_bytes_ = 0;
  Result<void> last_ship_;
  Clock::time_point ship_began_{}, room_measured_{};
  int hangs_ = 0;  // of `ship`, since it last succeeded
  std::stop_source stop_;
  std::future<Result<void>> shipping_;  // last, so that its thread ends first
};

}  // namespace cairn::kv
