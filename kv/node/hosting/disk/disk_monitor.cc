#include "kv/node/hosting/disk/disk_monitor.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "kv/engine/storage/database.h"
#include "kv/engine/storage/leveldb/merge_backlog.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kLowFlushBytes = 256u << 10;
/// How often the database's size is measured while the disk has ample room.
constexpr Micros kMeasureEvery = std::chrono::seconds{10};
/// LevelDB widens a step of a compaction to at most this many tables.
constexpr std::uint64_t kTablesPerCompactionStep = 25;

/// Adds up the files of a directory, and of its subdirectories down to `depth`.
std::uint64_t bytes_in(wal::FileSystem& files, const std::string& directory, int depth = 0) {
  std::uint64_t bytes = 0;
  if (const auto names = files.list(directory)) {
    for (const std::string& name : *names) {
      const std::string path = std::string(directory).append("/").append(name);
      if (depth > 0) bytes += bytes_in(files, path, depth - 1);
      if (const auto size = files.file_size(path)) bytes += *size;
    }
  }
  return bytes;
}

}  // namespace

void DiskMonitor::look() {
  const NodeSeams& seams = runtime_.seams();
  if (!seams.disk_space || !storage_.has_engine() || std::exchange(looking_, true)) return;
  const bool measure = measured_at_ == Micros{0} || runtime_.now() - measured_at_ >= kMeasureEvery;
  if (measure) measured_at_ = runtime_.now();
  auto finish =
      runtime_.back_home([this](std::optional<DiskSpace> space, std::optional<std::uint64_t> tables,
                                std::optional<std::uint64_t> log, std::uint64_t quarantine) {
        looking_ = false;
        space_ = space;
        if (tables) database_bytes_ = *tables;
        if (log) {
          log_bytes_ = *log;
          quarantine_bytes_ = quarantine;
        }
        if (space && !life_.ended()) seen(*space, tables.value_or(0));
      });
  seams.log->post([files = seams.files, disk_space = seams.disk_space,
                   directory = runtime_.options().data_dir, measure, finish] {
    const auto space = disk_space();
    std::optional<std::uint64_t> tables, log;
    if (measure || (space && !DiskGuard::ample(*space)))
      tables = bytes_in(*files, directory + "/engine");
    if (measure) log = bytes_in(*files, directory + "/wal");
    finish(space, tables, log, measure ? bytes_in(*files, directory + "/quarantine", 2) : 0);
  });
}

void DiskMonitor::seen(const DiskSpace& space, std::uint64_t table_bytes) {
  Database& database = storage_.engine().database();
  const std::uint64_t value_bytes = std::min(table_bytes, database.value_files().metrics().bytes);
  const std::uint64_t step_bytes =
      std::min(table_bytes - value_bytes,
               kTablesPerCompactionStep * table_file_bytes(write_buffer_bytes(runtime_.options())));
  if (!storage_.is_transient())  // MemoryBudget limits a transient store.
    disk_.seen(space, storage_.engine().metrics().unflushed_bytes, table_bytes,
               database.backlog().level0_merge_bytes, step_bytes);
  // Allow value copies here as well as in the GarbageManager, because a program may close its store
  // before the first tick.
  if (!disk_.low()) database.allow_value_copies(true);
  // Flush early when disk space is low, since each flush lets more of the log be truncated.
  if (disk_.low() && life_.works() && storage_.engine().metrics().unflushed_bytes > kLowFlushBytes)
    storage_.start_flush();
  if (disk_.low() == was_low_) return;
  was_low_ = disk_.low();
  if (disk_.low())
    runtime_.log(LogLine::Level::kError,
                 "the disk is nearly full: writes are refused, deletes are not");
  else
    runtime_.log(LogLine::Level::kInfo, "the disk has space again");
}

}  // namespace cairn::kv
