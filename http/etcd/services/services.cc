#include "http/etcd/services/services.h"

#include <utility>

namespace cairn::http::etcd {

void serve_request(const CallPtr& call, std::string_view message) {
  const auto to = [&]<class Message>(void (*method)(const CallPtr&, Message&&)) {
    if (Message request; call->decode(message, request)) method(call, std::move(request));
  };
  // clang-format off
  switch (call->method()->method) {
    case wire::Method::kRange: return to(serve_range);
    case wire::Method::kPut: return to(serve_put);
    case wire::Method::kDeleteRange: return to(serve_delete);
    case wire::Method::kTxn: return to(serve_txn);
    case wire::Method::kCompact: return to(serve_compact);
    case wire::Method::kLeaseGrant: return to(serve_grant);
    case wire::Method::kLeaseRevoke: return to(serve_revoke);
    case wire::Method::kLeaseTimeToLive: return to(serve_time_to_live);
    case wire::Method::kLeaseLeases: return to(serve_leases);
    case wire::Method::kLock: return to(serve_lock);
    case wire::Method::kUnlock: return to(serve_unlock);
    case wire::Method::kCampaign: return to(serve_campaign);
    case wire::Method::kProclaim: return to(serve_proclaim);
    case wire::Method::kLeader: return to(serve_leader);
    case wire::Method::kObserve: return to(serve_observe);
    case wire::Method::kResign: return to(serve_resign);
    case wire::Method::kMemberList: return to(serve_members);
    case wire::Method::kAlarm: return to(serve_alarm);
    case wire::Method::kStatus: return to(serve_status);
    case wire::Method::kDefragment: return to(serve_defragment);
    case wire::Method::kHash: return to(serve_hash);
    case wire::Method::kHashKv: return to(serve_hash_kv);
    case wire::Method::kSnapshot: return to(serve_snapshot);
    case wire::Method::kMoveLeader: return to(serve_move_leader);
    case wire::Method::kAuthenticate: return to(serve_authenticate);
    case wire::Method::kAuthStatus: return to(serve_auth_status);
    case wire::Method::kHealthCheck:
    case wire::Method::kHealthWatch: return to(serve_health);
    case wire::Method::kWatch:
    case wire::Method::kLeaseKeepAlive: break;
  }
  // clang-format on
}

void open_stream(const CallPtr& call) {
  call->method()->method == wire::Method::kWatch ? open_watch(call) : open_keep_alive(call);
}

}  // namespace cairn::http::etcd
