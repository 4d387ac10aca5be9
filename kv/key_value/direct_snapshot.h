// One state of a store, which a blocking call reads on its own thread (Driver::try_snapshot()).
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <stop_token>
#include <vector>

#include "cairn/kv/key_value.h"
#include "cairn/kv/txn.h"

namespace cairn::kv {

/// The state is that of a linearizable read during read_first(). From then on it keeps old data in
/// memory, so drop it before a wait, and before its driver. One thread at a time may use it.
class DirectSnapshot {
 public:
  virtual ~DirectSnapshot() = default;

  /// Is read(), but on a member it first waits for a read index of the keys' partition. `kv` must
  /// be an inner handle of the snapshot's driver. It leaves most of `time` for a request.
  [[nodiscard]] std::optional<std::vector<TxnOpResult>> read_first(
      KeyValue& kv, const std::vector<TxnOp>& reads, std::chrono::microseconds time,
      const std::stop_token& stop = {});
  /// Answers gets and lists as a Txn would. It reports no errors: if it returns nothing, drop the
  /// snapshot and send a request.
  [[nodiscard]] virtual std::optional<std::vector<TxnOpResult>> read(
      const std::vector<TxnOp>& reads) = 0;
  /// Says whether a later state may have other items for the last read().
  [[nodiscard]] virtual bool met_changes() const = 0;
  /// Returns a revision at which all keys were as they were read. If they are in several
  /// partitions, it may take a request to get one.
  [[nodiscard]] virtual std::optional<Revision> revision() const = 0;
  /// Returns a snapshot of a later state, which needs no read index of its own.
  [[nodiscard]] virtual std::shared_ptr<DirectSnapshot> newer() const = 0;

 private:
  /// Says whether a read index would let the snapshot make these reads.
  [[nodiscard]] virtual bool plan_read_index(const std::vector<TxnOp>& reads) = 0;
  /// Tells `done` whether the replica has reached it. The snapshot may be dropped meanwhile.
  virtual void await_read_index(std::chrono::microseconds time, Callback<bool> done) const = 0;
  virtual void note_read_index() = 0;
};

}  // namespace cairn::kv
