#include "kv/command/requests/admin_messages.h"

#include <cstddef>
#include <type_traits>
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

// Field order of the positional form, for encoding and decoding. It is released: never add a field.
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
void plain_fields(auto& f, OfType<PlanPhase> auto& x) {
  f(counted<std::uint16_t>(x.name), counted<std::uint16_t>(x.voters),
    counted<std::uint16_t>(x.also), x.failures_tolerated);
}
void plain_fields(auto& f, OfType<GroupPlan> auto& x) {
  f(x.metadata, x.partition, counted<std::uint16_t>(x.voters_before),
    counted<std::uint16_t>(x.voters_after), counted<std::uint16_t>(x.learners_after),
    x.bytes_to_ship, counted<std::uint8_t>(x.phases));
}
void plain_fields(auto& f, OfType<MemberPlan> auto& x) {
  f(x.change, x.bytes_to_ship, x.failures_tolerated, x.groups);
}
void plain_fields(auto& f, OfType<MoveLeaderRequest> auto& x) {
  f(x.partition, x.to);
}
void plain_fields(auto& f, OfType<PartitionLeader> auto& x) {
  f(x.leader);
}
void plain_fields(auto& f, OfType<RejoinRequest> auto& x) {
  f(x.node, x.incarnation);
}
void plain_fields(auto& f, OfType<PartitionsRequest> auto& x) {
  for (std::size_t i = 0; f.goes_on(i < x.partitions.size()); ++i) {
    if constexpr (!std::is_const_v<std::remove_reference_t<decltype(x)>>)
      x.partitions.emplace_back();
    f(x.partitions[i]);
  }
}
void plain_fields(auto& f, OfType<ReplicaView> auto& x) {
  f(x.node, x.match, counted<std::uint8_t>(x.state), counted<std::uint8_t>(x.role), x.diverged);
}
void plain_fields(auto& f, OfType<PartitionView> auto& x) {
  f(x.id, x.leader, x.term, x.commit, x.applied, x.joint, counted<std::uint16_t>(x.replicas));
}
void plain_fields(auto& f, OfType<PartitionsRequest::Reply> auto& x) {
  f(x.partitions);
}
void plain_fields(auto& f, OfType<StateComparison> auto& x) {
  f(x.metadata, x.partition, x.node, x.deep, x.heal);
}
void plain_fields(auto& f, OfType<StateDifference> auto& x) {
  f(x.key, x.revision, x.revision_against);
}
void plain_fields(auto& f, OfType<StateReport> auto& x) {
  f(x.metadata, x.partition, x.node, x.against, x.index, x.differing, x.healed, x.quarantined,
    x.sessions, x.buckets, x.keys);
}
void plain_fields(auto& /*f*/, OfType<RejoinRequest::Reply> auto& /*x*/) {}
// Resharding has no fields here, because it is newer than the positional form.
void plain_fields(auto& /*f*/, OfType<ReshardRequest> auto& /*x*/) {}
void plain_fields(auto& /*f*/, OfType<AdminCodec<ReshardRequest>::Answer> auto& /*x*/) {}

namespace admin_form {
namespace {

/// Begins a tagged message. No positional message can begin with these bytes.
constexpr std::string_view kMark = "\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF";

template <class T>
std::string encode(const T& message, WireForm form, bool is_reply) {
  if (form == WireForm::kPositional) return to_plain_form(message);
  return std::string(kMark) + encode_peer_message(message, is_reply);
}

template <class T>
Result<T> decode(std::string_view bytes) {
  if (admin_form_of(bytes) == WireForm::kTagged)
    return decode_peer_message<T>(bytes.substr(kMark.size()));
  T message;
  if (read_plain_form(bytes, message)) return message;
  return Error(Errc::kBadRequest, "the message of a peer cannot be read");
}

}  // namespace
}  // namespace admin_form

WireForm admin_form_of(std::string_view bytes) {
  return bytes.starts_with(admin_form::kMark) ? WireForm::kTagged : WireForm::kPositional;
}

template <class Asked>
Result<std::string> AdminCodec<Asked>::encode(Asked asked, WireForm form) {
  if constexpr (requires { asked.timeout; }) {
    asked.timeout = {};
    asked.explain = false;
  }
  std::string tagged = admin_form::encode(asked, WireForm::kTagged, false);
  if (form == WireForm::kTagged) return tagged;
  // Decode the bytes again, to detect a field that the form lacks or a count that it has truncated.
  std::string bytes = admin_form::encode(asked, form, false);
  const Result<Asked> read = decode(bytes);
  if (read && admin_form::encode(*read, WireForm::kTagged, false) == tagged) return bytes;
  return Error(Errc::kUpgradePending, "this request needs feature level 5: upgrade all nodes");
}

template <class Asked>
Result<Asked> AdminCodec<Asked>::decode(std::string_view bytes) {
  return admin_form::decode<Asked>(bytes);
}

template <class Asked>
std::string AdminCodec<Asked>::encode_reply(const Answer& reply, WireForm form) {
  return admin_form::encode(reply, form, true);
}

template <class Asked>
auto AdminCodec<Asked>::decode_reply(std::string_view bytes) -> Result<Answer> {
  return admin_form::decode<Answer>(bytes);
}

template struct AdminCodec<MemberChange>;
template struct AdminCodec<ReshardRequest>;
template struct AdminCodec<MoveLeaderRequest>;
template struct AdminCodec<StateComparison>;
template struct AdminCodec<RejoinRequest>;
template struct AdminCodec<PartitionsRequest>;

}  // namespace cairn::kv
