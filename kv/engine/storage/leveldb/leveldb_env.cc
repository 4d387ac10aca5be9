#include "kv/engine/storage/leveldb/leveldb_env.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <string_view>
#include <utility>

#include "kv/engine/storage/common/file_names.h"
#include "kv/engine/storage/leveldb/manifest.h"
#include "kv/engine/storage/leveldb/table_check.h"
#include "kv/engine/storage/leveldb/throttled_table.h"
#include "wal/shortage.h"

namespace cairn::kv {
namespace {

constexpr std::string_view kLogSuffix = ".log";

std::string_view name_of(std::string_view path) {
  const std::size_t slash = path.rfind('/');
  return slash == std::string_view::npos ? path : path.substr(slash + 1);
}

/// The number of one of LevelDB's files, such as "000012.log".
std::optional<std::uint64_t> number_before(std::string_view suffix, std::string_view path) {
  std::string_view name = name_of(path);
  if (!name.ends_with(suffix)) return std::nullopt;
  name.remove_suffix(suffix.size());
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  if (error != std::errc() || end != name.data() + name.size()) return std::nullopt;
  return number;
}

std::optional<std::uint64_t> log_number(std::string_view path) {
  return number_before(kLogSuffix, path);
}

class HeldLock final : public LevelDbBase<leveldb::FileLock> {
 public:
  explicit HeldLock(std::shared_ptr<wal::FileLock> lock) : lock_(std::move(lock)) {}

