#include "http/etcd/wire/methods.h"

#include <algorithm>

namespace cairn::http::etcd::wire {
namespace {

constexpr MethodInfo kMethods[] = {
    {Method::kRange, "/etcdserverpb.KV/Range", "kv/range"},
    {Method::kPut, "/etcdserverpb.KV/Put", "kv/put"},
    {Method::kDeleteRange, "/etcdserverpb.KV/DeleteRange", "kv/deleterange"},
    {Method::kTxn, "/etcdserverpb.KV/Txn", "kv/txn"},
    {Method::kCompact, "/etcdserverpb.KV/Compact", "kv/compaction"},
    {Method::kWatch, "/etcdserverpb.Watch/Watch", "watch", Streaming::kBothWays},
    {Method::kLeaseGrant, "/etcdserverpb.Lease/LeaseGrant", "lease/grant"},
    {Method::kLeaseRevoke, "/etcdserverpb.Lease/LeaseRevoke", "lease/revoke"},
    {Method::kLeaseKeepAlive, "/etcdserverpb.Lease/LeaseKeepAlive", "lease/keepalive",
     Streaming::kBothWays},
    {Method::kLeaseTimeToLive, "/etcdserverpb.Lease/LeaseTimeToLive", "lease/timetolive"},
    {Method::kLeaseLeases, "/etcdserverpb.Lease/LeaseLeases", "lease/leases"},
    {Method::kLock, "/v3lockpb.Lock/Lock", "lock/lock"},
    {Method::kUnlock, "/v3lockpb.Lock/Unlock", "lock/unlock"},
    {Method::kCampaign, "/v3electionpb.Election/Campaign", "election/campaign"},
    {Method::kProclaim, "/v3electionpb.Election/Proclaim", "election/proclaim"},
    {Method::kLeader, "/v3electionpb.Election/Leader", "election/leader"},
    {Method::kObserve, "/v3electionpb.Election/Observe", "election/observe", Streaming::kResponses},
    {Method::kResign, "/v3electionpb.Election/Resign", "election/resign"},
    {Method::kMemberList, "/etcdserverpb.Cluster/MemberList", "cluster/member/list"},
    {Method::kAlarm, "/etcdserverpb.Maintenance/Alarm", "maintenance/alarm"},
    {Method::kStatus, "/etcdserverpb.Maintenance/Status", "maintenance/status"},
    {Method::kDefragment, "/etcdserverpb.Maintenance/Defragment", "maintenance/defragment"},
    {Method::kHash, "/etcdserverpb.Maintenance/Hash", "maintenance/hash"},
    {Method::kHashKv, "/etcdserverpb.Maintenance/HashKV", "maintenance/hashkv"},
    {Method::kSnapshot, "/etcdserverpb.Maintenance/Snapshot", "maintenance/snapshot",
     Streaming::kResponses},
    {Method::kMoveLeader, "/etcdserverpb.Maintenance/MoveLeader",
     "maintenance/transfer-leadership"},
    {Method::kAuthenticate, "/etcdserverpb.Auth/Authenticate", "auth/authenticate"},
    {Method::kAuthStatus, "/etcdserverpb.Auth/AuthStatus", "auth/status"},
    {Method::kHealthCheck, "/grpc.health.v1.Health/Check", "health/check"},
    {Method::kHealthWatch, "/grpc.health.v1.Health/Watch", "health/watch", Streaming::kResponses},
};

const MethodInfo* find_method(std::string_view path, std::string_view MethodInfo::*column) {
  const MethodInfo* const found = std::ranges::find(kMethods, path, column);
  return found == std::end(kMethods) ? nullptr : found;
}

}  // namespace

std::span<const MethodInfo> all_methods() {
  return kMethods;
}

const MethodInfo& info_of(Method method) {
  return kMethods[static_cast<std::size_t>(method)];
}

const MethodInfo* find_grpc_method(std::string_view path) {
  return find_method(path, &MethodInfo::grpc_path);
}

const MethodInfo* find_json_method(std::string_view path) {
  for (const std::string_view version : {"/v3/", "/v3beta/", "/v3alpha/"}) {
    if (!path.starts_with(version)) continue;
    path.remove_prefix(version.size());
    // Older clients look for some calls of leases under kv/.
    if (path.starts_with("kv/lease/")) path.remove_prefix(3);
    return find_method(path, &MethodInfo::json_path);
  }
  return nullptr;
}

}  // namespace cairn::http::etcd::wire
