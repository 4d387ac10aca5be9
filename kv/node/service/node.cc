// Node's entry points. Each request passes the gate and then goes to the service that handles it.
#include "kv/node/service/node.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"
#include "cairn/kv/options.h"
#include "cairn/kv/status.h"
#include "kv/cluster/placement/cluster_map.h"
#include "kv/command/codec/bounds.h"
#include "kv/command/codec/builders.h"
#include "kv/command/codec/command.h"
#include "kv/command/requests/traits.h"
#include "kv/command/util/range.h"
#include "kv/engine/engine.h"
#include "kv/node/access/intent.h"
#include "kv/node/hosting/members/joining.h"
#include "kv/node/hosting/node_ticks.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/seams.h"
#include "kv/node/replica/read/partitions_view.h"
#include "kv/node/replica/read/scans.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/authorized_call.h"
#include "kv/node/service/cluster_report.h"
#include "kv/node/service/metrics_report.h"
#include "kv/node/service/node_calls.h"
#include "kv/node/service/peer_dispatch.h"
#include "kv/node/service/services.h"
#include "kv/node/service/shutdown.h"
#include "kv/node/service/startup.h"
#include "kv/node/service/status_report.h"
#include "kv/node/service/tick_schedule.h"
#include "kv/node/service/write/bounded_cursor.h"

