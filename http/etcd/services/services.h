// What each method of etcd's API does. Every function ends its call, at once or later.
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

#include "cairn/kv/ranges.h"
#include "http/etcd/services/call.h"

namespace cairn::http::etcd {

// services.cc
/// Decodes the only request of a call, and hands it to its method.
void serve_request(const CallPtr& call, std::string_view message);
/// Begins a call that takes a stream of requests.
void open_stream(const CallPtr& call);

// kv_service.cc and txn_service.cc
void serve_range(const CallPtr& call, wire::RangeRequest&& request);
void serve_put(const CallPtr& call, wire::PutRequest&& request);
void serve_delete(const CallPtr& call, wire::DeleteRangeRequest&& request);
void serve_compact(const CallPtr& call, wire::CompactionRequest&& request);
void serve_txn(const CallPtr& call, wire::TxnRequest&& request);
/// Reads all pages of a range at one revision. `held_bytes` are those that the call holds already.
void read_whole_range(const CallPtr& call, kv::RangeRead read, std::size_t held_bytes,
                      std::function<void(wire::RangeResponse&)> then);

// watch_service.cc
void open_watch(const CallPtr& call);

// lease_service.cc
void serve_grant(const CallPtr& call, wire::LeaseGrantRequest&& request);
void serve_revoke(const CallPtr& call, wire::LeaseId&& request);
void serve_time_to_live(const CallPtr& call, wire::LeaseTimeToLiveRequest&& request);
void serve_leases(const CallPtr& call, wire::EmptyRequest&& request);
void open_keep_alive(const CallPtr& call);

// election_service.cc
void serve_lock(const CallPtr& call, wire::LockRequest&& request);
void serve_unlock(const CallPtr& call, wire::UnlockRequest&& request);
void serve_campaign(const CallPtr& call, wire::CampaignRequest&& request);
void serve_proclaim(const CallPtr& call, wire::ProclaimRequest&& request);
void serve_leader(const CallPtr& call, wire::LeaderRequest&& request);
void serve_observe(const CallPtr& call, wire::LeaderRequest&& request);
void serve_resign(const CallPtr& call, wire::ResignRequest&& request);

// node_service.cc
/// Returns what etcd calls the size of the database. The newest writes are only in the log.
[[nodiscard]] inline std::uint64_t database_size_of(const kv::DiskStatus& disk) {
  return disk.database_bytes + disk.log_bytes;
}
void serve_page(Call& call, std::string_view target);
void serve_health(const CallPtr& call, wire::HealthCheckRequest&& request);
void serve_members(const CallPtr& call, wire::MemberListRequest&& request);
void serve_status(const CallPtr& call, wire::EmptyRequest&& request);
void serve_alarm(const CallPtr& call, wire::AlarmRequest&& request);
void serve_defragment(const CallPtr& call, wire::EmptyRequest&& request);
void serve_move_leader(const CallPtr& call, wire::MoveLeaderRequest&& request);
void serve_authenticate(const CallPtr& call, wire::AuthenticateRequest&& request);
void serve_auth_status(const CallPtr& call, wire::EmptyRequest&& request);

// metrics_page.cc
void serve_metrics(Call& call);

// snapshot_service.cc
void serve_hash(const CallPtr& call, wire::EmptyRequest&& request);
void serve_hash_kv(const CallPtr& call, wire::HashKvRequest&& request);
void serve_snapshot(const CallPtr& call, wire::EmptyRequest&& request);

}  // namespace cairn::http::etcd
