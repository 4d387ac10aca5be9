// The table of fields of each message: its numbers in protobuf and its names in JSON.
#include "http/etcd/wire/field_makers.h"

namespace cairn::http::etcd::wire {
namespace {

constexpr std::string_view kSortOrders[] = {"NONE", "ASCEND", "DESCEND"};
constexpr std::string_view kSortTargets[] = {"KEY", "VERSION", "CREATE", "MOD", "VALUE"};
constexpr std::string_view kCompareResults[] = {"EQUAL", "GREATER", "LESS", "NOT_EQUAL"};
constexpr std::string_view kCompareTargets[] = {"VERSION", "CREATE", "MOD", "VALUE", "LEASE"};
constexpr std::string_view kEventTypes[] = {"PUT", "DELETE"};
constexpr std::string_view kWatchFilters[] = {"NOPUT", "NODELETE"};
constexpr std::string_view kAlarmActions[] = {"GET", "ACTIVATE", "DEACTIVATE"};
constexpr std::string_view kAlarmTypes[] = {"NONE", "NOSPACE", "CORRUPT"};

constexpr Field kResponseHeaderFields[] = {
    field<&ResponseHeader::cluster_id>(1, "cluster_id"),
    field<&ResponseHeader::member_id>(2, "member_id"),
    field<&ResponseHeader::revision>(3, "revision"),
    field<&ResponseHeader::raft_term>(4, "raft_term"),
};
constexpr Field kHeaderResponseFields[] = {
    field<&HeaderResponse::header>(1, "header"),
};
constexpr Field kKeyValueFields[] = {
    field<&KeyValue::key>(1, "key"),
    field<&KeyValue::create_revision>(2, "create_revision"),
    field<&KeyValue::mod_revision>(3, "mod_revision"),
    field<&KeyValue::version>(4, "version"),
    field<&KeyValue::value>(5, "value"),
    field<&KeyValue::lease>(6, "lease"),
};
constexpr Field kRangeRequestFields[] = {
    field<&RangeRequest::key>(1, "key"),
    field<&RangeRequest::range_end>(2, "range_end"),
    field<&RangeRequest::limit>(3, "limit"),
    field<&RangeRequest::revision>(4, "revision"),
    field<&RangeRequest::sort_order>(5, "sort_order", kSortOrders),
    field<&RangeRequest::sort_target>(6, "sort_target", kSortTargets),
    field<&RangeRequest::serializable>(7, "serializable"),
    field<&RangeRequest::keys_only>(8, "keys_only"),
    field<&RangeRequest::count_only>(9, "count_only"),
    field<&RangeRequest::min_mod_revision>(10, "min_mod_revision"),
    field<&RangeRequest::max_mod_revision>(11, "max_mod_revision"),
    field<&RangeRequest::min_create_revision>(12, "min_create_revision"),
    field<&RangeRequest::max_create_revision>(13, "max_create_revision"),
};
constexpr Field kRangeResponseFields[] = {
    field<&RangeResponse::header>(1, "header"),
    with_encoded<&RangeResponse::encoded_kvs>(field<&RangeResponse::kvs>(2, "kvs")),
    field<&RangeResponse::more>(3, "more"),
    field<&RangeResponse::count>(4, "count"),
};
constexpr Field kPutRequestFields[] = {
    field<&PutRequest::key>(1, "key"),
    field<&PutRequest::value>(2, "value"),
    field<&PutRequest::lease>(3, "lease"),
    field<&PutRequest::prev_kv>(4, "prev_kv"),
    field<&PutRequest::ignore_value>(5, "ignore_value"),
    field<&PutRequest::ignore_lease>(6, "ignore_lease"),
};
constexpr Field kPutResponseFields[] = {
    field<&PutResponse::header>(1, "header"),
    field<&PutResponse::prev_kv>(2, "prev_kv"),
};
constexpr Field kDeleteRangeRequestFields[] = {
    field<&DeleteRangeRequest::key>(1, "key"),
    field<&DeleteRangeRequest::range_end>(2, "range_end"),
    field<&DeleteRangeRequest::prev_kv>(3, "prev_kv"),
};
constexpr Field kDeleteRangeResponseFields[] = {
    field<&DeleteRangeResponse::header>(1, "header"),
    field<&DeleteRangeResponse::deleted>(2, "deleted"),
    field<&DeleteRangeResponse::prev_kvs>(3, "prev_kvs"),
};
constexpr Field kCompareFields[] = {
    field<&Compare::result>(1, "result", kCompareResults),
    field<&Compare::target>(2, "target", kCompareTargets),
    field<&Compare::key>(3, "key"),
    field<&Compare::version>(4, "version"),
    field<&Compare::create_revision>(5, "create_revision"),
    field<&Compare::mod_revision>(6, "mod_revision"),
    field<&Compare::value>(7, "value"),
    field<&Compare::lease>(8, "lease"),
    field<&Compare::range_end>(64, "range_end"),
};
constexpr Field kTxnRequestFields[] = {
    field<&TxnRequest::compare>(1, "compare"),
    field<&TxnRequest::success>(2, "success"),
    field<&TxnRequest::failure>(3, "failure"),
};
constexpr Field kRequestOpFields[] = {
    one_of<&RequestOp::request, RangeRequest>(1, "request_range"),
    one_of<&RequestOp::request, PutRequest>(2, "request_put"),
    one_of<&RequestOp::request, DeleteRangeRequest>(3, "request_delete_range"),
    one_of<&RequestOp::request, TxnRequest>(4, "request_txn"),
};
constexpr Field kTxnResponseFields[] = {
    field<&TxnResponse::header>(1, "header"),
    field<&TxnResponse::succeeded>(2, "succeeded"),
    field<&TxnResponse::responses>(3, "responses"),
};
constexpr Field kResponseOpFields[] = {
    one_of<&ResponseOp::response, RangeResponse>(1, "response_range"),
    one_of<&ResponseOp::response, PutResponse>(2, "response_put"),
    one_of<&ResponseOp::response, DeleteRangeResponse>(3, "response_delete_range"),
    one_of<&ResponseOp::response, TxnResponse>(4, "response_txn"),
};
constexpr Field kCompactionRequestFields[] = {
    field<&CompactionRequest::revision>(1, "revision"),
    field<&CompactionRequest::physical>(2, "physical"),
};
constexpr Field kEventFields[] = {
    field<&Event::type>(1, "type", kEventTypes),
    field<&Event::kv>(2, "kv"),
    field<&Event::prev_kv>(3, "prev_kv"),
};
constexpr Field kWatchCreateRequestFields[] = {
    field<&WatchCreateRequest::key>(1, "key"),
    field<&WatchCreateRequest::range_end>(2, "range_end"),
    rounded<&WatchCreateRequest::start_revision_max>(
        field<&WatchCreateRequest::start_revision>(3, "start_revision")),
    field<&WatchCreateRequest::progress_notify>(4, "progress_notify"),
    field<&WatchCreateRequest::filters>(5, "filters", kWatchFilters),
    field<&WatchCreateRequest::prev_kv>(6, "prev_kv"),
    field<&WatchCreateRequest::watch_id>(7, "watch_id"),
    field<&WatchCreateRequest::fragment>(8, "fragment"),
};
constexpr Field kWatchCancelRequestFields[] = {
    field<&WatchCancelRequest::watch_id>(1, "watch_id"),
};
constexpr Field kWatchRequestFields[] = {
    one_of<&WatchRequest::request, WatchCreateRequest>(1, "create_request"),
    one_of<&WatchRequest::request, WatchCancelRequest>(2, "cancel_request"),
    one_of<&WatchRequest::request, WatchProgressRequest>(3, "progress_request"),
};
constexpr Field kWatchResponseFields[] = {
    field<&WatchResponse::header>(1, "header"),
    field<&WatchResponse::watch_id>(2, "watch_id"),
    field<&WatchResponse::created>(3, "created"),
    field<&WatchResponse::canceled>(4, "canceled"),
    field<&WatchResponse::compact_revision>(5, "compact_revision"),
    text(field<&WatchResponse::cancel_reason>(6, "cancel_reason")),
    field<&WatchResponse::fragment>(7, "fragment"),
    with_encoded<&WatchResponse::encoded_events>(field<&WatchResponse::events>(11, "events")),
};
constexpr Field kLeaseGrantRequestFields[] = {
    field<&LeaseGrantRequest::ttl>(1, "TTL"),
    field<&LeaseGrantRequest::id>(2, "ID"),
};
constexpr Field kLeaseGrantResponseFields[] = {
    field<&LeaseGrantResponse::header>(1, "header"),
    field<&LeaseGrantResponse::id>(2, "ID"),
    field<&LeaseGrantResponse::ttl>(3, "TTL"),
    text(field<&LeaseGrantResponse::error>(4, "error")),
};
constexpr Field kLeaseIdFields[] = {
    field<&LeaseId::id>(1, "ID"),
};
constexpr Field kLeaseKeepAliveResponseFields[] = {
    field<&LeaseKeepAliveResponse::header>(1, "header"),
    field<&LeaseKeepAliveResponse::id>(2, "ID"),
    field<&LeaseKeepAliveResponse::ttl>(3, "TTL"),
};
constexpr Field kLeaseTimeToLiveRequestFields[] = {
    field<&LeaseTimeToLiveRequest::id>(1, "ID"),
    field<&LeaseTimeToLiveRequest::keys>(2, "keys"),
};
constexpr Field kLeaseTimeToLiveResponseFields[] = {
    field<&LeaseTimeToLiveResponse::header>(1, "header"),
    field<&LeaseTimeToLiveResponse::id>(2, "ID"),
    field<&LeaseTimeToLiveResponse::ttl>(3, "TTL"),
    field<&LeaseTimeToLiveResponse::granted_ttl>(4, "grantedTTL"),
    field<&LeaseTimeToLiveResponse::keys>(5, "keys"),
};
constexpr Field kLeaseLeasesResponseFields[] = {
    field<&LeaseLeasesResponse::header>(1, "header"),
    field<&LeaseLeasesResponse::leases>(2, "leases"),
};
constexpr Field kLockRequestFields[] = {
    field<&LockRequest::name>(1, "name"),
    field<&LockRequest::lease>(2, "lease"),
};
constexpr Field kLockResponseFields[] = {
    field<&LockResponse::header>(1, "header"),
    field<&LockResponse::key>(2, "key"),
};
constexpr Field kUnlockRequestFields[] = {
    field<&UnlockRequest::key>(1, "key"),
};
constexpr Field kLeaderKeyFields[] = {
    field<&LeaderKey::name>(1, "name"),
    field<&LeaderKey::key>(2, "key"),
    field<&LeaderKey::rev>(3, "rev"),
    field<&LeaderKey::lease>(4, "lease"),
};
constexpr Field kCampaignRequestFields[] = {
    field<&CampaignRequest::name>(1, "name"),
    field<&CampaignRequest::lease>(2, "lease"),
    field<&CampaignRequest::value>(3, "value"),
};
constexpr Field kCampaignResponseFields[] = {
    field<&CampaignResponse::header>(1, "header"),
    field<&CampaignResponse::leader>(2, "leader"),
};
constexpr Field kProclaimRequestFields[] = {
    field<&ProclaimRequest::leader>(1, "leader"),
    field<&ProclaimRequest::value>(2, "value"),
};
constexpr Field kLeaderRequestFields[] = {
    field<&LeaderRequest::name>(1, "name"),
};
constexpr Field kLeaderResponseFields[] = {
    field<&LeaderResponse::header>(1, "header"),
    field<&LeaderResponse::kv>(2, "kv"),
};
constexpr Field kResignRequestFields[] = {
    field<&ResignRequest::leader>(1, "leader"),
};
constexpr Field kMemberFields[] = {
    field<&Member::id>(1, "ID"),
    text(field<&Member::name>(2, "name")),
    text(field<&Member::peer_urls>(3, "peerURLs")),
    text(field<&Member::client_urls>(4, "clientURLs")),
    field<&Member::is_learner>(5, "isLearner"),
};
constexpr Field kMemberListRequestFields[] = {
    field<&MemberListRequest::linearizable>(1, "linearizable"),
};
constexpr Field kMemberListResponseFields[] = {
    field<&MemberListResponse::header>(1, "header"),
    field<&MemberListResponse::members>(2, "members"),
};
constexpr Field kAlarmRequestFields[] = {
    field<&AlarmRequest::action>(1, "action", kAlarmActions),
    field<&AlarmRequest::member_id>(2, "memberID"),
    field<&AlarmRequest::alarm>(3, "alarm", kAlarmTypes),
};
constexpr Field kAlarmMemberFields[] = {
    field<&AlarmMember::member_id>(1, "memberID"),
    field<&AlarmMember::alarm>(2, "alarm", kAlarmTypes),
};
constexpr Field kAlarmResponseFields[] = {
    field<&AlarmResponse::header>(1, "header"),
    field<&AlarmResponse::alarms>(2, "alarms"),
};
constexpr Field kStatusResponseFields[] = {
    field<&StatusResponse::header>(1, "header"),
    text(field<&StatusResponse::version>(2, "version")),
    field<&StatusResponse::db_size>(3, "dbSize"),
    field<&StatusResponse::leader>(4, "leader"),
    field<&StatusResponse::raft_index>(5, "raftIndex"),
    field<&StatusResponse::raft_term>(6, "raftTerm"),
    field<&StatusResponse::raft_applied_index>(7, "raftAppliedIndex"),
    text(field<&StatusResponse::errors>(8, "errors")),
    field<&StatusResponse::db_size_in_use>(9, "dbSizeInUse"),
    field<&StatusResponse::is_learner>(10, "isLearner"),
    text(field<&StatusResponse::storage_version>(11, "storageVersion")),
    field<&StatusResponse::db_size_quota>(12, "dbSizeQuota"),
};
constexpr Field kHashResponseFields[] = {
    field<&HashResponse::header>(1, "header"),
    field<&HashResponse::hash>(2, "hash"),
};
constexpr Field kHashKvRequestFields[] = {
    field<&HashKvRequest::revision>(1, "revision"),
};
constexpr Field kHashKvResponseFields[] = {
    field<&HashKvResponse::header>(1, "header"),
    field<&HashKvResponse::hash>(2, "hash"),
    field<&HashKvResponse::compact_revision>(3, "compact_revision"),
    field<&HashKvResponse::hash_revision>(4, "hash_revision"),
};
constexpr Field kSnapshotResponseFields[] = {
    field<&SnapshotResponse::header>(1, "header"),
    field<&SnapshotResponse::remaining_bytes>(2, "remaining_bytes"),
    field<&SnapshotResponse::blob>(3, "blob"),
    text(field<&SnapshotResponse::version>(4, "version")),
};
constexpr Field kMoveLeaderRequestFields[] = {
    field<&MoveLeaderRequest::target_id>(1, "targetID"),
};
constexpr Field kAuthenticateRequestFields[] = {
    text(field<&AuthenticateRequest::name>(1, "name")),
    text(field<&AuthenticateRequest::password>(2, "password")),
};
constexpr Field kAuthenticateResponseFields[] = {
    field<&AuthenticateResponse::header>(1, "header"),
    text(field<&AuthenticateResponse::token>(2, "token")),
};
constexpr std::string_view kServingStatuses[] = {"UNKNOWN", "SERVING", "NOT_SERVING",
                                                 "SERVICE_UNKNOWN"};
constexpr Field kHealthCheckRequestFields[] = {
    text(field<&HealthCheckRequest::service>(1, "service")),
};
constexpr Field kHealthCheckResponseFields[] = {
    field<&HealthCheckResponse::status>(1, "status", kServingStatuses),
};
constexpr Field kAuthStatusResponseFields[] = {
    field<&AuthStatusResponse::header>(1, "header"),
    field<&AuthStatusResponse::enabled>(2, "enabled"),
    field<&AuthStatusResponse::auth_revision>(3, "authRevision"),
};

}  // namespace

const MessageType EmptyRequest::kType{};
const MessageType WatchProgressRequest::kType{};
const MessageType ResponseHeader::kType{kResponseHeaderFields};
const MessageType HeaderResponse::kType{kHeaderResponseFields};
const MessageType KeyValue::kType{kKeyValueFields};
const MessageType RangeRequest::kType{kRangeRequestFields};
const MessageType RangeResponse::kType{kRangeResponseFields};
const MessageType PutRequest::kType{kPutRequestFields};
const MessageType PutResponse::kType{kPutResponseFields};
const MessageType DeleteRangeRequest::kType{kDeleteRangeRequestFields};
const MessageType DeleteRangeResponse::kType{kDeleteRangeResponseFields};
const MessageType Compare::kType{kCompareFields};
const MessageType TxnRequest::kType{kTxnRequestFields};
const MessageType RequestOp::kType{kRequestOpFields};
const MessageType TxnResponse::kType{kTxnResponseFields};
const MessageType ResponseOp::kType{kResponseOpFields};
const MessageType CompactionRequest::kType{kCompactionRequestFields};
const MessageType Event::kType{kEventFields};
const MessageType WatchCreateRequest::kType{kWatchCreateRequestFields};
const MessageType WatchCancelRequest::kType{kWatchCancelRequestFields};
const MessageType WatchRequest::kType{kWatchRequestFields};
const MessageType WatchResponse::kType{kWatchResponseFields};
const MessageType LeaseGrantRequest::kType{kLeaseGrantRequestFields};
const MessageType LeaseGrantResponse::kType{kLeaseGrantResponseFields};
const MessageType LeaseId::kType{kLeaseIdFields};
const MessageType LeaseKeepAliveResponse::kType{kLeaseKeepAliveResponseFields};
const MessageType LeaseTimeToLiveRequest::kType{kLeaseTimeToLiveRequestFields};
const MessageType LeaseTimeToLiveResponse::kType{kLeaseTimeToLiveResponseFields};
const MessageType LeaseLeasesResponse::kType{kLeaseLeasesResponseFields};
const MessageType LockRequest::kType{kLockRequestFields};
const MessageType LockResponse::kType{kLockResponseFields};
const MessageType UnlockRequest::kType{kUnlockRequestFields};
const MessageType LeaderKey::kType{kLeaderKeyFields};
const MessageType CampaignRequest::kType{kCampaignRequestFields};
const MessageType CampaignResponse::kType{kCampaignResponseFields};
const MessageType ProclaimRequest::kType{kProclaimRequestFields};
const MessageType LeaderRequest::kType{kLeaderRequestFields};
const MessageType LeaderResponse::kType{kLeaderResponseFields};
const MessageType ResignRequest::kType{kResignRequestFields};
const MessageType Member::kType{kMemberFields};
const MessageType MemberListRequest::kType{kMemberListRequestFields};
const MessageType MemberListResponse::kType{kMemberListResponseFields};
const MessageType AlarmRequest::kType{kAlarmRequestFields};
const MessageType AlarmMember::kType{kAlarmMemberFields};
const MessageType AlarmResponse::kType{kAlarmResponseFields};
const MessageType StatusResponse::kType{kStatusResponseFields};
const MessageType HashResponse::kType{kHashResponseFields};
const MessageType HashKvRequest::kType{kHashKvRequestFields};
const MessageType HashKvResponse::kType{kHashKvResponseFields};
const MessageType SnapshotResponse::kType{kSnapshotResponseFields};
const MessageType MoveLeaderRequest::kType{kMoveLeaderRequestFields};
const MessageType AuthenticateRequest::kType{kAuthenticateRequestFields};
const MessageType AuthenticateResponse::kType{kAuthenticateResponseFields};
const MessageType AuthStatusResponse::kType{kAuthStatusResponseFields};
const MessageType HealthCheckRequest::kType{kHealthCheckRequestFields};
const MessageType HealthCheckResponse::kType{kHealthCheckResponseFields};

}  // namespace cairn::http::etcd::wire
