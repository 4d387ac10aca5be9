// The methods of etcd's API, and their paths in gRPC and in the JSON gateway.
#pragma once

#include <span>
#include <string_view>

namespace cairn::http::etcd::wire {

enum class Method {
  kRange,
  kPut,
  kDeleteRange,
  kTxn,
  kCompact,
  kWatch,
  kLeaseGrant,
  kLeaseRevoke,
  kLeaseKeepAlive,
  kLeaseTimeToLive,
  kLeaseLeases,
  kLock,
  kUnlock,
  kCampaign,
  kProclaim,
  kLeader,
  kObserve,
  kResign,
  kMemberList,
  kAlarm,
  kStatus,
  kDefragment,
  kHash,
  kHashKv,
  kSnapshot,
  kMoveLeader,
  kAuthenticate,
  kAuthStatus,
  kHealthCheck,
  kHealthWatch,
};

enum class Streaming { kNone, kResponses, kBothWays };

struct MethodInfo {
  Method method;
  std::string_view grpc_path;  // such as "/etcdserverpb.KV/Range"
  std::string_view json_path;  // behind "/v3/", such as "kv/range"
  Streaming streaming = Streaming::kNone;
};

/// Returns all methods, in the order of the enumeration.
[[nodiscard]] std::span<const MethodInfo> all_methods();
[[nodiscard]] const MethodInfo& info_of(Method method);

/// Both return null for an unknown path. A JSON path begins with /v3/, /v3beta/ or /v3alpha/.
[[nodiscard]] const MethodInfo* find_grpc_method(std::string_view path);
[[nodiscard]] const MethodInfo* find_json_method(std::string_view path);

}  // namespace cairn::http::etcd::wire
