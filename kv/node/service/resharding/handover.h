// One attempt to move keys from one partition (the giver) to another, run by the giver's leader. It
// ends at the first failure, and the next attempt asks both groups how far this attempt got. Only
// the event loop uses this class.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "kv/cluster/membership.h"
#include "kv/command/requests/fields.h"
#include "kv/engine/core/handover_source.h"
#include "kv/node/hosting/disk/disk_guard.h"
#include "kv/node/hosting/replication/raft_driver.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/service/leases/lease_service.h"
#include "kv/node/service/resharding/backlog_pace.h"
#include "kv/node/service/resharding/copy_window.h"
#include "kv/node/service/write/writes.h"

namespace cairn::kv {

class Handover : public std::enable_shared_from_this<Handover> {
 public:
  struct Needs {
    NodeNumber self;
    const Lifecycle& life;
    Runtime& runtime;
    const Routes& routes;
    const LocalReplicas& replicas;
    LocalData& data;
    const DiskGuard& disk;
    PeerCalls& peers;
    ReplicaHost& driver;
    Writes& writes;
    LeaseService& leases;
    std::size_t chunk_bytes;
    const RoundTrips& round_trips;
    std::function<DiskLoad(NodeNumber)> disk_load;
    WritePacer& pacer;
    Micros write_timeout;  // A step may queue behind writes that take this long.

    /// Returns the worst flush or merge backlog among the nodes that store the group.
    [[nodiscard]] DiskLoad::Backlog backlog_at(raft::GroupId group) const;
    [[nodiscard]] bool has_room_here(std::uint64_t bytes) const {
      return bytes < disk.room_for_copies().value_or(UINT64_MAX);
    }
  };

  /// `done` gets the revision at which the receiver accepted the keys, or 0 if the handover is
  /// cancelled. By then both groups know the outcome. The attempt stops when its owner drops it.
  Handover(const Needs& needs, Move move, Callback<Revision> done)
      : needs_(needs), map_(needs.routes.map()), move_(std::move(move)), done_(std::move(done)) {}

  void start();

  [[nodiscard]] std::uint32_t epoch() const { return map_.epoch() + 1; }
  [[nodiscard]] bool cancels() const { return move_.cancelled; }
  [[nodiscard]] std::uint64_t copied_bytes() const { return copied_bytes_; }
  [[nodiscard]] std::uint8_t percent() const { return percent_; }
  /// Returns what the handover is waiting for, or an empty string.
  [[nodiscard]] const std::string& obstacle() const { return obstacle_; }
  /// Returns when the handover began to freeze the keys, if it has.
  [[nodiscard]] std::optional<Micros> freezing_since() const { return freezing_since_; }

 private:
  using Kind = HandoverCommand::Kind;
  using Answered = std::function<void(HandoverStatus&&, Revision)>;

  /// Makes a callback that does nothing once the attempt is over.
  template <class Step>
  auto while_running(Step step);
  void after(Micros pause, void (Handover::*step)());
  /// Submits a command to the partition. `may_overtake` says that a chunk may arrive before an
  /// earlier chunk, so that a refusal only means that it must be sent again.
  void send(std::uint32_t partition, HandoverCommand command, Answered answered,
            bool may_overtake = false);
  void end(Result<Revision> outcome);

  void offer();
  void expect();
  void clean_receiver();
  void begin_copy();
  /// Returns the disk space that each node needs for the rest of the copy and the clean-up.
  [[nodiscard]] std::map<NodeNumber, std::uint64_t> disk_needs() const;
  void check_room();
  /// Reads the next chunk of keys once the receiver's databases have absorbed the earlier chunks.
  void pace_chunk();
  void read_chunk();
  void pace_writers(const HandoverSource::Chunk& chunk);
  /// Sends the chunk once each lease of its keys is registered at the receiver, or has ended.
  void branch_leases(const std::shared_ptr<HandoverSource::Chunk>& chunk);
  void branch_lease(LeaseId id, bool may_repeat, const Callback<void>& done);
  void send_chunk(HandoverSource::Chunk&& chunk);
  void send_copy(HandoverCommand command);
  /// Resends a refused chunk once all earlier chunks are stored, or takes the next step if
  /// `window_` allows more data in flight.
  void go_on();
  void step_after_chunk(bool caught_up, bool busy);
  void freeze();
  void conclude(const HandoverStatus& receiver);

  const Needs needs_;
  const PartitionMap map_;
  const Move move_;
  Callback<Revision> done_;

  Revision attempt_ = 0;
  bool must_resume_ = false;
  std::shared_ptr<HandoverSource> source_;
  std::uint64_t chunks_ = 0, copied_bytes_ = 0, room_until_ = 0;
  std::set<LeaseId> branched_;
  unsigned freezes_put_off_ = 0, catch_up_rounds_ = 0;
  Micros chunk_began_{0};
  /// The chunks that are not stored yet, by number. The command is kept for a chunk that arrived
  /// out of order and must be sent again.
  std::map<std::uint64_t, std::optional<HandoverCommand>> unstored_;
  CopyWindow window_;
  BacklogPace pace_;
  std::shared_ptr<WriteAllowance> writers_;  // throttles the giver's writes; set with `source_`
  bool outrun_ = false;
  std::uint8_t percent_ = 0;
  struct SentChunk {
    bool caught_up = false, busy = false;
  };
  std::optional<SentChunk> last_sent_;  // set while the next step waits for the window
  std::optional<Micros> freezing_since_;
  Revision frozen_at_ = 0;
  std::vector<TableSummary> summaries_;
  std::string obstacle_;
};

/// The body of RequestKind::kRoom, which asks whether a node's disk can take a group's copies.
struct RoomRequest {
  raft::GroupId group = 0;
  std::uint64_t bytes = 0;
};

template <>
struct FieldList<RoomRequest> : FieldListOf<RoomRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.group);
    f(2, x.bytes);
  }
};

}  // namespace cairn::kv
