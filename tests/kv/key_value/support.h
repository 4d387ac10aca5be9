// What the tests of KeyValue share. All of it works in real and in virtual time.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/key_value.h"

namespace cairn::kv {

/// Lets the store's time pass until the condition holds, for 20 seconds at most.
[[nodiscard]] inline bool eventually(KeyValue& kv, const std::function<bool()>& holds) {
  const auto deadline = kv.now() + std::chrono::seconds{20};
  while (!holds()) {
    if (kv.now() > deadline || !kv.sleep(std::chrono::milliseconds{2})) return false;
  }
  return true;
}

/// Waits until a new cluster has raised the feature level of a key's partition.
[[nodiscard]] inline bool takes_transactions(KeyValue& kv, const std::string& key = "k") {
  return eventually(kv, [&] { return kv.txn({.then = {TxnOp::remove(key)}}).has_value(); });
}

template <class T>
[[nodiscard]] std::string outcome_of(const Result<T>& result) {
  return result ? "ok" : name(result.error().code);
}

[[nodiscard]] inline std::string value_at(KeyValue& kv, const std::string& key) {
  return kv.get(key).value().value_or(Item{.value = "-"}).value;
}

/// Collects what callbacks are given, on any thread.
template <class T>
class Answers {
 public:
  [[nodiscard]] Callback<T> callback() {
    return [all = all_](Result<T> result) {
      const std::lock_guard lock(all->mutex);
      all->results.push_back(std::move(result));
    };
  }
  [[nodiscard]] std::size_t size() const {
    const std::lock_guard lock(all_->mutex);
    return all_->results.size();
  }
  /// Waits for an answer, and takes the oldest.
  [[nodiscard]] Result<T> take(KeyValue& kv) {
    if (!eventually(kv, [this] { return size() > 0; })) return Error(Errc::kInternal, "no answer");
    const std::lock_guard lock(all_->mutex);
    Result<T> first = std::move(all_->results.front());
    all_->results.erase(all_->results.begin());
    return first;
  }

 private:
  struct All {
    std::mutex mutex;
    std::vector<Result<T>> results;
  };
  std::shared_ptr<All> all_ = std::make_shared<All>();
};

}  // namespace cairn::kv
