// A store under measurement. A get copies its value out, and a failure throws.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "benchmarks/embedded/dataset.h"

namespace cairn::embedded {

/// Of LevelDB, RocksDB and SQLite. It is what Cairn takes by default.
inline constexpr std::size_t kCacheBytes = 64u << 20;
inline constexpr int kFilterBitsPerKey = 10;

/// When a write is synced.
enum class Sync : std::uint8_t { kBeforeItReturns, kLater };

class Contender {
 public:
  virtual ~Contender() = default;

  /// Several threads may call these two at once. The key of a get must exist.
  virtual void put(std::string_view key, std::string_view value) = 0;
  [[nodiscard]] virtual std::string get(std::string_view key) = 0;
  virtual void write_batch(std::span<const Record* const> records) = 0;
  /// Visits all values in key order with an iterator, and returns the sum of their checksum_of().
  [[nodiscard]] virtual std::uint64_t scan() = 0;
  /// The same with a callback for each item, for a store that has such a call.
  [[nodiscard]] virtual std::uint64_t scan_by_callback() { return scan(); }
  /// The same by pages of 1,000, for a store that has such a call.
  [[nodiscard]] virtual std::uint64_t scan_in_pages() { return scan(); }
  /// Makes an iterator, and returns that sum for `count` items from the key `from` on.
  [[nodiscard]] virtual std::uint64_t scan_from(std::string_view from, std::size_t count) = 0;
  /// Returns when all data are compacted.
  virtual void compact() = 0;
};

using ContenderPtr = std::unique_ptr<Contender>;

[[nodiscard]] ContenderPtr open_cairn(const std::string& directory, Sync sync);
[[nodiscard]] ContenderPtr open_cairn_with_caller_syncs(const std::string& directory, Sync sync);
/// Its watch events expire after five seconds.
[[nodiscard]] ContenderPtr open_cairn_with_short_window(const std::string& directory, Sync sync);
[[nodiscard]] ContenderPtr open_cairn_uncompressed(const std::string& directory, Sync sync);
[[nodiscard]] ContenderPtr open_cairn_without_value_files(const std::string& directory, Sync sync);
[[nodiscard]] ContenderPtr open_cairn_with_small_values_in_files(const std::string& directory,
                                                                 Sync sync);
[[nodiscard]] ContenderPtr open_cairn_with_2_gib(const std::string& directory, Sync sync);
[[nodiscard]] ContenderPtr open_adapter(const std::string& directory, Sync sync);
/// Starts an empty cluster of three below TMPDIR, so `directory` is not used.
[[nodiscard]] ContenderPtr open_adapter_at_follower(const std::string& directory, Sync sync);
[[nodiscard]] ContenderPtr open_leveldb(const std::string& directory, Sync sync);
[[nodiscard]] ContenderPtr open_rocksdb(const std::string& directory, Sync sync);
[[nodiscard]] ContenderPtr open_lmdb(const std::string& directory, Sync sync);

}  // namespace cairn::embedded
