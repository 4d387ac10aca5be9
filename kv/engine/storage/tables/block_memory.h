// Keeps the memory of evicted blocks for the next ones. An allocator keeps what is freed for the
// thread that took it, so each thread that reads could come to hold a whole cache's worth.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <memory>

#include "wal/port/mutex.h"

namespace cairn::kv {

/// Any thread may use it. It lives until the last piece has been given back.
class BlockMemory {
 public:
  BlockMemory() = default;
  ~BlockMemory() { trim(0); }
  BlockMemory(const BlockMemory&) = delete;
  BlockMemory& operator=(const BlockMemory&) = delete;

  /// Returns a piece that goes back to `home`. Without one, or if it is large, it will be freed.
  [[nodiscard]] static void* take(std::size_t bytes, const std::shared_ptr<BlockMemory>& home = {});
  static void give_back(void* piece) noexcept;

  /// If the spare pieces take more than `bytes_max`, frees one of each size in turn, so that sizes
  /// which are out of use go too.
  void trim(std::size_t bytes_max) noexcept;
  /// It takes no lock.
  [[nodiscard]] std::size_t spare_bytes() const { return spare_bytes_; }

 private:
  struct Head;
  static constexpr std::size_t kStepBytes = 256, kSizes = 64;

  [[nodiscard]] Head* take_spare(std::size_t steps) noexcept;

  std::atomic<std::size_t> spare_bytes_{0};
  port::Mutex mutex_;                                            // the innermost lock
  std::array<Head*, kSizes> spares_ CAIRN_GUARDED_BY(mutex_){};  // a list for each size, in steps
};

}  // namespace cairn::kv
