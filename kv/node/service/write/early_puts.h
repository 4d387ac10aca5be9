// Answers a lone node's plain puts as soon as the log has them, and applies several together. One
// put alone would pay for a whole batch of the engine, which is about half of its cost.
//
// Each put passes the gate, the pacer and the Raft core. Its version follows from the applied one
// and the puts before it, since nothing else is in flight. Reads wait for these puts as for any
// write that was answered at its commit (kv/node/replica/member/replica.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/node/hosting/replication/raft_driver.h"
#include "kv/node/hosting/runtime/timings.h"
#include "kv/node/service/admission/gate.h"
#include "kv/node/service/write/writes.h"
#include "kv/node/watch/watches.h"

namespace cairn::kv {

class EarlyPuts {
 public:
  struct Needs {
    const Lifecycle& life;
    NodeRuntime& runtime;
    Ticker& ticker;
    Timings& timings;
    const Routes& routes;
    NodeStorage& storage;
    const ReplicaSet& replicas;
    RaftDriver& driver;
    Gate& gate;
    WritePacer& pacer;
    Writes& writes;
    const Watches& watches;
  };
  explicit EarlyPuts(const Needs& needs) : needs_(needs) { put_.operations.resize(1); }

  /// See Node::try_put().
  [[nodiscard]] std::optional<PutResult> try_put(
      std::string_view key, std::string_view value, Timeout timeout,
      const std::function<Callback<Answer>()>& take_over);
  /// Applies the answered puts within this call. Otherwise the next tick, read or write does it.
  void apply();
  [[nodiscard]] std::uint64_t answered() const { return answered_; }

 private:
  /// Says whether the replica's committed and unapplied entries are just the puts of `keys_`.
  [[nodiscard]] bool has_only_run(const Replica& replica) const;
  [[nodiscard]] bool is_possible(const Replica& replica, Micros now);
  [[nodiscard]] std::optional<std::uint64_t> next_version(const Replica& replica,
                                                          std::string_view key) const;
  void await_log(Replica& replica, std::shared_ptr<const std::string> entry, Timeout timeout,
                 Callback<Answer> done);

  const Needs needs_;
  const Caller program_{};
  Command put_;                    // Its buffers serve each put.
  std::vector<std::string> keys_;  // of the entries that follow `run_after_`
  raft::Index run_after_ = 0;
  Micros paused_until_{0};
  std::uint64_t answered_ = 0;
};

}  // namespace cairn::kv
