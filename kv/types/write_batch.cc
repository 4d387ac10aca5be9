#include "cairn/kv/item.h"

#include <utility>

namespace cairn::kv {

WriteBatch& WriteBatch::put(std::string_view key, std::string_view value) {
  operations_.push_back({.remove = false, .key = std::string(key), .value = std::string(value)});
  return *this;
}

WriteBatch& WriteBatch::remove(std::string_view key) {
  operations_.push_back({.remove = true, .key = std::string(key), .value = {}});
  return *this;
}

WriteBatch& WriteBatch::require(std::string_view key, Revision revision) {
  requirements_.push_back({.key = std::string(key), .revision = revision});
  return *this;
}

WriteBatch& WriteBatch::require_absent(std::string_view key) {
  return require(key, 0);
}

std::vector<WriteBatch::Operation> WriteBatch::take_operations() {
  return std::exchange(operations_, {});
}

}  // namespace cairn::kv
