#include "kv/engine/storage/failed_flush.h"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "kv/engine/storage/database.h"
#include "kv/engine/storage/leveldb/manifest.h"
#include "wal/shortage.h"

namespace cairn::kv {
namespace {

/// These keys list the value files (kv/FORMAT.md). Each instance keeps its own list.
constexpr std::string_view kValueFileListKeys{"\0V", 2};
/// The failed instance still has its descriptors.
constexpr int kRetryOpenFilesMax = 64;

/// The directory as the second instance sees it. The first one holds the lock, and keeps its files.
class SharedDirectory final : public wal::FileSystem {
 public:
  SharedDirectory(wal::FileSystem& below, const std::set<std::string>& kept_paths)
      : below_(below), kept_paths_(kept_paths) {}

  /// Ends the compactions, which would only take room, since their inputs are kept.
  void refuse_new_files() { refuses_ = true; }
  /// The first instance also reads the parts of a flush that the manifest has not recorded.
  [[nodiscard]] std::uint64_t highest_kept_table() const {
    std::uint64_t highest = 0;
    for (const std::string& path : kept_paths_) {
      std::uint64_t number = 0;
      std::from_chars(path.data() + path.rfind('/') + 1, path.data() + path.size(), number);
      if (is_table(path)) highest = std::max(highest, number);
    }
    return highest;
  }

  wal::Result<void> remove(const std::string& path) noexcept override {
    return kept_paths_.contains(path) ? wal::Result<void>() : below_.remove(path);
  }
  wal::Result<std::unique_ptr<wal::FileLock>> lock(const std::string&) noexcept override {
    return std::unique_ptr<wal::FileLock>();
  }

  wal::Result<std::unique_ptr<wal::File>> open(const std::string& path,
                                               wal::OpenMode mode) noexcept override {
    if (refuses_ && mode != wal::OpenMode::kRead) return wal::system_error(EROFS);
    return below_.open(path, mode);
  }
  wal::Result<void> rename(const std::string& from, const std::string& to,
                           wal::RenameMode mode) noexcept override {
    return below_.rename(from, to, mode);
  }
  wal::Result<void> create_directories(const std::string& path) noexcept override {
    return below_.create_directories(path);
  }
  wal::Result<void> remove_directory(const std::string& path) noexcept override {
    return below_.remove_directory(path);
  }
  wal::Result<void> sync_directory(const std::string& path) noexcept override {
    return below_.sync_directory(path);
  }
  wal::Result<std::vector<std::string>> list(const std::string& path) noexcept override {
    return below_.list(path);
  }
  wal::Result<bool> exists(const std::string& path) noexcept override {
    return below_.exists(path);
  }
  wal::Result<std::uint64_t> file_size(const std::string& path) noexcept override {
    return below_.file_size(path);
  }

 private:
  wal::FileSystem& below_;
  const std::set<std::string>& kept_paths_;
  bool refuses_ = false;
};

/// Returns the changes that make `stored` equal to `wanted`. They are what the flushes that did not
/// end would have written, so the write buffers bound their size.
EngineResult<RecordBatch> changes_between(const Database& stored, const Database& wanted) {
  Cursor from(stored, {}, nullptr, false, Cursor::Begin::kNowhere);
  Cursor to(wanted, {}, nullptr, false, Cursor::Begin::kNowhere);
  for (Cursor* cursor : {&from, &to}) {
    cursor->leave_values_in_files();
    cursor->seek({});
  }
  RecordBatch changes;
  for (;;) {
    for (const Cursor* cursor : {&from, &to})
      if (!cursor->valid())
        if (const auto read = cursor->status(); !read) return read.error();
    const bool was_there = from.valid() && (!to.valid() || from.key() <= to.key());
    const bool is_there = to.valid() && (!from.valid() || to.key() <= from.key());
    if (!was_there && !is_there) return changes;
    const std::string_view key = is_there ? to.key() : from.key();
    const bool differs = !key.starts_with(kValueFileListKeys) &&
                         (was_there != is_there || from.value() != to.value());
    if (differs && was_there) changes.remove(key);
    if (differs && is_there) {
      if (const auto loaded = to.load_value(); !loaded) return loaded.error();
      changes.put(key, to.value());
    }
    if (was_there) from.next();
    if (is_there) to.next();
  }
}

FailedFlush::Outcome outcome_after(const boost::system::error_code& error) {
  using enum FailedFlush::Outcome;
  return wal::is_shortage(error) ? kLacksRoom : kFailed;
}

FailedFlush::Outcome flush_second_instance(SharedDirectory& files, const std::string& directory,
                                           const Database& failed, TableCompression compression) {
  using enum FailedFlush::Outcome;
  std::string detail;
  // With these options it neither writes nor collects value files.
  const EngineOptions options{.open_files_max = kRetryOpenFilesMax,
                              .compression = compression,
                              .salvages = true,
                              .taken_table_number = files.highest_kept_table()};
  const auto opened = Database::open(files, directory, options, nullptr, &detail);
  if (!opened) return outcome_after(opened.error());
  Database& second = **opened;
  if (second.starved()) return kLacksRoom;
  const auto changes = changes_between(second, failed);
  // The first instance cannot tell any more whether it has only lacked a descriptor.
  if (const auto probe = files.list(directory); !probe) return outcome_after(probe.error());
  bool is_saved = false;
  if (changes && second.write(*changes, {}))
    second.flush([&](const auto& flushed) {
      is_saved = flushed.has_value();
      if (is_saved) files.refuse_new_files();
    });
  if (is_saved) return kSaved;
  return second.starved() ? kLacksRoom : kFailed;
}

/// Gives back the room of the tables that are newer than any that the manifest names.
void remove_unfinished_tables(wal::FileSystem& files, const std::string& directory) {
  const auto in_use = files_in_use(files, directory);
  auto names = files.list(directory);
  if (!in_use || !names) return;
  std::ranges::stable_sort(*names, {}, [](const std::string& name) { return name.size(); });
  for (auto name = names->rbegin(); name != names->rend(); ++name) {
    if (!is_table(*name)) continue;
    if (in_use->contains(*name)) return;
    (void)files.remove(directory + '/' + *name);
  }
}

}  // namespace

FailedFlush::Outcome FailedFlush::retry(const Database& failed, TableCompression compression) {
  // Only a recorded failure keeps the first instance from changing the files.
  if (!failed.starved() || failed.disk_failure().empty()) return Outcome::kFailed;
  if (kept_paths_.empty()) {
    const auto names = files_.list(directory_);
    if (!names) return outcome_after(names.error());
    for (const std::string& name : *names) kept_paths_.insert(directory_ + '/' + name);
  }
  SharedDirectory shared(files_, kept_paths_);
  const Outcome outcome = flush_second_instance(shared, directory_, failed, compression);
  if (outcome == Outcome::kLacksRoom) remove_unfinished_tables(shared, directory_);
  return outcome;
}

}  // namespace cairn::kv
