// The messages of etcd's v3 API. Members have the names of etcd's own definitions, in lower case
// with underscores. Each message's `kType` is its table of fields (message_types.cc).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace cairn::http::etcd::wire {

struct MessageType;

/// Elements of a list that are encoded already (list_writer.h). They are written behind the list's
/// structs, and must be in the format that the message is encoded in. Decoding leaves this empty.
struct EncodedList {
  std::string bytes;
  std::size_t count = 0;
};

struct ResponseHeader {
  static const MessageType kType;
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;
  std::int64_t revision = 0;
  std::uint64_t raft_term = 0;
};

/// Stands for each request without fields, such as those of Status, Hash and Snapshot.
struct EmptyRequest {
  static const MessageType kType;
};

/// Stands for each response that has only a header, such as those of Compact and LeaseRevoke.
struct HeaderResponse {
  static const MessageType kType;
  ResponseHeader header;
};

// --- KV ---------------------------------------------------------------------------------------

struct KeyValue {
  static const MessageType kType;
  std::string key;
  std::int64_t create_revision = 0;
  std::int64_t mod_revision = 0;
  std::int64_t version = 0;
  std::string value;
  std::int64_t lease = 0;
};

enum class SortOrder : std::int32_t { kNone, kAscend, kDescend };
enum class SortTarget : std::int32_t { kKey, kVersion, kCreate, kMod, kValue };

struct RangeRequest {
  static const MessageType kType;
  std::string key;
  std::string range_end;
  std::int64_t limit = 0;
  std::int64_t revision = 0;
  SortOrder sort_order = SortOrder::kNone;
  SortTarget sort_target = SortTarget::kKey;
  bool serializable = false;
  bool keys_only = false;
  bool count_only = false;
  std::int64_t min_mod_revision = 0;
  std::int64_t max_mod_revision = 0;
  std::int64_t min_create_revision = 0;
  std::int64_t max_create_revision = 0;
};

struct RangeResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::vector<KeyValue> kvs;
  bool more = false;
  std::int64_t count = 0;
  EncodedList encoded_kvs;
};

struct PutRequest {
  static const MessageType kType;
  std::string key;
  std::string value;
  std::int64_t lease = 0;
  bool prev_kv = false;
  bool ignore_value = false;
  bool ignore_lease = false;
};

struct PutResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::optional<KeyValue> prev_kv;
};

struct DeleteRangeRequest {
  static const MessageType kType;
  std::string key;
  std::string range_end;
  bool prev_kv = false;
};

struct DeleteRangeResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::int64_t deleted = 0;
  std::vector<KeyValue> prev_kvs;
};

enum class CompareResult : std::int32_t { kEqual, kGreater, kLess, kNotEqual };
enum class CompareTarget : std::int32_t { kVersion, kCreate, kMod, kValue, kLease };

/// Of the five operands, only the one that `target` names counts.
struct Compare {
  static const MessageType kType;
  CompareResult result = CompareResult::kEqual;
  CompareTarget target = CompareTarget::kVersion;
  std::string key;
  std::int64_t version = 0;
  std::int64_t create_revision = 0;
  std::int64_t mod_revision = 0;
  std::string value;
  std::int64_t lease = 0;
  std::string range_end;
};

struct RequestOp;
struct TxnRequest {
  static const MessageType kType;
  std::vector<Compare> compare;
  std::vector<RequestOp> success;
  std::vector<RequestOp> failure;
};

struct RequestOp {
  static const MessageType kType;
  std::variant<std::monostate, RangeRequest, PutRequest, DeleteRangeRequest, TxnRequest> request;
};

struct ResponseOp;
struct TxnResponse {
  static const MessageType kType;
  ResponseHeader header;
  bool succeeded = false;
  std::vector<ResponseOp> responses;
};

struct ResponseOp {
  static const MessageType kType;
  std::variant<std::monostate, RangeResponse, PutResponse, DeleteRangeResponse, TxnResponse>
      response;
};

struct CompactionRequest {
  static const MessageType kType;
  std::int64_t revision = 0;
  bool physical = false;
};

// --- Watch ------------------------------------------------------------------------------------

enum class EventType : std::int32_t { kPut, kDelete };
enum class WatchFilter : std::int32_t { kNoPut, kNoDelete };

struct Event {
  static const MessageType kType;
  EventType type = EventType::kPut;
  KeyValue kv;
  std::optional<KeyValue> prev_kv;
};

struct WatchCreateRequest {
  static const MessageType kType;
  std::string key;
  std::string range_end;
  std::int64_t start_revision = 0;
  bool progress_notify = false;
  std::vector<WatchFilter> filters;
  bool prev_kv = false;
  std::int64_t watch_id = 0;
  bool fragment = false;
  /// If JSON's `start_revision` may have been rounded, that member holds the lowest revision that
  /// the client can mean, and this one the highest. Otherwise it is 0.
  std::int64_t start_revision_max = 0;
};

struct WatchCancelRequest {
  static const MessageType kType;
  std::int64_t watch_id = 0;
};

struct WatchProgressRequest {
  static const MessageType kType;
};

struct WatchRequest {
  static const MessageType kType;
  std::variant<std::monostate, WatchCreateRequest, WatchCancelRequest, WatchProgressRequest>
      request;
};

