#include "kv/sim/oracles/kept_backups.h"

#include <algorithm>
#include <vector>

#include "kv/node/replica/time/revision_clock.h"
#include "kv/offline/backups/backup_folder.h"
#include "kv/store/scheduled_backups/backup_files.h"

namespace cairn::kv::sim {

void KeptBackups::look(const BackupView& view) {
  // Attempts that fail or are cut off bring backups closer together than the plan does.
  constexpr std::uint64_t kSlackMs = 30'000;
  wal::FileSystem& disk = world_.disk(view.node);
  const auto names = list_full_backups(disk, plan_.dir, view.cluster);
  if (!names) return;
  const std::vector<std::string>& regular = names->regular;
  const std::uint64_t span_from_ms =
      view.date_ms - plan_.keep * static_cast<std::uint64_t>(plan_.every.count());
  latest_ms_ = std::max(latest_ms_, view.date_ms);
  std::erase_if(good_, [&](const auto& one) {
    const auto& [name, good] = one;
    if (good.node != view.node || std::ranges::binary_search(regular, name)) return false;
    // A rollback has made the store forget this backup, which is then spared.
    if (const auto there = disk.exists(plan_.dir + '/' + name); there && *there) {
      if (rolled_back_ms_ == 0) world_.fail("BACKUP-KEPT: " + name + " is spared without a cause");
      return true;
    }
    if (regular.size() < plan_.keep)
      world_.fail("BACKUP-KEPT: " + name + " is pruned, and too few backups are left");
    else if (good.date_ms > std::max(span_from_ms + kSlackMs, rolled_back_ms_))
      world_.fail("BACKUP-KEPT: " + name + " is pruned long before its time");
    return true;
  });
  if (regular.empty()) return;
  if (regular.back() == full_backup_name(view.cluster, view.full.taken_ms))
    good_.try_emplace(regular.back(), Good{view.node, view.full.taken_ms});

  const bool has_all = regular.size() >= plan_.keep;
  const std::string& oldest = regular[has_all ? regular.size() - plan_.keep : 0];
  if (!revisions_.contains(oldest))
    if (const auto head = read_backup_head(disk, plan_.dir + '/' + oldest))
      revisions_[oldest] = head->revision;
  kept_from_ = std::max(
      kept_from_, std::min(revisions_[oldest], has_all ? UINT64_MAX : revision_at(span_from_ms)));
}

}  // namespace cairn::kv::sim