 private:
  std::shared_ptr<wal::FileLock> lock_;
};

class DroppedLog final : public LevelDbBase<leveldb::WritableFile> {
 public:
  leveldb::Status Append(const leveldb::Slice& /*data*/) noexcept override { return {}; }
  leveldb::Status Flush() noexcept override { return {}; }
  leveldb::Status Close() noexcept override { return {}; }
  leveldb::Status Sync() noexcept override {
    return leveldb::Status::IOError("this instance of LevelDB is read-only");
  }
};

class NullLogger final : public LevelDbBase<leveldb::Logger> {
 public:
  void Logv(const char*, std::va_list) noexcept override {}
};

/// Calls a function that allocates; what it throws becomes a status.
template <class F>
leveldb::Status guarded(F f) noexcept {
  try {
    return f();
  } catch (...) {
    return leveldb::Status::IOError("out of memory");
  }
}

}  // namespace

LevelDbEnv::LevelDbEnv(wal::FileSystem& files, std::string directory, wal::Executor* background,
                       std::function<void()> item_ended, std::function<double()> ease)
    : files_(files),
      directory_(std::move(directory)),
      background_(background),
      item_ended_(std::move(item_ended)),
      ease_(std::move(ease)) {}

LevelDbEnv::~LevelDbEnv() {
  std::unique_lock lock(mutex_);
  if (background_ == nullptr) return;  // a queue that nobody will drain is dropped
  became_idle_.wait(lock, [this] { return tasks_ == 0; });
}

// --- logs that are not there
// ----------------------------------------------------------------------

void LevelDbEnv::replay_log(std::uint64_t number, std::string bytes) {
  replayed_log_ = std::move(bytes);
  const std::lock_guard lock(mutex_);
  logs_.insert(number);
}

std::uint64_t LevelDbEnv::newest_log() const noexcept {
  const std::lock_guard lock(mutex_);
  return logs_.empty() ? 0 : *logs_.rbegin();
}

bool LevelDbEnv::log_live(std::uint64_t number) const noexcept {
  const std::lock_guard lock(mutex_);
  return logs_.contains(number);
}

bool LevelDbEnv::flushing() const noexcept {
  const std::lock_guard lock(mutex_);
  return logs_.size() > 1;
}

// --- files
// ----------------------------------------------------------------------------------------

leveldb::Status LevelDbEnv::fail(const char* call, const std::string& path,
                                 const boost::system::error_code& error) noexcept {
  health_.record(call, path, error);
  return to_status(path, error);
}

leveldb::Status LevelDbEnv::not_opened(const std::string& path,
                                       const boost::system::error_code& error) noexcept {
  health_.not_opened(error);
  return to_status(path, error);
}

leveldb::Status LevelDbEnv::NewSequentialFile(const std::string& path,
                                              leveldb::SequentialFile** result) noexcept {
  *result = nullptr;
  return guarded([&] {
    if (log_number(path)) {
      *result = make_sequential_file(std::exchange(replayed_log_, {}), health_);
      return leveldb::Status::OK();
    }
    wal::Result<std::unique_ptr<wal::File>> opened = files_.open(path, wal::OpenMode::kRead);
    if (!opened) return not_opened(path, opened.error());
    std::uint64_t end = kWholeFile;
    if (is_manifest(path)) {
      const Manifest manifest = read_manifest(**opened);
      if (manifest.fault) return fault_status(path, *manifest.fault);
      end = manifest.end;  // LevelDB takes an edit that a power cut interrupted for damage
    }
    *result = make_sequential_file(path, std::move(*opened), end, health_);
    return leveldb::Status::OK();
  });
}

leveldb::Status LevelDbEnv::NewRandomAccessFile(const std::string& path,
                                                leveldb::RandomAccessFile** result) noexcept {
  *result = nullptr;
  return guarded([&] {
    wal::Result<std::unique_ptr<wal::File>> opened = files_.open(path, wal::OpenMode::kRead);
    if (!opened) {
      // NotFound would come out of DB::Get as "no such key".
      const leveldb::Status status = not_opened(path, opened.error());
      return status.IsNotFound() ? leveldb::Status::Corruption(path, "missing table") : status;
    }
    if (keeps_tables_closed_) opened->reset();
    std::unique_ptr<leveldb::RandomAccessFile> table(
        make_random_access_file(files_, path, std::move(*opened), health_));
    *result = new ThrottledTable(std::move(table), *this);
    return leveldb::Status::OK();
  });
}

leveldb::Status LevelDbEnv::NewWritableFile(const std::string& path,
                                            leveldb::WritableFile** result) noexcept {
  *result = nullptr;
  return guarded([&] {
    if (health_.broken()) return broken_status(path);
    if (const auto number = log_number(path)) {
      *result = new DroppedLog();
      const std::lock_guard lock(mutex_);
      logs_.insert(*number);
      return leveldb::Status::OK();
    }
    if (only_looks_) {
      if (is_table(path)) return leveldb::Status::IOError(path, "nothing is written");
      *result = make_writable_file(path, nullptr, health_, nullptr);
      return leveldb::Status::OK();
    }
    wal::Result<std::unique_ptr<wal::File>> opened =
        files_.open(path, wal::OpenMode::kCreateTruncate);
    if (!opened) return fail("create", path, opened.error());
    {
      const std::lock_guard lock(mutex_);
      names_unsynced_ = true;
    }
    // Manifests and what becomes CURRENT name other files: those names must be durable first.
    const bool has_data = is_table(path) || value_file_number(path);
    if (has_data)
      *result = make_table_file(path, std::move(*opened), health_, table_bytes_written_,
                                [this] { rest(); });
    else if (is_manifest(path))
      *result = make_manifest_file(files_, path, std::move(*opened), health_, *this,
                                   hooks_.manifest, next_edit_);
    else
      *result = make_writable_file(path, std::move(*opened), health_, this);
    return leveldb::Status::OK();
  });
}

leveldb::Status LevelDbEnv::NewAppendableFile(const std::string& path,
                                              leveldb::WritableFile** result) noexcept {
  *result = nullptr;
  return guarded([&] { return leveldb::Status::NotSupported(path, "no file is appended to"); });
}

leveldb::Status LevelDbEnv::sync_names() noexcept {
  {
    const std::lock_guard lock(mutex_);
    if (!names_unsynced_) return leveldb::Status::OK();
    names_unsynced_ = false;
  }
  if (health_.broken()) return broken_status(directory_);
  if (const auto done = files_.sync_directory(directory_); !done) {
    return fail("sync directory", directory_, done.error());
  }
  return leveldb::Status::OK();
}

bool LevelDbEnv::FileExists(const std::string& path) noexcept {
  const wal::Result<bool> there = files_.exists(path);
  if (!there) {
    // "No" would make LevelDB begin a new database here; after the failure it can't write one.
    health_.record("look for", path, there.error());
    return false;
  }
  return *there;
}

leveldb::Status LevelDbEnv::GetChildren(const std::string& directory,
                                        std::vector<std::string>* result) noexcept {
  return guarded([&] {
    result->clear();
    wal::Result<std::vector<std::string>> names = files_.list(directory);
    // LevelDB lists to open, or to remove what it does not need: that waits.
    if (!names && wal::is_out_of_files(names.error())) return not_opened(directory, names.error());
    if (!names) return fail("list", directory, names.error());
    for (std::string& name : *names) {
      if (!log_number(name)) result->push_back(std::move(name));
    }
    const std::lock_guard lock(mutex_);
    for (const std::uint64_t number : logs_) result->push_back(numbered_name(number, kLogSuffix));
    return leveldb::Status::OK();
  });
}

leveldb::Status LevelDbEnv::RemoveFile(const std::string& path) noexcept {
  return guarded([&] {
    if (const auto number = log_number(path)) {
      const std::lock_guard lock(mutex_);
      logs_.erase(*number);
      return leveldb::Status::OK();
    }
    if (only_looks_) return leveldb::Status::OK();
    const std::optional<std::uint64_t> table = number_before(".ldb", path);
    if (table && hooks_.may_remove_table && !hooks_.may_remove_table(*table))
      return leveldb::Status::OK();
    if (health_.broken()) return broken_status(path);
    // A file that stays is removed later; LevelDB looks for such files after each compaction.
    if (const auto done = files_.remove(path); !done) return to_status(path, done.error());
    return leveldb::Status::OK();
  });
}

leveldb::Status LevelDbEnv::CreateDir(const std::string& directory) noexcept {
  return guarded([&] {
    if (const auto done = files_.create_directories(directory); !done) {
      return fail("create directory", directory, done.error());
    }
    return leveldb::Status::OK();
  });
}

leveldb::Status LevelDbEnv::RemoveDir(const std::string& directory) noexcept {
  return guarded([&] { return leveldb::Status::NotSupported(directory); });
}

leveldb::Status LevelDbEnv::GetFileSize(const std::string& path, std::uint64_t* size) noexcept {
  *size = 0;
  return guarded([&] {
    const wal::Result<std::uint64_t> got = files_.file_size(path);
    if (!got) return to_status(path, got.error());
    *size = *got;
    return leveldb::Status::OK();
  });
}

leveldb::Status LevelDbEnv::RenameFile(const std::string& from, const std::string& to) noexcept {
  return guarded([&] {
    if (only_looks_) return leveldb::Status::OK();
    if (health_.broken()) return broken_status(from);
    if (const auto done = files_.rename(from, to, wal::RenameMode::kReplace); !done) {
      return fail("rename", from, done.error());
    }
    // CURRENT: LevelDB now removes the manifest that the old one named (hazard L3).
    if (const auto done = files_.sync_directory(directory_); !done) {
      return fail("sync directory", directory_, done.error());
    }
    const std::lock_guard lock(mutex_);
    names_unsynced_ = false;
    return leveldb::Status::OK();
  });
}

leveldb::Status LevelDbEnv::LockFile(const std::string& path, leveldb::FileLock** lock) noexcept {
  *lock = nullptr;
  return guarded([&] {
    const std::lock_guard guard(mutex_);
    std::shared_ptr<wal::FileLock> shared = directory_lock_.lock();
    if (!shared) {
      wal::Result<std::unique_ptr<wal::FileLock>> held = files_.lock(path);
      if (!held) return not_opened(path, held.error());
      directory_lock_ = shared = std::move(*held);
    }
    *lock = new HeldLock(std::move(shared));
    return leveldb::Status::OK();
  });
}

leveldb::Status LevelDbEnv::UnlockFile(leveldb::FileLock* lock) noexcept {
  delete lock;
  return leveldb::Status::OK();
}

leveldb::Status LevelDbEnv::GetTestDirectory(std::string* path) noexcept {
  path->clear();
  return guarded([] { return leveldb::Status::NotSupported("no test directory"); });
}

leveldb::Status LevelDbEnv::NewLogger(const std::string&, leveldb::Logger** result) noexcept {
  *result = nullptr;
  return guarded([&] {
    *result = new NullLogger();
    return leveldb::Status::OK();
  });
}

}  // namespace cairn::kv
