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
/// that a peer decides. Decoders read either wire form, and fail as request_from() does.
template <class Asked>
struct AdminCodec {
  using Answer = typename Asked::Reply;

  /// Fails with kUpgradePending if the form cannot hold the request. The request's timeout is left
  /// out, because a peer request has a deadline of its own.
  [[nodiscard]] static Result<std::string> encode(Asked asked, WireForm form);
  [[nodiscard]] static Result<Asked> decode(std::string_view bytes);
  /// Encodes a reply, omitting the fields that `form` cannot represent.
  [[nodiscard]] static std::string encode_reply(const Answer& reply, WireForm form);
  [[nodiscard]] static Result<Answer> decode_reply(std::string_view bytes);
};

[[nodiscard]] WireForm admin_form_of(std::string_view bytes);

/// Returns a callback that gives `done` the reply in the form in which `request` came.
template <class Asked>
[[nodiscard]] Callback<typename Asked::Reply> encoding_reply(std::string_view request,
                                                             Callback<std::string> done) {
  return [form = admin_form_of(request),
          done = std::move(done)](const Result<typename Asked::Reply>& reply) {
    reply ? done(AdminCodec<Asked>::encode_reply(*reply, form)) : done(reply.error());
  };
}

}  // namespace cairn::kv
