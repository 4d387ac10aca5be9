// Snapshots on their way: out to followers that fell behind the log, in from leaders. State
// machines on the home executor; reading runs on the scrub executor, installing on the apply
// executor, both in bounded chunks over the bulk connection, so heartbeats never wait behind them
// (hazard Z10).
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/engine.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/snapshot/low_disk_grace.h"
#include "net/wire/wire.h"

namespace cairn::kv {

/// A sender has at most so many chunks of a stream unacknowledged.
inline constexpr std::uint64_t kWindowChunksMax = 64;
/// Both sides keep an interrupted stream for so long, unless their disk is low.
inline constexpr Micros kInterruptedStreamKept = std::chrono::minutes{5};

struct SnapshotCounters {
  std::uint64_t sent = 0, send_failed = 0, installed = 0, install_failed = 0;
  std::uint64_t no_room = 0;  // of those that failed, on the receiver's disk
};

/// Streams to followers; at most one a (group, peer), a few at once a node. They leave at an even
/// pace: whoever takes them in does so beside the clients' writes, on both ends. After a lost
/// connection or a standstill, a stream goes on with the first chunk that is not acknowledged.
class SnapshotOutbox {
 public:
  /// All streams together; 0: as fast as they are taken.
  SnapshotOutbox(Runtime& runtime, PeerCalls& peers, const LocalReplicas& replicas, LocalData& data,
                 std::uint64_t bytes_per_second)
      : runtime_(runtime),
        peers_(peers),
        replicas_(replicas),
        data_(data),
        bytes_per_second_(bytes_per_second) {}
  /// It applies to the streams under way too.
  void set_rate(std::uint64_t bytes_per_second);
  void start(raft::GroupId group, raft::NodeId peer, raft::Term term);
  void on_ack(raft::NodeId from, const net::SnapshotAck& ack);
  void peer_down(raft::NodeId peer);
  /// Ends the group's streams to who is not in it any more (hazard M11).
  void keep_members(raft::GroupId group, const raft::Configuration& config);
  /// Sends on where there is room; gives up streams that stand still for too long.
  void tick(bool disk_is_low = false);
  /// Returns the lowest index that the stream under way to this member may leave it at.
  [[nodiscard]] std::optional<raft::Index> pinned(raft::GroupId group, raft::NodeId peer) const;
  /// Returns how many bytes the stream under way to this member has sent, or 0.
  [[nodiscard]] std::uint64_t bytes_sent(raft::GroupId group, raft::NodeId peer) const;
  [[nodiscard]] const SnapshotCounters& counters() const { return counters_; }
  /// Groups and who gets them.
  [[nodiscard]] std::vector<std::pair<raft::GroupId, raft::NodeId>> under_way() const;
  void stop() { streams_.clear(); }

 private:
  /// A chunk as it is sent (net::SnapshotChunk).
  struct Piece {
    std::string bytes;
    std::uint32_t plain_bytes = 0;
  };
  using Read = boost::system::result<std::optional<Piece>>;
  struct Stream {
    std::uint64_t id = 0;
    raft::GroupId group = 0;
    raft::NodeId peer = 0;
    raft::Term term = 0;
    raft::Index floor = 0;  // applied as it began: the snapshot will not be older
    std::shared_ptr<SnapshotSource> source;
    std::optional<Piece> held;  // read, waits to learn whether it is the last
    bool ended = false;         // source has no more
    bool reading = false;
    bool rests = false;      // until its turn comes
    std::uint64_t next = 0;  // sequence to send
    std::uint64_t acknowledged = 0;
    std::uint64_t bytes = 0;  // that were sent
    Micros progress{0};
    std::deque<net::PeerMessage> unacknowledged;  // the chunks from `acknowledged` on
    std::size_t to_repeat = 0;                    // so many at their end must be sent again
    std::optional<Micros> interrupted_at;         // until the next acknowledgement
    LowDiskGrace grace;
  };
  using Streams = std::map<std::uint64_t, std::shared_ptr<Stream>>;
  [[nodiscard]] const Stream* find(raft::GroupId group, raft::NodeId peer) const;
  void open(const std::shared_ptr<Stream>& stream);
  void advance(const std::shared_ptr<Stream>& stream);
  /// It is too early for the next chunk: the stream goes on when it is time.
  [[nodiscard]] bool rests(const std::shared_ptr<Stream>& stream);
  /// Returns how many chunks may be unacknowledged.
  [[nodiscard]] std::uint64_t window(Micros round_trip) const;
  [[nodiscard]] static Read read(SnapshotSource& source, std::size_t bytes, bool compresses);
  void was_read(const std::shared_ptr<Stream>& stream, Read chunk);
  /// These two return false if the chunk was not queued.
  [[nodiscard]] bool send(Stream& stream, bool last);
  [[nodiscard]] bool transmit(const Stream& stream, const net::PeerMessage& chunk);
  /// Prepares to repeat what may have been lost. It ends a stream of which nothing has arrived.
  void interrupt(const std::shared_ptr<Stream>& stream);
  /// Ends an interrupted stream to another peer, if all places are taken.
  void make_place_for(raft::NodeId peer);
  void end(const std::shared_ptr<Stream>& stream, bool ok);

