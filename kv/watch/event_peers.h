// Asks other nodes for events that this one cannot give, because it has no replica or its event log
// lacks them.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/events.h"
#include "kv/cluster/membership.h"
#include "kv/replica/roles.h"
#include "kv/replica/routes.h"
#include "kv/watch/poll.h"

namespace cairn::kv {

class EventPeers {
 public:
  /// What asking around has brought. It has at most one of `batch` and `refusal`.
  struct Outcome {
    std::optional<EventBatch> batch;
    /// An error that asking another replica would not change.
    std::optional<Error> refusal;
    /// The kCompacted with the oldest revision, if any replica answered so.
    std::optional<Error> compacted;
    /// A node that should have a replica gave no answer.
    bool incomplete = false;
  };

  EventPeers(const Runtime& runtime, PeerCalls& peers, const Membership& membership,
             const Routes& routes)
      : runtime_(runtime), peers_(peers), membership_(membership), routes_(routes) {}

  /// Asks one node after another until one has the events. Each may take `request.wait` and
  /// `patience` to answer. It gives up as soon as `wanted` returns false.
  void ask(raft::GroupId group, const EventsRequest& request, Micros patience,
           std::function<bool()> wanted, const PollTerms& terms, std::function<void(Outcome)> done);
  /// Sends the request to every other replica, and ignores the answers.
  void tell_replicas(raft::GroupId group, const EventsRequest& request, Micros patience);

 private:
  struct Round {
    raft::GroupId group = 0;
    RequestKind kind = RequestKind::kRelayed;
    std::string body;
    Micros each{0};
    std::function<bool()> wanted;
    std::function<void(Outcome)> done;
    std::vector<NodeNumber> nodes;
    std::size_t next = 0;
    Outcome outcome;
  };

  [[nodiscard]] std::vector<NodeNumber> nodes_to_ask(raft::GroupId group) const;
  [[nodiscard]] bool should_have_replica(raft::GroupId group, NodeNumber node) const;
  void ask_next(const std::shared_ptr<Round>& round);
  void note_reply(Round& round, NodeNumber from, const std::optional<RpcReply>& reply) const;

  const Runtime& runtime_;
  PeerCalls& peers_;
  const Membership& membership_;
  const Routes& routes_;
};

}  // namespace cairn::kv
