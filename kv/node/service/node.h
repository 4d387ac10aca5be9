// One member of a cluster: its identity, log, engine, replicas and peers, and the write and read
// paths through them. It owns no thread, file, socket or clock. All of those are injected through
// NodeSeams, so the simulator runs this same code.
//
// Only the event loop uses a Node, except for open(), which runs before the loop serves it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"
#include "cairn/kv/options.h"
#include "cairn/kv/request.h"
#include "cairn/kv/status.h"
#include "kv/cluster/placement/cluster_map.h"
#include "kv/command/codec/command.h"
#include "kv/engine/engine.h"
#include "kv/node/access/intent.h"
#include "kv/node/hosting/disk/disk_guard.h"
#include "kv/node/replica/member/seams.h"
#include "kv/node/replica/read/partitions_view.h"
#include "kv/node/service/partition_summary.h"
#include "net/clock.h"
#include "net/peer/transport.h"
#include "raft/core.h"
#include "wal/executor.h"
#include "wal/file_system.h"

namespace cairn::kv {

class BackupLedger;
struct ClusterRecord;
class EventLog;
struct Services;
class PartitionMap;
class PeerDispatch;
class RequestObserver;
class Shutdown;
class TickSchedule;

/// Gives a direct write the callback for its answer, once it turns out that it has to wait.
template <class T>
using Later = std::function<Callback<T>()>;
/// The result of a direct write, or nullopt if it has taken a callback from its Later.
template <class T>
using Direct = std::optional<Result<T>>;

class Node {
 public:
  /// Locks the directory, writes this boot's identity and, if the cluster is bootstrapped, opens
  /// and recovers the log and engine. Synchronous. `options` must have passed validate(). Fails
  /// with kCorrupt while the directory is marked (kv/cluster/identity/quarantine.h): let the `log`
  /// and then the `scrub` executor run their tasks, and open again to start the node afresh.
  [[nodiscard]] static Result<std::shared_ptr<Node>> open(const NodeSeams& seams, Options options);
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  /// Begins to listen, dial, tick and serve. The error is kAddressInUse or kIo.
  [[nodiscard]] Result<void> start();

  // Every call that takes a Caller passes the gate (gate.h) first. A refused call without a
  // callback has no effect and reveals nothing. Each callback runs once, on the event loop,
  // possibly before the call returns.
  void put(std::string key, std::string value, WriteOptions options, Callback<PutResult> done,
           Caller who = {});
  void remove(std::string key, WriteOptions options, Callback<RemoveResult> done, Caller who = {});
  void write(WriteBatch batch, WriteOptions options, Callback<BatchResult> done, Caller who = {});
  void remove_prefix(std::string prefix, RemovePrefixOptions options,
                     Callback<RemovePrefixResult> done, Caller who = {});
  void get(std::string key, ReadOptions options, Callback<ReadResult> done, Caller who = {});
  void scan(ScanOptions options, Callback<ScanResult> done, Caller who = {});
  void request(Request request, Callback<Reply> done, Caller who = {});
  /// A direct write is checked, logged and applied within the call, which returns its result. That
  /// needs an idle node without peers. Any other write is posted: it joins a batch, whose steps are
  /// tasks of the event loop. A direct write that must wait at any step goes on as a posted one.
  /// These four must not be called from the node's own code or callbacks.
  Direct<PutResult> put_directly(std::string&& key, std::string&& value, WriteOptions&& options,
                                 const Later<PutResult>& later, Caller&& who);
  Direct<RemoveResult> remove_directly(std::string&& key, WriteOptions&& options,
                                       const Later<RemoveResult>& later, Caller&& who);
  Direct<BatchResult> write_directly(WriteBatch&& batch, WriteOptions&& options,
                                     const Later<BatchResult>& later, Caller&& who);
  /// Of all requests, only a transaction that goes through the log can be direct.
  Direct<Reply> request_directly(Request&& request, const Later<Reply>& later, Caller&& who);
  /// Like request(), but passes `done` the request's own reply type.
  template <class Asked>
  void ask(Asked asked, Callback<typename Asked::Reply> done, Caller who = {}) {
    auto typed = [done = std::move(done)](Result<Reply> reply) {
      reply ? done(std::get<typename Asked::Reply>(std::move(*reply))) : done(reply.error());
    };
    request(std::move(asked), std::move(typed), std::move(who));
  }
  /// Submits a native client's write or session opening, under the client's session if any. `done`
  /// gets the result of applying it. `partition` is ignored for a write. A command with a session
  /// is forwarded to the leader at most once and never renumbered, so its client may resend it
  /// after kOutcomeUnknown. Only the embedding program may submit a kTable command.
  void client_command(Command&& command, std::uint32_t partition, Timeout timeout,
                      std::function<void(Result<Answer>)> done, Caller who = {});
  void client_command(const Command& command, std::uint32_t partition, Timeout timeout,
                      std::function<void(Result<Answer>)> done, Caller who = {}) {
    client_command(Command(command), partition, timeout, std::move(done), std::move(who));
  }
  /// Like client_command(), but also passes `done` the timing of each phase.
  void explained_command(Command command, std::uint32_t partition, Timeout timeout,
                         std::function<void(Result<Answer>, TimingPtr)> done, Caller who = {});
  void view(ReadOptions options, Callback<std::shared_ptr<const PartitionsView>> done,
            Caller who = {});
  void change_members(MemberChange change, Callback<MemberPlan> done, Caller who = {});
  void move_leader(std::uint32_t partition, std::uint64_t to, Timeout timeout,
                   Callback<std::uint64_t> done, Caller who = {});

