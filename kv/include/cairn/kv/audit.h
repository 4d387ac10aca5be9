// The audit log: one line of JSON for each request, with who asked, what for, and the result.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace cairn::kv {

/// What a node does while its audit log cannot be written.
enum class AuditFailure : std::uint8_t {
  kRefuse,    // it refuses requests until the log takes lines again
  kContinue,  // it serves them, and counts the lines that are lost
};

struct AuditOptions {
  /// The path of a file, or "syslog". Empty means that there is no audit log.
  std::string log{};
  AuditFailure on_failure = AuditFailure::kRefuse;
  /// Whether reads that succeed get a line. Writes and refusals always do.
  bool reads = true;
  /// The file is rotated at this size, and this many rotated files are kept.
  std::uint64_t file_bytes_max = 100ull << 20;
  std::uint32_t files_kept = 10;
  /// Bytes of lines that wait to be written. Beyond them the log counts as failing.
  std::size_t queue_bytes_max = 8u << 20;
};

}  // namespace cairn::kv
