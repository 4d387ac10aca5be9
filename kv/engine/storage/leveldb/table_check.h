// Whether the bytes of LevelDB's tables are whole, every block of them. LevelDB itself checks what
// it happens to read, and says neither file nor offset.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/engine/storage/common/file_fault.h"
#include "wal/file_system.h"

namespace cairn::kv {

[[nodiscard]] bool is_table(std::string_view path);

/// nullopt: each byte of the table is covered by a check that holds.
[[nodiscard]] std::optional<FileFault> check_table(const wal::File& file);

/// The first damage in the tables and the manifest that a database is made of, as "file at offset:
/// what", for LevelDB does not name it. Empty: none was found in about the first `bytes_max` bytes
/// of them. Files that go meanwhile, or that the disk refuses to give, are passed over.
[[nodiscard]] std::string find_damage(wal::FileSystem& files, const std::string& directory,
                                      std::uint64_t bytes_max = 256ull << 20);

}  // namespace cairn::kv
