// LevelDB's files over wal::File: buffered sequential reads and writes, random reads by pread.
#pragma once

#include <leveldb/env.h>

#include <atomic>
#include <boost/system/error_code.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

#include "kv/engine/storage/common/file_fault.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// The first I/O failure of a database. After it nothing more may be changed on disk: what LevelDB
/// believes to be there may not be there, and its own cleaning up could remove the good copy.
class DiskHealth {
 public:
  bool broken() const noexcept;
  /// What failed, failed for want of room or of a file descriptor: opened anew with some, all of it
  /// may go on.
  bool starved() const noexcept;
  std::string failure() const;
  /// Keeps the first one. Never throws.
  void record(const char* call, const std::string& path,
              const boost::system::error_code& error) noexcept;
  /// Returns the status of a failed read. A bad place is a Corruption, and any other error is
  /// recorded.
  leveldb::Status read_failed(const std::string& path,
                              const boost::system::error_code& error) noexcept;
  /// Something could not be read. That breaks nothing, but LevelDB's own work may end with it.
  void not_opened(const boost::system::error_code& error) noexcept;

 private:
  mutable std::mutex mutex_;
  bool broken_ = false, starved_ = false;
  std::string failure_;
};

/// NotFound, or IOError with the system's words.
leveldb::Status to_status(const std::string& path, const boost::system::error_code& error) noexcept;
leveldb::Status broken_status(const std::string& path) noexcept;
/// IOError if the bytes could not be read, and otherwise Corruption.
leveldb::Status fault_status(const std::string& path, const FileFault& fault);

inline constexpr std::uint64_t kWholeFile = ~std::uint64_t{0};
/// The file is read up to `end`.
leveldb::SequentialFile* make_sequential_file(std::string path, std::unique_ptr<wal::File> file,
                                              std::uint64_t end, DiskHealth& health);
leveldb::SequentialFile* make_sequential_file(std::string bytes, DiskHealth& health);
/// Without `file`, each read opens the file for itself.
leveldb::RandomAccessFile* make_random_access_file(wal::FileSystem& files, std::string path,
                                                   std::unique_ptr<wal::File> file,
                                                   DiskHealth& health);

/// Makes the names created so far durable; called before a file that refers to them is synced.
class NameSync {
 public:
  virtual ~NameSync() = default;
  virtual leveldb::Status sync_names() noexcept = 0;
};

/// `file` null: what is written is dropped. `names` not null: names are synced before the file is.
leveldb::WritableFile* make_writable_file(std::string path, std::unique_ptr<wal::File> file,
                                          DiskHealth& health, NameSync* names);
/// A table or a value file. It reaches the disk piece by piece; `rest` is called between two
/// pieces. Its bytes are added to `written`.
leveldb::WritableFile* make_table_file(std::string path, std::unique_ptr<wal::File> file,
                                       DiskHealth& health, std::atomic<std::uint64_t>& written,
                                       std::function<void()> rest);
/// What a manifest's next edit is. The edits of a flush's parts are held back, and written as one
/// with the last. Any other edit fails while some are held, since it would store half a flush.
enum class NextEdit { kOther, kPartOfFlush, kEndOfFlush };
/// Either may be null.
struct ManifestHooks {
  /// Hears of the keys that an edit splits between two tables, before that edit is written.
  std::function<void(std::set<std::string>)> keys_split{};
  /// Gets each edit once it is durable. An error fails LevelDB's work.
  std::function<leveldb::Status(std::string_view edit, bool is_first)> edit_written{};
};
/// What a sync makes durable is one edit, and there as a whole or not at all
/// (kv/engine/storage/leveldb/manifest.h). LevelDB only appends to its manifest, so the file
/// compacts itself as it grows.
leveldb::WritableFile* make_manifest_file(wal::FileSystem& files, std::string path,
                                          std::unique_ptr<wal::File> file, DiskHealth& health,
                                          NameSync& names, ManifestHooks hooks,
                                          std::atomic<NextEdit>& next_edit);

}  // namespace cairn::kv
