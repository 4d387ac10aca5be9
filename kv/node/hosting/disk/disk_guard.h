// Keeps room on the disk for what must not fail. The log heals after a full disk, LevelDB does not:
// a flush or a compaction that finds no room ends the database. So writes are refused while there
// is still room for the log's next segment, for the flush of what is in memory, for writing the
// tables anew before the old ones go, and for deletes. One line says what "full" is, at a start and
// at any other time (line()).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "kv/node/replica/member/seams.h"

namespace cairn::kv {

class DiskGuard {
 public:
  explicit DiskGuard(std::uint64_t segment_bytes) : segment_bytes_(segment_bytes) {}

  /// What is there, and what LevelDB holds: bytes not yet flushed, bytes of tables, and those of
  /// them that the merge of level 0 takes. `step_bytes` is the most that one step of a compaction
  /// rewrites.
  void seen(const DiskSpace& space, std::uint64_t unflushed_bytes, std::uint64_t table_bytes,
            std::uint64_t level0_merge_bytes = 0, std::uint64_t step_bytes = kCompactionMax) {
    step_ = std::max(step_bytes, level0_merge_bytes);
    level0_merge_ = level0_merge_bytes;
    space_ = space;
    unflushed_ = unflushed_bytes;
    tables_ = table_bytes;
    known_ = true;
    judge();
    roomy_looks_ = space_.free < line_ ? 0 : roomy_looks_ + 1;
    if (roomy_looks_ >= kRoomyLooks) low_ = false;
  }
  /// Takes the place of seen() where no write can fail for lack of space, so that none is kept
  /// free.
  void set_full(bool full) { low_ = full; }
  /// Data that was taken since: a disk fills up faster than it is looked at.
  void took(std::uint64_t bytes) {
    unflushed_ += bytes;
    space_.free -= std::min(space_.free, bytes);  // in the log
    judge();
  }

  /// No room for new data: less is free than line() says, or was until a moment ago.
  [[nodiscard]] bool low() const { return low_; }
  [[nodiscard]] std::uint64_t free() const { return space_.free; }
  /// Bytes that must be free for writes to be taken; 0: nothing was seen yet.
  [[nodiscard]] std::uint64_t line() const { return line_; }
  /// Room for tables that are merged so that what was deleted goes.
  [[nodiscard]] bool lets_merge() const { return known_ ? space_.free >= merge_ : low_; }
  /// Returns how much the collection of value files may write at once, if the disk is low.
  [[nodiscard]] std::optional<std::uint64_t> room_for_collection() const {
    if (!low_) return std::nullopt;
    if (!known_) return UINT64_MAX;
    return space_.free - std::min(space_.free, flush_ + kSmallestFlush);
  }
  /// Keys were deleted since this was asked last, at most once a second: their room comes back only
  /// after a flush.
  [[nodiscard]] bool deletes_wait(std::uint64_t deletes, std::chrono::microseconds now) {
    if (deletes == deletes_ || now < next_flush_) return false;
    deletes_ = deletes;
    next_flush_ = now + kFlushEvery;
    return true;
  }
  /// Returns how many bytes a second a low disk may take while a flush is behind. Deletes fill the
  /// log before they free anything, and must leave the room that this flush needs.
  [[nodiscard]] std::optional<std::uint64_t> rate_until_flushed() const {
    if (!known_ || !low_ || unflushed_ <= space_.free / 16) return std::nullopt;
    return 1 + space_.free / 64;
  }
  /// Not for a flush, and not for deletes either.
  [[nodiscard]] bool exhausted() const { return exhausted_; }
  /// Says whether a flush fits with a margin, as it must where a failed one would do harm.
  [[nodiscard]] bool lets_flush() const { return !known_ || space_.free > flush_ + kSmallestFlush; }
  /// What is not flushed takes so much of the room that it had better be.
  [[nodiscard]] bool wants_flush() const {
    return known_ && unflushed_ > std::max(kUnflushedMin, space_.free / 16);
  }
  /// For a start after a crash: it makes a segment of the log, and flushes what that brings back.
  [[nodiscard]] bool lets_start() const { return lets_start_; }
  /// For so many more bytes of a snapshot. How many there will be only its sender knows, and nobody
  /// takes its word: but for the reserve, and what a start needs, all of the disk is the bound.
  [[nodiscard]] bool lets_install(std::uint64_t bytes) const {
    return !known_ || (space_.free > bytes && space_.free - bytes >= kept_);
  }
  /// Says whether writes would still be taken after so many more bytes.
  [[nodiscard]] bool lets_grow(std::uint64_t bytes) const {
    return !known_ || (!low_ && space_.free > bytes && space_.free - bytes >= line_);
  }
  /// Returns how much the copies of a split or of a new replica may take, if the disk was seen. The
  /// rest is left to the clients.
  [[nodiscard]] std::optional<std::uint64_t> room_for_copies() const {
    if (!known_) return std::nullopt;
    const std::uint64_t kept = line_ + std::min(kClientRoomMax, space_.total / 32);
    return low_ ? 0 : space_.free - std::min(space_.free, kept);
  }
  /// With so much free, only the tables of the first two levels make a difference.
  [[nodiscard]] static bool ample(const DiskSpace& space) { return space.free > kAmple; }

 private:
  static constexpr std::uint64_t kReserveMax = 64ull << 20;
  /// LevelDB bounds its merges below level 0 to 25 tables. The collection of value files copies
  /// less, and never runs beside a merge.
  static constexpr std::uint64_t kCompactionMax = 256ull << 20;
  static constexpr std::uint64_t kClientRoomMax = 256ull << 20;
  static constexpr std::uint64_t kUnflushedMin = 8ull << 20;
  static constexpr std::uint64_t kSmallestFlush = 64ull << 10;
  static constexpr std::uint64_t kAmple = 1ull << 30;
  static constexpr int kRoomyLooks = 10;  // half a second to two
  static constexpr std::chrono::seconds kFlushEvery{1};

  void judge() {
    if (!known_) return;
    const std::uint64_t reserve = std::min(kReserveMax, space_.total / 8);
    const std::uint64_t segment = std::min(segment_bytes_, space_.total / 8);
    const std::uint64_t flush = unflushed_ + unflushed_ / 2;
    // What a flush makes will be part of the next compaction.
    const std::uint64_t of_level0 = level0_merge_ + unflushed_;
    const std::uint64_t compaction =
        of_level0 > kCompactionMax ? of_level0 : std::min(tables_ + unflushed_, kCompactionMax);
    kept_ = reserve + segment + flush;
    line_ = reserve + segment + flush + compaction;
    merge_ = flush + std::min(compaction, step_ + unflushed_);
    flush_ = flush;
    // It ends when there was room for a while (seen()): no flapping.
    if (space_.free < line_) low_ = true;
    exhausted_ = space_.free < flush;
    lets_start_ = space_.free >= segment + flush;
  }

  const std::uint64_t segment_bytes_;
  DiskSpace space_;
  std::uint64_t unflushed_ = 0;
  std::uint64_t tables_ = 0, level0_merge_ = 0, step_ = 0;
  std::uint64_t kept_ = 0;
  std::uint64_t line_ = 0, merge_ = 0, flush_ = 0;
  int roomy_looks_ = 0;
  std::uint64_t deletes_ = 0;
  std::chrono::microseconds next_flush_{0};
  bool known_ = false;
  bool low_ = false;
  bool exhausted_ = false;
  bool lets_start_ = true;
};

}  // namespace cairn::kv
