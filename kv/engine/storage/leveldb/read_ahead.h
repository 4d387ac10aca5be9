// Who walks far through a table reads it in pieces. LevelDB asks for one block of 4 KiB at a time,
// and the call costs five times what it copies.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "wal/file_system.h"

namespace cairn::kv {

/// While one lives, tables that this thread reads on and on are read ahead. A thread keeps the last
/// pieces, of bounded size: tables never change.
class ReadAhead {
 public:
  ReadAhead() noexcept { active_ = true; }
  ~ReadAhead() { active_ = false; }
  ReadAhead(const ReadAhead&) = delete;
  ReadAhead& operator=(const ReadAhead&) = delete;

  static bool active() noexcept { return active_; }
  /// Fills `out` with what stands at `offset`. False: it is not read ahead, so it must be read by
  /// itself; what cannot be read ahead fails nobody. `table` is a number that no other file has.
  static bool read(const wal::File& file, std::uint64_t table, std::uint64_t offset,
                   std::span<char> out) noexcept;

 private:
  static inline thread_local bool active_ = false;
};

}  // namespace cairn::kv
