// The requests that nodes send each other about the cluster itself, and their bytes (README.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/kv/members.h"
#include "kv/command/requests/codec.h"

namespace cairn::kv {

/// Asks the cluster to readmit a data directory (an incarnation) under its node's id.
struct RejoinRequest {
  struct Reply {};
  std::uint64_t node = 0;
  std::uint64_t incarnation = 0;
};

/// Asks a node for its view of those of the given partitions that it holds.
struct PartitionsRequest {
  struct Reply {
    std::vector<PartitionView> partitions{};
  };
  std::vector<std::uint32_t> partitions{};
};

/// Encodes and decodes `Asked`: RejoinRequest, PartitionsRequest, or a <cairn/kv/members.h> request
/// that a peer decides. Both decoders fail as request_from() does.
template <class Asked>
struct AdminCodec {
  using Answer = typename Asked::Reply;

  /// The request's timeout is left out, because a peer request has a deadline of its own.
  [[nodiscard]] static std::string encode(Asked asked);
  [[nodiscard]] static Result<Asked> decode(std::string_view bytes);
  [[nodiscard]] static std::string encode_reply(const Answer& reply);
  [[nodiscard]] static Result<Answer> decode_reply(std::string_view bytes);
};

/// Returns a callback that gives `done` the encoded reply.
template <class Asked>
[[nodiscard]] Callback<typename Asked::Reply> encoding_reply(Callback<std::string> done) {
  return [done = std::move(done)](const Result<typename Asked::Reply>& reply) {
    reply ? done(AdminCodec<Asked>::encode_reply(*reply)) : done(reply.error());
  };
}

}  // namespace cairn::kv
