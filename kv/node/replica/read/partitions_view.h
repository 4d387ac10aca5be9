// A frozen view of the partitions on this node, linearizable when taken. Any thread may read it.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string_view>

#include "cairn/kv/item.h"
#include "kv/engine/engine.h"

namespace cairn::kv {

class PartitionsView {
 public:
  virtual ~PartitionsView() = default;
  [[nodiscard]] virtual Result<std::optional<Item>> get(std::string_view key) const = 0;
  [[nodiscard]] virtual Result<ScanResult> scan(const ScanOptions& options) const = 0;

  [[nodiscard]] virtual std::size_t partitions() const = 0;
  /// Reads one partition's items in `part` of the range `whole`. A page may be empty and still have
  /// `more` set.
  [[nodiscard]] virtual Result<EngineView::Page> page(std::size_t partition,
                                                      const ScanOptions& whole,
                                                      const EngineView::Range& part) const = 0;
  /// Returns a cursor over `part` (EngineView::cursor), or null if the reader has to use page().
  [[nodiscard]] virtual std::unique_ptr<ItemCursor> cursor(
      const EngineView::Range& /*part*/) const {
    return nullptr;
  }
};

}  // namespace cairn::kv
