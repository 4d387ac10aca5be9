// The face of a node. Each request is described to the gate and then handed to one part.
#include "kv/node/node.h"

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
#include "kv/access/intent.h"
#include "kv/access/sizes.h"
#include "kv/cluster/placement/cluster_map.h"
#include "kv/command/builders.h"
#include "kv/command/command.h"
#include "kv/command/request_codec.h"
#include "kv/command/txn_codec.h"
#include "kv/engine/engine.h"
#include "kv/node/cluster_report.h"
#include "kv/node/joining.h"
#include "kv/node/metrics_report.h"
#include "kv/node/node_parts.h"
#include "kv/node/partitions_view.h"
#include "kv/node/peer_dispatch.h"
#include "kv/node/prefix_delete.h"
#include "kv/node/requests.h"
#include "kv/node/shutdown.h"
#include "kv/node/startup.h"
#include "kv/node/status_report.h"
#include "kv/node/tick_schedule.h"
#include "kv/replica/replica.h"
#include "kv/replica/routes.h"
#include "kv/replica/scans.h"
#include "kv/replica/seams.h"

namespace cairn::kv {
namespace {

void give_result(const Callback<PutResult>& done, Answer& a) {
  done(PutResult{a.revision, a.version, a.created, std::move(a.previous), a.replayed});
}

void give_result(const Callback<RemoveResult>& done, Answer& a) {
  done(RemoveResult{a.deleted > 0, a.revision, std::move(a.previous), a.replayed});
}

void give_result(const Callback<BatchResult>& done, const Answer& a) {
  done(BatchResult{a.revision, a.deleted, a.replayed});
}

/// A command that names keys goes to their partition, any other to the one that its caller names.
raft::GroupId group_for(const Command& command, std::uint32_t partition, const Routes& routes) {
  if (command.kind == CommandKind::kWrite && !command.operations.empty())
    return routes.group_of(command.operations.front().key);
  if (command.kind == CommandKind::kTxn) return routes.group_of(first_key_of(command.txn));
  return group_of_partition(partition);
}

Intent read_intent(Intent::Kind kind, const ReadOptions& options) {
  return {.kind = kind,
          .timeout = options.timeout,
          .min_revision = options.min_revision,
          .fence = options.fence ? &*options.fence : nullptr};
}

/// Passes the observers and the gate. If that fails it answers with the refusal and returns false.
template <class T>
bool enter(Gate& gate, const Intent& what, const Caller& who, Callback<T>& done) {
  RequestObserver::Verdict verdict;
  if (gate.is_observed()) verdict = gate.announce(what, who);
  if (verdict.after) {
    done = [after = std::move(verdict.after), inner = std::move(done)](Result<T>&& result) {
      tell_departure(after, result);
      inner(std::move(result));
    };
  }
  if (!verdict.refusal) verdict.refusal = gate.admit(what, who);
  if (verdict.refusal) done(std::move(*verdict.refusal));
  return !verdict.refusal;
}

/// Does the same for a request that ends at once, and returns the refusal.
std::optional<Error> pass_through(Gate& gate, Intent::Kind kind, const Caller& who) {
  std::optional<Error> refusal;
  Callback<bool> done = [&refusal](const Result<bool>& passed) {
    if (!passed) refusal = passed.error();
  };
  if (enter(gate, {kind}, who, done)) done(true);
  return refusal;
}

}  // namespace

// --- beginning and end -------------------------------------------------------------------------

Node::Node(const NodeSeams& seams, Options options)
    : parts_(std::make_unique<NodeParts>(seams, std::move(options),
                                         Joining::Events{[this] { return open_data(*parts_); },
                                                         [this] {
                                                           begin_serving(*parts_);
                                                           parts_->turn.schedule_pump();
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
  started_at_ = parts_->runtime.now();
  return start_parts(*parts_, *dispatch_);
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
  const Micros deadline = parts_->ticker.deadline_of(timeout);
  const Intent what{.kind = intent_of(command.kind),
                    .timeout = timeout,
                    .command = &command,
                    .partition = partition};
  if (!enter(parts_->gate, what, who, done)) return;
  const raft::GroupId group = group_for(command, partition, parts_->routes);
  parts_->prerequisites.submit(group, std::move(command), deadline, std::move(done));
}

template <class T>
void Node::write_command(Command&& command, const WriteOptions& options, Callback<T>&& done,
                         Caller who) {
  const raft::GroupId group = group_for(command, 0, parts_->routes);
  parts_->timings.watch({"write", options.explain, group}, done);
  auto answered = [done = std::move(done)](Result<Answer> answer) {
    if (!answer) return done(answer.error());
    if (answer->error) return done(refusal_of(*answer));
    give_result(done, *answer);
  };
  submit(std::move(command), 0, options.timeout, std::move(answered), who);
}

void Node::put(std::string key, std::string value, WriteOptions options, Callback<PutResult> done,
               Caller who) {
  write_command<PutResult>(put_command(std::move(key), std::move(value), options), options,
                           std::move(done), who);
}

void Node::remove(std::string key, WriteOptions options, Callback<RemoveResult> done, Caller who) {
  write_command<RemoveResult>(remove_command(std::move(key), options), options, std::move(done),
                              who);
}

void Node::write(WriteBatch batch, WriteOptions options, Callback<BatchResult> done, Caller who) {
  write_command<BatchResult>(batch_command(batch, options), options, std::move(done), who);
}

void Node::client_command(Command command, std::uint32_t partition, Timeout timeout,
                          Callback<Answer> done, Caller who) {
  const raft::GroupId group = group_for(command, partition, parts_->routes);
  parts_->timings.watch({kind_of(command), false, group}, done);
  submit(std::move(command), partition, timeout, std::move(done), who);
}

void Node::explained_command(Command command, std::uint32_t partition, Timeout timeout,
                             std::function<void(Result<Answer>, TimingPtr)> done, Caller who) {
  const raft::GroupId group = group_for(command, partition, parts_->routes);
  const Timed what{kind_of(command), true, group};
  submit(std::move(command), partition, timeout, parts_->timings.explained(what, std::move(done)),
         who);
}

void Node::remove_prefix(std::string prefix, RemovePrefixOptions options,
                         Callback<RemovePrefixResult> done, Caller who) {
  parts_->timings.watch({"remove-prefix", options.explain}, done);
  const std::uint32_t partitions = parts_->routes.partitions();
  // A cursor that does not decode points behind the last partition, which the gate refuses.
  ScanCursor cursor;
  if (!options.cursor.empty())
    cursor = decode_cursor(options.cursor).value_or(ScanCursor{partitions, {}});
  Command first = remove_prefix_command(std::move(prefix), std::move(cursor.key), options);
  const Intent what{.kind = Intent::Kind::kRemovePrefix,
                    .timeout = options.timeout,
                    .command = &first,
                    .partition = cursor.partition};
  if (!enter(parts_->gate, what, who, done)) return;
  const Micros deadline = parts_->ticker.deadline_of(options.timeout);
  const auto submit_step = [this, deadline](raft::GroupId group, Command step,
                                            Callback<Answer> ended) {
    parts_->prerequisites.submit(group, std::move(step), deadline, std::move(ended));
  };
  std::make_shared<PrefixDelete>(parts_->runtime, partitions, submit_step, std::move(done))
      ->start(std::move(first), cursor.partition, deadline);
}

void Node::request(Request request, Callback<Reply> done, Caller who) {
  parts_->timings.watch(timed_request(request), done);
  const Intent what{
      .kind = Intent::Kind::kRequest, .timeout = timeout_of(request), .request = &request};
  if (!enter(parts_->gate, what, who, done)) return;
  dispatch_request(*parts_, std::move(request), std::move(done));
}

std::vector<SlowRequest> Node::slow_requests(Caller who) const {
  if (parts_->gate.admit({Intent::Kind::kDebug}, who)) return {};
  return parts_->timings.slow();
}

// --- reads -------------------------------------------------------------------------------------

void Node::get(std::string key, ReadOptions options, Callback<ReadResult> done, Caller who) {
  parts_->timings.watch({"get", options.explain, parts_->routes.group_of(key)}, done);
  Intent what = read_intent(Intent::Kind::kGet, options);
  what.key = key;
  if (!enter(parts_->gate, what, who, done)) return;
  if (options.fence) return parts_->fenced_queries.get(std::move(key), options, std::move(done));
  parts_->queries.get(std::move(key), options, std::move(done));
}

void Node::scan(ScanOptions options, Callback<ScanResult> done, Caller who) {
  parts_->timings.watch({"list", options.read.explain}, done);
  Intent what = read_intent(Intent::Kind::kScan, options.read);
  what.scan = &options;
  if (!enter(parts_->gate, what, who, done)) return;
  if (options.read.fence) return parts_->fenced_queries.scan(std::move(options), std::move(done));
  parts_->queries.scan(std::move(options), std::move(done));
}

void Node::view(ReadOptions options, Callback<std::shared_ptr<const PartitionsView>> done,
                Caller who) {
  const Intent what = read_intent(Intent::Kind::kView, options);
  if (!enter(parts_->gate, what, who, done)) return;
  parts_->queries.view(options, std::move(done));
}

void Node::backup(Callback<std::uint64_t> done, Caller who) {
  if (!enter(parts_->gate, {Intent::Kind::kBackup}, who, done)) return;
  done(parts_->backups.begin(parts_->directory.identity().founding(), parts_->runtime.wall_ms()));
}

void Node::backup_next(std::uint64_t handle, Callback<std::optional<std::string>> done,
                       Caller who) {
  if (!enter(parts_->gate, {Intent::Kind::kBackupPiece}, who, done)) return;
  parts_->backups.next(handle, std::move(done));
}

void Node::backup_end(std::uint64_t handle) {
  parts_->backups.end(handle);
}

// --- admin calls -------------------------------------------------------------------------------

void Node::change_members(MemberChange change, Callback<MemberPlan> done, Caller who) {
  const Micros deadline = parts_->ticker.deadline_of(change.timeout);
  const Intent what{.kind = Intent::Kind::kChangeMembers, .timeout = change.timeout};
  if (!enter(parts_->gate, what, who, done)) return;
  parts_->admin.change_members(change, deadline, std::move(done));
}

void Node::move_leader(std::uint32_t partition, std::uint64_t to, Timeout timeout,
                       Callback<std::uint64_t> done, Caller who) {
  const Micros deadline = parts_->ticker.deadline_of(timeout);
  const Intent what{.kind = Intent::Kind::kMoveLeader, .timeout = timeout, .partition = partition};
  if (!enter(parts_->gate, what, who, done)) return;
  parts_->admin.move_leader({partition, to}, deadline, std::move(done));
}

void Node::compare_states(const StateComparison& wish, Callback<StateReport> done, Caller who) {
  const Intent what{.kind = Intent::Kind::kCompareStates,
                    .timeout = wish.timeout,
                    .partition = wish.metadata ? 0 : wish.partition,
                    .node = wish.node};
  if (!enter(parts_->gate, what, who, done)) return;
  parts_->states.compare(wish, std::move(done));
}

void Node::compact(Callback<CompactResult> done, Caller who) {
  if (!enter(parts_->gate, {Intent::Kind::kCompact}, who, done)) return;
  parts_->compaction.request(std::move(done));
}

void Node::drain(bool on, Caller who) {
  if (pass_through(parts_->gate, Intent::Kind::kDrain, who)) return;
  parts_->balance.drain(on);
}

// --- reports -----------------------------------------------------------------------------------

std::optional<Error> Node::permits(Permission permission, const Caller& who) const {
  const bool inspects = permission == Permission::kInspect;
  return pass_through(parts_->gate, inspects ? Intent::Kind::kInspect : Intent::Kind::kDebug, who);
}

std::optional<Error> Node::refuse_inspection(const Caller& who) const {
  return parts_->gate.admit({Intent::Kind::kInspect}, who);
}

bool Node::may_inspect(Caller who) const {
  return !parts_->gate.admit({Intent::Kind::kInspect}, who).has_value();
}

std::vector<std::string> Node::not_ready_reasons(Caller who) const {
  if (const auto refused = parts_->gate.admit({Intent::Kind::kInspect}, who))
    return {refused->detail};
  return report_not_ready(*parts_);
}

void Node::survey(std::chrono::milliseconds timeout, Callback<ClusterView> done, Caller who) {
  if (!enter(parts_->gate, {Intent::Kind::kInspect}, who, done)) return;
  survey_cluster(*parts_, timeout, std::move(done));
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
  return may_inspect(who) ? report_status(*parts_, started_at_) : NodeStatus();
}

ClusterMap Node::cluster_map() const {
  return report_map(*parts_);
}

NodeNumber Node::leader_of_partition(std::uint32_t partition) const {
  return parts_->routes.leader(group_of_partition(partition));
}

std::uint64_t Node::id() const {
  return parts_->runtime.self();
}

// --- for tests and the simulator ---------------------------------------------------------------

void Node::set_gate_rule(GateRule rule) {
  parts_->gate.set_rule(std::move(rule));
}

void Node::observe(RequestObserver& observer) {
  parts_->gate.observe(observer);
}

Engine* Node::engine() {
  return parts_->storage.has_engine() ? &parts_->storage.engine() : nullptr;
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
                   r->last(), core.config_index()});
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
