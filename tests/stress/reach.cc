#include "tests/stress/reach.h"

#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <iomanip>
#include <new>

#include "tests/stress/failure.h"

namespace cairn::stress {
namespace {

struct RarePath {
  std::string_view name, metric{};
};
constexpr auto kRarePaths = std::to_array<RarePath>({
    {"snapshot installed", "cairn_snapshots_installed_total"},
    {"scrub pass ended", "cairn_scrub_passes_total"},
    {"scrub's count given up", "cairn_scrub_counts_given_up_total"},
    {"write waited for merges", "cairn_merge_writes_delayed_total"},
    {"garbage compacted", "cairn_engine_garbage_compactions_total"},
    {"value file collected", "cairn_value_file_relocated_bytes_total"},
    {"history kept", "cairn_history_bytes"},
    {"keys handed over", "cairn_handovers_total"},
    {"transaction across partitions", "cairn_txn_coordinated_total"},
    {"disk full", "cairn_disk_full"},
    {"data set aside", "cairn_quarantines"},
    {"flush in parts", "cairn_engine_flushes_in_parts_total"},
    {"scan of cached blocks", "cairn_engine_scan_page_hits_total"},
    {"log archived"},
    {"manifest compacted"},
    {"link cut"},
    {"slow calls of a client"},
    {"flipped bit found"},
    {"dead value damaged"},
    {"ENOSPC"},
    {"EIO"},
    {"long transact repeated"},
    {"lease revoked"},
});

using PathCounts = std::array<std::atomic<std::uint64_t>, kRarePaths.size()>;
PathCounts* lives_by_path = nullptr;  // in memory that all processes share
PathCounts met_in_this_life;

}  // namespace

void begin_counting_paths() {
  void* const shared = ::mmap(nullptr, sizeof(PathCounts), PROT_READ | PROT_WRITE,
                              MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  require(shared != MAP_FAILED, "there is no memory for the counts of paths");
  lives_by_path = new (shared) PathCounts();
}

void reach(std::string_view sign) {
  for (std::size_t i = 0; i < kRarePaths.size(); ++i)
    if ((sign == kRarePaths[i].name || sign == kRarePaths[i].metric) && met_in_this_life[i]++ == 0)
      ++(*lives_by_path)[i];
}

bool print_paths(std::ostream& out) {
  out << " lives  met this path\n";
  for (std::size_t i = 0; i < kRarePaths.size(); ++i)
    out << std::setw(6) << (*lives_by_path)[i] << "  " << kRarePaths[i].name << '\n';
  return std::ranges::all_of(*lives_by_path, [](const auto& lives) { return lives != 0; });
}

}  // namespace cairn::stress
