// Sends read requests for a partition to another node. They change nothing, so a lost request is
// retried, and a request may be at several nodes at once. Only the event loop uses these classes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "cairn/kv/request.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/routing/leader_calls.h"
#include "kv/node/replica/rpc/rpc.h"

namespace cairn::kv {

/// Which partition a request reads, and which of its replicas may answer.
struct PartitionRead {
  raft::GroupId group = 0;
  Micros deadline{0};
  Freshness fresh{};
  /// If not 0, the read fails with keys_moved() unless the group's key ownership has this epoch.
  std::uint32_t epoch = 0;
  /// How long the replica may hold the request as a long poll. The deadline includes this time.
  Micros wait{0};
};

/// A node-to-node request, and the function that decodes its answer.
template <class T>
struct PeerQuery {
  RequestKind kind = RequestKind::kRelayed;
  std::string body;
  std::optional<T> (*decode)(std::string_view) = nullptr;
};

/// Returns the body of a RequestKind::kRelayed.
[[nodiscard]] std::string encode_relayed(raft::GroupId group, const Request& request);
[[nodiscard]] std::optional<Reply> decode_relayed_reply(std::string_view bytes);

/// Wraps `asked`, an alternative of Request, in a query that a peer answers for `group`.
template <class Asked, class T = typename Asked::Reply>
[[nodiscard]] PeerQuery<T> relayed_query(raft::GroupId group, Asked asked) {
  const auto decode = [](std::string_view bytes) -> std::optional<T> {
    std::optional<Reply> reply = decode_relayed_reply(bytes);
    T* const answer = reply ? std::get_if<T>(&*reply) : nullptr;
    return answer != nullptr ? std::optional(std::move(*answer)) : std::nullopt;
  };
  return {RequestKind::kRelayed, encode_relayed(group, std::move(asked)), decode};
}

/// A request that makes a replica retain some state. The answer names the node that retains it.
struct PeerTask {
  RequestKind kind = RequestKind::kRelayed;
  std::string body;
};

/// The leader is asked first, or any replica for an eventual read. A further node is asked after a
/// loss or a refusal that concerns only the asked node, when another node becomes the leader, and
/// when a quarter of the time has passed without an answer. The first answer counts.
class RemoteReads final : public LeaderCalls {
 public:
  RemoteReads(Runtime& runtime, PeerCalls& peers, Leaders& leaders, const LocalReplicas& replicas);

  /// Each ask() ends early with kNoLeader if the replica here has become the leader meanwhile.
  void ask(const PartitionRead& read, const ReadRequest& request, Callback<ReadResult> done);
  void ask(const PartitionRead& read, const ScanRequest& request, Callback<PageReply> done);
  void ask(const PartitionRead& read, PeerTask task, Callback<NodeNumber> done);
  template <class T>
  void ask(const PartitionRead& read, PeerQuery<T> query, Callback<T> done) {
    relay(read, query.kind, std::move(query.body), decoding(query, std::move(done)));
  }
  template <class Asked, class T = typename Asked::Reply>
  void ask(const PartitionRead& read, Asked asked, Callback<T> done) {
    ask(read, relayed_query(read.group, std::move(asked)), std::move(done));
  }
  /// Asks only `node`, once. A lost request fails with kNoLeader.
  template <class T>
  void ask_node(NodeNumber node, Micros deadline, PeerQuery<T> query, Callback<T> done) {
    relay_to(node, deadline, query.kind, std::move(query.body), decoding(query, std::move(done)));
  }

  /// Reads a page from the view pinned on `holder`, once. With no reply, the pin counts as gone.
  void pinned_page(NodeNumber holder, const ScanRequest& request, Micros deadline,
                   Callback<PageReply> done);
  /// Tells `holder` that a paginated scan has ended. If the message is lost, the pins expire.
  void finish_list(NodeNumber holder, std::uint64_t list);

 private:
  [[nodiscard]] static Error unreadable_answer();
  template <class T>
  [[nodiscard]] static Callback<AdminReply> decoding(const PeerQuery<T>& query, Callback<T> done) {
    return [decode = query.decode, done = std::move(done)](const Result<AdminReply>& reply) {
      if (!reply) return done(reply.error());
      std::optional<T> answer = decode(reply->body);
      answer ? done(std::move(*answer)) : done(unreadable_answer());
    };
  }
  template <class T>
  [[nodiscard]] static Callback<RpcReply> expecting(Callback<T> done);
  void relay(const PartitionRead& read, RequestKind kind, std::string body,
             Callback<AdminReply> done);
  void relay_to(NodeNumber node, Micros deadline, RequestKind kind, std::string body,
                Callback<AdminReply> done);
  void begin(const PartitionRead& read, RequestKind kind, std::string body,
             Callback<RpcReply> done);
  void answered(Call& call, NodeNumber from, std::optional<RpcReply> reply);

  NodeNumber target(const Call& call) const override;
  void send(const CallPtr& call, NodeNumber to) override;
  bool has_better_target(const Call& call) const override;
  bool belongs_here(const Call& call) const override;
  Error overdue(const Call& call) const override;

  Runtime& runtime_;
  PeerCalls& peers_;
  Leaders& leaders_;
  const LocalReplicas& replicas_;
};

}  // namespace cairn::kv
