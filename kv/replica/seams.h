// Everything through which a node touches the world. kv/host fills the seams with threads, files
// and sockets; kv/sim fills them with simulated ones.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "cairn/kv/options.h"
#include "cairn/kv/status.h"
#include "kv/command/commit_command.h"
#include "kv/engine/engine.h"
#include "net/clock.h"
#include "net/transport.h"
#include "raft/types.h"
#include "wal/executor.h"
#include "wal/file_system.h"

namespace cairn::wal {
class DeferredSyncs;
}

namespace cairn::kv {

class DirectReads;

struct DiskSpace {
  std::uint64_t free = 0;   // for this process
  std::uint64_t total = 0;  // of the file system
};

/// What a node does about data of its own that it does not rely on any more.
enum class Distrust {
  kSetsAside,   // they are damaged: it comes back as a new member
  kRebuilds,    // its database is damaged, and made again from the log
  kServesNone,  // they are damaged, and the others are too few to give them back
  kDisowned,    // they were rolled back: as kSetsAside, once the others have a majority
  kReplaced,    // the cluster record names another directory in its place: as kSetsAside
  kSuperseded,  // its cluster was recovered without it, as another one: as kSetsAside
};

/// What the simulator's oracles see of a node's inner life. Called on the event loop; changes
/// nothing and calls nobody back.
class NodeWitness {
 public:
  virtual ~NodeWitness() = default;
  /// Handed to the apply stage.
  virtual void committed(raft::GroupId group, std::span<const raft::Entry> entries) = 0;
  virtual void applied(std::span<const ApplyResult> results) = 0;
  /// A snapshot is this node's state, durably.
  virtual void installed(raft::GroupId group, const raft::SnapshotMeta& meta) = 0;
  /// Before anything is done about it. Inside open() too.
  virtual void distrusts(Distrust what, const std::string& why) = 0;
};

/// The world as a node sees it. All outlive the node. In kvd each executor is a thread, `loop` the
/// event loop; in the simulator each is a queue of events at later virtual times.
struct NodeSeams {
  wal::FileSystem* files = nullptr;
  net::Clock* clock = nullptr;
  net::Transport* transport = nullptr;  // null: a node alone
  wal::Executor* loop = nullptr;
  wal::Executor* log = nullptr;    // WAL writes and reads, identity files
  wal::Executor* apply = nullptr;  // the engine's writer
  wal::Executor* read = nullptr;   // scans
  /// What nobody waits for: looks for rot, reads snapshots and backups, makes room for the log.
  /// Null: on `read`.
  wal::Executor* scrub = nullptr;
  wal::Executor* background = nullptr;  // LevelDB's compactions; null: inline on `apply`
  /// Of the data directory's file system; called on `log`. Empty: the disk is never full before a
  /// write says so.
  std::function<std::optional<DiskSpace>()> disk_space;
  std::function<std::uint64_t()>
      random;  // for ids, nonces and election jitter; open() and the event loop only
  /// Asks the host, on the event loop, to stop this node in order and to open it again over the
  /// same directory: its data are to be moved aside (open() does that), and it comes back as a new
  /// member. Null: it stays as it is, refused by its peers.
  std::function<void()> reopen;
  NodeWitness* witness = nullptr;  // null but in the simulator
  /// Waits for the steps of a compaction on demand. If it is null, `scrub` does that.
  wal::Executor* compact = nullptr;
  /// Tells the host, on the event loop, that keep-alives will only be gathered for this long, so it
  /// need not wake the event loop for them. It may be empty.
  std::function<void(std::chrono::microseconds)> hold_keep_alives;
  /// Keep a spare copy of users, roles and tokens beside the database
  /// (kv/service/admission/policy_stand_in.h).
  bool keeps_last_policy = false;
  /// Where the node offers reads to other threads. It is null in the simulator, which has none.
  DirectReads* direct_reads = nullptr;
  /// Options::compress applies. Not in the simulator, whose traces must not depend on Snappy.
  bool may_compress = false;
  /// A node with peers applies a lone write on its loop, if that reads no table (apply_stage.h).
  bool member_applies_on_loop = false;
  /// The level from which the host passes log lines on. Any thread may change it.
  std::shared_ptr<std::atomic<LogLine::Level>> log_level =
      std::make_shared<std::atomic<LogLine::Level>>(LogLine::Level::kInfo);
  /// Adds the host's own warnings to the node's status. It may be empty.
  std::function<void(std::vector<NodeWarning>&)> add_warnings;
  /// A handover copies about so much by one entry.
  std::size_t handover_chunk_bytes = 256U << 10;
  /// A transaction that needs much of other partitions gets it in pages of this size.
  std::size_t commit_page_bytes = kCommitPageBytes;
  /// With Storage::kBackgroundSync it is `files`, and otherwise null.
  wal::DeferredSyncs* deferred_syncs = nullptr;
  /// So many file descriptors may be used for the database's tables.
  std::size_t table_descriptors = 512;
  MergeTimer* merge_timer = nullptr;  // null but in the simulator
};

}  // namespace cairn::kv
