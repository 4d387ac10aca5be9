#include "kv/command/requests/admin_messages.h"

#include <cstddef>
#include <utility>

#include "kv/command/codec/plain_form.h"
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

// Field order of the positional form, which peers of 0.8.0 and 0.9.0 may send. Never add a field.
void plain_fields(auto& f, OfType<NewMember> auto& x) {
  f(x.id, x.learner, counted<std::uint16_t>(x.peer));
}
void plain_fields(auto& f, OfType<Member> auto& x) {
  f(x.id, counted<std::uint16_t>(x.peer));
}
void plain_fields(auto& f, OfType<MemberChange> auto& x) {
  f(x.dry_run, x.promote, counted<std::uint16_t>(x.remove), counted<std::uint16_t>(x.add));
  if (f.goes_on(x.replicas != 0 || !x.update.empty()))
    f(x.replicas, counted<std::uint16_t>(x.update));
}
void plain_fields(auto& f, OfType<MoveLeaderRequest> auto& x) {
  f(x.partition, x.to);
}
void plain_fields(auto& f, OfType<RejoinRequest> auto& x) {
  f(x.node, x.incarnation);
}
void plain_fields(auto& f, OfType<PartitionsRequest> auto& x) {
  for (std::size_t i = 0; f.goes_on(i < x.partitions.size()); ++i) {
    x.partitions.emplace_back();
    f(x.partitions[i]);
  }
}
void plain_fields(auto& f, OfType<StateComparison> auto& x) {
  f(x.metadata, x.partition, x.node, x.deep, x.heal);
}
// Resharding has no fields here, because it is newer than the positional form.
void plain_fields(auto& /*f*/, OfType<ReshardRequest> auto& /*x*/) {}

namespace admin_form {
namespace {

/// Begins a tagged message. No positional message can begin with these bytes.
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
  if (bytes.starts_with(admin_form::kMark))
    return decode_peer_message<Asked>(bytes.substr(admin_form::kMark.size()));
  Asked asked;
  if (read_plain_form(bytes, asked)) return asked;
  return Error(Errc::kBadRequest, "the message of a peer cannot be read");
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
