// Which values belong in value files, and which in the tables.
//
// A value file compresses each value alone, and a table a block of values together. So values that
// share a block and resemble each other, such as documents with the same fields, stay in the
// tables.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "kv/engine/storage/leveldb/compression.h"

namespace cairn::kv {

/// LevelDB ends a block once it has this size.
inline constexpr std::size_t kTableBlockBytes = 4096;

struct PlacementRule {
  std::size_t threshold = 0;  // 0: no value belongs in a file
  bool compresses = false;

  [[nodiscard]] bool is_large(std::size_t bytes) const {
    return threshold != 0 && bytes >= threshold;
  }
  /// Says whether a value of this size stays in the tables if it compresses well with its
  /// neighbours. With a threshold below the default, values go to files whatever space they take.
  [[nodiscard]] bool may_share_block(std::size_t bytes) const {
    return compresses && threshold >= 1024 && bytes >= threshold && bytes < kTableBlockBytes;
  }
  friend bool operator==(const PlacementRule&, const PlacementRule&) = default;
};

[[nodiscard]] inline std::size_t compressed_size(std::string_view bytes) {
  const auto compressed = compress_block(bytes);
  return compressed ? compressed->size() : bytes.size();
}

/// Samples one block of neighbouring values, to estimate how well kRunValues of them compress.
class SimilaritySample {
 public:
  static constexpr std::size_t kRunValues = 128;
  /// Values stay in the tables if gain() is at least kGainMin. A stored value moves only if gain()
  /// is more than kGainMargin past that threshold, so that no value moves back and forth.
  static constexpr double kGainMin = 1.25, kGainMargin = 0.1;

  [[nodiscard]] bool is_full() const { return block_.size() >= kTableBlockBytes; }
  void add(std::string_view value) {
    block_.append(value);
    bytes_alone_ += compressed_size(value);
  }
  /// Returns the values' size if compressed one by one, divided by their size compressed together.
  [[nodiscard]] double gain() const {
    if (block_.empty()) return 1;
    return static_cast<double>(bytes_alone_) / static_cast<double>(compressed_size(block_));
  }

 private:
  std::string block_;
  std::size_t bytes_alone_ = 0;
};

}  // namespace cairn::kv
