// Finds a key's place among sorted keys with few misses of the processor's cache. It is a fixed
// tree whose nodes hold eight bytes of each key, taken from behind what all keys of the node share.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::kv {

class KeyIndex {
 public:
  KeyIndex() = default;
  /// `keys` must be sorted, and take less than 4 GiB. There must be one at least, and they may
  /// repeat.
  explicit KeyIndex(std::span<const std::string_view> keys);

  [[nodiscard]] std::size_t size() const { return ends_.size() - 1; }
  [[nodiscard]] std::size_t bytes() const;
  [[nodiscard]] bool is_at(std::size_t i, std::string_view key) const {
    return key.ends_with(suffix(i)) && key.substr(0, key.size() - suffix(i).size()) == prefix_;
  }
  /// Returns the place of the first key that is not below `key`, or size().
  [[nodiscard]] std::size_t lower_bound(std::string_view key) const;

 private:
  static constexpr std::size_t kChildBits = 4, kChildren = 1U << kChildBits;
  struct alignas(64) Node {
    std::uint64_t shared = 0;
    std::array<std::uint64_t, kChildren - 1> heads{};  // of each child's last key
  };

  [[nodiscard]] std::string_view suffix(std::size_t i) const {
    return {suffixes_.data() + ends_[i], ends_[i + 1] - ends_[i]};
  }
  /// Returns the last suffix under a node of this level, where the keys themselves are level 0.
  [[nodiscard]] std::string_view last_under(std::size_t level, std::size_t node) const;

  std::string prefix_;    // of all keys
  std::string suffixes_;  // the keys without it
  std::vector<std::uint32_t> ends_{0};
  std::vector<Node> nodes_;                // level by level, the root first
  std::array<std::uint32_t, 9> levels_{};  // where each level begins
  std::size_t height_ = 0;
};

}  // namespace cairn::kv