struct WatchResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::int64_t watch_id = 0;
  bool created = false;
  bool canceled = false;
  std::int64_t compact_revision = 0;
  std::string cancel_reason;
  bool fragment = false;
  std::vector<Event> events;
  EncodedList encoded_events;
};

// --- Lease ------------------------------------------------------------------------------------

struct LeaseGrantRequest {
  static const MessageType kType;
  std::int64_t ttl = 0;
  std::int64_t id = 0;
};

struct LeaseGrantResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::int64_t id = 0;
  std::int64_t ttl = 0;
  std::string error;
};

/// Names a lease. It is the request of LeaseRevoke and LeaseKeepAlive, and an element of the list.
struct LeaseId {
  static const MessageType kType;
  std::int64_t id = 0;
};

struct LeaseKeepAliveResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::int64_t id = 0;
  std::int64_t ttl = 0;
};

struct LeaseTimeToLiveRequest {
  static const MessageType kType;
  std::int64_t id = 0;
  bool keys = false;
};

struct LeaseTimeToLiveResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::int64_t id = 0;
  std::int64_t ttl = 0;
  std::int64_t granted_ttl = 0;
  std::vector<std::string> keys;
};

struct LeaseLeasesResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::vector<LeaseId> leases;
};

// --- Lock and Election ------------------------------------------------------------------------

struct LockRequest {
  static const MessageType kType;
  std::string name;
  std::int64_t lease = 0;
};

struct LockResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::string key;
};

struct UnlockRequest {
  static const MessageType kType;
  std::string key;
};

struct LeaderKey {
  static const MessageType kType;
  std::string name;
  std::string key;
  std::int64_t rev = 0;
  std::int64_t lease = 0;
};

struct CampaignRequest {
  static const MessageType kType;
  std::string name;
  std::int64_t lease = 0;
  std::string value;
};

struct CampaignResponse {
  static const MessageType kType;
  ResponseHeader header;
  LeaderKey leader;
};

struct ProclaimRequest {
  static const MessageType kType;
  std::optional<LeaderKey> leader;
  std::string value;
};

/// The request of Leader and of Observe.
struct LeaderRequest {
  static const MessageType kType;
  std::string name;
};

struct LeaderResponse {
  static const MessageType kType;
  ResponseHeader header;
  KeyValue kv;
};

struct ResignRequest {
  static const MessageType kType;
  std::optional<LeaderKey> leader;
};

// --- Cluster, Maintenance and Auth ------------------------------------------------------------

struct Member {
  static const MessageType kType;
  std::uint64_t id = 0;
  std::string name;
  std::vector<std::string> peer_urls;
  std::vector<std::string> client_urls;
  bool is_learner = false;
};

struct MemberListRequest {
  static const MessageType kType;
  bool linearizable = false;
};

struct MemberListResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::vector<Member> members;
};

enum class AlarmAction : std::int32_t { kGet, kActivate, kDeactivate };
enum class AlarmType : std::int32_t { kNone, kNoSpace, kCorrupt };

struct AlarmRequest {
  static const MessageType kType;
  AlarmAction action = AlarmAction::kGet;
  std::uint64_t member_id = 0;
  AlarmType alarm = AlarmType::kNone;
};

struct AlarmMember {
  static const MessageType kType;
  std::uint64_t member_id = 0;
  AlarmType alarm = AlarmType::kNone;
};

struct AlarmResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::vector<AlarmMember> alarms;
};

struct StatusResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::string version;
  std::int64_t db_size = 0;
  std::uint64_t leader = 0;
  std::uint64_t raft_index = 0;
  std::uint64_t raft_term = 0;
  std::uint64_t raft_applied_index = 0;
  std::vector<std::string> errors;
  std::int64_t db_size_in_use = 0;
  bool is_learner = false;
  std::string storage_version;
  std::int64_t db_size_quota = 0;
};

struct HashResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::uint32_t hash = 0;
};

struct HashKvRequest {
  static const MessageType kType;
  std::int64_t revision = 0;
};

struct HashKvResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::uint32_t hash = 0;
  std::int64_t compact_revision = 0;
  std::int64_t hash_revision = 0;
};

struct SnapshotResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::uint64_t remaining_bytes = 0;
  std::string blob;
  std::string version;
};

struct MoveLeaderRequest {
  static const MessageType kType;
  std::uint64_t target_id = 0;
};

struct AuthenticateRequest {
  static const MessageType kType;
  std::string name;
  std::string password;
};

struct AuthenticateResponse {
  static const MessageType kType;
  ResponseHeader header;
  std::string token;
};

struct AuthStatusResponse {
  static const MessageType kType;
  ResponseHeader header;
  bool enabled = false;
  std::uint64_t auth_revision = 0;
};

// --- gRPC's health service --------------------------------------------------------------------

enum class ServingStatus : std::int32_t { kUnknown, kServing, kNotServing, kServiceUnknown };

struct HealthCheckRequest {
  static const MessageType kType;
  std::string service;
};

struct HealthCheckResponse {
  static const MessageType kType;
  ServingStatus status = ServingStatus::kUnknown;
};

}  // namespace cairn::http::etcd::wire
