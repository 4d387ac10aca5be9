#include "kv/engine/storage/tables/block_memory.h"

#include <mutex>
#include <new>
#include <utility>

namespace cairn::kv {

/// The piece follows it.
struct BlockMemory::Head {
  std::size_t steps = 0;
  std::shared_ptr<BlockMemory> home{};  // null while it is spare
  Head* next_spare = nullptr;

  void destroy() noexcept {
    this->~Head();
    ::operator delete(this);
  }
};

void* BlockMemory::take(std::size_t bytes, const std::shared_ptr<BlockMemory>& home) {
  const std::size_t steps = (bytes + kStepBytes - 1) / kStepBytes;
  const bool goes_home = home != nullptr && steps < kSizes;
  Head* head = goes_home ? home->take_spare(steps) : nullptr;
  if (head == nullptr)
    head =
        new (::operator new(sizeof(Head) + (goes_home ? steps * kStepBytes : bytes))) Head{steps};
  if (goes_home) head->home = home;
  return head + 1;
}

void BlockMemory::give_back(void* piece) noexcept {
  Head* const head = static_cast<Head*>(piece) - 1;
  const std::shared_ptr<BlockMemory> home = std::move(head->home);
  if (home == nullptr) return head->destroy();
  const std::lock_guard lock(home->mutex_);
  head->next_spare = std::exchange(home->spares_[head->steps], head);
  home->spare_bytes_ += head->steps * kStepBytes;
}

BlockMemory::Head* BlockMemory::take_spare(std::size_t steps) noexcept {
  const std::lock_guard lock(mutex_);
  Head* const head = spares_[steps];
  if (head == nullptr) return nullptr;
  spares_[steps] = head->next_spare;
  spare_bytes_ -= steps * kStepBytes;
  return head;
}

void BlockMemory::trim(std::size_t bytes_max) noexcept {
  while (spare_bytes_ > bytes_max)
    for (std::size_t steps = 0; steps < kSizes; ++steps)
      if (Head* const head = take_spare(steps)) head->destroy();
}

}  // namespace cairn::kv
