// A Bloom filter of the keys in one table of the write buffer. It lets a get of any other key pass
// the buffer without its lock, and so without writing to memory that other readers use.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace cairn::kv {

/// One thread at a time may change it, while any thread asks.
class KeyFilter {
 public:
  void add(std::uint64_t hash) noexcept {
    std::atomic<std::uint64_t>& word = words_[hash % kWords];
    word.store(word.load(std::memory_order_relaxed) | bits_of(hash), std::memory_order_release);
  }
  /// A reader that finds a key gone also sees what this thread did before.
  void clear() noexcept {
    for (std::atomic<std::uint64_t>& word : words_) word.store(0, std::memory_order_release);
  }
  [[nodiscard]] bool may_contain(std::uint64_t hash) const noexcept {
    return (words_[hash % kWords].load(std::memory_order_acquire) & bits_of(hash)) == bits_of(hash);
  }

 private:
  /// With 100,000 keys in the table, about a tenth of all other keys seem to be there.
  static constexpr std::size_t kWords = 8192;

  static std::uint64_t bits_of(std::uint64_t hash) noexcept {
    return std::uint64_t{1} << (hash >> 58) | std::uint64_t{1} << (hash >> 52 & 63);
  }

  std::array<std::atomic<std::uint64_t>, kWords> words_{};
};

}  // namespace cairn::kv
