// The logic of the service in docs/growing.md. It takes a KeyValue, so it runs on a store of one
// node, on a member of a cluster, on a Client, and in the simulator.
#pragma once

#include <cairn/kv/key_value.h>

#include <chrono>
#include <stop_token>
#include <string>

namespace visits {

using namespace cairn::kv;
using namespace std::chrono_literals;

/// Counts a visit, and says whether it is among the visitor's first five of this minute.
inline Result<bool> admit(KeyValue& kv, const std::string& visitor) {
  auto counted = kv.txn(
      {.then = {TxnOp::add("recent/" + visitor, 1, 1min).keeping_ttl(), TxnOp::add("total", 1)}});
  if (!counted) return counted.error();
  return counted->results[0].number <= 5;
}

/// Writes a report each second until `stop`. Every node calls this, and one at a time does the
/// work.
inline Result<void> keep_reporting(KeyValue& kv, const std::string& node, std::stop_token stop) {
  const auto task = [&](const Lock& lock, std::stop_token ends) -> Result<void> {
    while (!ends.stop_requested()) {
      auto total = kv.get("total");
      if (!total) return total.error();
      const std::string report = (*total ? (*total)->value : "0") + " visits, says node " + node;
      if (auto put = kv.put("report", report, {.fence = lock.fence()}); !put) return put.error();
      if (auto slept = kv.sleep(1s); !slept) return slept;
    }
    return {};
  };
  return kv.run_with_lock("reporter", task, {.ttl = 5s, .stop = stop});
}

}  // namespace visits
