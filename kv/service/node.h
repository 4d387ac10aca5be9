// One member of a cluster: identity, log, engine, its replicas of the groups placed on it, its
// peers, and the ways of a write and a read through them. No thread, file, socket or clock of its
// own: everything that touches the world comes in as a seam, so the simulator runs this very code.
//
// Confined to the home executor, but for open(), which runs before the home executor serves.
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
#include "kv/access/intent.h"
#include "kv/cluster/placement/cluster_map.h"
#include "kv/command/command.h"
#include "kv/engine/engine.h"
#include "kv/node/disk/disk_guard.h"
#include "kv/replica/partitions_view.h"
#include "kv/replica/seams.h"
#include "kv/service/partition_summary.h"
#include "net/clock.h"
#include "net/transport.h"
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

class Node {
 public:
  /// Takes the directory's lock, writes this boot's identity, and, if the cluster is founded, opens
  /// log and engine and recovers. Synchronous. `options` have passed validate(). kCorrupt while the
  /// directory is marked (kv/cluster/identity/quarantine.h): once `log` and then `scrub` have run
  /// what was posted to them, open again, and the node begins anew.
  [[nodiscard]] static Result<std::shared_ptr<Node>> open(const NodeSeams& seams, Options options);
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  /// Begins to listen, dial, tick and serve. The error is kAddressInUse or kIo.
  [[nodiscard]] Result<void> start();

  // Every call that takes a Caller passes the gate (gate.h) first. A refused call without a
  // callback does nothing and shows nothing.
  // Each callback runs once, on the home executor; possibly inside the call.
  void put(std::string key, std::string value, WriteOptions options, Callback<PutResult> done,
           Caller who = {});
  void remove(std::string key, WriteOptions options, Callback<RemoveResult> done, Caller who = {});
  void write(WriteBatch batch, WriteOptions options, Callback<BatchResult> done, Caller who = {});
  /// Runs `submit`, which makes one write. If the node is alone and idle, it then logs, applies and
  /// answers that write as far as it can without waiting for another thread. The node must not be
  /// on the stack.
  void run_straight(const std::function<void()>& submit);
  void remove_prefix(std::string prefix, RemovePrefixOptions options,
                     Callback<RemovePrefixResult> done, Caller who = {});
  void get(std::string key, ReadOptions options, Callback<ReadResult> done, Caller who = {});
  void scan(ScanOptions options, Callback<ScanResult> done, Caller who = {});
  void request(Request request, Callback<Reply> done, Caller who = {});
  /// Like request(), with the type of the reply.
  template <class Asked>
  void ask(Asked asked, Callback<typename Asked::Reply> done, Caller who = {}) {
    auto typed = [done = std::move(done)](Result<Reply> reply) {
      reply ? done(std::get<typename Asked::Reply>(std::move(*reply))) : done(reply.error());
    };
    request(std::move(asked), std::move(typed), std::move(who));
  }
  /// For the native door: a write, or an opened session, under the session that its client has (or
  /// none), with what applying it answered. `partition` is ignored for a write. A command
  /// with a session is sent on to the leader at most once and never numbered anew: after
  /// kOutcomeUnknown its client may send it again. Only the program may submit a table's command.
  void client_command(Command&& command, std::uint32_t partition, Timeout timeout,
                      std::function<void(Result<Answer>)> done, Caller who = {});
  void client_command(const Command& command, std::uint32_t partition, Timeout timeout,
                      std::function<void(Result<Answer>)> done, Caller who = {}) {
    client_command(Command(command), partition, timeout, std::move(done), std::move(who));
  }
  /// Like client_command(), and says where the time went.
  void explained_command(Command command, std::uint32_t partition, Timeout timeout,
                         std::function<void(Result<Answer>, TimingPtr)> done, Caller who = {});
  void view(ReadOptions options, Callback<std::shared_ptr<const PartitionsView>> done,
            Caller who = {});
  void change_members(MemberChange change, Callback<MemberPlan> done, Caller who = {});
  void move_leader(std::uint32_t partition, std::uint64_t to, Timeout timeout,
                   Callback<std::uint64_t> done, Caller who = {});

  /// These two ask a BeginBackupRequest and a BackupPieceRequest.
  void backup(Callback<std::uint64_t> done, Caller who = {});
  void backup_next(std::uint64_t handle, Callback<std::optional<std::string>> done,
                   Caller who = {});

