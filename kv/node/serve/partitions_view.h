// A frozen view of the partitions on this node, linearizable when taken. Any thread may read it.
#pragma once

#include <optional>
#include <string_view>

#include "cairn/kv/item.h"

namespace cairn::kv {

class PartitionsView {
 public:
  virtual ~PartitionsView() = default;
  [[nodiscard]] virtual Result<std::optional<Item>> get(std::string_view key) const = 0;
  [[nodiscard]] virtual Result<ScanResult> scan(const ScanOptions& options) const = 0;
};

}  // namespace cairn::kv
