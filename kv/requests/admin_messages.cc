#include "kv/requests/admin_messages.h"

#include <cstddef>
#include <type_traits>
#include <utility>

#include "kv/requests/admin_requests.h"
#include "kv/requests/peer_message.h"
#include "kv/command/layout.h"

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

/// It begins a tagged message. No positional one can begin with it.
constexpr std::string_view kMark = "\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF";

/// The positional form, for both directions. It is released, so nothing is ever added here.
struct Layouts {
  template <class T>
  static void of(auto& io, T& x) {
    using layout::counted, layout::Is;
    using U8 = std::uint8_t;
    using U16 = std::uint16_t;
    if constexpr (Is<T, NewMember>) {
      io(x.id, x.learner, counted<U16>(x.peer));
    } else if constexpr (Is<T, Member>) {
      io(x.id, counted<U16>(x.peer));
    } else if constexpr (Is<T, MemberChange>) {
      io(x.dry_run, x.promote, counted<U16>(x.remove), counted<U16>(x.add));
      if (io.goes_on(x.replicas != 0 || !x.update.empty())) io(x.replicas, counted<U16>(x.update));
    } else if constexpr (Is<T, PlanPhase>) {
      io(counted<U16>(x.name), counted<U16>(x.voters), counted<U16>(x.also), x.failures_tolerated);
    } else if constexpr (Is<T, GroupPlan>) {
      io(x.metadata, x.partition, counted<U16>(x.voters_before), counted<U16>(x.voters_after),
         counted<U16>(x.learners_after), x.bytes_to_ship, counted<U8>(x.phases));
    } else if constexpr (Is<T, MemberPlan>) {
      io(x.change, x.bytes_to_ship, x.failures_tolerated, counted(x.groups));
    } else if constexpr (Is<T, MoveLeaderRequest>) {
      io(x.partition, x.to);
    } else if constexpr (Is<T, PartitionLeader>) {
      io(x.leader);
    } else if constexpr (Is<T, RejoinRequest>) {
      io(x.node, x.incarnation);
    } else if constexpr (Is<T, PartitionsRequest>) {
      for (std::size_t i = 0; io.goes_on(i < x.partitions.size()); ++i) {
        if constexpr (!std::is_const_v<T>) x.partitions.emplace_back();
        io(x.partitions[i]);
      }
    } else if constexpr (Is<T, ReplicaView>) {
      io(x.node, x.match, counted<U8>(x.state), counted<U8>(x.role), x.diverged);
    } else if constexpr (Is<T, PartitionView>) {
      io(x.id, x.leader, x.term, x.commit, x.applied, x.joint, counted<U16>(x.replicas));
    } else if constexpr (Is<T, PartitionsRequest::Reply>) {
      io(counted(x.partitions));
    } else if constexpr (Is<T, StateComparison>) {
      io(x.metadata, x.partition, x.node, x.deep, x.heal);
    } else if constexpr (Is<T, StateDifference>) {
      io(counted(x.key), x.revision, x.revision_against);
    } else if constexpr (Is<T, StateReport>) {
      io(x.metadata, x.partition, x.node, x.against, x.index, x.differing, x.healed, x.quarantined,
         x.sessions, counted(x.buckets), counted(x.keys));
    }
  }
};

template <class T>
std::string encode(const T& message, WireForm form, bool is_reply) {
  if (form == WireForm::kPositional) return layout::encode<Layouts>(message);
  return std::string(kMark) + encode_peer_message(message, is_reply);
}

template <class T>
Result<T> decode(std::string_view bytes) {
  if (admin_form_of(bytes) == WireForm::kTagged)
    return decode_peer_message<T>(bytes.substr(kMark.size()));
  T message;
  if (layout::decode<Layouts>(bytes, message)) return message;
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
  // Reading it back shows any field that the form lacks, and any count that it has cut.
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
