// One state of a store, which a blocking call reads on its own thread (Driver::try_snapshot()).
#pragma once

#include <optional>
#include <vector>

#include "cairn/kv/txn.h"

namespace cairn::kv {

/// The state is that of a linearizable read during the first read(). It keeps old data in memory,
/// so drop it before a wait, and before its driver. One thread at a time may use it.
class DirectSnapshot {
 public:
  virtual ~DirectSnapshot() = default;

  /// Answers gets and lists as a Txn would. It reports no errors: if it returns nothing, drop the
  /// snapshot and send a request.
  [[nodiscard]] virtual std::optional<std::vector<TxnOpResult>> read(
      const std::vector<TxnOp>& reads) = 0;
  /// Says whether a later state may have other items for the last read().
  [[nodiscard]] virtual bool met_changes() const = 0;
  /// Returns a revision at which all keys were as they were read. If they are in several
  /// partitions, it may take a request to get one.
  [[nodiscard]] virtual std::optional<Revision> revision() const = 0;
};

}  // namespace cairn::kv
