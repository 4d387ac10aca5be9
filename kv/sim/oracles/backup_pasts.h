// The pasts that a cluster really had, by what its nodes have applied, against its backups.
//
// BACKUP-STATE: each revision that `verify` offers restores to the state of one past.
// BACKUP-SHIPPED: what is called shipped restores to the state of the present past.
// BACKUP-HOLE: a change within the kept span is in some file, unless a hole was reported there. A
// report needs a cause: removed event logs or a full disk.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/restore.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

inline constexpr const char* kBackedUpPrefix = "backed-up/";
/// The bytes of backups and change files, by name.
using BackupFiles = std::map<std::string, std::string>;

class BackupPasts final : public Observer {
 public:
  struct Past {
    struct Change {
      std::optional<std::string> value;
      std::uint64_t version = 0;
      Time applied{0};
    };
    std::map<std::pair<Revision, std::string>, Change> changes;
    std::map<raft::GroupId, raft::Index> applied;
    Revision acknowledged = 0;
    bool may_get_hole = false;  // from its cause until the backup has caught up again
  };

  explicit BackupPasts(World& world) : world_(world) { world_.observe(this); }
  BackupPasts(const BackupPasts&) = delete;
  BackupPasts& operator=(const BackupPasts&) = delete;
  ~BackupPasts() override { world_.dismiss(this); }

  void on_applied(const EntriesApplied& event) override;
  /// Says whether all that the running nodes have applied was reported, so that they may die.
  [[nodiscard]] bool knows_all();
  [[nodiscard]] Past& present() { return pasts_.back(); }
  void go_back_to(Past copy) { pasts_.push_back(std::move(copy)); }
  void allow_holes() { present().may_get_hole = true; }
  /// Takes note of the hole that the node's status names, if any.
  void note_reports(Node& node);

  void expect_real_states(const BackupFiles& folder);
  /// Without a rollback, the folder must have one history.
  void expect_no_false_history(const BackupFiles& folder);
  void expect_shipped(const BackupFiles& folder, Revision acknowledged, const char* says);
  void expect_holes_reported(const BackupFiles& all_folders, Revision kept_from);

  [[nodiscard]] std::uint64_t restores() const { return restores_; }
  [[nodiscard]] std::uint64_t holes() const { return holes_.size(); }

 private:
  /// These describe the keys. A failed restore gives its error.
  [[nodiscard]] static std::string state_of(const Past& past, Revision revision);
  [[nodiscard]] std::string restored(wal::FileSystem& files, const std::string& history,
                                     Revision revision);
  /// Returns what `verify` offers. Only a folder without any full backup may offer nothing.
  [[nodiscard]] std::vector<BackupFolderReport> offers_of(wal::FileSystem& disk);

  World& world_;
  raft::Random chance_ = world_.random("backup-oracles");
  std::vector<Past> pasts_{1};
  std::map<std::pair<Revision, LifeId>, Time> holes_;  // where they begin, and who said so when
  std::uint64_t restores_ = 0;
};

}  // namespace cairn::kv::sim
