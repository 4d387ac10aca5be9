#include "kv/engine/storage/tables/key_index.h"

#include <algorithm>
#include <boost/endian/conversion.hpp>

#include "kv/engine/storage/common/prefetch.h"

namespace cairn::kv {
namespace {

std::size_t common_prefix_bytes(std::string_view a, std::string_view b) {
  return static_cast<std::size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
}

/// Returns the eight bytes from `from` on as a number. Keys that agree before `from` sort like
/// these numbers, unless those are equal.
std::uint64_t key_head(std::string_view key, std::size_t from) {
  const auto* const bytes = reinterpret_cast<const unsigned char*>(key.data());
  if (from + 8 <= key.size()) return boost::endian::load_big_u64(bytes + from);
  std::uint64_t head = 0;
  for (unsigned shift = 56; from < key.size(); shift -= 8)
    head |= std::uint64_t{bytes[from++]} << shift;
  return head;
}

}  // namespace

KeyIndex::KeyIndex(std::span<const std::string_view> keys)
    : prefix_(keys.front().substr(0, common_prefix_bytes(keys.front(), keys.back()))) {
  ends_.reserve(keys.size() + 1);
  for (const std::string_view key : keys) {
    suffixes_ += key.substr(prefix_.size());
    ends_.push_back(static_cast<std::uint32_t>(suffixes_.size()));
  }
  suffixes_.shrink_to_fit();
  while ((size() - 1) >> (height_ * kChildBits) != 0) ++height_;
  nodes_.reserve(size() / (kChildren - 1) + height_);
  for (std::size_t level = height_; level > 0; --level) {
    levels_[level] = static_cast<std::uint32_t>(nodes_.size());
    for (std::size_t i = 0; i << (level * kChildBits) < size(); ++i) {
      Node& node = nodes_.emplace_back();
      node.shared =
          common_prefix_bytes(i == 0 ? suffix(0) : last_under(level, i - 1), last_under(level, i));
      for (std::size_t child = 0; child < node.heads.size(); ++child)
        node.heads[child] = key_head(last_under(level - 1, i * kChildren + child), node.shared);
    }
  }
}

std::size_t KeyIndex::bytes() const {
  return prefix_.size() + suffixes_.size() + ends_.size() * sizeof(std::uint32_t) +
         nodes_.size() * sizeof(Node);
}

std::string_view KeyIndex::last_under(std::size_t level, std::size_t node) const {
  return suffix(std::min((node + 1) << (level * kChildBits), size()) - 1);
}

std::size_t KeyIndex::lower_bound(std::string_view key) const {
  if (const int order = key.substr(0, prefix_.size()).compare(prefix_); order != 0)
    return order < 0 ? 0 : size();
  key.remove_prefix(prefix_.size());
  if (key > suffix(size() - 1)) return size();
  if (height_ == 0 || key <= suffix(0)) return 0;
  // The key now lies within the bounds of each node that it reaches, so it has the shared bytes.
  std::size_t place = 0;
  for (std::size_t level = height_; level > 0; --level) {
    const Node& node = nodes_[levels_[level] + place];
    fetch_memory(&node.heads.back());
    const std::uint64_t head = key_head(key, node.shared);
    std::size_t low = 0;
    for (std::size_t half = kChildren / 2; half != 0; half /= 2)
      low += node.heads[low + half - 1] < head ? half : 0;
    place *= kChildren;
    // Only the whole keys tell children with equal heads apart.
    while (low < node.heads.size() && node.heads[low] == head &&
           last_under(level - 1, place + low) < key)
      ++low;
    place += low;
  }
  return place;
}

}  // namespace cairn::kv
