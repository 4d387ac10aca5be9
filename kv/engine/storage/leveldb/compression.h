// Snappy, which compresses tables, the event log and backups. The same input may give other bytes
// with another version of Snappy, so nothing that is replicated or simulated may depend on the
// compressed bytes.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace cairn::kv {

/// Returns nullopt if compression would save less than an eighth.
[[nodiscard]] std::optional<std::string> compress_block(std::string_view bytes);
/// Returns nullopt if the bytes are damaged, or expand to more than `size_max`.
[[nodiscard]] std::optional<std::string> uncompress_block(std::string_view bytes,
                                                          std::size_t size_max);
/// The two steps of uncompress_block(), for a caller that has memory of its own. `out` must have
/// the size that the first returns.
[[nodiscard]] std::optional<std::size_t> uncompressed_size(std::string_view bytes,
                                                           std::size_t size_max);
[[nodiscard]] bool uncompress_into(std::string_view bytes, std::span<char> out);

/// Returns a message for the user if the linked LevelDB was built without Snappy. Such a LevelDB
/// reports every compressed table as corrupt.
[[nodiscard]] std::optional<std::string> refuse_leveldb_without_snappy();

}  // namespace cairn::kv
