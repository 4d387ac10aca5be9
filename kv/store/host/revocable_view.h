// A frozen view that outlives its engine harmlessly: LevelDB must not be closed under a snapshot.
#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string_view>
#include <utility>

#include "kv/command/types/stopped.h"
#include "kv/node/service/node.h"
#include "wal/process.h"

namespace cairn::kv {

/// Any thread. Readers share; revoke() waits for those that are inside.
class RevocableView {
 public:
  explicit RevocableView(std::shared_ptr<const PartitionsView> view)
      : partitions_(view->partitions()), view_(std::move(view)) {}
  ~RevocableView() {
    if (made_here_.elsewhere()) wal::keep_for_good(std::move(view_));
  }
  RevocableView(const RevocableView&) = delete;
  RevocableView& operator=(const RevocableView&) = delete;

  [[nodiscard]] Result<std::optional<Item>> get(std::string_view key) const {
    if (made_here_.elsewhere()) return gone();
    const std::shared_lock lock(mutex_);
    if (!view_) return gone();
    return view_->get(key);
  }
  [[nodiscard]] Result<ScanResult> scan(const ScanOptions& options) const {
    if (made_here_.elsewhere()) return gone();
    const std::shared_lock lock(mutex_);
    if (!view_) return gone();
    return view_->scan(options);
  }
  [[nodiscard]] std::size_t partitions() const { return partitions_; }
  [[nodiscard]] Result<EngineView::Page> page(std::size_t partition, const ScanOptions& whole,
                                              const EngineView::Range& part) const {
    if (made_here_.elsewhere()) return gone();
    const std::shared_lock lock(mutex_);
    if (!view_) return gone();
    return view_->page(partition, whole, part);
  }
  /// The cursor gives up once the view is revoked.
  [[nodiscard]] std::unique_ptr<ItemCursor> cursor(const EngineView::Range& part) const {
    if (made_here_.elsewhere()) return nullptr;
    const std::shared_lock lock(mutex_);
    return view_ ? view_->cursor(part) : nullptr;
  }
  [[nodiscard]] std::chrono::nanoseconds age() const {
    return std::chrono::steady_clock::now() - taken_at_;
  }
  void revoke() {
    const std::unique_lock lock(mutex_);
    view_.reset();
  }

 private:
  static Error gone() {
    return stopped_for_good(
        "the store of this snapshot has stopped, or belongs to the parent process");
  }

  const wal::MadeHere made_here_;
  const std::chrono::steady_clock::time_point taken_at_ = std::chrono::steady_clock::now();
  const std::size_t partitions_;
  mutable std::shared_mutex mutex_;
  std::shared_ptr<const PartitionsView> view_;
};

}  // namespace cairn::kv
