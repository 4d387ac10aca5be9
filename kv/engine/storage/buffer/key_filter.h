// A Bloom filter of the keys in one table of the write buffer. It lets a get of any other key skip
// the buffer without taking its lock, and so without writing to memory that other readers use.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace cairn::kv {

/// Allows one writer at a time, and any number of concurrent readers.
class KeyFilter {
 public:
  void add(std::uint64_t hash) noexcept {
    set(summary_[hash % kSummaryWords], bits_of(hash));
    set(words_[hash % kWords], bits_of(hash));
  }
  /// Clears the filter. A reader that sees it cleared also sees this thread's earlier writes.
  void clear() noexcept {
    for (Word& word : summary_) word.store(0, std::memory_order_release);
    for (Word& word : words_) word.store(0, std::memory_order_release);
  }
  [[nodiscard]] bool may_contain(std::uint64_t hash) const noexcept {
    return has(summary_[hash % kSummaryWords], bits_of(hash)) &&
           has(words_[hash % kWords], bits_of(hash));
  }

 private:
  /// With 100,000 keys in the table, this size gives about 10% false positives.
  static constexpr std::size_t kWords = 8192;
  /// The summary is the same filter in one cache line. While few keys are written, it spares
  /// readers a cache miss.
  static constexpr std::size_t kSummaryWords = 8;
  using Word = std::atomic<std::uint64_t>;

  static std::uint64_t bits_of(std::uint64_t hash) noexcept {
    return std::uint64_t{1} << (hash >> 58) | std::uint64_t{1} << (hash >> 52 & 63);
  }
  static bool has(const Word& word, std::uint64_t bits) noexcept {
    return (word.load(std::memory_order_acquire) & bits) == bits;
  }
  /// Writes the word only if it lacks the bits, so that it stays in the readers' caches.
  static void set(Word& word, std::uint64_t bits) noexcept {
    const std::uint64_t before = word.load(std::memory_order_relaxed);
    if ((before & bits) != bits) word.store(before | bits, std::memory_order_release);
  }

  std::array<Word, kSummaryWords> summary_{};
  std::array<Word, kWords> words_{};
};

}  // namespace cairn::kv
