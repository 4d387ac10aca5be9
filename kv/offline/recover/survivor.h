// A surviving node's data directory, opened for recovery as the node would open it (recover.h).
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kv/cluster/identity/identity.h"
#include "kv/engine/engine.h"
#include "kv/offline/recover/lost_identity.h"
#include "wal/file_system.h"
#include "wal/manual_executor.h"
#include "wal/wal.h"

namespace cairn::kv {

struct Survivor {
  std::string dir;
  std::unique_ptr<wal::FileSystem> overlay;  // set if nothing on the disk may change
  wal::FileSystem* files = nullptr;
  bool salvages = false;         // see EngineOptions
  bool has_rebuilt_log = false;  // see rebuilt_log.h
  std::unique_ptr<wal::FileLock> lock;
  LogOwner owner;
  std::unique_ptr<Identity> identity;  // null if the identity files are damaged
  wal::ManualExecutor home, disk;
  std::unique_ptr<Engine> engine;
  std::unique_ptr<wal::Wal> log;
  std::map<raft::GroupId, EngineGroup> states;

  ~Survivor();

  /// Takes the directory's lock and opens what is in it. Without `change` it works on an overlay,
  /// so that nothing on the disk is changed. Errors: kLocked, kForeign, kCorrupt, kIo.
  [[nodiscard]] static Result<std::unique_ptr<Survivor>> open(wal::FileSystem& files,
                                                              const std::string& dir, bool change);
  /// Makes what was added to the log durable, and gives log and database the cluster id that the
  /// identity names now. The survivor cannot be used afterwards.
  [[nodiscard]] Result<void> close();
  [[nodiscard]] Result<void> flush_engine();
  /// Clears the replica's diverged mark so that it can lead, since no other log is as up to date.
  [[nodiscard]] Result<void> trust_state(raft::GroupId group);
  /// Lets the new cluster accept `all` directories as they are, even if some were rolled back.
  [[nodiscard]] Result<void> forget_rollbacks(const std::vector<std::unique_ptr<Survivor>>& all);
  /// Makes what was added to the log durable.
  [[nodiscard]] Result<void> commit_log();
  [[nodiscard]] Result<void> close_log();
  /// Applies the group's entries after `applied` and up to `last`, committed or not.
  [[nodiscard]] Result<void> apply_log(raft::GroupId group, raft::Index applied, raft::Index last);
  /// Steps of open() that open the log or the database, and assign it to `cluster`.
  [[nodiscard]] Result<void> open_log(std::uint64_t cluster, const char* folder = "/wal");
  [[nodiscard]] Result<void> open_engine(std::uint64_t cluster, const std::string& path);

 private:
  [[nodiscard]] Result<void> look();
  [[nodiscard]] Result<void> open_data(std::uint64_t cluster);
  void release_data();
  [[nodiscard]] Result<void> await_log(void (wal::Wal::*step)(wal::Wal::Done));
  [[nodiscard]] std::uint64_t segment_bytes() const;
};

/// Says whether `a` and `b` belonged to one cluster when they were stopped. An interrupted
/// recover() may have given only one of them the new cluster's id.
[[nodiscard]] bool belong_together(const Survivor& a, const Survivor& b);

}  // namespace cairn::kv
