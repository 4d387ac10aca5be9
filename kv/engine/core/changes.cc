#include "kv/engine/core/changes.h"

#include <utility>

namespace cairn::kv {

void Changes::put_record(std::string key, std::string value) {
  decide(std::move(key), std::move(value));
}

void Changes::remove_record(std::string key) {
  decide(std::move(key), std::nullopt);
}

void Changes::decide(std::string key, std::optional<std::string> value) {
  record_bytes_ += key.size() + (value ? value->size() : 0);
  records_.insert_or_assign(std::move(key), std::move(value));
}

const std::optional<std::string>* Changes::find_record(std::string_view key) const {
  const auto found = records_.find(key);
  return found == records_.end() ? nullptr : &found->second;
}

const RecordBatch& Changes::finish() {
  for (const auto& [key, value] : records_) {
    if (value) {
      put(key, *value);
    } else {
      remove(key);
    }
  }
  return batch_;
}

void Changes::clear() {
  batch_.clear();
  records_.clear();
  record_bytes_ = 0;
}

}  // namespace cairn::kv
