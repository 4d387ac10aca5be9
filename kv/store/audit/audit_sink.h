// Where audit lines go. The host supplies a file or syslog, and tests supply their own.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace cairn::kv {

/// A destination for audit lines. Its calls may block. They are made one at a time, and never on
/// the loop.
class AuditSink {
 public:
  struct Written {
    std::size_t bytes = 0;
    std::string error{};  // empty if all bytes were taken
  };

  virtual ~AuditSink() = default;
  /// Writes as many bytes as possible. The next call begins with the bytes that were not written.
  virtual Written write(std::string_view lines) = 0;
  /// Makes the written bytes durable. Returns an error message, or "" on success.
  virtual std::string sync() = 0;
  /// Closes and reopens the sink's target. Returns an error message, or "" on success.
  virtual std::string reopen() { return {}; }
};

}  // namespace cairn::kv
