// Distributed traces: the W3C trace context of a request, and the spans that a node makes of it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/string_arg.h"

namespace cairn::kv {

/// The 128 bits that name a trace. All zeros mean that there is none.
struct TraceId {
  std::uint64_t high = 0;
  std::uint64_t low = 0;

  [[nodiscard]] bool empty() const { return (high | low) == 0; }
  /// Returns 32 hex digits, or "" for an empty id.
  [[nodiscard]] std::string text() const;
  friend bool operator==(const TraceId&, const TraceId&) = default;
};

/// Returns the 16 hex digits of a span's id.
[[nodiscard]] std::string span_id_text(std::uint64_t id);

/// The caller's place in a trace, for KeyValue::traced(). Without both ids it is empty.
struct TraceParent {
  TraceId trace_id{};
  std::uint64_t span_id = 0;
  bool sampled = false;  // The caller records this trace, so the node does too.

  /// Reads the value of a W3C `traceparent` header. Returns nothing if it is malformed.
  [[nodiscard]] static std::optional<TraceParent> parse(StringViewArg text);
  [[nodiscard]] bool empty() const { return trace_id.empty() || span_id == 0; }
  /// Returns the value of the `traceparent` header, or "" if empty().
  [[nodiscard]] std::string text() const;
  friend bool operator==(const TraceParent&, const TraceParent&) = default;
};

/// A request, one of its steps in a partition, or a phase. Its texts are constants of the library,
/// so it cannot hold a key or a value.
struct TraceSpan {
  /// The numbers are OpenTelemetry's.
  enum class Kind : std::uint8_t { kInternal = 1, kServer = 2, kClient = 3 };

  TraceId trace_id{};
  std::uint64_t id = 0;
  std::uint64_t parent_id = 0;  // 0 if the node began the trace
  std::string_view name{};
  Kind kind = Kind::kInternal;
  std::chrono::system_clock::time_point begun{};
  std::chrono::microseconds duration{0};
  std::uint64_t node = 0;  // where the time was spent
  std::uint64_t peer = 0;  // who was asked, or who acknowledged; 0 if nobody
  std::optional<std::uint32_t> partition{};
  std::string_view error{};      // the name of the error; empty after a success
  std::string_view read_path{};  // of the phase "read"
  bool unfinished = false;       // the request ended before this span did
  std::uint32_t steps_omitted = 0;
};

struct TracingOptions {
  /// Gets the spans of each sampled request, parents first, just before the request is answered.
  /// It runs on the store's loop and must not block. If it is empty, no spans are made.
  std::function<void(std::vector<TraceSpan>)> on_spans{};
  /// The fraction, from 0 to 1, of requests without a TraceParent that start a new trace.
  double sample = 0.01;
};

}  // namespace cairn::kv
