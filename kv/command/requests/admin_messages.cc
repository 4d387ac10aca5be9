#include "kv/command/requests/admin_messages.h"

#include <utility>

#include "kv/command/requests/admin_requests.h"
#include "kv/command/requests/peer_message.h"

namespace cairn::kv {

template <>
struct FieldList<RejoinRequest> : FieldListOf<RejoinRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.node);
    f(2, x.incarnation);
  }
};

template <>
struct FieldList<RejoinRequest::Reply> : FieldListOf<RejoinRequest::Reply> {
  static void list(auto& /*f*/, auto& /*x*/) {}
};

template <>
struct FieldList<PartitionsRequest> : FieldListOf<PartitionsRequest> {
  static void list(auto& f, auto& x) { f(1, x.partitions); }
};

template <>
struct FieldList<PartitionsRequest::Reply> : FieldListOf<PartitionsRequest::Reply> {
  static void list(auto& f, auto& x) { f(1, x.partitions); }
};

namespace admin_form {
namespace {

/// Begins every message. Releases before 0.10.0 may send requests without it.
constexpr std::string_view kMark = "\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF";

}  // namespace
}  // namespace admin_form

template <class Asked>
std::string AdminCodec<Asked>::encode(Asked asked) {
  if constexpr (requires { asked.timeout; }) {
    asked.timeout = {};
    asked.explain = false;
  }
  return std::string(admin_form::kMark) + encode_peer_message(asked, false);
}

template <class Asked>
Result<Asked> AdminCodec<Asked>::decode(std::string_view bytes) {
  if (!bytes.starts_with(admin_form::kMark)) return sender_is_too_old();
  return decode_peer_message<Asked>(bytes.substr(admin_form::kMark.size()));
}

template <class Asked>
std::string AdminCodec<Asked>::encode_reply(const Answer& reply) {
  return std::string(admin_form::kMark) + encode_peer_message(reply, true);
}

template <class Asked>
auto AdminCodec<Asked>::decode_reply(std::string_view bytes) -> Result<Answer> {
  if (!bytes.starts_with(admin_form::kMark))
    return Error(Errc::kBadRequest, "the answer of a peer cannot be read");
  return decode_peer_message<Answer>(bytes.substr(admin_form::kMark.size()));
}

template struct AdminCodec<MemberChange>;
template struct AdminCodec<ReshardRequest>;
template struct AdminCodec<MoveLeaderRequest>;
template struct AdminCodec<StateComparison>;
template struct AdminCodec<RejoinRequest>;
template struct AdminCodec<PartitionsRequest>;

}  // namespace cairn::kv