  Runtime& runtime_;
  PeerCalls& peers_;
  const LocalReplicas& replicas_;
  LocalData& data_;
  std::uint64_t bytes_per_second_;
  Micros next_due_{0};  // of all streams
  Streams streams_;     // by id
  std::uint64_t last_id_ = 0;
  SnapshotCounters counters_;
};

/// Streams from leaders; one installer a group (hazard R15). A stream is as long as its sender
/// likes: the room on this disk bounds it, not a word of the peer's (hazard Z12).
class SnapshotInbox {
 public:
  /// Returns the bytes a second that the merges of tables allow, or nothing if there is no limit.
  using WriteRate = std::function<std::optional<std::uint64_t>()>;

  /// `before_write` runs before each step that writes the engine. It must release entries that are
  /// held back, because they have to be applied before the state is replaced.
  SnapshotInbox(Runtime& runtime, PeerCalls& peers, const LocalReplicas& replicas, LocalData& data,
                std::function<void()> before_write, WriteRate write_rate)
      : runtime_(runtime),
        peers_(peers),
        replicas_(replicas),
        data_(data),
        before_write_(std::move(before_write)),
        write_rate_(std::move(write_rate)) {}
  void on_chunk(raft::NodeId from, net::SnapshotChunk chunk);
  /// The flip is under way, or the log's reset after it.
  [[nodiscard]] bool finishing(raft::GroupId group) const;
  /// Ends an install that is not finishing: the group leaves this node.
  void drop(raft::GroupId group);
  void tick(bool disk_is_low = false);
  [[nodiscard]] const SnapshotCounters& counters() const { return counters_; }
  /// Groups and who sends them.
  [[nodiscard]] std::vector<std::pair<raft::GroupId, raft::NodeId>> under_way() const;
  void stop();

 private:
  struct Install {
    raft::GroupId group = 0;
    raft::NodeId from = 0;
    std::uint64_t stream = 0;
    raft::Term term = 0;
    raft::SnapshotMeta meta;
    std::uint64_t next = 0;    // sequence awaited
    std::uint64_t stored = 0;  // chunks that the engine has taken
    std::uint64_t bytes = 0;   // that have come
    bool finishing = false;
    Micros progress{0};
    std::deque<net::SnapshotChunk> held;  // for the merges; the sender's window bounds them
    Micros added_at{0};
    std::uint64_t added_bytes = 0;                     // of the last chunk that went to the engine
    std::shared_ptr<SnapshotSink> sink;                // touched on the apply executor only
    std::shared_ptr<boost::system::error_code> error;  // likewise, then read on home
  };
  [[nodiscard]] bool may_fit(raft::GroupId group) const;
  bool begin(raft::NodeId from, const net::SnapshotChunk& chunk);
  /// Adds the held chunks that the rate allows, and comes back for the others.
  void add_held(const std::shared_ptr<Install>& install);
  void add(const std::shared_ptr<Install>& install, net::SnapshotChunk&& chunk);
  void finish(const std::shared_ptr<Install>& install);
  void flipped(const std::shared_ptr<Install>& install, const EngineGroup& state);
  void fail(const std::shared_ptr<Install>& install, bool no_room = false);
  void on_apply(std::function<void(Engine&)> work, std::function<void()> done);
  void drop_sink(const std::shared_ptr<Install>& install);
  void refuse(raft::NodeId from, raft::GroupId group, std::uint64_t stream, bool no_room);
  void acknowledge(const Install& install, bool done);
  [[nodiscard]] bool current(const std::shared_ptr<Install>& install) const;

  Runtime& runtime_;
  PeerCalls& peers_;
  const LocalReplicas& replicas_;
  LocalData& data_;
  const std::function<void()> before_write_;
  const WriteRate write_rate_;
  std::map<raft::GroupId, std::shared_ptr<Install>> installs_;
  std::map<raft::GroupId, std::uint64_t> outgrown_;  // bytes that came until there was no room
  SnapshotCounters counters_;
};

}  // namespace cairn::kv
