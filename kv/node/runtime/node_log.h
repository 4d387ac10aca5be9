// A node's lines on their way to the program's log: they say whose they are, and a sentence that
// comes again and again cannot fill the log.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "cairn/kv/options.h"
#include "net/clock.h"

namespace cairn::kv {

/// Event loop, or before it runs.
class NodeLog {
 public:
  NodeLog(std::function<void(const LogLine&)> take, std::uint64_t node, const net::Clock& clock);

  /// The same text is left out for ten seconds, then for twice as long while it keeps coming, up to
  /// ten minutes; the next one that is written says how often it came.
  void write(LogLine line);

 private:
  using Micros = std::chrono::microseconds;
  struct Said {
    Micros again_at{0};
    Micros rest{0};
    std::uint64_t left_out = 0;
  };
  /// Whether the line is due; adds to it what was left out.
  [[nodiscard]] bool is_due(std::string& text);
  void forget_old(Micros now);

  const std::function<void(const LogLine&)> take_;
  const std::uint64_t node_;
  const net::Clock& clock_;
  std::map<std::string, Said> said_;
};

}  // namespace cairn::kv
