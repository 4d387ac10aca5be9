// A program that follows the manual of the last release. It must go on compiling, linking and
// running. Change a line only as an upgrade step of the changelog says.
#include <cairn/kv/store.h>

// That header alone has to declare TestCluster.
using StartedCluster = decltype(cairn::kv::TestCluster::start(1));

#include <cairn/http/server.h>
#include <cairn/kv/client.h>
#include <cairn/kv/saga.h>
#include <cairn/kv/test_cluster.h>

#include <chrono>
#include <stdexcept>

using namespace cairn::kv;
using namespace std::chrono_literals;
using cairn::http::ServerOptions;

// Each struct keeps its fields, and can be initialised in their order.
Member fields_of(const Member& v) {
  return {v.id, v.peer};
}
LogLine fields_of(const LogLine& v) {
  return {v.level, v.text, v.event, v.node};
}
ClientDoorLimits fields_of(const ClientDoorLimits& v) {
  return {v.connections_max,     v.frame_bytes_max,  v.in_flight_max,
          v.bytes_in_flight_max, v.bytes_unsent_max, v.bytes_max,
          v.hello_timeout,       v.idle_timeout,     v.write_timeout};
}
Options fields_of(const Options& v) {
  return {v.data_dir,
          v.node_id,
          v.peer,
          v.cluster,
          v.partitions,
          v.replicas,
          v.http,
          v.client,
          v.heartbeat,
          v.election_timeout,
          v.lease_drift_ppm,
          v.log_entries_kept,
          v.log_bytes_kept,
          v.unflushed_entries_max,
          v.segment_bytes,
          v.memory_bytes,
          v.scrub_bytes_per_second,
          v.snapshot_bytes_per_second,
          v.key_bytes_max,
          v.value_bytes_max,
          v.batch_bytes_max,
          v.batch_operations_max,
          v.timeout,
          v.idempotency_window,
          v.idempotency_keys_max,
          v.client_limits,
          v.insecure,
          v.log,
          v.on_failure};
}
Item fields_of(const Item& v) {
  return {v.key, v.value, v.create_revision, v.mod_revision, v.version};
}
ReadOptions fields_of(const ReadOptions& v) {
  return {v.consistency, v.min_revision, v.timeout};
}
WriteOptions fields_of(const WriteOptions& v) {
  return {v.if_absent,       v.if_revision, v.return_previous,
          v.idempotency_key, v.timeout,     v.require_revision};
}
PutResult fields_of(const PutResult& v) {
  return {v.revision, v.version, v.created, v.previous, v.replayed};
}
RemoveResult fields_of(const RemoveResult& v) {
  return {v.deleted, v.revision, v.previous, v.replayed};
}
BatchResult fields_of(const BatchResult& v) {
  return {v.revision, v.deleted, v.replayed};
}
ReadResult fields_of(const ReadResult& v) {
  return {v.item, v.revision};
}
ScanOptions fields_of(const ScanOptions& v) {
  return {v.prefix,    v.start,      v.end,    v.limit, v.reverse,
          v.keys_only, v.count_only, v.cursor, v.read};
}
ScanResult fields_of(const ScanResult& v) {
  return {v.items, v.next, v.count, v.revision};
}
RemovePrefixOptions fields_of(const RemovePrefixOptions& v) {
  return {v.limit, v.cursor, v.timeout, v.idempotency_key};
}
RemovePrefixResult fields_of(const RemovePrefixResult& v) {
  return {v.deleted, v.revision, v.next, v.replayed};
}
ReplicaView fields_of(const ReplicaView& v) {
  return {v.node, v.match, v.state, v.role, v.diverged};
}
PartitionView fields_of(const PartitionView& v) {
  return {v.id, v.leader, v.term, v.commit, v.applied, v.replicas, v.joint, v.wanted};
}
NodeView fields_of(const NodeView& v) {
  return {v.id, v.http, v.peer, v.state, v.membership, v.learner, v.client};
}
ClusterView fields_of(const ClusterView& v) {
  return {v.cluster_id, v.node, v.nodes, v.partitions, v.epoch, v.change_under_way, v.replicas};
}
NewMember fields_of(const NewMember& v) {
  return {v.id, v.peer, v.learner};
}
MemberChange fields_of(const MemberChange& v) {
  return {v.add, v.remove, v.promote, v.dry_run, v.timeout, v.update, v.replicas};
}
PlanPhase fields_of(const PlanPhase& v) {
  return {v.name, v.voters, v.also, v.failures_tolerated};
}
GroupPlan fields_of(const GroupPlan& v) {
  return {v.metadata,       v.partition, v.voters_before, v.voters_after,
          v.learners_after, v.phases,    v.bytes_to_ship};
}
MemberPlan fields_of(const MemberPlan& v) {
  return {v.change, v.groups, v.bytes_to_ship, v.failures_tolerated};
}
StateComparison fields_of(const StateComparison& v) {
  return {v.partition, v.metadata, v.node, v.deep, v.heal, v.timeout};
}
StateDifference fields_of(const StateDifference& v) {
  return {v.key, v.revision, v.revision_against};
}
StateReport fields_of(const StateReport& v) {
  return {v.partition, v.metadata, v.node,   v.against,     v.index,   v.buckets,
          v.differing, v.keys,     v.healed, v.quarantined, v.sessions};
}
RingView fields_of(const RingView& v) {
  return {v.partition, v.leader, v.nodes};
}
Sample fields_of(const Sample& v) {
  return {v.name, v.labels, v.value, v.type, v.help, v.family};
}
PeerStatus fields_of(const PeerStatus& v) {
  return {v.node, v.address, v.up, v.trouble};
}
ReplicaStatus fields_of(const ReplicaStatus& v) {
  return {v.node, v.votes, v.up, v.behind, v.behind_for};
}
LedPartition fields_of(const LedPartition& v) {
  return {v.partition, v.metadata, v.term, v.failures_tolerated, v.replicas};
}
DiskStatus fields_of(const DiskStatus& v) {
  return {v.free_bytes, v.total_bytes, v.full, v.database_bytes, v.log_bytes};
}
NodeStatus fields_of(const NodeStatus& v) {
  return {v.node, v.version, v.not_ready, v.draining,   v.running_for, v.clock_offset,
          v.disk, v.peers,   v.leads,     v.leaderless, v.under_way,   v.counts};
}
ClientOptions fields_of(const ClientOptions& v) {
  return {v.read_from,
          v.sessions,
          v.timeout,
          v.connect_timeout,
          v.dial_timeout,
          v.stall_timeout,
          v.connections_per_node,
          v.calls_max,
          v.bytes_max};
}
ClientStats fields_of(const ClientStats& v) {
  return {v.calls,   v.attempts, v.retries,     v.redirects,
          v.unknown, v.dials,    v.connections, v.under_way};
}
SagaCall fields_of(const SagaCall& v) {
  return {v.id, v.step, v.input, v.results, v.idempotency_key};
}
SagaAnswer fields_of(const SagaAnswer& v) {
  return {v.kind, v.text};
}
SagaStep fields_of(const SagaStep& v) {
  return {v.name, v.run, v.undo};
}
SagaReport fields_of(const SagaReport& v) {
  return {v.id, v.state, v.step, v.reason, v.attempts, v.results};
}
SagaEvent fields_of(const SagaEvent& v) {
  return {v.id, v.number, v.step, v.undo, v.answer};
}
SagaOptions fields_of(const SagaOptions& v) {
  return {v.attempts_max, v.pause_min, v.pause_max, v.abandoned_after, v.on_step, v.pause};
}
SagaDatabase fields_of(const SagaDatabase& v) {
  return {v.get, v.put, v.remove, v.scan};
}
ServerOptions fields_of(const ServerOptions& v) {
  return {v.listen,
          v.allowed_hosts,
          v.allowed_origins,
          v.body_bytes_max,
          v.head_bytes_max,
          v.fields_max,
          v.target_bytes_max,
          v.connections_max,
          v.pipeline_max,
          v.buffer_bytes_max,
          v.list_limit_default,
          v.list_limit_max,
          v.remove_limit_default,
          v.head_timeout,
          v.request_timeout,
          v.idle_timeout,
          v.write_timeout,
          v.write_bytes_per_second_min,
          v.linger_timeout,
          v.stop_timeout,
          v.more_metrics};
}

