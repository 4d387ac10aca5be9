// The roles that a node plays for the parts in kv/node/replica and kv/node/repair. One class in
// kv/node/hosting implements each, and tests/kv/replica/fake_roles.h has a double for all of them.
// Every call and every `done` runs on the event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "cairn/kv/options.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/command/codec/command.h"
#include "kv/engine/engine.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/waiters.h"
#include "kv/node/replica/rpc/rpc.h"
#include "kv/node/replica/rpc/trace_context.h"
#include "net/wire/wire.h"
#include "wal/wal.h"

namespace cairn::kv {

/// The executors for work that would block the event loop.
enum class Worker {
  kLog,               // writes the log and the identity files
  kRead,              // reads that a client waits for
  kScrub,             // reads that nobody waits for
  kCompaction,        // runs between LevelDB's jobs, so no table is half written meanwhile
  kManualCompaction,  // waits for the steps of a manual compaction
};

/// Provides time, random numbers, logging and workers. `done` is dropped if the node has stopped.
class Runtime {
 public:
  virtual ~Runtime() = default;
  [[nodiscard]] virtual Micros now() const = 0;
  /// Returns ClusterClock::earliest_date_ms(). Use it to compare dates, not to measure durations.
  [[nodiscard]] virtual std::uint64_t earliest_date_ms() const { return 0; }
  [[nodiscard]] virtual std::uint64_t random() = 0;
  virtual void log(LogLine::Level level, std::string text) = 0;
  virtual void after(Micros delay, std::function<void()> done) = 0;
  virtual void run(Worker worker, std::function<void()> work, std::function<void()> done) = 0;
  [[nodiscard]] TraceContext& trace() { return trace_; }
  [[nodiscard]] WaitRegistry& waits() { return waits_; }
  [[nodiscard]] const WaitRegistry& waits() const { return waits_; }

 private:
  TraceContext trace_;
  WaitRegistry waits_;
};

/// Properties of the link to a peer. Streams to that peer adapt to them.
struct LinkFacts {
  Micros round_trip{0};     // 0: not known
  bool compresses = false;  // This node may compress, and the peer can decompress.
};

/// Requests and streams to other nodes.
class PeerCalls {
 public:
  /// Gets nullopt if the connection was lost or the deadline passed.
  using Replied = std::function<void(std::optional<RpcReply>)>;

  virtual ~PeerCalls() = default;
  /// Returns false, and drops `done`, if the request surely was not sent.
  virtual bool try_request(NodeNumber to, net::Channel channel, RequestKind kind, std::string body,
                           Micros deadline, Replied done) = 0;
  /// Treats a request that could not be sent like one that was lost.
  void request(NodeNumber to, net::Channel channel, RequestKind kind, std::string body,
               Micros deadline, const Replied& done) {
    if (!try_request(to, channel, kind, std::move(body), deadline, done)) done(std::nullopt);
  }
  virtual bool send_bulk(raft::NodeId member, const net::PeerMessage& message) = 0;
  [[nodiscard]] virtual bool bulk_has_room(raft::NodeId member) const = 0;
  [[nodiscard]] virtual LinkFacts link_to(NodeNumber /*peer*/) const { return {}; }
  /// Says whether `node` is connected, with the incarnation that the cluster record names.
  [[nodiscard]] virtual bool is_connected(const ClusterNode& node) const = 0;
};

/// Finds each group's leader, and sends writes to it.
class Leaders {
 public:
  /// Gets the outcome of a write and the node that it was sent to.
  using Written = std::function<void(Result<Answer>, NodeNumber)>;

  virtual ~Leaders() = default;
  /// Returns the best guess at the group's leader, which may be this node or kNobody.
  [[nodiscard]] virtual NodeNumber leader_of(raft::GroupId group) const = 0;
  /// Names a peer to ask when no leader is known; each attempt gets another peer.
  [[nodiscard]] virtual NodeNumber any_member(raft::GroupId group, unsigned attempt) const = 0;
  /// Notes that `node` does not lead the group and points to `leader`, which may be nobody.
  virtual void redirected(raft::GroupId group, NodeNumber node, NodeNumber leader) = 0;
  /// Says whether the group may advance without the local replica. Either the cluster record no
  /// longer assigns the replica here, and the leader is unknown or is an assigned member; or the
  /// replica cannot apply entries as fast as its group writes them.
  [[nodiscard]] virtual bool left_behind(raft::GroupId group) const = 0;
  /// Returns a name such as "partition 3", or an empty string if there is only one partition.
  [[nodiscard]] virtual std::string name_of(raft::GroupId /*group*/) const { return {}; }
  /// On a node without peers, replaces a lack of a leader or a quorum by the real cause.
  virtual void name_local_cause(Error& /*error*/) const {}
  /// Makes the error of a call that the group has not answered say which partition it is about.
  [[nodiscard]] Error naming(raft::GroupId group, Error error) const {
    name_local_cause(error);
    if (const std::string name = name_of(group); !name.empty())
      error.detail = name + ": " + error.detail;
    return error;
  }
  /// Proposes the command here or sends it to a peer. Returns false if it surely did neither.
  virtual bool send_write(NodeNumber to, raft::GroupId group, const std::string& command,
                          Micros deadline, Written done) = 0;
};

/// The replicas on this node.
class LocalReplicas {
 public:
  virtual ~LocalReplicas() = default;
  /// Returns null if the group has no replica here.
  [[nodiscard]] virtual Replica* find(raft::GroupId group) const = 0;
  [[nodiscard]] virtual const Replicas& all() const = 0;
};

/// The engine and the log of this node.
class LocalData {
 public:
  virtual ~LocalData() = default;
  [[nodiscard]] virtual std::shared_ptr<Engine> shared_engine() const = 0;
  /// Runs `work` on the apply executor, after all entries that were handed to it before.
  virtual void on_engine(std::function<void(Engine&)> work, std::function<void()> done) = 0;
  /// Calls done(true) once everything that is applied now is on disk.
  virtual void flush_engine(std::function<void(bool)> done) = 0;
  /// Pauses applying the group's entries. Returns the last index passed on for applying, or 0.
  [[nodiscard]] virtual raft::Index hold_apply(raft::GroupId group) = 0;
  /// Lets the entries that hold_apply() holds back be applied up to `index`.
  virtual void raise_apply(raft::GroupId group, raft::Index index) = 0;
  virtual void release_apply(raft::GroupId group) = 0;
  /// Makes the group's log begin after the snapshot, and calls `done` once that is durable.
  virtual void reset_log(raft::GroupId group, const raft::SnapshotMeta& meta,
                         std::function<void()> done) = 0;
  /// Returns the log's oldest segment with a number above `after`, or null.
  [[nodiscard]] virtual std::unique_ptr<wal::SegmentCheck> log_segment(
      std::uint64_t after) const = 0;
  /// Whether the disk can hold this many more bytes of a snapshot of the group.
  [[nodiscard]] virtual bool has_room(raft::GroupId group, std::uint64_t bytes) = 0;
};

}  // namespace cairn::kv
