// What nodes say to each other, as plain values. Encoded as Cap'n Proto (net/wire/peer.capnp)
// inside checksummed frames (net/wire/frame.h); bytes from peers are decoded and validated into
// these at the edge, so that nothing behind it meets a lazy or throwing reader (hazards H11, H12).
#pragma once

#include <boost/system/result.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "raft/message.h"

namespace cairn::net {

inline constexpr std::uint16_t kProtocolMin = 1;
inline constexpr std::uint16_t kProtocolMax = 1;
/// Largest frame on a trusted connection, header included. Above every propose-time cap (hazard
/// N9).
inline constexpr std::size_t kFrameBytesMax = 24u << 20;
inline constexpr std::size_t kUntrustedFrameBytesMax = 64u << 10;

// Counts that a decoder refuses to go beyond; an encoder that does breaks an invariant of its own.
inline constexpr std::size_t kHelloBootsMax = 1000;
inline constexpr std::size_t kFoundersMax = 128;
inline constexpr std::size_t kAddressBytesMax = 255;       // of addresses and doors: visible ASCII
inline constexpr std::size_t kMembersMax = 1024;           // in each list of a configuration
inline constexpr std::size_t kRaftMessagesMax = 1u << 16;  // in a RaftBatch
inline constexpr std::size_t kEntriesMax = 1u << 18;       // in an AppendRequest
inline constexpr std::size_t kLeadsMax = 1u << 16;
inline constexpr std::size_t kBrokenLinksMax = 1024;
/// Terms and log indexes stay below this, so that adding one to what a peer said never wraps.
inline constexpr std::uint64_t kOrdinalMax = std::uint64_t{1} << 62;

enum class Channel : std::uint8_t {
  kControl = 0,  // Raft control and appends, requests, gossip
  kBulk = 1,     // snapshots, forwarded scans, backup
};

/// One start of a directory: boot number and the nonce drawn for it.
struct BootNonce {
  std::uint64_t boot = 0;
  std::uint64_t nonce = 0;
  friend bool operator==(const BootNonce&, const BootNonce&) = default;
};

struct Founder {
  std::uint64_t node = 0;
  std::string address;
  std::uint64_t incarnation = 0;  // 0: not known yet
  friend bool operator==(const Founder&, const Founder&) = default;
};

/// The record that makes a cluster: same bytes on every founder, or it is another cluster.
struct FoundingRecord {
  std::uint64_t cluster_id = 0;  // 0: none
  std::uint32_t partitions = 0;
  std::uint32_t replicas = 0;
  std::uint32_t hash_id = 0;  // 1 = xxh3-64
  std::uint64_t hash_seed = 0;
  std::vector<Founder> founders;  // sorted by node
  friend bool operator==(const FoundingRecord&, const FoundingRecord&) = default;
};

/// First frame on every connection, both ways.
struct Hello {
  /// Why the sender takes no part in its cluster (kv/node/hosting/members/suspension.h).
  enum class Suspended : std::uint8_t { kNone = 0, kRolledBack, kMoved };
  /// What the sender knows of the receiver's node.
  enum class Receiver : std::uint8_t {
    kUnsaid = 0,  // by an older release
    kSpare,       // Each of its groups has a leader and a majority without it.
    kConnected,   // Some process is connected under its id.
    kNeeded,
    kStranger,  // The sender has no cluster, was removed from it, or has no such member.
  };

