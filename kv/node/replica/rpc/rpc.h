// The RPCs that nodes send each other on behalf of clients, and their encoding
// (kv/node/replica/rpc/rpc.capnp), carried in net::Request and net::Reply. Decoders are safe on any
// input.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/item.h"
#include "kv/engine/engine.h"
#include "kv/node/replica/rpc/freshness.h"
#include "kv/node/replica/rpc/trace_context.h"
#include "raft/types.h"

namespace cairn::kv {

enum class RequestKind : std::uint16_t {
  kWrite = 1,
  kRead = 2,
  kScan = 3,
  // Requests about the cluster itself. kv/command/requests/admin_messages.h has their bodies and
  // answers.
  kRecord = 4,       // the cluster record: encode_cluster_record
  kChange = 5,       // MemberChange -> MemberPlan
  kRejoin = 7,       // RejoinRequest -> nothing
  kMoveLeader = 8,   // MoveLeaderRequest -> the leader's node
  kStates = 9,       // reports on replicas' states: state_watch.h
  kStateView = 10,   // StateAsk (state_rpc.h) -> what it asks for
  kCompare = 11,     // StateComparison -> StateReport
  kPartitions = 12,  // partition numbers -> a PartitionView of each that the node holds
  kBackup = 16,
  kRelayed = 17,     // a Request that changes nothing -> its Reply: kv/node/service/requests.h
  kFinishList = 18,  // the id of a finished scan, to release its pins -> nothing
  kPolicy =
      22,       // an auth revision -> a newer policy, if there is one: kv/node/access/policy_copy.h
  kQuota = 24,  // QuotaAsk -> QuotaRecords: kv/node/limits/quota_partitions.h
  // From feature level 5 on.
  kReshard = 29,       // ReshardRequest -> ReshardPlan without its moves
  kProgress = 30,      // a group -> its progress: kv/node/service/revisions/closed_revisions.h
  kPoll = 31,          // the PollTerms of kv/node/watch/poll.h, and the body of a kRelayed
  kBackupCut = 32,     // keeps a group's state at a revision: kv/node/hosting/backups/backup_cuts.h
  kLeaseDetails = 33,  // one lease in one partition: kv/node/service/leases/lease_branches.h
  kRoom = 34,  // RoomRequest -> nothing, or kDiskFull: kv/node/service/resharding/handover.h
  // An older node refuses kPing and kKeepLead, which does no harm.
  kPing = 40,  // nothing or a LinkProbe -> padding, at once: kv/node/hosting/peers/link_monitor.h
  kKeepLead = 41,  // a group whose leadership an operator has moved to the receiver -> nothing
  // From feature level 6 on.
  kLoad = 47,  // LoadReport -> nothing: kv/node/hosting/peers/disk_load.h
  // An older node refuses kWriteRate, and so does not wait for the sender's merges.
  kWriteRate = 52,  // WriteRateReport -> nothing: kv/node/hosting/maintenance/merge_monitor.h
  // From feature level 8 on.
  kWatchedRanges = 56,  // a group and a list of KeyRange -> nothing: kv/node/watch/watches.h
  kPositions = 60,  // PositionReports -> nothing: kv/node/hosting/replication/member_positions.h
  // From kJoinedWritesLevel on.
  kJoinedWrites = 61,  // a list of JoinedWrite -> a reply to each of them
};

inline constexpr FeatureLevel kJoinedWritesLevel = kTwelfthLevel;
/// No request has this id. A reply that bears it has a list of JoinedAnswer.
inline constexpr std::uint64_t kJoinedAnswersId = 0;

struct WriteRequest {
  raft::GroupId group = 0;
  std::string command;
  Revision after = 0;      // The write gets a revision above this one.
  bool is_joined = false;  // It came in kJoinedWrites, so its answer may be joined too.
};

/// One of several writes that travel together. Each is a request of its own.
struct JoinedWrite {
  std::uint64_t id = 0;
  std::uint32_t deadline_ms = 0;
  raft::GroupId group = 0;
  std::string bytes;  // the command
};

struct JoinedAnswer {
  std::uint64_t id = 0;
  std::string bytes;  // the Answer
  PhaseSpans spans{};
};

inline constexpr std::size_t kJoinedPartsMax = 256;

template <class Part>
struct Joined {
  std::vector<Part> parts;
  Revision newest = 0;  // that the sender knows
};

struct ReadRequest {
  raft::GroupId group = 0;
  std::string key;
  Freshness fresh{};
};

/// Says how a page of a scan creates or uses a pin, a read view kept for later pages (pins.h).
struct PinRequest {
  enum class Use : std::uint8_t {
    kKeep,        // pin the view that the page is read from
    kKeepIfMore,  // pin the view unless this is the last page
    kResume,      // read the page from the pinned view
    kAdvance,     // first advance the pin to Freshness::revision (kv/node/service/read/list_cuts.h)
  };
  std::uint64_t list = 0;  // the scan's id; 0 pins nothing
  Use use = Use::kKeep;
};

struct ScanRequest {
  raft::GroupId group = 0;
  EngineView::Range range{};
  Freshness fresh{};
  PinRequest pin{};
};

/// Asks for the next chunk of a partition's state, as it was when chunk 0 was requested.
struct BackupRequest {
  raft::GroupId group = 0;
  std::uint64_t stream = 0;  // the stream's id, chosen by the requester
  std::uint32_t sequence = 0;
  std::uint64_t cut = 0;  // id of a state retained by kBackupCut; 0 is the current state
};

/// A refusal or an unknown outcome. `leader` hints at the node to ask next, or is 0. If
/// `error.committed` is kNo, the request was never proposed and may be sent to another node.
struct Refusal {
  Error error;
  raft::NodeId leader = raft::kNobody;
};

struct PageReply {
  EngineView::Page page{};
  Revision revision = 0;  // the page shows all changes in its range up to this revision
  Served served{};
  bool pinned = false;  // the answering node keeps the view for the scan's next page
  /// The page shows no change above this revision. Unset for a partition below feature level 5.
  std::optional<Revision> last_change{};
  bool unchanged = false;   // kAdvance: the first page still holds, and is not sent again
  std::uint32_t epoch = 1;  // EngineView::epoch()
  // `from` and `view` are not serialized.
  raft::NodeId from = raft::kNobody;       // the peer that answered
  std::weak_ptr<const EngineView> view{};  // the view that was read, for a local read
};

struct BackupChunk {
  std::optional<std::string> bytes;  // nullopt: the chunk before was the last
};

struct AdminReply {
  std::string body;
  std::uint32_t epoch = 1;  // of a relayed request: Ownership::epoch, after the group was read
  raft::NodeId from = raft::kNobody;  // the peer that answered; not serialized
};

using RpcReply = std::variant<Refusal, Answer, ReadResult, PageReply, BackupChunk, AdminReply>;

[[nodiscard]] std::string encode_write_request(raft::GroupId group, std::string_view command,
                                               Revision after = 0);
[[nodiscard]] std::string encode_request(const ReadRequest& request);
[[nodiscard]] std::string encode_request(const ScanRequest& request);
[[nodiscard]] std::string encode_request(const BackupRequest& request);
[[nodiscard]] std::string encode_list_name(std::uint64_t list);
[[nodiscard]] std::optional<WriteRequest> decode_write_request(std::string_view bytes);
[[nodiscard]] std::optional<ReadRequest> decode_read_request(std::string_view bytes);
[[nodiscard]] std::optional<ScanRequest> decode_scan_request(std::string_view bytes);
[[nodiscard]] std::optional<BackupRequest> decode_backup_request(std::string_view bytes);
[[nodiscard]] std::optional<std::uint64_t> decode_list_name(std::string_view bytes);

[[nodiscard]] std::string encode_joined(std::span<const JoinedWrite> writes, Revision newest);
[[nodiscard]] std::string encode_joined(std::span<const JoinedAnswer> answers, Revision newest);
[[nodiscard]] std::optional<Joined<JoinedWrite>> decode_joined_writes(std::string_view bytes);
[[nodiscard]] std::optional<Joined<JoinedAnswer>> decode_joined_answers(std::string_view bytes);

/// A reply may carry the spans that its request took on the answering node. A read whose peer does
/// not say how it was served counts as local and of unknown age.
[[nodiscard]] std::string encode_reply(const RpcReply& reply, const PhaseSpans* spans = nullptr,
                                       std::uint64_t auth_revision = 0, Revision newest = 0);
[[nodiscard]] std::optional<RpcReply> decode_reply(std::string_view bytes,
                                                   PhaseSpans* spans = nullptr,
                                                   std::uint64_t* auth_revision = nullptr,
                                                   Revision* newest = nullptr);

}  // namespace cairn::kv
