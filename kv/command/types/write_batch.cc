#include "cairn/kv/item.h"

#include <utility>

namespace cairn::kv {

WriteBatch& WriteBatch::put(StringViewArg key, StringViewArg value) {
  operations_.push_back({.remove = false, .key = std::string(key), .value = std::string(value)});
  return *this;
}

WriteBatch& WriteBatch::remove(StringViewArg key) {
  operations_.push_back({.remove = true, .key = std::string(key), .value = {}});
  return *this;
}

WriteBatch& WriteBatch::require(StringViewArg key, Revision revision) {
  requirements_.push_back({.key = std::string(key), .revision = revision});
  return *this;
}

WriteBatch& WriteBatch::require_absent(StringViewArg key) {
  return require(key, 0);
}

std::vector<WriteBatch::Operation> WriteBatch::take_operations() {
  return std::exchange(operations_, {});
}

}  // namespace cairn::kv
