// What the public C++ interface of 4f4d1fe0 adds to that of 63f4cf4a. This file must go on
// compiling as it is: each struct keeps its fields in their order, each enumerator its number, and
// each function its arguments.
#include <cairn/kv/async.h>
#include <cairn/kv/error.h>
#include <cairn/kv/held_lease.h>
#include <cairn/kv/item.h>
#include <cairn/kv/key_value.h>
#include <cairn/kv/members.h>
#include <cairn/kv/option_ranges.h>
#include <cairn/kv/options.h>
#include <cairn/kv/restore.h>
#include <cairn/kv/transaction.h>
#include <cairn/kv/txn.h>

#include <boost/asio/deferred.hpp>

#include "tests/released/record.h"

namespace cairn::kv::released::fifth {

// clang-format off
KeyBounds fields_of(KeyBounds& v) { return {v.start, v.end}; }
RemovePrefixOptions fields_of(RemovePrefixOptions& v) { return {v.limit, v.cursor, v.timeout,
    v.idempotency_key, v.explain, v.fence, v.min_revision, v.start, v.end}; }
TxnOp fields_of(TxnOp& v) { return {v.kind, v.key, v.value, v.by, v.limit, v.return_previous,
    v.lease, v.ttl, v.start, v.end}; }
Txn fields_of(Txn& v) { return {v.conditions, v.then, v.otherwise, v.idempotency_key, v.timeout,
    v.fence, v.attempt, v.explain, v.min_revision, v.result}; }
TxnResult fields_of(TxnResult& v) { return {v.succeeded, v.revision, v.results, v.replayed,
    v.timing, v.result}; }
TransactResult fields_of(TransactResult& v) { return {v.committed, v.revision, v.attempts,
    v.replayed, v.result}; }
HeldLeaseOptions fields_of(HeldLeaseOptions& v) { return {v.ttl, v.near, v.on_lost, v.timeout}; }
NodeView fields_of(NodeView& v) { return {v.id, v.http, v.peer, v.state, v.membership, v.learner,
    v.client, v.etcd, v.zone, v.vacated, v.stalled}; }
Options fields_of(Options& v) { return {v.data_dir, v.node_id, v.peer, v.cluster, v.partitions,
    v.replicas, v.http, v.client, v.heartbeat, v.election_timeout, v.lease_drift_ppm,
    v.log_entries_kept, v.log_bytes_kept, v.unflushed_entries_max, v.segment_bytes, v.memory_bytes,
    v.scrub_bytes_per_second, v.snapshot_bytes_per_second, v.key_bytes_max, v.value_bytes_max,
    v.batch_bytes_max, v.batch_operations_max, v.timeout, v.idempotency_window,
    v.idempotency_keys_max, v.client_limits, v.insecure, v.log, v.on_failure, v.feature_level,
    v.history, v.history_bytes_max, v.watch_window, v.watch_bytes_max, v.watchers_max,
    v.slow_request, v.peer_tls, v.client_tls, v.require_client_certificate, v.limits, v.audit,
    v.peer_tls_mode, v.client_tls_mode, v.awaits_access_control, v.compress, v.callback_executor,
    v.on_change, v.tracing, v.config_handler, v.etcd, v.zone, v.storage_bytes_max, v.storage,
    v.leader_node, v.leader_zone, v.replace_after, v.create_if_missing, v.value_file_threshold}; }
DirectoryReport fields_of(DirectoryReport& v) { return {v.node, v.cluster, v.tables, v.bytes,
    v.groups, v.notes, v.findings, v.value_files}; }
ReadDirectoryOptions fields_of(ReadDirectoryOptions& v) { return {v.prefix}; }
DirectoryContents fields_of(DirectoryContents& v) { return {v.items, v.lacks}; }

constexpr bool numbers_of(ErrorReason) { using enum ErrorReason;
  return counts_from(0, {kNone, kKeysMoved, kPinGone, kUndecided, kCompressedFile,
      kMergeBacklog}); }
static_assert(numbers_of(ErrorReason{}));

static_assert(requires(KeyValue& v) {
  v.hold_lease(); v.hold_lease(a<HeldLeaseOptions>());
  v.async_hold_lease(a<HeldLeaseOptions>(), a<Callback<HeldLease>>()); });
static_assert(requires(HeldLease& v, const HeldLease& c) {
  HeldLease(); HeldLease(a<HeldLease>()); v = a<HeldLease>(); c.id(); c.held(); v.revoke();
  v.async_revoke(a<Callback<void>>()); });
static_assert(requires(KeyValue& kv, HeldLease& lease, const boost::asio::deferred_t& token) {
  async_hold_lease(kv, a<HeldLeaseOptions>(), token); async_revoke(lease, token);
  async_hold_lease(kv, {.ttl = std::chrono::seconds{1}, .near = "a", .timeout = {}}, token);
  async_remove_prefix(kv, "a/", {.start = "a/1", .end = "a/2"}, token); });
static_assert(requires(Transaction& v) {
  v.list(a<std::string_view>(), a<std::optional<std::uint32_t>>(), a<KeyBounds>());
  v.result(a<std::string_view>()).abort(); });
static_assert(requires {
  TxnOp::list(a<std::string>(), a<std::uint32_t>(), a<KeyBounds>()); });
static_assert(requires(const std::string& path, const ReadDirectoryOptions& options) {
  read_directory(path, options, a<std::function<bool(const Item&)>>()); });
static_assert(requires {
  kTxnResultBytesMax; option_ranges::kValueFileThreshold; });
// clang-format on

}  // namespace cairn::kv::released::fifth
