// Checks of invariants, which only tests turn on. kv/README.md says how to write one.
#pragma once

#include <atomic>

namespace cairn::kv {

/// Gets the sentence of an invariant that does not hold. It runs on any thread and under any lock,
/// so it must neither throw nor call the store. If it returns, the store goes on as without checks.
using InvariantHandler = void (*)(const char* sentence);

/// The handler of all stores in this process. The checks are off while it is null.
inline std::atomic<InvariantHandler> invariant_handler{nullptr};

class ScopedInvariantHandler {
 public:
  explicit ScopedInvariantHandler(InvariantHandler handler)
      : previous_(invariant_handler.exchange(handler)) {}
  ScopedInvariantHandler(const ScopedInvariantHandler&) = delete;
  ScopedInvariantHandler& operator=(const ScopedInvariantHandler&) = delete;
  ~ScopedInvariantHandler() { invariant_handler = previous_; }

 private:
  const InvariantHandler previous_;
};

}  // namespace cairn::kv

/// Evaluates `condition` only while the checks are on. A violation is no exception, because the
/// store would turn that into a fault of the node, which many tests expect.
#define CAIRN_INVARIANT(condition, sentence)                                                   \
  do {                                                                                         \
    const auto cairn_handler = ::cairn::kv::invariant_handler.load(std::memory_order_relaxed); \
    if (cairn_handler != nullptr) [[unlikely]] {                                               \
      if (!(condition)) cairn_handler(sentence);                                               \
    }                                                                                          \
  } while (false)
