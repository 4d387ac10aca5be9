// Snappy, which compresses tables, the event log and backups. The same input may give other bytes
// with another version of Snappy, so nothing that is replicated or simulated may depend on them.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::kv {

/// Returns nullopt if that would save less than an eighth.
[[nodiscard]] std::optional<std::string> compress_block(std::string_view bytes);
/// Returns nullopt if the bytes are damaged, or stand for more than `size_max`.
[[nodiscard]] std::optional<std::string> uncompress_block(std::string_view bytes,
                                                          std::size_t size_max);

/// LevelDB can be built without Snappy, and then calls every compressed table corrupt. Returns what
/// to tell the user if the one in this process is such a one.
[[nodiscard]] std::optional<std::string> refuse_leveldb_without_snappy();

}  // namespace cairn::kv
