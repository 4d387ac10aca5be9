// Answers ConfigRequest, and keeps the node's ConfigHandler up to date with the table of settings
// in partition 0. A node without a replica of that partition asks a peer once a second.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "cairn/kv/config.h"
#include "kv/node/service/read/all_partition_reads.h"
#include "kv/node/service/write/writes.h"

namespace cairn::kv {

/// Only the event loop uses this class.
class ConfigService {
 public:
  struct Needs {
    NodeRuntime& runtime;
    const Routes& routes;
    NodeStorage& storage;
    const ReplicaSet& replicas;
    Reads& reads;
    AllPartitionReads& tables;
    Writes& writes;
  };

  explicit ConfigService(const Needs& needs) : needs_(needs) {}

  void answer(ConfigRequest asked, std::string author, Callback<ConfigState> done);
  /// Reads the settings from the local replica, and never asks another node.
  void read_here(const ConfigRequest& asked, Micros deadline, Callback<ConfigState> done);

  /// Returns the newest backup status that this node has seen.
  [[nodiscard]] const BackupStatus& backup_status() const { return backup_; }
  /// Says whether the cluster has a setting for scheduled backups.
  [[nodiscard]] bool sets_backups() const { return sets_backups_; }
  /// Stores `next`. Fails with kRevisionMismatch unless its version follows the stored version.
  void replace_backup_status(const BackupStatus& next, Callback<void> done);
  [[nodiscard]] const ChangeBackupStatus& change_status() const { return changes_; }
  void replace_change_status(const ChangeBackupStatus& next, Callback<void> done);
  /// Makes tick() keep both up to date, even without a handler.
  void follow_backups(bool on) { follows_backups_ = on; }
  [[nodiscard]] bool leads() const;

  /// Polls for new settings and passes them to Options::config_handler, if there is a handler.
  void tick();

 private:
  struct Change {
    ConfigRequest asked;
    std::string author;
    Micros deadline{0};
    Callback<ConfigState> done;
  };
  using ChangePtr = std::shared_ptr<const Change>;

  [[nodiscard]] raft::GroupId group() const { return needs_.routes.map().group_of_partition(0); }
  [[nodiscard]] ConfigHandler* handler() const {
    return needs_.runtime.options().config_handler.get();
  }
  /// Says whether the local replica is current. While it replays its log, it would show settings
  /// that were replaced long ago.
  [[nodiscard]] bool has_caught_up() const;
  void read(const ConfigRequest& asked, Micros deadline, Callback<ConfigState> done);
  void adopt(const ConfigVersion& version);
  void submit(Command command, Micros deadline, Callback<void> done);
  void attempt(const ChangePtr& change);
  void propose(const ChangePtr& change, const ConfigState& state);
  void conclude(const ChangePtr& change, const ConfigVersion& before, const ConfigVersion& after,
                const HistorySettings& history);

  const Needs needs_;
  std::optional<std::uint64_t> adopted_;
  BackupStatus backup_;
  ChangeBackupStatus changes_;
  std::optional<Revision> read_at_;  // the replica's revision when tick() last read it
  Micros next_poll_{0};
  bool sets_backups_ = false, follows_backups_ = false;
  bool polling_ = false;
};

}  // namespace cairn::kv
