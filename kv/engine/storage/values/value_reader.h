// Reads values from their files, and keeps a bounded number of files open. Any thread may use it.
#pragma once

#include <leveldb/cache.h>
#include <leveldb/status.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "kv/engine/storage/leveldb/leveldb_files.h"
#include "kv/engine/storage/values/value_format.h"
#include "wal/file_system.h"

namespace cairn::kv {

class ValueReader {
 public:
  ValueReader(wal::FileSystem& files, std::string directory, DiskHealth& health,
              std::size_t open_files_max);

  /// kAhead reads ahead, for scans: the keys of one flush lie in order in its file.
  enum class Reading { kAlone, kAhead };
  /// Replaces a record that points into a value file by the full record, and verifies the value.
  /// Only a snapshot pins the file, so without a snapshot a Corruption is no proof of damage.
  [[nodiscard]] leveldb::Status load(std::string& record, Reading reading);

  [[nodiscard]] std::string path_of(std::uint64_t file) const;
  /// Opens the file, bypassing the cache of open files. A missing file is a Corruption.
  [[nodiscard]] leveldb::Status open(std::uint64_t file, std::unique_ptr<wal::File>* opened) const;
  /// Closes a file that has been removed.
  void forget(std::uint64_t file);
  [[nodiscard]] std::uint64_t reads() const { return reads_; }

 private:
  /// Reads up to `*bytes`, and sets `*bytes` to the number read.
  leveldb::Status read(std::uint64_t file, std::uint64_t offset, char* out, std::size_t* bytes);
  leveldb::Status read_ahead(const ValuePlace& place, char* out, std::size_t* bytes);

  wal::FileSystem& files_;
  const std::string directory_;
  DiskHealth& health_;
  const std::unique_ptr<leveldb::Cache> open_files_;
  /// A change makes threads drop their read-ahead windows. The value is unique among readers, and
  /// changes with each removal of a file.
  std::atomic<std::uint64_t> version_;
  std::atomic<std::uint64_t> reads_{0};
};

}  // namespace cairn::kv