namespace cairn::kv {
namespace {

/// Runs a synchronous request past the observers and the gate. Returns the refusal, if any.
std::optional<Error> pass_at_once(Services& parts, const Intent& what, const Caller& who) {
  if (who.is_outsider()) parts.access.copy.look();
  Callback<bool> done = [](const Result<bool>&) {};
  std::optional<Error> refused = show_to_observers(parts.gate, what, who, done);
  if (!refused) refused = parts.gate.admit(what, who);
  if (refused) parts.access.rights.count(*refused, who);
  done(refused ? Result<bool>(*refused) : Result<bool>(true));
  return refused;
}

/// Calls `done` once the local replica has applied the committed `revision`, or the wait fails.
void await_revision(Services& parts, raft::GroupId group, Revision revision, Micros deadline,
                    std::function<void()> done) {
  Replica* const replica = parts.replicas.find(group);
  const std::shared_ptr<Engine> engine = parts.storage.shared_engine();
  if (replica == nullptr || !engine || engine->revision(group) >= revision) return done();
  auto applied = [=, &parts, done = std::move(done)](ReadIndexResult result) mutable {
    if (result != ReadIndexResult::kOk) return done();
    await_revision(parts, group, revision, deadline, std::move(done));
  };
  if (!replica->caught_up()) return replica->await_read_index(deadline, std::move(applied));
  replica->await_applied(replica->applied() + 1, deadline, std::move(applied));
}

}  // namespace

// --- startup and shutdown ----------------------------------------------------------------------

Node::Node(const NodeSeams& seams, Options options)
    : parts_(std::make_unique<Services>(seams, std::move(options),
                                        Joining::Events{[this] { return open_data(*parts_); },
                                                        [this] {
                                                          start_running(*parts_);
                                                          parts_->driver.schedule_ready();
                                                        }})),
      shutdown_(std::make_unique<Shutdown>(*parts_)),
      schedule_(std::make_unique<TickSchedule>(*parts_, *shutdown_)),
      dispatch_(std::make_unique<PeerDispatch>(*parts_)) {}

Node::~Node() {
  parts_->links.stop();
}

Result<std::shared_ptr<Node>> Node::open(const NodeSeams& seams, Options options) {
  std::shared_ptr<Node> node(new Node(seams, std::move(options)));
  node->parts_->runtime.bind(node);
  if (auto opened = open_directory(*node->parts_); !opened) return opened.error();
  return node;
}

Result<void> Node::start() {
  parts_->runtime.note_start();
  Result<void> started = start_parts(*parts_, *dispatch_);
  if (started) parts_->direct_reads.start();
  return started;
}

void Node::stop(std::function<void()> done) {
  shutdown_->stop(std::move(done));
}

void Node::release() {
  shutdown_->release();
}

void Node::fail(const std::string& what) {
  parts_->life.fail(what);
}

// --- writes ------------------------------------------------------------------------------------

void Node::submit(Command&& command, std::uint32_t partition, Timeout timeout,
                  Callback<Answer>&& done, Caller who) {
  pass_gate(*parts_, CommandCall{{}, std::move(command), partition, timeout}, std::move(who),
            std::move(done));
}

void Node::client_command(Command&& command, std::uint32_t partition, Timeout timeout,
                          Callback<Answer> done, Caller who) {
  const raft::GroupId group = group_for(command, partition, parts_->routes);
  const auto traced = time_and_trace(*parts_, {kind_of(command), false, group}, who, done);
  submit(std::move(command), partition, timeout, std::move(done), std::move(who));
}

void Node::explained_command(Command command, std::uint32_t partition, Timeout timeout,
                             std::function<void(Result<Answer>, TimingPtr)> done, Caller who) {
  const raft::GroupId group = group_for(command, partition, parts_->routes);
  Timed what{kind_of(command), true, group};
  auto trace = parts_->tracer.sample(what, who.trace);
  what.trace_id = who.trace.trace_id;
  Callback<Answer> timed = parts_->timings.explained(what, std::move(done));
  const auto traced = parts_->tracer.follow(std::move(trace), timed);
  submit(std::move(command), partition, timeout, std::move(timed), std::move(who));
}

void Node::remove_prefix(std::string prefix, RemovePrefixOptions options,
                         Callback<RemovePrefixResult> done, Caller who) {
  const auto traced = time_and_trace(*parts_, {"remove-prefix", options.explain}, who, done);
  if (!options.end.empty() && options.start > options.end)
    return done(Error(Errc::kBadRequest, "start must not be greater than end"));
  const std::string mark = bounds_mark_of(options);
  std::string_view position = options.cursor;
  if (position.starts_with(kBoundedCursorLead)) {
    if (mark.empty() || !position.starts_with(mark))
      return done(Error(Errc::kBadRequest, "repeat the start and end that this cursor came with"));
    position.remove_prefix(mark.size());
  }
  if (!mark.empty()) done = marking_cursor(mark, std::move(done));
  // Map an undecodable cursor to kNoPartition, so that the gate refuses it.
  ScanCursor cursor;
  if (!options.cursor.empty())
    cursor = decode_cursor(position).value_or(ScanCursor{kNoPartition, {}});
  // A cursor from a newer map may name a group that this node has not heard of.
  if (cursor.pass.epoch > parts_->routes.epoch() && cursor.partition >= parts_->routes.groups())
    return done(keys_moved());
  name_revision(who, options.min_revision);
  Command first = remove_prefix_command(std::move(prefix), std::move(cursor.key), options);
  pass_gate(*parts_,
            PrefixCall{{{}, std::move(first), cursor.partition, options.timeout}, cursor.pass},
            std::move(who), std::move(done));
}

void Node::request(Request request, Callback<Reply> done, Caller who) {
  const auto traced = time_and_trace(*parts_, timed_request(request), who, done);
  // These requests must work without any partition, so only refresh the local copy of the rights.
  if (who.is_outsider() && (subject_of(request) == Subject::kOperation ||
                            std::holds_alternative<StatusRequest>(request)))
    parts_->access.copy.look();
  // Cap the wait at a day. This shortens a wait for events; the gate refuses a longer lock wait.
  const auto wait =
      std::clamp<std::chrono::milliseconds>(wait_of(request), {}, std::chrono::hours{24});
  if (const auto* txn = std::get_if<Txn>(&request)) name_revision(who, txn->min_revision);
  pass_gate(*parts_, RequestCall{{}, std::move(request), wait}, std::move(who), std::move(done));
}

std::vector<SlowRequest> Node::slow_requests(Caller who) const {
  if (parts_->gate.admit({Intent::Kind::kDebug}, who)) return {};
  return parts_->timings.slow();
}

// --- reads -------------------------------------------------------------------------------------

void Node::get(std::string key, ReadOptions options, Callback<ReadResult> done, Caller who) {
  const raft::GroupId group = parts_->routes.group_of(key);
  const auto traced = time_and_trace(*parts_, {"get", options.explain, group}, who, done);
  pass_gate(*parts_,
            GetCall{{},
                    std::move(key),
                    std::move(options),
                    parts_->routes.resharding() ? PolicyCopy::kAllGroups : group},
            std::move(who), std::move(done));
}

void Node::scan(ScanOptions options, Callback<ScanResult> done, Caller who) {
  const auto traced = time_and_trace(*parts_, {"list", options.read.explain}, who, done);
  pass_gate(*parts_, ScanCall{{}, std::move(options)}, std::move(who), std::move(done));
}

void Node::view(ReadOptions options, Callback<std::shared_ptr<const PartitionsView>> done,
                Caller who) {
  pass_gate(*parts_, ViewCall{{}, std::move(options)}, std::move(who), std::move(done));
}

void Node::backup(Callback<std::uint64_t> done, Caller who) {
  auto told = [done = std::move(done)](const Result<BackupHandle>& begun) {
    begun ? done(begun->handle) : done(begun.error());
  };
  ask(BeginBackupRequest{}, std::move(told), std::move(who));
}

void Node::backup_next(std::uint64_t handle, Callback<std::optional<std::string>> done,
                       Caller who) {
  auto told = [done = std::move(done)](Result<BackupPiece> piece) {
    piece ? done(std::move(piece->bytes)) : done(piece.error());
  };
  ask(BackupPieceRequest{.handle = handle}, std::move(told), std::move(who));
}

// --- admin calls -------------------------------------------------------------------------------

void Node::change_members(MemberChange change, Callback<MemberPlan> done, Caller who) {
  ask(std::move(change), std::move(done), std::move(who));
}

void Node::move_leader(std::uint32_t partition, std::uint64_t to, Timeout timeout,
                       Callback<std::uint64_t> done, Caller who) {
  auto told = [done = std::move(done)](const Result<PartitionLeader>& moved) {
    moved ? done(moved->leader) : done(moved.error());
  };
  ask(MoveLeaderRequest{partition, to, timeout}, std::move(told), std::move(who));
}

void Node::drain(bool on, Caller who) {
  const Request asked = DrainRequest{.on = on};
  if (!pass_at_once(*parts_, intent_of(asked), who)) parts_->balance.drain(on);
}

// --- reports -----------------------------------------------------------------------------------

std::optional<Error> Node::permits(Permission permission, const Caller& who) const {
  const bool inspects = permission == Permission::kInspect;
  return pass_at_once(*parts_, {inspects ? Intent::Kind::kInspect : Intent::Kind::kDebug}, who);
}

std::optional<Error> Node::refuse_inspection(const Caller& who) const {
  if (who.is_outsider()) parts_->access.copy.look();
  return parts_->gate.admit({Intent::Kind::kInspect}, who);
}

bool Node::may_inspect(Caller who) const {
  return !refuse_inspection(who).has_value();
}

PartitionSummary Node::summary() const {
  return report_summary(*parts_);
}

LeaderHint Node::leader_hint(std::optional<std::string_view> key) const {
  return report_leader(*parts_, key);
}

LeaderHint Node::leader_hint_of(raft::GroupId group) const {
  return report_leader_of(*parts_, group);
}

const PartitionMap& Node::partition_map() const {
  return parts_->routes.map();
}

void Node::await_read_index(raft::GroupId group, Timeout timeout, std::function<void(bool)> done) {
  if (!parts_->life.serves_reads() || !parts_->reads.reads_here(group, {})) return done(false);
  parts_->reads.await(
      group, {}, parts_->ticker.deadline_of(timeout),
      [done = std::move(done)](const std::optional<Error>& error) { done(!error); });
}

bool Node::leads_a_partition() const {
  const PartitionMap& map = parts_->routes.map();
  return std::ranges::any_of(parts_->replicas, [&map](const auto& replica) {
    return replica.second->serves() && map.partition_of_group(replica.first) < map.serving();
  });
}

void Node::catch_up(Revision written, Timeout timeout, std::function<void()> done) {
  if (!parts_->life.serves_reads() || parts_->routes.partitions() == 0) return done();
  const raft::GroupId group = parts_->routes.map().group_of_partition(0);
  if (!parts_->reads.reads_here(group, {})) return done();
  await_revision(*parts_, group, written, parts_->ticker.deadline_of(timeout), std::move(done));
}

std::uint64_t Node::user_of(const Caller& who) const {
  if (!who.is_outsider()) return 0;
  const Principal& principal = *parts_->access.rights.principal_of(who);
  return principal.status == AuthStatus::kUser ? principal.id : 0;
}

std::vector<std::string> Node::not_ready_reasons(Caller who) const {
  if (const auto refused = refuse_inspection(who)) return {refused->detail};
  return report_not_ready(*parts_);
}

bool Node::takes_requests() const {
  return kv::takes_requests(*parts_);
}

bool Node::has_left() const {
  return parts_->membership.has_left();
}

Result<bool> Node::has_started() const {
  return kv::has_started(*parts_);
}

void Node::expire_overdue(Callback<void> done) {
  Revision highest = 0;
  if (parts_->storage.has_engine())
    for (const auto& [group, replica] : parts_->replicas)
      highest = std::max(highest, parts_->storage.engine().revision(group));
  if (auto warning = parts_->driver.lease_time().date_warning(highest))
    parts_->runtime.log(LogLine::Level::kWarning, std::move(*warning));
  parts_->lease_expiry.catch_up(parts_->runtime.now(), [done = std::move(done)] { done({}); });
}

ClusterView Node::cluster(Caller who) const {
  return may_inspect(who) ? report_cluster(*parts_) : ClusterView();
}

RingView Node::ring(std::string_view key, Caller who) const {
  return may_inspect(who) ? report_ring(*parts_, key) : RingView();
}

std::vector<Sample> Node::metrics(Caller who) const {
  return may_inspect(who) ? report_metrics(*parts_) : std::vector<Sample>();
}

NodeStatus Node::status(Caller who) const {
  return may_inspect(who) ? report_status(*parts_, who) : NodeStatus();
}

ClusterMap Node::cluster_map() const {
  return report_map(*parts_);
}

std::uint64_t Node::date_ms() const {
  return parts_->runtime.cluster_clock().earliest_date_ms();
}

const ClusterRecord& Node::record() const {
  return parts_->membership.record();
}

NodeNumber Node::leader_of_partition(std::uint32_t partition) const {
  return parts_->routes.leader(parts_->routes.map().group_of_partition(partition));
}

std::uint64_t Node::id() const {
  return parts_->runtime.self();
}

// --- for tests and the simulator ---------------------------------------------------------------

void Node::set_gate_rule(GateRule rule) {
  parts_->gate.set_rule(std::move(rule));
  parts_->direct_reads.refresh();
}

void Node::reconfigure(const std::function<void(Options&)>& edit) {
  parts_->runtime.edit_options(edit);
  parts_->options_changed();
}

BackupLedger& Node::backup_ledger() {
  return parts_->backup_ledger;
}

void Node::observe(RequestObserver& observer) {
  parts_->gate.observe(observer);
  parts_->direct_reads.refresh();
}

Engine* Node::engine() {
  return parts_->storage.has_engine() ? &parts_->storage.engine() : nullptr;
}

const EventLog* Node::event_log() const {
  return parts_->storage.event_log().get();
}

std::vector<Node::GroupStatus> Node::groups() const {
  std::vector<GroupStatus> all;
  for (const auto& [group, r] : parts_->replicas) {
    const raft::Status s = r->core().status();
    all.push_back({group, s.leader, s.term, r->commit(), r->applied(),
                   parts_->storage.wal().start(group), r->last(), r->leads(), r->serves(),
                   parts_->membership.member(), r->diverged()});
  }
  return all;
}

void Node::glance(std::vector<GroupGlance>& out) const {
  out.clear();
  for (const auto& [group, r] : parts_->replicas) {
    const raft::Core& core = r->core();
    out.push_back({group, core.role(), core.term(), core.leader(), r->commit(), r->applied(),
                   r->last(), core.config_index(), &core});
  }
}

std::vector<raft::ConfigEntry> Node::configurations(raft::GroupId group) const {
  std::vector<raft::ConfigEntry> all;
  const Replica* here = parts_->replicas.find(group);
  if (here == nullptr) return all;
  const raft::Core& core = here->core();
  for (auto known = core.config_at(core.last_index()); known;
       known = core.config_at(known->index - 1)) {
    all.insert(all.begin(), *known);
    if (known->index == 0) break;
  }
  return all;
}

}  // namespace cairn::kv