// These calls are compiled and linked, and not run.
template <class Database>
void asynchronous_calls(Database& database) {
  database.async_put("key", "value", {}, [](Result<PutResult>) {});
  database.async_remove("key", {}, [](Result<RemoveResult>) {});
  database.async_write(WriteBatch(), {}, [](Result<BatchResult>) {});
  database.async_get("key", {Consistency::kLease}, [](Result<ReadResult>) {});
  database.async_scan({}, [](Result<ScanResult>) {});
  database.stop();
}

void other_calls(Client& client, Saga& saga) {
  Store store = Store::open({.data_dir = "demo"}).value();
  asynchronous_calls(store);
  asynchronous_calls(client);
  store.async_remove_prefix("a/", {}, [](Result<RemovePrefixResult>) {});
  store.async_backup([](Result<std::shared_ptr<BackupStream>>) {});
  store.async_compare_states({}, [](Result<StateReport>) {});
  store.async_change_members({}, [](Result<MemberPlan>) {});
  store.async_move_leader(0, 2, 1s, [](Result<std::uint64_t>) {});
  store.async_cluster(1s, [](Result<ClusterView>) {});
  fields_of(store.change_members({.add = {{2, "db2:9001"}}}).value());
  fields_of(store.promote(2, 1s).value());
  fields_of(store.compare_states({.node = 2}).value());
  fields_of(client.stats());
  store.move_leader(0, 2).value();
  store.wait_ready(1s).value();
  store.drain(store.not_ready_reasons().empty());
  store.set_log_level(log_level_named(name_of(store.log_level())).value());
  validate(store.options()).value();
  validate(ClientOptions{.read_from = ReadFrom::kRoundRobin}).value();
  saga.take_over().value();
  saga.unfinished().value();
  saga.retry("id").value();
  saga.settle("id").value();
  saga.forget("id").value();
}

