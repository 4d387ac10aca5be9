#include "tests/stress/space.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <initializer_list>
#include <string_view>

#include "tests/stress/failure.h"

namespace cairn::stress {
namespace {

/// The directory's size at which no space is free; 0 leaves the answer to the system.
std::atomic<std::uint64_t> full_at_bytes{0};

std::uint64_t bytes_below(const std::string& directory) {
  namespace fs = std::filesystem;
  std::uint64_t sum = 0;
  std::error_code gone;  // The node removes files meanwhile.
  for (fs::recursive_directory_iterator at(directory, gone), end; at != end; at.increment(gone))
    if (const std::uintmax_t bytes = at->file_size(gone); !gone) sum += bytes;
  return sum;
}

void await_size(const std::string& directory, std::uint64_t live_bytes, std::uint64_t bound) {
  if (eventually([&] { return bytes_below(directory) <= bound; })) return;
  fail(directory + " is calm, and takes " + std::to_string(bytes_below(directory)) + " bytes for " +
       std::to_string(live_bytes) + " live ones");
}

}  // namespace

FileList files_named(const std::string& directory, const char* part) {
  FileList all;
  std::error_code gone;  // The node removes files meanwhile.
  for (std::filesystem::directory_iterator at(directory, gone), end; at != end;
       at.increment(gone)) {
    if (at->path().filename().string().find(part) == std::string::npos) continue;
    all.paths.push_back(at->path());
    if (const std::uintmax_t bytes = at->file_size(gone); !gone) all.bytes += bytes;
  }
  return all;
}

std::uint64_t sum_of(const kv::Store& store, std::initializer_list<std::string_view> names) {
  double sum = 0;
  for (const kv::Sample& sample : store.metrics())
    if (std::ranges::count(names, sample.name) != 0) sum += sample.value;
  return static_cast<std::uint64_t>(sum);
}

void remove_all(kv::Store& store, const std::string& prefix) {
  kv::RemovePrefixOptions options;
  const auto remove_page = [&] { return store.remove_prefix(prefix, options); };
  do {
    options.cursor = must(insist(remove_page), "a prefix delete").next.value_or("");
  } while (!options.cursor.empty());
}

/// The fixed parts cover the history and the kept answers, and then the log and the events.
void check_space(const std::string& directory, std::uint64_t live_bytes) {
  await_size(directory + "/engine", live_bytes, 3 * live_bytes + (24u << 20));
  await_size(directory, live_bytes, 3 * live_bytes + (160u << 20));
}

void check_default_space(const kv::Store& store, const std::string& directory,
                         std::uint64_t live_bytes) {
  constexpr std::uint64_t kAnswerBytes = 200;
  const kv::Options limits;
  live_bytes += sum_of(store, {"cairn_history_bytes"}) +
                kAnswerBytes * sum_of(store, {"cairn_idempotency_records"});
  await_size(directory + "/engine", live_bytes, 3 * live_bytes + (24u << 20));
  await_size(directory + "/wal", live_bytes,
             4 * (kPartitionsMax * limits.log_bytes_kept + limits.segment_bytes));
}

void check_space_metrics(const kv::Store& store, const std::string& directory) {
  std::uint64_t told = 0, found = 0;
  const bool agree = eventually([&] {
    told = sum_of(store, {"cairn_database_bytes", "cairn_wal_file_bytes",
                          "cairn_event_log_file_bytes", "cairn_quarantine_bytes"});
    found = bytes_below(directory);
    return std::max(told, found) - std::min(told, found) < (256u << 10);
  });
  require(agree, directory + " takes " + std::to_string(found) + " bytes, and its metrics say " +
                     std::to_string(told));
}

void check_aged_manifest(kv::Store& store, const std::string& directory) {
  const std::string key(4000, 'z');
  for (int i = 0; i < 140; ++i) {
    must(insist([&] { return store.put(key, "v"); }), "a put");
    must(insist([&] { return store.compact(); }), "a compaction");
  }
  must(insist([&] { return store.remove(key); }), "a delete");
  for (const auto& file : std::filesystem::directory_iterator(directory + "/engine"))
    if (file.path().filename().string().starts_with("MANIFEST-"))
      require(file.file_size() < (512u << 10), directory + " has too large a manifest");
}

void check_scrub_under_overwrites(kv::Store& store, const std::string& directory, Dice& dice) {
  // Under load, LevelDB's first three levels hold 160 MiB. A count's cursor keeps a second copy of
  // them, its snapshot keeps 64 MiB of later writes, and a merge has its output.
  constexpr std::uint64_t kDatabaseMax = (2 * 160 + 64 + 64) * kMiB;
  constexpr int kBatchesToFillHistory = 20;
  const std::string prefix = "0{overwritten}/";
  kv::WriteBatch batch;
  for (int i = 0; i < 100; ++i) batch.put(prefix + std::to_string(i), dice.noise(10'000));
  const auto deadline = std::chrono::steady_clock::now() + 3 * kWaitMax;
  for (int batches = 0; sum_of(store, {"cairn_scrub_passes_total"}) == 0; ++batches) {
    require(std::chrono::steady_clock::now() < deadline,
            directory + ": a pass of the scrub does not end");
    must(insist([&] { return store.write(batch); }), "a batch");
    const std::uint64_t bytes = bytes_below(directory + "/engine");
    require(bytes <= kDatabaseMax, directory + " has grown to " + std::to_string(bytes) +
                                       " bytes during a pass of the scrub");
    // This pause sets the load's rate to about 3 MB/s; it waits for no event.
    if (batches >= kBatchesToFillHistory) std::this_thread::sleep_for(milliseconds{300});
  }
  remove_all(store, prefix);
}

/// The store's threshold depends on the free space that it sees, so the size is found in steps.
FullDisk::FullDisk(const kv::Store& store, const std::string& directory) {
  const auto shrink = [&] {
    const std::uint64_t needed = sum_of(store, {"cairn_disk_full_below_bytes"});
    full_at_bytes = bytes_below(directory) + needed - bytes_below(directory + "/engine") / 4;
    return store.status().disk.full;
  };
  require(eventually(shrink), "a store does not notice that its disk is full");
  shrink();
}

FullDisk::~FullDisk() {
  full_at_bytes = 0;
}

}  // namespace cairn::stress

/// Takes the place of the C library's function, which a store calls with its directory.
extern "C" int statvfs(const char* file, struct statvfs* buf) noexcept {
  const int opened = ::open(file, O_PATH | O_CLOEXEC);
  if (opened < 0) return -1;
  const int status = ::fstatvfs(opened, buf);
  ::close(opened);
  if (const std::uint64_t size = cairn::stress::full_at_bytes; size != 0 && status == 0)
    buf->f_bavail = (size - std::min(size, cairn::stress::bytes_below(file))) / buf->f_frsize;
  return status;
}
