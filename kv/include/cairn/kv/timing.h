// A breakdown of a request's latency.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace cairn::kv {

/// One timed phase of serving a request.
struct Phase {
  /// Such as "queue", "propose", "log", "ack", "commit", "apply" or "read".
  std::string name{};
  std::chrono::microseconds duration{0};
  /// Which peer acknowledged, or which path served the read. It never holds a key or a value.
  std::string detail{};
};

/// The phases in the order in which they began. The log and the acknowledgements overlap.
struct Timing {
  std::vector<Phase> phases{};
  std::chrono::microseconds total{0};
};

/// A reply's timing, which is null unless the request set `explain`.
using TimingPtr = std::shared_ptr<const Timing>;

/// A request that took longer than Options::slow_request.
struct SlowRequest {
  std::chrono::system_clock::time_point ended{};
  std::string kind{};  // such as "write" or "get"
  std::uint32_t partition = 0;
  std::string outcome{};  // "ok", or the name of the error
  Timing timing{};
  std::string trace_id{};  // 32 hex digits; empty if the request belonged to no trace
};

}  // namespace cairn::kv
