// A snapshot that was taken for an outside caller. Its data are fixed, but each read is checked
// against the caller's rights at the time of that read.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "cairn/kv/auth.h"
#include "kv/command/codec/policy.h"
#include "kv/node/replica/read/partitions_view.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

/// Shares the node's access policy, and the date for token expiry, with readers on any thread.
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
  mutable port::Mutex mutex_;
  Moment moment_ CAIRN_GUARDED_BY(mutex_);
};

[[nodiscard]] std::shared_ptr<const PartitionsView> guarded_view(
    std::shared_ptr<const PartitionsView> view, Credentials shown,
    std::shared_ptr<const PublishedPolicy> published);

}  // namespace cairn::kv
