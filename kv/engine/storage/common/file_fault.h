// What a check has found wrong in one of the database's files.
#pragma once

#include <boost/system/error_code.hpp>
#include <cstdint>
#include <string>

namespace cairn::kv {

struct FileFault {
  std::uint64_t offset = 0;
  std::string what;
  bool unread = false;    // the disk refused to give the bytes: they may be whole
  bool unneeded = false;  // It has been shown that no key needs the bytes (live_values.h).

  [[nodiscard]] std::string describe(const std::string& path) const {
    return path + " at " + std::to_string(offset) + ": " + what;
  }
};

/// Returns the fault of a failed read. A bad place (wal/read_retries.h) is damage, and not
/// `unread`.
[[nodiscard]] FileFault read_fault(std::uint64_t offset, const boost::system::error_code& why);

}  // namespace cairn::kv
