// What nodes ask of each other on behalf of clients: plain values and their byte form
// (kv/replica/rpc.capnp), carried in net::Request and net::Reply. Decoders are total.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "cairn/kv/error.h"
#include "cairn/kv/item.h"
#include "kv/engine/engine.h"
#include "kv/replica/freshness.h"
#include "kv/replica/trace_context.h"
#include "raft/types.h"

namespace cairn::kv {

enum class RequestKind : std::uint16_t {
  kWrite = 1,
  kRead = 2,
  kScan = 3,
  // Of the cluster itself; their bodies and answers stand in kv/requests/admin_messages.h.
  kRecord = 4,       // the cluster record: encode_cluster_record
  kChange = 5,       // MemberChange -> MemberPlan
  kRejoin = 7,       // RejoinRequest -> nothing
  kMoveLeader = 8,   // MoveLeaderRequest -> the leader's node
  kStates = 9,       // what replicas' states are: state_watch.h
  kStateView = 10,   // StateAsk (state_rpc.h) -> what it asks for
  kCompare = 11,     // StateComparison -> StateReport
  kPartitions = 12,  // numbers of partitions -> what the node knows of those that it holds
  kBackup = 16,
  kRelayed = 17,     // a Request that changes nothing -> its Reply: kv/service/requests.h
  kFinishList = 18,  // the name of a list whose pins may go -> nothing
  kPolicy = 22,      // an auth revision -> a newer policy, if there is one: kv/access/policy_copy.h
  kQuota = 24,       // QuotaAsk -> QuotaRecords: kv/limits/quota_partitions.h
  // From feature level 5 on.
  kReshard = 29,       // ReshardRequest -> ReshardPlan without its moves
  kProgress = 30,      // a group -> how far it has come: kv/service/revisions/closed_revisions.h
  kPoll = 31,          // the PollTerms of kv/watch/poll.h, and the body of a kRelayed
  kBackupCut = 32,     // keeps a group's state at a revision: kv/node/replication/backup_cuts.h
  kLeaseDetails = 33,  // one lease in one partition: kv/service/leases/lease_branches.h
  kRoom = 34,          // RoomRequest -> nothing, or kDiskFull: kv/service/resharding/handover.h
  // An older node refuses these two, which does no harm.
  kPing = 40,      // nothing or a LinkProbe -> padding, at once: kv/node/peers/link_monitor.h
  kKeepLead = 41,  // a group whose leadership an operator has moved to the receiver -> nothing
  // From feature level 6 on.
  kLoad = 47,  // LoadReport -> nothing: kv/node/peers/disk_load.h
  // An older node refuses this one too, and then does not wait for the sender's merges.
  kWriteRate = 52,  // WriteRateReport -> nothing: kv/node/replication/merge_monitor.h
  // From feature level 8 on.
  kWatchedRanges = 56,  // a group and a list of KeyRange -> nothing: kv/watch/watches.h
  kPositions = 60,      // PositionReports -> nothing: kv/node/replication/member_positions.h
};

struct WriteRequest {
  raft::GroupId group = 0;
  std::string command;
  Revision after = 0;  // It is stamped above this.
};

struct ReadRequest {
  raft::GroupId group = 0;
  std::string key;
  Freshness fresh{};
};

/// What becomes of the moment that a page is read at (pins.h).
struct PinRequest {
  enum class Use : std::uint8_t {
    kKeep,        // it is pinned
    kKeepIfMore,  // it is pinned unless the page is the last one
    kResume,      // the page is read from the pin
    kAdvance,     // the pin is brought to Freshness::revision first (kv/service/read/list_cuts.h)
  };
  std::uint64_t list = 0;  // 0 pins nothing
  Use use = Use::kKeep;
};

struct ScanRequest {
  raft::GroupId group = 0;
  EngineView::Range range{};
  Freshness fresh{};
  PinRequest pin{};
};

/// The next chunk of a partition's state as of the moment when chunk 0 was asked for.
struct BackupRequest {
  raft::GroupId group = 0;
  std::uint64_t stream = 0;  // the asker's name for it
  std::uint32_t sequence = 0;
  std::uint64_t cut = 0;  // names a state that the node keeps; 0 is the present one
};

/// A refusal or an unknown outcome. `leader` is a hint where to go (0: none). With committed kNo
/// the request was never proposed: it may be sent elsewhere.
struct Refusal {
  Error error;
  raft::NodeId leader = raft::kNobody;
};

struct PageReply {
  EngineView::Page page{};
  Revision revision = 0;  // it has every change of its range up to here
  Served served{};
  bool pinned = false;  // the list's next page finds the same moment there
  /// It has no change above this revision. A partition below feature level 5 does not say.
  std::optional<Revision> last_change{};
  bool unchanged = false;   // kAdvance: the first page still holds, and is not sent again
  std::uint32_t epoch = 1;  // EngineView::epoch()
  // These two do not travel.
  raft::NodeId from = raft::kNobody;       // the peer that answered
  std::weak_ptr<const EngineView> view{};  // what was read, if that was here
};

struct BackupChunk {
  std::optional<std::string> bytes;  // nullopt: the chunk before was the last
};

struct AdminReply {
  std::string body;
  std::uint32_t epoch = 1;  // of a relayed request: Ownership::epoch, after the group was read
  raft::NodeId from = raft::kNobody;  // who has answered; it is not sent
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

/// A reply may carry the spans that its request took on the answering node. A read whose peer does
/// not say how it was served counts as local and of unknown age.
[[nodiscard]] std::string encode_reply(const RpcReply& reply, const PhaseSpans* spans = nullptr,
                                       std::uint64_t auth_revision = 0, Revision newest = 0);
[[nodiscard]] std::optional<RpcReply> decode_reply(std::string_view bytes,
                                                   PhaseSpans* spans = nullptr,
                                                   std::uint64_t* auth_revision = nullptr,
                                                   Revision* newest = nullptr);

}  // namespace cairn::kv
