#include "tests/stress/monitor.h"

#include <algorithm>
#include <filesystem>
#include <string>

#include "tests/stress/failure.h"
#include "tests/stress/model.h"
#include "tests/stress/reach.h"

namespace cairn::stress {
namespace {

struct FileTotals {
  std::uint64_t count = 0, bytes = 0;
};

FileTotals files_named(const std::string& directory, const char* part) {
  FileTotals all;
  std::error_code gone;  // The node removes files meanwhile.
  for (std::filesystem::directory_iterator at(directory, gone), end; at != end;
       at.increment(gone)) {
    if (at->path().filename().string().find(part) == std::string::npos) continue;
    ++all.count;
    if (const std::uintmax_t bytes = at->file_size(gone); !gone) all.bytes += bytes;
  }
  return all;
}

/// A bound may be passed while background work catches up, but not for a third of a minute.
class LastingFault {
 public:
  void see(bool is_wrong, const std::string& what) {
    if (!is_wrong) right_at_ms_ = now_ms();
    require(now_ms() - right_at_ms_ < 20'000, what);
  }

 private:
  std::int64_t right_at_ms_ = now_ms();
};

}  // namespace

void monitor_node(const std::stop_token& stop, const Site& site, const RunShape& run,
                  const LifeShape& life, const Nodes& nodes, std::size_t node) {
  const std::string directory = site.directory_of(node);
  std::uint64_t tables_max = 0;
  LastingFault manifest, spares, events, removed_files, reads;
  for (;;) {
    const std::int64_t due = now_ms() + 500;
    (void)eventually([&] { return now_ms() >= due || stop.stop_requested(); });
    if (stop.stop_requested()) return;
    const std::shared_ptr<kv::Store> store = nodes.at(node);
    for (const kv::Sample& sample : store->metrics())
      if (sample.value != 0) reach(sample.name);
    if (!life.slow_thread.empty()) continue;  // Its pauses are cause enough for any backlog.
    const bool is_ready = store->not_ready_reasons().empty();
    reads.see(is_ready && !store->get("0probe"), directory + " is ready, and fails its gets");

    // The manifest has two keys for each table. It may double, and then take one more edit.
    tables_max = std::max(tables_max, files_named(directory + "/engine", ".ldb").count);
    const std::uint64_t listing = (tables_max + 8) * 2 * (run.key_bytes_max + 100);
    manifest.see(files_named(directory + "/engine", "MANIFEST-").bytes > 3 * listing + (256u << 10),
                 directory + " has too large a manifest");
    spares.see(is_ready && files_named(directory + "/wal", "spare-").count > 4,
               directory + " has too many spare segments");
    events.see(is_ready && files_named(directory + "/events", "").bytes >
                               life.options.watch_bytes_max + (16u << 20),
               directory + " keeps too many events");
    std::uint64_t removed = 0;
    std::error_code closed;
    for (const auto& descriptor : std::filesystem::directory_iterator("/proc/self/fd")) {
      const std::string file = std::filesystem::read_symlink(descriptor, closed);
      removed += file.starts_with(directory) && file.ends_with(" (deleted)") ? 1 : 0;
    }
    removed_files.see(removed > 16, directory + " keeps removed files open");
  }
}

}  // namespace cairn::stress
