// Hands each event of the peer connections to the parts that it concerns.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "kv/node/service/services.h"
#include "net/peer/peer_set.h"
#include "net/wire/wire.h"

namespace cairn::kv {

class PeerDispatch final : public net::PeerEvents {
 public:
  using Verdict = net::HelloReply::Verdict;

  explicit PeerDispatch(Services& parts) : parts_(parts) {}

  void before_hello(const std::function<void()>& go_on) override;
  net::Hello make_hello(NodeNumber to, net::Channel channel) override;
  void on_hello(const net::Hello& hello, std::function<void(Verdict)> verdict) override;
  net::HelloReply reply_to_refused(const net::Hello& hello, Verdict verdict) override;
  void on_dialled(const net::Hello& hello) override;
  void on_refused(NodeNumber peer, const net::PeerRefusal& refusal) override;
  void on_up(NodeNumber peer, net::Channel channel, const net::Hello& hello) override;
  void on_down(NodeNumber peer, net::Channel channel) override;
  void on_message(NodeNumber from, net::Channel channel, net::PeerMessage message) override;
  void on_progress(NodeNumber from, net::Channel channel) override;

 private:
  void on_raft(NodeNumber from, net::RaftBatch& batch);
  /// Suspends this node and returns true if the message proves that a disk was rolled back.
  bool shows_rollback(NodeNumber from, const Replica& replica, const raft::Message& message);
  void on_gossip(NodeNumber from, const net::Gossip& word);
  /// Asks the peer for its cluster record if `epoch` is newer than what this node has.
  void fetch_record(NodeNumber peer, std::uint64_t epoch);
  void on_record(std::string_view bytes);

  Services& parts_;
  std::set<NodeNumber> asked_for_record_;
  /// When a follower first acknowledged more than the log holds, by group and term.
  std::map<std::pair<raft::GroupId, raft::Term>, Micros> outrun_since_;
};

}  // namespace cairn::kv
