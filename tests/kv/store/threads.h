// What the tests with real threads share: a node's metrics, and a loop that is held on purpose.
#pragma once

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <string_view>

#include "tests/kv/store/support.h"

namespace cairn::kv {

inline double metric_of(const Store& store, std::string_view name) {
  for (const Sample& sample : store.metrics())
    if (sample.name == name) return sample.value;
  ADD_FAILURE() << "there is no metric " << name;
  return 0;
}

/// Asks again after each few milliseconds of the store's clock, for a minute at most.
inline bool eventually(Store& store, const std::function<bool()>& holds) {
  const auto deadline = store.now() + seconds{60};
  while (!holds())
    if (store.now() > deadline || !store.sleep(milliseconds{5})) return false;
  return true;
}

/// While it lives, a callback blocks where the store runs its callbacks.
class BlockedCallback {
 public:
  explicit BlockedCallback(Store& store) {
    const auto entered = std::make_shared<std::promise<void>>();
    std::future<void> inside = entered->get_future();
    store.async_sleep({}, [entered, released = release_.get_future().share()](Result<void>) {
      entered->set_value();
      released.wait();
    });
    inside.wait();
  }
  ~BlockedCallback() { release_.set_value(); }
  BlockedCallback(const BlockedCallback&) = delete;
  BlockedCallback& operator=(const BlockedCallback&) = delete;

 private:
  std::promise<void> release_;
};

}  // namespace cairn::kv