void require(bool holds, const char* what) {
  if (!holds) throw std::logic_error(what);
}

void check_error_numbers() {
  int number = 0;
  for (const Errc code : {Errc::kBadRequest,
                          Errc::kKeyEmpty,
                          Errc::kKeyTooLarge,
                          Errc::kTooLarge,
                          Errc::kCrossPartition,
                          Errc::kRevisionMismatch,
                          Errc::kIdempotencyMismatch,
                          Errc::kOverloaded,
                          Errc::kNoLeader,
                          Errc::kTimeout,
                          Errc::kShuttingDown,
                          Errc::kFenced,
                          Errc::kDiskFull,
                          Errc::kOutcomeUnknown,
                          Errc::kLocked,
                          Errc::kAddressInUse,
                          Errc::kConfiguration,
                          Errc::kCorrupt,
                          Errc::kNewerFormat,
                          Errc::kForeign,
                          Errc::kWiped,
                          Errc::kIo,
                          Errc::kInternal,
                          Errc::kChangeUnderWay,
                          Errc::kQuorumLost,
                          Errc::kUnknownNode,
                          Errc::kMemberExists,
                          Errc::kNotCaughtUp,
                          Errc::kUnchanged}) {
    require(make_error_code(code).value() == ++number, name(code));
  }
}

template <class Database>
void read_and_write(Database& database) {
  const PutResult first = database.put("key", "1", {.if_absent = true, .timeout = 60s}).value();
  require(first.created && first.version == 1, "a put creates");
  const Error refusal = database.put("key", "2", {.require_revision = 0}).error();
  require(refusal.code == Errc::kRevisionMismatch && refusal.committed == Committed::kNo &&
              refusal.revision == first.revision && !retryable(refusal.code),
          "a false condition is refused");
  database.put("key", "2", {.if_revision = first.revision}).value();
  require(database.get("key").value()->value == "2", "a get sees the put");
  database.write(WriteBatch().put("a/1", "x").put("a/2", "y").remove("b")).value();
  require(database.scan({.prefix = "a/"}).value().items.size() == 2, "a scan sees the batch");
  require(database.remove("key").value().deleted, "a remove deletes");
}

int main() {
  check_error_numbers();
  auto cluster = TestCluster::start(1).value();
  Store& store = cluster.node(1);
  auto client = Client::connect(cluster.client_endpoints()).value();
  read_and_write(store);
  read_and_write(client);

  const Snapshot before = store.snapshot().value();
  require(store.remove_prefix("a/").value().deleted == 2, "a prefix is deleted");
  require(before.get("a/1").value().has_value(), "a snapshot stays as it was");
  store.backup([](std::string_view) { return true; }).value();
  require(store.cluster().node == store.node_id() && store.status().node == 1 &&
              store.ring("key").leader == 1 && !store.metrics().empty(),
          "a node describes itself");

  const auto succeed = [](const SagaCall&) { return SagaAnswer::done(); };
  Saga saga(client, "order", {{"pay", succeed, succeed}});
  require(saga.run("1").value().state == SagaState::kDone, "a saga runs");
  const auto server = cairn::http::Server::start(store, {.listen = "127.0.0.1:0"}).value();
  require(server.address() == "127.0.0.1:" + std::to_string(server.port()), "a server listens");
}
