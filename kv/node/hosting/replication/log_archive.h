// Holds the old log entries that only a lagging member needs, in files beside the write-ahead log.
// There they take no memory for each entry, and no start reads them. The archive is a cache: a
// restart or damage discards it, and the member then gets a snapshot.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "raft/types.h"
#include "wal/wal.h"

namespace cairn::kv {

class LogArchive {
 public:
  using Entries = std::vector<wal::LogEntry>;
  /// Consecutive entries that are checked and read together.
  struct Block {
    raft::Index last = 0;
    raft::Term last_term = 0;
    std::uint64_t file = 0, offset = 0, bytes = 0, hash = 0;
    std::uint64_t bytes_before = 0;  // the total size of the group's earlier blocks
  };

  LogArchive(NodeRuntime& runtime, NodeStorage& storage) : runtime_(runtime), storage_(storage) {}

  /// Removes the files of earlier runs in the background. It must precede the first extend().
  void remove_leftovers();
  /// Copies the applied entries up to `upto` from the log in the background, once there are enough
  /// for a block. A group's new archive begins after `start`.
  void extend(raft::GroupId group, raft::Index start, raft::Index upto);
  /// Drops the blocks that end at or before `index`.
  void trim(raft::GroupId group, raft::Index index);
  void drop_if(const std::function<bool(raft::GroupId)>& is_unwanted);
  /// Reads from `from` to the end of its block. `done` gets no entries if they cannot be read.
  void read(raft::GroupId group, raft::Index from, std::function<void(Entries)> done);

  /// Returns the index after which the archive and the log together have all entries.
  [[nodiscard]] raft::Index start(raft::GroupId group) const;
  /// Returns the last archived index, up to which the log may be trimmed, or 0 without an archive.
  [[nodiscard]] raft::Index end(raft::GroupId group) const;
  /// Returns the last block that ends at or before `index`.
  [[nodiscard]] std::optional<Block> block_upto(raft::GroupId group, raft::Index index) const;
  /// Returns the bytes of the blocks that end after `after`, and at or before `upto`.
  [[nodiscard]] std::uint64_t bytes_between(raft::GroupId group, raft::Index after,
                                            raft::Index upto) const;
  /// The disk and memory usage of all groups' archives.
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  [[nodiscard]] std::uint64_t memory_bytes() const { return blocks_ * sizeof(Block); }

 private:
  struct Log {
    raft::Index start = 0, end = 0, wanted = 0;
    std::deque<Block> blocks;
    std::deque<std::uint64_t> files;
    std::uint64_t last_file_bytes = 0, bytes_ever = 0;
  };
  using LogPtr = std::shared_ptr<Log>;

  [[nodiscard]] LogPtr find(raft::GroupId group) const;
  [[nodiscard]] std::string path_of(std::uint64_t file) const;
  [[nodiscard]] bool is_worth_a_block(raft::GroupId group, raft::Index after,
                                      raft::Index upto) const;
  void copy_next();
  void write(raft::GroupId group, const LogPtr& log, Entries entries);
  void end_step(bool ok);

  NodeRuntime& runtime_;
  NodeStorage& storage_;
  std::map<raft::GroupId, LogPtr> logs_;
  std::uint64_t last_file_ = 0, bytes_ = 0, blocks_ = 0;
  raft::GroupId copied_last_ = 0;  // The groups are served round-robin.
  Micros retry_at_{0};
  bool copying_ = false, removed_leftovers_ = false;
};

}  // namespace cairn::kv
