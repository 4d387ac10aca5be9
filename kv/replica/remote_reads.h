// Requests about a partition that another node answers. They change nothing, so they are repeated
// after any loss, and several nodes may have one at once. Only the event loop uses it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "cairn/kv/request.h"
#include "kv/replica/leader_calls.h"
#include "kv/replica/roles.h"
#include "kv/replica/rpc.h"

namespace cairn::kv {

/// Which partition a request reads, and which of its replicas may answer.
struct PartitionRead {
  raft::GroupId group = 0;
  Micros deadline{0};
  Freshness fresh{};
  /// Unless it is 0, the read fails with keys_moved() if the group's last handover has another.
  std::uint32_t epoch = 0;
  /// How long the replica may hold the request on purpose. It is a part of the deadline.
  Micros wait{0};
};

/// A request that only nodes make of each other, and the way to read its answer.
template <class T>
struct PeerQuery {
  RequestKind kind = RequestKind::kRelayed;
  std::string body;
  std::optional<T> (*decode)(std::string_view) = nullptr;
};

/// Returns the body of a RequestKind::kRelayed.
[[nodiscard]] std::string encode_relayed(raft::GroupId group, const Request& request);

/// The leader is asked first, or any replica for an eventual read. A further node is asked after a
/// loss or a refusal that concerns only the asked node, when another node becomes the leader, and
/// when a quarter of the time has passed without an answer. The first answer counts.
class RemoteReads final : public LeaderCalls {
 public:
  RemoteReads(Runtime& runtime, PeerCalls& peers, Leaders& leaders, const LocalReplicas& replicas);

  /// Each ask() ends early with kNoLeader if the replica here has become the leader meanwhile.
  void ask(const PartitionRead& read, const ReadRequest& request, Callback<ReadResult> done);
  void ask(const PartitionRead& read, const ScanRequest& request, Callback<PageReply> done);
  template <class T>
  void ask(const PartitionRead& read, PeerQuery<T> query, Callback<T> done) {
    relay(read, query.kind, std::move(query.body),
          [decode = query.decode, done = std::move(done)](const Result<std::string>& bytes) {
            if (!bytes) return done(bytes.error());
            std::optional<T> answer = decode(*bytes);
            answer ? done(std::move(*answer)) : done(unreadable_answer());
          });
  }
  /// `Asked` is an alternative of Request.
  template <class Asked, class T = typename Asked::Reply>
  void ask(const PartitionRead& read, Asked asked, Callback<T> done) {
    const auto decode = [](std::string_view bytes) -> std::optional<T> {
      std::optional<Reply> reply = decode_relayed_reply(bytes);
      T* const answer = reply ? std::get_if<T>(&*reply) : nullptr;
      return answer != nullptr ? std::optional(std::move(*answer)) : std::nullopt;
    };
    std::string body = encode_relayed(read.group, std::move(asked));
    ask(read, PeerQuery<T>{RequestKind::kRelayed, std::move(body), decode}, std::move(done));
  }

  /// Asks the node that has the pin, once. A page that does not come is a pin that is gone.
  void pinned_page(NodeNumber holder, const ScanRequest& request, Micros deadline,
                   Callback<PageReply> done);
  /// Tells the node that a list has ended. If the word is lost, its pins expire.
  void finish_list(NodeNumber holder, std::uint64_t list);

 private:
  [[nodiscard]] static Error unreadable_answer();
  [[nodiscard]] static std::optional<Reply> decode_relayed_reply(std::string_view bytes);
  template <class T>
  [[nodiscard]] static Callback<RpcReply> expecting(const Freshness& fresh, Callback<T> done);
  void relay(const PartitionRead& read, RequestKind kind, std::string body,
             Callback<std::string> done);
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