  /// backup() submits a BeginBackupRequest, and backup_next() a BackupPieceRequest.
  void backup(Callback<std::uint64_t> done, Caller who = {});
  void backup_next(std::uint64_t handle, Callback<std::optional<std::string>> done,
                   Caller who = {});

  [[nodiscard]] std::vector<std::string> not_ready_reasons(Caller who = {}) const;
  /// Says whether a standalone node has finished starting, even if not ready. Fails after a fault.
  [[nodiscard]] Result<bool> has_started() const;
  /// Calls `done` once what is due now has expired, or the log turns out to take no entries.
  void expire_overdue(Callback<void> done);
  [[nodiscard]] ClusterView cluster(Caller who = {}) const;
  /// Returns the gate's refusal if the caller lacks `permission`. Request observers see this check.
  [[nodiscard]] std::optional<Error> permits(Permission permission, const Caller& who) const;
  /// Like permits() for Permission::kInspect, but does not notify the request observers.
  [[nodiscard]] std::optional<Error> refuse_inspection(const Caller& who) const;
  /// Says whether this caller is allowed to see reports and the cluster map.
  [[nodiscard]] bool may_inspect(Caller who) const;
  /// Returns the id of the user whom the caller's credentials name, or 0 if they name none.
  [[nodiscard]] std::uint64_t user_of(const Caller& who) const;
  [[nodiscard]] PartitionSummary summary() const;
  /// Returns the leader of the key's partition. Without a key, this works only with one partition.
  [[nodiscard]] LeaderHint leader_hint(std::optional<std::string_view> key) const;
  [[nodiscard]] LeaderHint leader_hint_of(raft::GroupId group) const;
  [[nodiscard]] const PartitionMap& partition_map() const;
  /// Requests a read index, and tells `done` whether the group's local replica has reached it.
  void await_read_index(raft::GroupId group, Timeout timeout, std::function<void(bool)> done);
  [[nodiscard]] bool leads_a_partition() const;
  /// Says whether a load balancer should send requests here.
  [[nodiscard]] bool takes_requests() const;
  /// Says whether the node knows that it was removed from its cluster.
  [[nodiscard]] bool has_left() const;
  /// Calls `done` once the local replica of partition 0 has applied `written`, the revision of a
  /// write made through this node, or once the wait has failed.
  void catch_up(Revision written, Timeout timeout, std::function<void()> done);
  /// Returns the cluster map without checking rights. The native protocol's server shares one map
  /// among all its clients, and calls may_inspect() for each client.
  [[nodiscard]] ClusterMap cluster_map() const;
  /// Returns the wall-clock time that the cluster agrees on, in milliseconds since 1970.
  [[nodiscard]] std::uint64_t date_ms() const;
  /// Returns the partition's leader, or 0 if this node knows none.
  [[nodiscard]] raft::NodeId leader_of_partition(std::uint32_t partition) const;
  [[nodiscard]] RingView ring(std::string_view key, Caller who = {}) const;
  [[nodiscard]] std::vector<Sample> metrics(Caller who = {}) const;
  [[nodiscard]] NodeStatus status(Caller who = {}) const;
  [[nodiscard]] std::vector<SlowRequest> slow_requests(Caller who = {}) const;
  /// Turns draining on or off. A draining node leaves leadership to other nodes, if there are any.
  void drain(bool on, Caller who = {});
  [[nodiscard]] std::uint64_t id() const;
  /// Edits the options at run time. `edit` may change only live options
  /// (kv/command/types/option_table.h).
  void reconfigure(const std::function<void(Options&)>& edit);
  [[nodiscard]] BackupLedger& backup_ledger();

