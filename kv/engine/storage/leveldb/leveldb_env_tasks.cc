// How LevelDbEnv runs background work: on an executor, or from a queue that its owner drains.
#include <utility>

#include "kv/engine/storage/leveldb/leveldb_env.h"

namespace cairn::kv {

void LevelDbEnv::Schedule(void (*function)(void*), void* argument) noexcept {
  {
    const std::lock_guard lock(mutex_);
    ++items_;
  }
  try {
    enqueue([this, function, argument] { run_item(function, argument); });
  } catch (...) {
    // LevelDB would wait for this item for ever. It runs where the next call here ends, and writes
    // nothing any more.
    health_.record("schedule", directory_,
                   boost::system::errc::make_error_code(boost::system::errc::not_enough_memory));
    const std::lock_guard lock(mutex_);
    left_over_ = {function, argument};
    has_left_over_ = true;
  }
}

void LevelDbEnv::run_item(void (*function)(void*), void* argument) {
  if (hooks_.item_begins) hooks_.item_begins();
  function(argument);
  {
    const std::lock_guard lock(mutex_);
    --items_;
  }
  item_ended_();
}

void LevelDbEnv::run_left_over() {
  while (has_left_over_) {
    Item item;
    {
      const std::lock_guard lock(mutex_);
      if (!has_left_over_.exchange(false)) return;
      item = left_over_;
    }
    run_item(item.function, item.argument);
  }
}

void LevelDbEnv::post(std::function<void()> task) {
  enqueue(std::move(task));
}

void LevelDbEnv::enqueue(std::function<void()> task) {
  if (background_ == nullptr) {
    const std::lock_guard lock(mutex_);
    queue_.push_back(std::move(task));
    ++tasks_;
    return;
  }
  {
    const std::lock_guard lock(mutex_);
    ++tasks_;
  }
  try {
    background_->post([this, task = std::move(task)] {
      struct Ended {
        LevelDbEnv& env;
        ~Ended() { env.item_done(); }
      } ended{*this};
      task();
      run_left_over();
    });
  } catch (...) {
    item_done();
    throw;
  }
}

void LevelDbEnv::item_done() {
  const std::lock_guard lock(mutex_);
  --tasks_;
  if (tasks_ == 0) became_idle_.notify_all();
}

void LevelDbEnv::drain(const std::function<bool()>& stops) {
  run_left_over();
  if (background_ != nullptr) return;
  struct Turn {
    LevelDbEnv& env;
    ~Turn() {
      const std::lock_guard lock(env.mutex_);
      env.draining_ = false;
    }
  };
  {
    const std::lock_guard lock(mutex_);
    if (draining_ || queue_.empty()) return;
    draining_ = true;
  }
  const Turn turn{*this};
  while (!stops || !stops()) {
    std::function<void()> task;
    {
      const std::lock_guard lock(mutex_);
      if (queue_.empty()) return;
      task = std::move(queue_.front());
      queue_.pop_front();
      --tasks_;
    }
    task();
  }
}

void LevelDbEnv::wait_idle() {
  if (background_ == nullptr) return drain();
  std::unique_lock lock(mutex_);
  became_idle_.wait(lock, [this] { return tasks_ == 0; });
}

bool LevelDbEnv::idle() const noexcept {
  const std::lock_guard lock(mutex_);
  return items_ == 0;
}

void LevelDbEnv::SleepForMicroseconds(int) noexcept {
  // LevelDB would slow a writer down at eight level-0 files, holding no lock here. The node paces
  // its writers itself, so nobody sleeps; without an executor the work itself is done instead.
  try {
    drain();
  } catch (...) {
    health_.record(
        "background work", directory_,
        boost::system::errc::make_error_code(boost::system::errc::state_not_recoverable));
  }
}

void LevelDbEnv::StartThread(void (*)(void*), void*) noexcept {}  // LevelDB never calls it

std::uint64_t LevelDbEnv::NowMicros() noexcept {
  const std::lock_guard lock(mutex_);
  return ++ticks_;
}

}  // namespace cairn::kv
