// A snapshot that was taken for an outsider. Its data stand still, but each read is judged by the
// rights as they are then.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>

#include "cairn/kv/auth.h"
#include "kv/command/policy.h"
#include "kv/replica/partitions_view.h"

namespace cairn::kv {

/// The node's copy of the policy and its time, for readers on any thread.
class PublishedPolicy {
 public:
  struct Moment {
    std::shared_ptr<const Policy> policy = std::make_shared<const Policy>();
    std::uint64_t now_ms = 0;
  };
  void publish(Moment moment) {
    const std::lock_guard lock(mutex_);
    moment_ = std::move(moment);
  }
  [[nodiscard]] Moment latest() const {
    const std::lock_guard lock(mutex_);
    return moment_;
  }

 private:
  mutable std::mutex mutex_;
  Moment moment_;
};

[[nodiscard]] std::shared_ptr<const PartitionsView> guarded_view(
    std::shared_ptr<const PartitionsView> view, Credentials shown,
    std::shared_ptr<const PublishedPolicy> published);

}  // namespace cairn::kv
