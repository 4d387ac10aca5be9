#include "kv/key_value/direct_snapshot.h"

#include <utility>

#include "kv/key_value/waiting.h"

namespace cairn::kv {

std::optional<std::vector<TxnOpResult>> DirectSnapshot::read_first(KeyValue& kv,
                                                                   const std::vector<TxnOp>& reads,
                                                                   std::chrono::microseconds time,
                                                                   const std::stop_token& stop) {
  // If the replica here does not follow, a request must have time to ask a peer or name the cause.
  // A short timeout may not hold two round trips, so it all goes to the request.
  constexpr int kShares = 4;
  constexpr std::chrono::milliseconds kTimeMin{500};
  auto results = read(reads);
  if (results || time < kTimeMin || !plan_read_index(reads)) return results;
  const Result<bool> reached = calls::wait_for<bool>(*kv.driver(), [&](Callback<bool> done) {
    await_read_index(time / kShares, kv.cancellable(stop, Committed::kNo, std::move(done)));
  });
  if (!reached || !*reached) return std::nullopt;
  note_read_index();
  return read(reads);
}

}  // namespace cairn::kv
