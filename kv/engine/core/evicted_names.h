// A Bloom filter of the keys that exist but have no entry in the metadata table. It spares most new
// keys the look-up in LevelDB. Names are never removed; a full filter only costs those look-ups.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <initializer_list>
#include <memory>

#include "kv/engine/core/keyed_hash.h"

namespace cairn::kv {

class EvictedNames {
 public:
  explicit EvictedNames(std::size_t bytes_max) : word_count_(bytes_max / sizeof(std::uint64_t)) {}

  /// Adds a key's hash, and allocates the filter on first use. calloc() zeroes pages only as they
  /// are touched; zeroing them all at once would pause all replicas at the same entry.
  void add(const Hash128& name) noexcept {
    if (is_empty_ && word_count_ != 0)
      words_.reset(static_cast<std::uint64_t*>(std::calloc(word_count_, sizeof(std::uint64_t))));
    is_empty_ = false;
    if (words_) word_of(name) |= bits_of(name);
  }
  /// Returns true for every name if add() could not allocate the filter.
  [[nodiscard]] bool may_contain(const Hash128& name) const noexcept {
    if (!words_) return !is_empty_;
    return (word_of(name) & bits_of(name)) == bits_of(name);
  }
  [[nodiscard]] std::size_t bytes() const noexcept {
    return words_ ? word_count_ * sizeof(std::uint64_t) : 0;
  }

 private:
  struct Free {
    void operator()(std::uint64_t* words) const noexcept { std::free(words); }
  };

  [[nodiscard]] std::uint64_t& word_of(const Hash128& name) const noexcept {
    return words_.get()[name.low % word_count_];
  }
  static std::uint64_t bits_of(const Hash128& name) noexcept {
    std::uint64_t bits = 0;
    for (const int shift : {0, 6, 12, 18}) bits |= std::uint64_t{1} << (name.high >> shift & 63);
    return bits;
  }

  const std::size_t word_count_;
  std::unique_ptr<std::uint64_t, Free> words_;
  bool is_empty_ = true;
};

}  // namespace cairn::kv