  [[nodiscard]] std::vector<std::string> not_ready_reasons(Caller who = {}) const;
  /// For a node alone: whether its start is over, even if it is not ready. It fails after a fault.
  [[nodiscard]] Result<bool> has_started() const;
  [[nodiscard]] ClusterView cluster(Caller who = {}) const;
  /// Returns the gate's refusal of a report or a switch, if any. Observers see the question.
  [[nodiscard]] std::optional<Error> permits(Permission permission, const Caller& who) const;
  /// Like permits() for Permission::kInspect, but no observer sees it.
  [[nodiscard]] std::optional<Error> refuse_inspection(const Caller& who) const;
  /// Says whether the gate lets this caller see reports and the cluster map.
  [[nodiscard]] bool may_inspect(Caller who) const;
  /// Returns the id of the user whom the caller's credentials name, or 0 if they name none.
  [[nodiscard]] std::uint64_t user_of(const Caller& who) const;
  [[nodiscard]] PartitionSummary summary() const;
  /// Without a key it names a leader only if there is one partition.
  [[nodiscard]] LeaderHint leader_hint(std::optional<std::string_view> key) const;
  [[nodiscard]] LeaderHint leader_hint_of(raft::GroupId group) const;
  [[nodiscard]] const PartitionMap& partition_map() const;
  /// Tells `done` whether the group's replica here has reached a read index that was asked for now.
  void await_read_index(raft::GroupId group, Timeout timeout, std::function<void(bool)> done);
  [[nodiscard]] bool leads_a_partition() const;
  /// Says whether a load balancer should send requests here.
  [[nodiscard]] bool takes_requests() const;
  /// Calls `done` once the first partition's replica here has applied the revision of a write that
  /// this node has made, or cannot.
  void catch_up(Revision written, Timeout timeout, std::function<void()> done);
  /// The native door keeps one map for all its clients, and asks may_inspect() for each.
  [[nodiscard]] ClusterMap cluster_map() const;
  /// Says whether a write may name a min_revision.
  [[nodiscard]] bool orders_writes() const;
  /// Returns the cluster's date, in milliseconds since 1970.
  [[nodiscard]] std::uint64_t date_ms() const;
  /// Of a partition, as far as this node knows; 0: it does not.
  [[nodiscard]] raft::NodeId leader_of_partition(std::uint32_t partition) const;
  [[nodiscard]] RingView ring(std::string_view key, Caller who = {}) const;
  [[nodiscard]] std::vector<Sample> metrics(Caller who = {}) const;
  [[nodiscard]] NodeStatus status(Caller who = {}) const;
  [[nodiscard]] std::vector<SlowRequest> slow_requests(Caller who = {}) const;
  /// Others lead from now on, as long as there are any; or no longer.
  void drain(bool on, Caller who = {});
  [[nodiscard]] std::uint64_t id() const;
  /// `edit` changes only options whose rows are live (kv/types/option_table.h).
  void reconfigure(const std::function<void(Options&)>& edit);
  [[nodiscard]] BackupLedger& backup_ledger();

  /// Finishes what is in flight (bounded), hands leadership over, flushes, writes the clean-stop
  /// mark; then `done`, within about two seconds of the seams' clock. Requests meanwhile get
  /// kShuttingDown.
  void stop(std::function<void()> done);
  /// After `done` of stop(): lets go of the directory and the transport. Until it is destroyed it
  /// answers everything with kShuttingDown.
  void release();
  /// A seam caught a broken invariant of ours: serve nothing any more.
  void fail(const std::string& what);

  // For tests and the simulator's oracles.
  void set_gate_rule(GateRule rule);
  void observe(RequestObserver& observer);
  [[nodiscard]] Engine* engine();                   // null while unfounded
  [[nodiscard]] const EventLog* event_log() const;  // likewise
  [[nodiscard]] const ClusterRecord& record() const;
  struct GroupStatus {
    raft::GroupId group = 0;
    raft::NodeId leader = 0;
    raft::Term term = 0;
    raft::Index commit = 0, applied = 0, start = 0, last = 0;
    bool leads = false, serves = false;  // serves: leads and has applied its own no-op
    raft::NodeId member = 0;             // that this replica is; the leader above is one, too
    bool diverged = false;               // quarantined: a majority's state is another
  };
  [[nodiscard]] std::vector<GroupStatus> groups() const;
  struct GroupGlance {
    raft::GroupId group = 0;
    raft::Role role = raft::Role::kFollower;
    raft::Term term = 0;
    raft::NodeId leader = 0;
    raft::Index commit = 0, applied = 0, last = 0;
    raft::Index config = 0;  // where the configuration stands that it acts by
  };
  /// The cheap part of groups(), for looking after each event; replaces what `out` holds.
  void glance(std::vector<GroupGlance>& out) const;
  /// What the group's log here begins with and holds, oldest first; it acts by the last one.
  [[nodiscard]] std::vector<raft::ConfigEntry> configurations(raft::GroupId group) const;

 private:
  Node(const NodeSeams& seams, Options options);
  void submit(Command&& command, std::uint32_t partition, Timeout timeout, Callback<Answer>&& done,
              Caller who);
  template <class T>
  void write_command(Command&& command, const WriteOptions& options, Callback<T>&& done,
                     Caller who);

  const std::unique_ptr<Services> parts_;
  const std::unique_ptr<Shutdown> shutdown_;
  const std::unique_ptr<TickSchedule> schedule_;
  const std::unique_ptr<PeerDispatch> dispatch_;
};

}  // namespace cairn::kv
