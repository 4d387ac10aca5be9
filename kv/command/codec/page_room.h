// Counts the bytes of one page of a transaction's items. Participants and the coordinator cut pages
// by this one rule.
#pragma once

#include <cstddef>
#include <string_view>

#include "kv/command/codec/commit_command.h"

namespace cairn::kv {

class PageRoom {
 public:
  explicit PageRoom(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  /// Counts an item and says whether it fits. The first always does, so every page makes progress.
  bool take(const RemoteItem& remote) {
    const bool is_first = bytes_ == 0;
    bytes_ += remote.encoded_bytes();
    return is_first || !is_full();
  }
  /// Counts the bytes of the key at which a range read was truncated.
  void take_bound(std::string_view key) { bytes_ += key.size(); }
  [[nodiscard]] bool is_full() const { return bytes_ > bytes_max_; }

 private:
  std::size_t bytes_max_;
  std::size_t bytes_ = 0;
};

}  // namespace cairn::kv
