// A copy of the node's state that the I/O threads need for every request, so that they need not ask
// its event loop. The loop updates it after each turn, and before that turn's answers leave.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "kv/cluster/placement/partition_map.h"
#include "kv/node/service/partition_summary.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

class Node;

/// The leader of each partition, as far as this node knows. A table never changes once it is
/// published, so threads can share it without a lock.
struct LeaderTable {
  PartitionMap map;
  std::vector<LeaderHint> by_partition;

  /// Returns the leader of the key's partition, like Node::leader_hint().
  [[nodiscard]] LeaderHint of(std::optional<std::string_view> key) const;
};

struct NodeSummary {
  std::uint64_t version = 0;
  PartitionSummary first_partition;
  std::shared_ptr<const LeaderTable> leaders = std::make_shared<LeaderTable>();
};

class SummaryBoard {
 public:
  /// Publishes the node's summary if it has changed. Only the node's loop may call this.
  void refresh(const Node& node);
  /// Brings a thread's own `copy` of the summary up to date. It takes the lock only if the summary
  /// has changed since that copy was made.
  void copy_to(NodeSummary& copy) const {
    if (copy.version == version_) return;
    const std::lock_guard lock(mutex_);
    copy = published_;
  }

 private:
  /// Returns the published summary to the node's loop. That loop is its only writer, so it may read
  /// without the lock.
  [[nodiscard]] const NodeSummary& on_loop() const CAIRN_NO_LOCK_CHECK { return published_; }
  [[nodiscard]] bool leaders_differ(const Node& node);

  alignas(128) std::atomic<std::uint64_t> version_{0};
  alignas(128) mutable port::Mutex mutex_;
  NodeSummary published_ CAIRN_GUARDED_BY(mutex_);
  /// Counts the calls of leaders_differ(), which checks other partitions each time. Loop thread
  /// only.
  std::uint32_t looks_ = 0;
};

}  // namespace cairn::kv
