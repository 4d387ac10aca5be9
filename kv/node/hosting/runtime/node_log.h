// Passes a node's log lines to the program's log. It adds the node's id, and suppresses repeats so
// that one message cannot fill the log.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "cairn/kv/options.h"
#include "net/clock.h"

namespace cairn::kv {

/// Use it only on the event loop, or before the loop runs.
class NodeLog {
 public:
  NodeLog(std::function<void(const LogLine&)> take, std::uint64_t node, const net::Clock& clock);

  /// Writes a line. Repeats of a text are left out for ten seconds, and for twice as long each time
  /// while they keep coming, up to ten minutes. The next line that is written counts those left
  /// out.
  void write(LogLine line);

 private:
  using Micros = std::chrono::microseconds;
  struct Said {
    Micros again_at{0};
    Micros rest{0};
    std::uint64_t left_out = 0;
  };
  /// Says whether the line is to be written, and if so appends the number of repeats left out.
  [[nodiscard]] bool is_due(std::string& text);
  void forget_old(Micros now);

  const std::function<void(const LogLine&)> take_;
  const std::uint64_t node_;
  const net::Clock& clock_;
  std::map<std::string, Said> said_;
};

}  // namespace cairn::kv