  std::uint16_t protocol_min = kProtocolMin;
  std::uint16_t protocol_max = kProtocolMax;
  std::uint32_t feature_level = 1;
  Channel channel = Channel::kControl;
  std::uint64_t node = 0;
  std::uint64_t to = 0;
  std::uint64_t incarnation = 0;
  std::uint64_t boot = 0;
  std::uint64_t nonce = 0;
  std::vector<BootNonce> boots;  // the last 1,000, this one included, oldest first
  FoundingRecord founding;       // cluster_id 0: unfounded
  std::string http;              // advertised door, may be empty
  std::uint64_t frame_bytes_max = kFrameBytesMax;
  std::uint64_t wall_ms = 0;
  std::uint64_t record_epoch = 0;  // of the newest cluster record known; 0: none
  /// Without a place in the cluster, and known to have had one: its directory was lost, copied or
  /// rolled back. Asks to come back as a new member.
  bool rejoin = false;
  std::string client;  // advertised native door, may be empty
  /// Access control is on in the sender's cluster. A node that waits to join learns it so.
  bool access_control = false;
  std::string etcd;    // where it serves etcd's clients; may be empty
  std::string zone{};  // the one that it was started with; may be empty
  /// The last batch that each of the last of `boots` found in its log, oldest first; 0: unsaid.
  std::vector<std::uint64_t> recovered_batches{};
  Suspended suspended = Suspended::kNone;
  Receiver receiver = Receiver::kUnsaid;
  /// A hash of the addresses that the sender's record has for all but the receiver; 0: unsaid.
  std::uint64_t address_digest = 0;
  bool addresses_corrected = false;  // They were changed offline, and are not committed yet.
  /// The sender's address in its cluster record, for a receiver that has no list; may be empty.
  std::string peer{};
};

/// Says whether the sender takes part in a cluster that has the receiver as a member.
[[nodiscard]] inline bool counts_receiver(const Hello& hello) {
  return hello.founding.cluster_id != 0 && hello.suspended == Hello::Suspended::kNone &&
         hello.receiver != Hello::Receiver::kStranger;
}

/// Says yes or why not; a refused connection is closed after it.
struct HelloReply {
  enum class Verdict : std::uint8_t {
    kAccepted = 0,
    kWiped,  // this (node, incarnation, boot) contradicts what the peer has stored
    kForeignCluster,
    kUnknownNode,
    kProtocol,  // no common protocol version
    kBusy,      // try again (stopping, or storing the triple failed)
  };
  Verdict verdict = Verdict::kAccepted;
  std::uint16_t protocol = kProtocolMax;
  /// The cluster that goes on in place of the receiver's (`kvctl recover`), without the receiver;
  /// 0: none.
  std::uint64_t successor = 0;
  bool access_control = false;  // as in Hello, which a refusal may come without
  bool stranger = false;        // as Hello::Receiver::kStranger
};

struct GroupMessage {
  raft::GroupId group = 0;
  raft::Message message;
};

/// How much of a node's log is durable. Every later boot of its directory must have that much.
struct LogPosition {
  std::uint64_t nonce = 0;  // of the boot; 0: unsaid
  std::uint64_t batch = 0;
};

/// Raft messages of many groups to one peer; heartbeats of all groups travel together.
struct RaftBatch {
  std::vector<GroupMessage> messages;
  std::uint64_t wall_ms = 0;  // sender's clock, for the cluster's date; 0: unheard
  LogPosition durable{};
};

/// A call on the peer; `body` belongs to kv. Answered by a Reply with the same id, or not at all
/// when the connection goes: then the outcome is unknown.
struct Request {
  std::uint64_t id = 0;
  std::uint16_t kind = 0;
  std::uint32_t deadline_ms = 0;  // left when sent
  std::string body;
};

struct Reply {
  std::uint64_t id = 0;
  std::string body;
};

/// Of a node that sees all founders and is not founded: which incarnations they have.
struct FoundingWord {
  struct Seen {
    std::uint64_t node = 0;
    std::uint64_t incarnation = 0;
    friend bool operator==(const Seen&, const Seen&) = default;
  };
  std::uint64_t version = 0;  // another one whenever `seen` is another; 0: no word
  std::uint64_t heard = 0;    // the newest version of the receiver's words; 0: none
  std::vector<Seen> seen;     // all founders, rising by node
  friend bool operator==(const FoundingWord&, const FoundingWord&) = default;
};

/// Partitions this node leads, and where its replicas stand; sent when it changes and every second.
struct Gossip {
  struct Lead {
    raft::GroupId group = 0;
    raft::Term term = 0;
    std::uint64_t reached = 0;  // epoch of the cluster record whose wish for it is fulfilled; or 0
    std::uint64_t bytes = 0;    // about the size of its state
    bool moved = false;         // An operator has moved the leadership here.
    std::uint32_t stuck = 0;    // a node that is to join the group and has long not advanced; or 0
  };
  /// See kv/node/replica/time/cluster_clock.h. 0 says nothing.
  struct Time {
    std::uint64_t wall_ms = 0;
    std::uint64_t agreed_ms = 0;
    std::uint64_t newest_revision = 0;
  };
  /// See kv/node/hosting/peers/link_graph.h.
  struct BrokenLink {
    std::uint64_t from = 0;
    std::uint64_t to = 0;
    std::uint8_t fault = 0;
    friend bool operator==(const BrokenLink&, const BrokenLink&) = default;
  };
  std::vector<Lead> leads;
  std::string http;
  std::uint64_t record_epoch = 0;  // of the newest cluster record that the sender has
  FoundingWord founding;
  std::string client;  // as in Hello
  std::string etcd;    // as in Hello
  std::string zone{};  // as in Hello
  /// These three say how well the sender could lead; 0 is nothing to report.
  std::uint8_t handicap = 0;
  std::uint32_t fastest_sync_us = 0;
  std::uint8_t preference = 0;
  Time time{};
  bool unready = false;  // The sender tells load balancers to send it no requests.
  /// Those to and from the sender. An older version reports none, not even an empty list.
  std::optional<std::vector<BrokenLink>> broken_links{};
};

/// A piece of a snapshot stream, on the bulk channel. `stream` is unique on the sender.
struct SnapshotChunk {
  raft::GroupId group = 0;
  std::uint64_t stream = 0;
  raft::Term term = 0;      // of the leader
  raft::SnapshotMeta meta;  // same in each chunk
  std::uint64_t sequence = 0;
  bool last = false;
  std::string bytes;  // carries its own chained checksum (kv/FORMAT.md)
  /// Unless this is 0, `bytes` are compressed with Snappy, and were so many before. Only a peer
  /// that offers feature level 6 is sent such chunks.
  std::uint32_t plain_bytes = 0;
};

/// Flow control: the receiver has taken chunks below `next`, or gives up.
struct SnapshotAck {
  raft::GroupId group = 0;
  std::uint64_t stream = 0;
  std::uint64_t next = 0;
  bool done = false;     // installed, durable
  bool failed = false;   // not wanted, or broken: stop sending
  bool no_room = false;  // failed, for the receiver's disk cannot hold it
};

using PeerMessage =
    std::variant<Hello, HelloReply, RaftBatch, Request, Reply, Gossip, SnapshotChunk, SnapshotAck>;

/// Appends one frame (header, payload) to `out`.
void encode_frame(const PeerMessage& message, std::uint64_t cluster_id, std::uint64_t from,
                  std::uint64_t to, std::string& out);

struct DecodedFrame {
  std::uint64_t cluster_id = 0;
  std::uint64_t from = 0;
  std::uint64_t to = 0;
  PeerMessage message;
};

/// Total: any bytes give a value or an error, never a throw or an unbounded allocation.
[[nodiscard]] boost::system::result<DecodedFrame> decode_frame(std::string_view frame);
/// Of a frame whose payload's checksum was found right, as a Transport promises of what it
/// delivers: it is not computed a second time.
[[nodiscard]] boost::system::result<DecodedFrame> decode_checked_frame(std::string_view frame);

enum class NetError {
  kTruncated = 1,
  kBadMagic,
  kBadChecksum,
  kNewerVersion,
  kTooLarge,
  kMalformed,  // the payload does not say what its type promises
  kWrongDoor,  // a client's frame on the peer port, or a peer's on the native door
};
boost::system::error_code make_error_code(NetError e) noexcept;

}  // namespace cairn::net

template <>
struct boost::system::is_error_code_enum<cairn::net::NetError> : std::true_type {};
