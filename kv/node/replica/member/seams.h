// The interfaces ("seams") through which a node uses its environment. kv/store/host implements them
// with threads, files and sockets; kv/sim implements them with simulated ones.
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
#include "kv/command/codec/commit_command.h"
#include "kv/engine/engine.h"
#include "net/clock.h"
#include "net/peer/transport.h"
#include "raft/types.h"
#include "wal/executor.h"
#include "wal/file_system.h"

namespace cairn::wal {
class DeferredSyncs;
class ReadRetries;
}  // namespace cairn::wal

namespace cairn::kv {

class DirectReads;

struct DiskSpace {
  std::uint64_t free = 0;   // bytes available to this process
  std::uint64_t total = 0;  // size of the file system
};

/// What a node does about its own data when it no longer trusts them.
enum class Distrust {
  kSetsAside,   // the data are damaged: the node returns as a new member
  kRebuilds,    // the database is damaged, and is rebuilt from the log
  kServesNone,  // the data are damaged, and too few other nodes are left to restore them
  kDisowned,    // the data were rolled back: as kSetsAside, once the others have a majority
  kReplaced,    // the cluster record names another directory in its place: as kSetsAside
  kSuperseded,  // the cluster was recovered without this node: as kSetsAside
};

/// Lets the simulator's oracles observe a node. Its functions are called on the event loop, and
/// must neither change the node nor call it back.
class NodeWitness {
 public:
  virtual ~NodeWitness() = default;
  /// These entries are committed, and are being handed to the apply stage.
  virtual void committed(raft::GroupId group, std::span<const raft::Entry> entries) = 0;
  virtual void applied(std::span<const ApplyResult> results) = 0;
  /// A snapshot has been installed durably.
  virtual void installed(raft::GroupId group, const raft::SnapshotMeta& meta) = 0;
  /// Reports that the node distrusts its data, before it acts on that. May be called inside open().
  virtual void distrusts(Distrust what, const std::string& why) = 0;
};

/// A node's injected dependencies, all of which outlive the node. In kvd each executor is a thread,
/// and `loop` is the event loop; in the simulator each is a queue of events at later virtual times.
struct NodeSeams {
  wal::FileSystem* files = nullptr;
  net::Clock* clock = nullptr;
  net::Transport* transport = nullptr;  // null for a node without a network
  wal::Executor* loop = nullptr;
  wal::Executor* log = nullptr;    // WAL writes and reads, identity files
  wal::Executor* apply = nullptr;  // the engine's writer
  wal::Executor* read = nullptr;   // scans
  /// Runs work that nobody waits for: scrubbing, reading snapshots and backups, and making room for
  /// the log. If it is null, `read` does that.
  wal::Executor* scrub = nullptr;
  wal::Executor* background = nullptr;  // LevelDB's compactions; null: inline on `apply`
  /// Measures the data directory's file system, and is called on `log`. If it is empty, the disk
  /// counts as full only when a write fails.
  std::function<std::optional<DiskSpace>()> disk_space;
  std::function<std::uint64_t()>
      random;  // for ids, nonces and election jitter; open() and the event loop only
  /// Asks the host, on the event loop, to stop this node cleanly and reopen it on the same
  /// directory. open() then quarantines the data if they were marked for that, and the node rejoins
  /// as a new member. If this is null, the node stays as it is, refused by its peers.
  std::function<void()> reopen;
  NodeWitness* witness = nullptr;  // null except in the simulator
  /// The executor that waits for the steps of a manual compaction. If null, `scrub` is used.
  wal::Executor* compact = nullptr;
  /// Tells the host, on the event loop, that keep-alives will just be queued for this long, so the
  /// host need not wake the event loop for them. May be empty.
  std::function<void(std::chrono::microseconds)> hold_keep_alives;
  /// Keep a spare copy of users, roles and tokens beside the database
  /// (kv/node/service/admission/policy_stand_in.h).
  bool keeps_last_policy = false;
  /// Lets other threads read without the event loop. Null in the simulator, which has no threads.
  DirectReads* direct_reads = nullptr;
  /// Whether Options::compress applies. It does not in the simulator, whose traces must not depend
  /// on Snappy.
  bool may_compress = false;
  /// Lets a node with peers apply a lone write on its event loop, if that write reads no LevelDB
  /// table (apply_stage.h).
  bool member_applies_on_loop = false;
  /// The lowest level of log lines that the host emits. Any thread may change it.
  std::shared_ptr<std::atomic<LogLine::Level>> log_level =
      std::make_shared<std::atomic<LogLine::Level>>(LogLine::Level::kInfo);
  /// Adds the host's own warnings to the node's status. It may be empty.
  std::function<void(std::vector<NodeWarning>&)> add_warnings;
  /// Moving keys between partitions copies about this many bytes per log entry.
  std::size_t handover_chunk_bytes = 256U << 10;
  /// The page size in which a transaction fetches large amounts of data from other partitions.
  std::size_t commit_page_bytes = kCommitPageBytes;
  /// The same object as `files`. If it is null, no failed read counts as damage.
  wal::ReadRetries* read_retries = nullptr;
  /// The file system layer below `files` with Storage::kBackgroundSync; otherwise null.
  wal::DeferredSyncs* deferred_syncs = nullptr;
  /// The most file descriptors that the database's tables may use.
  std::size_t table_descriptors = 512;
  MergeTimer* merge_timer = nullptr;  // null except in the simulator
  /// Tells the host that a stop takes longer than usual, and still advances. It may be empty.
  std::function<void()> stop_advances;
  /// Says, on the event loop, whether a server of the host holds too many unsent answers.
  std::function<bool()> answers_pile_up = [] { return false; };
};

}  // namespace cairn::kv
