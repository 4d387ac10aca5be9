// What one writer's keys must hold. Nobody else writes these keys, so the model is exact although
// several writers run at once. It lies in a mapped file, which outlives a process that is killed.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "tests/stress/shape.h"

namespace cairn::stress {

struct Entry {
  std::uint64_t value_id = 0, value_bytes = 0;
  std::uint64_t version = 0;  // 0: the key is absent
  kv::Revision created = 0, modified = 0;
  std::int64_t may_expire_from_ms = 0;  // by now_ms(); 0: never

  [[nodiscard]] bool exists() const { return version != 0; }
  [[nodiscard]] bool may_have_expired() const;
  [[nodiscard]] std::string value() const;
  /// Says whether a read may give `item`, which is null for an absent key.
  [[nodiscard]] bool allows(const kv::Item* item) const;
};

/// Returns the time of a clock that all processes share.
[[nodiscard]] std::int64_t now_ms();

/// The revisions of `after` are set when the write is answered.
struct Change {
  std::size_t index = 0;
  Entry before, after;
};

/// The keys from `begin` up to `end`, by their indexes.
struct KeySpan {
  std::size_t begin = 0, end = 0;
};

/// What a model has checked, in all lives.
struct Counts {
  std::uint64_t writes = 0, reads = 0, snapshots = 0, past_reads = 0, events = 0, restores = 0;
};

class Model {
 public:
  static constexpr std::size_t kChangesMax = 4096;
  /// The last keys are the only ones that get a ttl, and only single puts write them.
  static constexpr std::size_t kMortalKeys = 16;

  Model(const RunShape& run, std::size_t writer, const std::string& directory);
  ~Model();
  Model(const Model&) = delete;
  Model& operator=(const Model&) = delete;

  /// The keys rise with their indexes. The first has one byte, and begins all others.
  [[nodiscard]] const std::string& key(std::size_t index) const { return keys_.at(index); }
  [[nodiscard]] std::size_t index_of(std::string_view key) const;
  [[nodiscard]] KeySpan span_of(std::string_view prefix) const;
  [[nodiscard]] KeySpan all() const { return {0, entries_.size()}; }
  [[nodiscard]] KeySpan lasting() const { return {0, entries_.size() - kMortalKeys}; }
  [[nodiscard]] std::span<Entry> entries() const { return entries_; }
  [[nodiscard]] Counts& counts() const { return record_->counts; }
  [[nodiscard]] std::uint64_t live_bytes() const;

  /// Notes a write before it is sent. Unless it `is_atomic`, a kill may leave a part of it.
  void begin(std::span<const Change> changes, bool is_atomic = true);
  /// Applies the write that was begun, and returns its changes with their revisions.
  std::span<const Change> commit(kv::Revision revision);
  /// Takes over the outcome of a write that the last life has left unfinished.
  void recover(const std::function<std::optional<kv::Item>(const std::string&)>& get);

  /// Fails unless `entry` allows `item`.
  void check(std::size_t index, const Entry& entry, const kv::Item* item, const char* what) const;
  /// Fails unless `items` are those that `entries` have in the span, in rising order.
  void check(KeySpan span, std::span<const Entry> entries, std::span<const kv::Item> items,
             const char* what) const;

 private:
  enum class Stage { kIdle, kSent, kAnswered };
  struct Record {
    Counts counts;
    std::atomic<Stage> stage;
    bool is_atomic;
    std::size_t change_count;
    std::array<Change, kChangesMax> changes;
  };

  std::vector<std::string> keys_;  // with one more, which follows all others
  Record* record_ = nullptr;
  std::span<Entry> entries_;  // They follow the record in the file.
};

}  // namespace cairn::stress
