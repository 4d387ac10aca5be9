// What the public C++ interface of fa13db68 adds to that of 4f4d1fe0. This file must go on
// compiling as it is: each struct keeps its fields in their order, each enumerator its number, and
// each function its arguments.
#include <cairn/kv/async.h>
#include <cairn/kv/restore.h>
#include <cairn/kv/store.h>

#include <boost/asio/deferred.hpp>
#include <ostream>

#include "tests/released/record.h"

namespace cairn::kv::released::sixth {

// clang-format off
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
    v.leader_node, v.leader_zone, v.replace_after, v.create_if_missing, v.value_file_threshold,
    v.etcd_advertise, v.name_kvd_flags, v.caller_syncs}; }
VerifiedGroup fields_of(VerifiedGroup& v) { return {v.group, v.applied, v.last, v.entries, v.digest,
    v.state_hash}; }
CompactResult fields_of(CompactResult& v) { return {v.bytes_before, v.bytes_after, v.revision,
    v.timing, v.bytes_left}; }
Lifetime fields_of(Lifetime& v) { return {v.lease, v.ttl, v.keep_ttl}; }
TxnOp fields_of(TxnOp& v) { return {v.kind, v.key, v.value, v.by, v.limit, v.return_previous,
    v.lease, v.ttl, v.start, v.end, v.keep_ttl}; }

constexpr bool numbers_of(VerifiedGroup::Hash) { using enum VerifiedGroup::Hash;
  return counts_from(0, {kNotRecorded, kMatches, kDiffers, kUnreadable}); }
static_assert(numbers_of(VerifiedGroup::Hash{}));

static_assert(requires(Store& v, const Store& c) {
  c.get("a"); c.scan({}); c.wait_for_replicas(3); v.run_with_lock("a", a<LockedTask>());
  v.backup_to_file("a"); });
static_assert(requires(const Error& e, std::ostream& out) {
  e.retryable(); e == Errc::kIo; out << e; });
static_assert(requires(Transaction& v, const TxnOp& op) {
  v.get_many(a<std::vector<std::string>>()); op.keeping_ttl(); kLeaseTtlMax; });
static_assert(requires(KeyValue& kv, const KeyValue& c, const std::stop_token& stop,
                       const boost::asio::deferred_t& token) {
  async_put(kv, "a", "1", {.min_revision = 1}, token); async_get(c, "a", {.by_time = true}, token);
  async_lock(kv, "a", {.stop = stop}, token); });
// clang-format on

}  // namespace cairn::kv::released::sixth
