// Follows the nodes' backup directories, and works out from the plan what they must keep.
//
// BACKUP-KEPT: a good regular backup goes only if `keep` others stay, and not long before it is
// `keep` intervals old. One from before a rollback may go sooner, because the backups of the
// abandoned past count too. Only a rollback lets a node spare one.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "cairn/kv/backup_schedule.h"
#include "kv/node/service/settings/change_backup.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

class KeptBackups {
 public:
  KeptBackups(World& world, const BackupPlan& plan) : world_(world), plan_(plan) {}

  /// Call it at each step of a node's schedule.
  void look(const BackupView& view);
  /// The directories have gone back, or hold the backups of another past.
  void note_rollback() {
    good_.clear();
    rolled_back_ms_ = latest_ms_;
  }
  /// Returns the revision above which no directory was allowed to prune a change.
  [[nodiscard]] Revision kept_from() const { return kept_from_; }

 private:
  struct Good {
    NodeId node = 0;
    std::uint64_t date_ms = 0;
  };

  World& world_;
  const BackupPlan& plan_;
  std::map<std::string, Good> good_;  // by name
  std::map<std::string, Revision> revisions_;
  Revision kept_from_ = 0;
  std::uint64_t latest_ms_ = 0,
                rolled_back_ms_ = 0;  // dates of the last step and the last rollback
};

}  // namespace cairn::kv::sim
