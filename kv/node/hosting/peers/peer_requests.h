// Matches replies to this node's requests. Each request ends once: with its reply, with the loss of
// its connection, or at its deadline. A request that another node could answer instead also ends
// when its peer falls silent.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/hosting/peers/beats.h"
#include "kv/node/hosting/peers/joiner.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/ticker.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/rpc/rpc.h"
#include "net/wire/wire.h"

namespace cairn::kv {

class PeerRequests final : public PeerCalls {
 public:
  PeerRequests(NodeRuntime& runtime, Ticker& ticker, PeerLinks& links, const Beats& beats)
      : runtime_(runtime), ticker_(ticker), links_(links), beats_(beats) {}

  /// Makes the request ids of this boot differ from those of every other boot. A peer replies on
  /// whichever connection it has by then, so a reply to an earlier boot can arrive in this boot.
  void begin_boot(std::uint64_t nonce) { last_request_ = nonce / 2; }

  bool try_request(NodeNumber to, net::Channel channel, RequestKind kind, std::string body,
                   Micros deadline, Replied done) override;
  /// Is try_request() for a write that leaves together with the others of this turn. If they cannot
  /// be sent then, each is refused with kNoLeader. The peer must have kJoinedWritesLevel.
  bool try_joined_write(NodeNumber to, raft::GroupId group, std::string command, Micros deadline,
                        Replied done);
  bool send_bulk(raft::NodeId member, const net::PeerMessage& message) override {
    return links_.send_bulk(member, message);
  }
  bool bulk_has_room(raft::NodeId member) const override { return links_.bulk_has_room(member); }
  LinkFacts link_to(NodeNumber peer) const override { return links_.link_to(peer); }
  bool is_connected(const ClusterNode& node) const override { return links_.is_connected(node); }

  /// Registers a callback that gets the auth revision in each reply, before the reply is delivered.
  void on_auth_revision(std::function<void(NodeNumber, std::uint64_t)> heard) {
    heard_ = std::move(heard);
  }
  [[nodiscard]] Revision newest_revision() const {
    return runtime_.cluster_clock().newest_revision();
  }
  void on_reply(NodeNumber from, const net::Reply& message);
  [[nodiscard]] bool is_silent(NodeNumber peer) const {
    return beats_.is_silent(peer, runtime_.now());
  }
  void on_down(NodeNumber peer, net::Channel channel);
  void tick();
  void end_all(const Error& /*error*/);
  [[nodiscard]] bool waited_for() const { return !open_.empty(); }

 private:
  struct Open {
    NodeNumber to = 0;
    net::Channel channel = net::Channel::kControl;
    Micros deadline{0};
    Replied done;
    Micros sent{0};
    bool ends_in_silence = false;
  };
  void await_reply(Open&& open);
  void send_joined(NodeNumber to, std::span<const JoinedWrite> writes);
  void on_joined_answers(NodeNumber from, std::string_view body);
  /// Takes the request out, unless it has ended or went to another peer.
  [[nodiscard]] std::optional<Open> take(NodeNumber peer, std::uint64_t id);
  /// Calls the request's callback with its timing spans in the trace context. `there` has the
  /// peer's own spans, or is null without a reply.
  void end(const Open& open, std::optional<RpcReply>&& reply, const PhaseSpans* there);
  /// Ends the requests that `is_over` selects. Their callbacks run only after all are collected,
  /// because they may send new requests.
  void end_if(const std::function<bool(const Open&)>& is_over);

  NodeRuntime& runtime_;
  Ticker& ticker_;
  PeerLinks& links_;
  const Beats& beats_;

  std::map<std::uint64_t, Open> open_;  // by id
  std::uint64_t last_request_ = 0;
  Joiner<JoinedWrite> writes_{runtime_, std::bind_front(&PeerRequests::send_joined, this)};
  std::function<void(NodeNumber, std::uint64_t)> heard_;
};

}  // namespace cairn::kv
