// The disk's side of the log: segment files, spares, and the calls that write them.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>

#include "wal/segment.h"

namespace cairn::wal {

/// What a write to the log came to.
struct WriteOutcome {
  enum class Kind {
    kDurable,
    kRefused,  // a new segment could not be made just now; no byte of a live one was touched
    kBroken,   // a write or sync failed: what the disk holds is unknown
  };
  Kind kind = Kind::kDurable;
  boost::system::error_code error;
  SegmentFilePtr born;  // the segment made for this write, if one was
  std::uint64_t sync_us = 0;

  static WriteOutcome broken(boost::system::error_code e) { return {Kind::kBroken, e, nullptr, 0}; }
};

/// Owns the directory's files. Used by one disk task at a time (by open() before there is any), and
/// beside it by one chore at a time, which retires a segment or makes or removes spares: they meet
/// over the spares. abandon() and keep_extra_spares() may come from any thread.
///
/// A spare is made under the name "filling-N", becomes "spare-N" when it is filled and synced, and
/// gets a segment's name when header and birth are in it and synced. So a file with a segment's
/// name is whole up to its birth's end, and only its name may be lost, until the directory is
/// synced, which comes before the first batch.
class SegmentStore : public std::enable_shared_from_this<SegmentStore> {
 public:
  SegmentStore(FileSystem& files, std::string directory, const WalOptions& options);

  /// Of the next ordinary segment. It grows when a spare of the next size is there: so whoever
  /// writes much does not wait for zeros, and on a full disk the spare fits.
  [[nodiscard]] std::uint64_t segment_bytes() const { return segment_bytes_; }
  /// The log holds `live_bytes`: where that is much, the next spare has twice the size. Large
  /// batches lower that mark only if `appended_bytes` show that they are a writer's, because the
  /// copies of a shrink would otherwise undo it.
  void holds(std::uint64_t live_bytes, std::uint64_t appended_bytes);
  /// Before tidy(): the newest segment has this size.
  void goes_on_from(std::uint64_t file_bytes);

  /// Returns the smallest size at which holds() would not ask for larger segments.
  [[nodiscard]] std::uint64_t segment_bytes_for(std::uint64_t live_bytes) const;
  /// A chore: replaces all spares by one of that size, which the next segments have too. Returns
  /// false if that spare could not be made.
  [[nodiscard]] bool shrink_to(std::uint64_t bytes);

  /// Makes the directory and makes it durable.
  [[nodiscard]] Result<void> prepare_directory();
  /// Finds the spares that are whole, and removes half-filled ones and those beyond the wanted
  /// number. One may hold a segment that was born and never got its name: it can be born again
  /// there, since the header's check, which seeds all others, tells two different births apart.
  [[nodiscard]] Result<void> tidy();

  /// Makes the file kUnsyncedName durable if syncs are deferred. It stays until the log is closed.
  [[nodiscard]] Result<void> mark_unsynced(bool is_marked);

  using Fill = std::function<Result<void>(File&)>;
  /// Makes the segment of `header`: takes a spare or makes one, lets `fill` write the birth, syncs,
  /// names it, syncs the directory.
  [[nodiscard]] WriteOutcome bear(const SegmentHeader& header, const Fill& fill);
  [[nodiscard]] WriteOutcome bear(const SegmentHeader& header, std::span<const char> birth);

  /// One write and one sync. Then `mark` is written behind them, and not synced: what stands before
  /// it was durable, whoever finds it. So says, in a file of its own, the number of the batch.
  /// With deferred syncs it only writes the bytes, unless they close the log, which have no mark.
  [[nodiscard]] WriteOutcome write(const SegmentFilePtr& segment, std::uint64_t offset,
                                   std::span<const char> bytes, std::span<const char> mark,
                                   std::uint64_t batch);
  /// How far this log is known to have been durable; nothing is known: nothing.
  [[nodiscard]] std::optional<LogReached> reached() const;

  /// The segment is no longer needed: it becomes a spare, or goes. Failures do no harm: a file that
  /// stays is recognised as unneeded by the next open().
  void retire(SegmentFilePtr segment);
  void remove_segment(std::uint64_t sequence);
  /// For a damaged file, which open() would refuse if a power cut brought it back.
  void remove_segment_durably(std::uint64_t sequence);

  /// A bounded step towards one more spare; true when there is more to do.
  bool prepare_spare_step();
  /// Sets the number of Wal::keep_extra_spares(), and returns the one before.
  unsigned keep_extra_spares(unsigned count) { return extra_spares_.exchange(count); }
  void remove_surplus_spares();

  std::string path_of(const std::string& name) const { return directory_ + "/" + name; }
  FileSystem& files() { return files_; }

  /// Queued tasks of a log that is gone do nothing.
  void abandon() { abandoned_ = true; }
  bool abandoned() const { return abandoned_; }

 private:
  struct Spare {
    std::string path;
    std::unique_ptr<File> file;
    std::uint64_t bytes = 0;   // when whole
    std::uint64_t filled = 0;  // so far
    bool may_be_unwritten = false;
  };

  [[nodiscard]] Result<void> defer_sync(const SegmentFilePtr& segment, const LogReached& reached);
  [[nodiscard]] bool outgrows(std::uint64_t segment_bytes, std::uint64_t live_bytes) const;
  [[nodiscard]] bool has_large_batches() const;
  [[nodiscard]] Result<void> fill_ahead(SegmentFile& segment, std::uint64_t end);
  bool wants_spare() const;
  void keep_largest_spares();
  /// One more than is made: a birth then leaves one, and while segments go as fast as they come no
  /// zeros are written.
  std::size_t spares_max() const {
    return spares_wanted_ > 0 ? spares_wanted_ + 1 + extra_spares_ : 0;
  }
  [[nodiscard]] Result<Spare> start_spare(std::uint64_t bytes);
  [[nodiscard]] Result<void> fill_step(Spare* spare);
  [[nodiscard]] Result<void> finish_spare(Spare* spare);
  [[nodiscard]] Result<Spare> take_spare(std::uint64_t bytes);
  [[nodiscard]] Result<void> replace_lost_files();
  void discard(Spare spare);
  void note(const LogReached& reached);
  std::string next_name(const char* prefix);

  FileSystem& files_;
  const std::string directory_;
  const std::uint64_t cluster_id_;
  const std::uint64_t node_id_;
  const std::uint64_t first_bytes_;
  const std::uint64_t largest_bytes_;
  std::atomic<std::uint64_t> segment_bytes_;
  std::atomic<std::uint64_t> spare_bytes_;  // of the next spare: the same, or twice as much
  const std::size_t spares_wanted_;
  std::atomic<unsigned> extra_spares_{0};
  std::atomic<std::uint64_t> batch_bytes_{0};  // a moving average
  const std::function<std::uint64_t()> now_us_;
  const double segments_to_double_;
  DeferredSyncs* const deferred_;
  bool is_marked_unsynced_ = false;
  std::unique_ptr<File> reached_;  // With deferred syncs only those use it, one at a time.
  std::atomic<bool> is_reached_lost_{false};
  // Guards the three below. Held for a whole step of a chore: a batch that begins a segment takes
  // over what is half done.
  std::mutex spares_mutex_;
  std::deque<Spare> spares_;
  std::unique_ptr<Spare> filling_;
  // It is above the number of every spare, also of one that bear() has taken and not yet renamed.
  std::uint64_t next_spare_ = 1;
  std::atomic<bool> abandoned_{false};
};

}  // namespace cairn::wal
