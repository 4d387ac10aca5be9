// The audit log: lines of JSON that say who did what to which key, and with what result.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace cairn::kv {

/// What a node does while its audit log cannot be written.
enum class AuditFailure : std::uint8_t {
  /// The node refuses new requests with kFenced until the log takes lines again. Requests that are
  /// in flight finish, and their lines are kept in memory until then.
  kRefuse,
  /// The node keeps serving requests, and counts the lines that it drops for lack of room.
  kContinue,
};

struct AuditOptions {
  /// The path of a file, "syslog", or "syslog:" and the path of syslog's socket. Empty means that
  /// there is no audit log.
  std::string log{};
  AuditFailure on_failure = AuditFailure::kRefuse;
  /// Whether reads that succeed get a line. Writes and refusals always do.
  bool reads = true;
  /// The file is rotated at this size, and this many rotated files are kept, from 1 to 1,000. A
  /// size of 0 leaves rotation to another program.
  std::uint64_t file_bytes_max = 100ull << 20;
  std::uint32_t files_kept = 10;
  /// The most bytes of lines that may wait to be written, at least 4,096. Beyond this limit new
  /// requests are refused with kOverloaded, or their lines are lost, as `on_failure` says.
  std::size_t queue_bytes_max = 8u << 20;
};

}  // namespace cairn::kv
