// Where deleted records still take space in LevelDB's tables, and which range is worth compacting
// next. LevelDB itself compacts only where something is written. This is an estimate, kept in
// memory; it does no I/O of its own. Any thread may call it, except where noted.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command/util/range.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

class GarbageMap {
 public:
  /// Notes a record that batch number `batch` deletes. Only the apply thread calls it.
  void note(std::string_view key, std::uint64_t bytes, std::uint64_t batch) {
    unsampled_bytes_ += bytes;
    if (unsampled_bytes_ >= kSampleBytes) add_sample(key, batch);
  }
  /// Notes a range that holds nothing but about `bytes` of garbage once `batch` is in the tables.
  void note_dead_range(KeyRange keys, std::uint64_t bytes, std::uint64_t batch);
  /// Records that all write batches up to number `batch` are flushed to LevelDB's tables.
  void flushed(std::uint64_t batch);

  /// Limits on what may be compacted now.
  struct Terms {
    std::uint64_t batch = 0;      // no reader can still see what this batch and earlier ones delete
    std::uint64_t bytes_min = 0;  // less garbage than this is not worth a compaction
    friend bool operator==(const Terms&, const Terms&) = default;
  };
  /// Measures the tables: the bytes in a range, and where a range of about `bytes` ends.
  struct Tables {
    std::function<std::uint64_t(const KeyRange&)> bytes_in;
    std::function<std::optional<std::string>(const std::string& start, std::uint64_t bytes)> end_of;
  };
  /// Returns false if take() would surely return nothing.
  [[nodiscard]] bool may_have_work(const Terms& terms) const;
  /// Returns the next range to compact, and forgets its garbage. One call at a time.
  [[nodiscard]] std::optional<KeyRange> take(const Terms& terms, const Tables& tables);
  /// Forgets the garbage that the write batches up to number `batch` have left in `keys`.
  void forget_samples(const KeyRange& keys, std::uint64_t batch);

  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  [[nodiscard]] std::uint64_t unflushed_bytes() const { return unflushed_bytes_; }
  [[nodiscard]] std::uint64_t noted_bytes() const { return noted_bytes_; }

 private:
  /// One deleted key is sampled per this many bytes of garbage.
  static constexpr std::uint64_t kSampleBytes = 64u << 10;

  struct Sample {
    std::uint64_t bytes = 0, batch = 0;
  };
  struct DeadRange {
    KeyRange keys;
    std::uint64_t bytes = 0, batch = 0;
  };

  void add_sample(std::string_view key, std::uint64_t batch);
  [[nodiscard]] std::optional<KeyRange> take_dead_range(const Terms& terms, const Tables& tables);
  [[nodiscard]] std::optional<KeyRange> take_samples(const Terms& terms, const Tables& tables);
  void thin_out() CAIRN_REQUIRES(mutex_);
  void recount() CAIRN_REQUIRES(mutex_);

  std::uint64_t unsampled_bytes_ = 0;
  std::atomic<std::uint64_t> bytes_{0}, unflushed_bytes_{0}, noted_bytes_{0};
  mutable port::Mutex mutex_;
  std::map<std::string, Sample> samples_ CAIRN_GUARDED_BY(mutex_);
  std::vector<DeadRange> dead_ranges_ CAIRN_GUARDED_BY(mutex_);
  std::uint64_t flushed_ CAIRN_GUARDED_BY(mutex_) = 0;
  /// The Terms for which take() last found nothing.
  std::optional<Terms> exhausted_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