  /// Finishes requests in flight within a time limit, transfers leadership, flushes, and writes the
  /// clean-stop marker. Calls `done` within about two seconds on NodeSeams::clock. Requests that
  /// arrive meanwhile get kShuttingDown.
  void stop(std::function<void()> done);
  /// Releases the directory and the transport. Call it after stop() has completed. Until the node
  /// is destroyed, it answers everything with kShuttingDown.
  void release();
  /// Stops all service, because a NodeSeams implementation has caught a broken invariant.
  void fail(const std::string& what);

  // For tests and the simulator's oracles.
  void set_gate_rule(GateRule rule);
  void observe(RequestObserver& observer);
  [[nodiscard]] Engine* engine();                   // null until the cluster is bootstrapped
  [[nodiscard]] const EventLog* event_log() const;  // null until the cluster is bootstrapped
  [[nodiscard]] const ClusterRecord& record() const;
  struct GroupStatus {
    raft::GroupId group = 0;
    raft::NodeId leader = 0;
    raft::Term term = 0;
    raft::Index commit = 0, applied = 0, start = 0, last = 0;
    bool leads = false, serves = false;  // serves: leads and has applied its own no-op
    raft::NodeId member = 0;             // this replica's member id; `leader` is a member id too
    bool diverged = false;               // quarantined: its state differs from the majority's
  };
  [[nodiscard]] std::vector<GroupStatus> groups() const;
  struct GroupGlance {
    raft::GroupId group = 0;
    raft::Role role = raft::Role::kFollower;
    raft::Term term = 0;
    raft::NodeId leader = 0;
    raft::Index commit = 0, applied = 0, last = 0;
    raft::Index config = 0;            // log index of the configuration in effect
    const raft::Core* core = nullptr;  // valid until the node's next task
  };
  /// Replaces `out` with a subset of groups() that is cheap enough to read after every event.
  void glance(std::vector<GroupGlance>& out) const;
  /// Returns the configuration at the start of the group's local log and those in the log, oldest
  /// first. The last configuration is in effect.
  [[nodiscard]] std::vector<raft::ConfigEntry> configurations(raft::GroupId group) const;

 private:
  Node(const NodeSeams& seams, Options options);
  void submit(Command&& command, std::uint32_t partition, Timeout timeout, Callback<Answer>&& done,
              Caller who);

  const std::unique_ptr<Services> parts_;
  const std::unique_ptr<Shutdown> shutdown_;
  const std::unique_ptr<TickSchedule> schedule_;
  const std::unique_ptr<PeerDispatch> dispatch_;
};

}  // namespace cairn::kv
