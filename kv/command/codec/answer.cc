#include <capnp/any.h>
#include <capnp/message.h>
#include <kj/exception.h>

#include <algorithm>
#include <iterator>
#include <stdexcept>
#include <utility>

#include "kv/command/codec/command.capnp.h"
#include "kv/command/codec/command.h"
#include "kv/command/codec/commit_command.h"
#include "kv/command/codec/holdings.h"
#include "kv/command/codec/lifetime_word.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/message.h"
#include "kv/command/codec/moved.h"

namespace cairn::kv {
namespace {

constexpr std::uint16_t kAnswerVersion = 1;
/// The size of an answer without the fields of level 3.
constexpr std::uint16_t kShortAnswerDataWords = 4;
constexpr std::uint16_t kShortAnswerPointers = 2;

struct KnownRefusal {
  Errc code;
  wire::Refusal stored;
  const char* detail;
};

constexpr KnownRefusal kRefusals[] = {
    {Errc::kRevisionMismatch, wire::Refusal::REVISION_MISMATCH,
     "the condition on the key's revision does not hold"},
    {Errc::kIdempotencyMismatch, wire::Refusal::IDEMPOTENCY_MISMATCH,
     "this idempotency key was used with another request"},
    {Errc::kOverloaded, wire::Refusal::OVERLOADED,
     "the partition's table of sessions or idempotency keys is full"},
    {Errc::kBadRequest, wire::Refusal::BAD_REQUEST, ""},
    {Errc::kNoLeader, wire::Refusal::NO_LEADER, ""},
    {Errc::kUpgradePending, wire::Refusal::UPGRADE_PENDING,
     "the partition has not reached the feature level of this request yet: try again"},
    {Errc::kTooLarge, wire::Refusal::TOO_LARGE,
     "the request visits more than 10000 keys, reads more than 64 MiB or answers more than "
     "9 MiB: ask for less"},
    {Errc::kTxnConflict, wire::Refusal::TXN_CONFLICT,
     "another transaction was in the way: try again"},
    {Errc::kDuplicateKey, wire::Refusal::DUPLICATE_KEY, "the transaction writes a key twice"},
    {Errc::kNotANumber, wire::Refusal::NOT_A_NUMBER,
     "the key's value is not a decimal 64-bit number"},
    {Errc::kOutOfRange, wire::Refusal::OUT_OF_RANGE, "the sum does not fit a signed 64-bit number"},
    {Errc::kCompacted, wire::Refusal::COMPACTED, "that revision is no longer kept"},
    {Errc::kLeaseNotFound, wire::Refusal::LEASE_NOT_FOUND,
     "the lease has ended or never existed: grant a new one"},
    {Errc::kLockHeld, wire::Refusal::LOCK_HELD, "another client holds the lock"},
    {Errc::kLockLost, wire::Refusal::LOCK_LOST,
     "the token is not the holder's: stop the work and acquire the lock again"},
    {Errc::kStaleToken, wire::Refusal::STALE_TOKEN,
     "the token is not the newest of its lock: stop the work"},
    {Errc::kCrossPartition, wire::Refusal::CROSS_PARTITION,
     "the key and its lease live in different partitions: give them a common {tag}"},
    {Errc::kForbidden, wire::Refusal::FORBIDDEN,
     "rights changed while the request was in flight: try again"},
    {Errc::kQuotaExceeded, wire::Refusal::QUOTA_EXCEEDED,
     "a prefix would hold more than its quota: delete keys, or raise the quota"},
    {Errc::kFutureRevision, wire::Refusal::FUTURE_REVISION,
     "the cluster has not reached that revision: name one that an answer gave"},
    {Errc::kKeyNotFound, wire::Refusal::KEY_NOT_FOUND,
     "the key is absent, so it has no value or lease to keep"},
    {Errc::kLeaseExists, wire::Refusal::LEASE_EXISTS,
     "a lease has this id already: choose another"},
};

const KnownRefusal* find_refusal(Errc code) {
  const auto* const found = std::ranges::find(kRefusals, code, &KnownRefusal::code);
  return found == std::end(kRefusals) ? nullptr : found;
}

wire::Refusal wire_refusal(const std::optional<Errc>& error) {
  if (!error) return wire::Refusal::NONE;
  if (const KnownRefusal* const known = find_refusal(*error)) return known->stored;
  throw std::logic_error("encode_answer: no apply gives this error");
}

bool read_refusal(wire::Refusal refusal, std::optional<Errc>& error) {
  if (refusal == wire::Refusal::NONE) return true;
  const auto* const found = std::ranges::find(kRefusals, refusal, &KnownRefusal::stored);
  if (found == std::end(kRefusals)) return false;
  error = found->code;
  return true;
}

bool is_short(const Answer& answer) {
  return answer.record.empty() && answer.member.empty() &&
         (!answer.previous || lifetime_word(*answer.previous) == 0);
}

wire::Answer::Builder begin_answer(const Answer& answer, capnp::MessageBuilder& message) {
  if (is_short(answer)) {
    return message.getRoot<capnp::AnyPointer>()
        .initAsAnyStruct(kShortAnswerDataWords, kShortAnswerPointers)
        .as<wire::Answer>();
  }
  auto out = message.initRoot<wire::Answer>();
  if (answer.previous) out.setPreviousLease(lifetime_word(*answer.previous));
  if (!answer.record.empty()) out.setRecord(wire::as_data(answer.record));
  if (!answer.member.empty()) out.setMember(wire::as_data(answer.member));
  return out;
}

bool well_formed(const Answer& answer) {
  if (answer.last_key.size() > kCommandKeyBytesMax) return false;
  if (answer.record.size() > kAnswerRecordBytesMax) return false;
  if (answer.member.size() > kAnswerMemberBytesMax) return false;
  if (!answer.previous) return true;
  return answer.previous->key.size() <= kCommandKeyBytesMax &&
         answer.previous->value.size() <= kCommandValueBytesMax;
}

std::size_t message_words(const Answer& answer) {
  std::size_t words = is_short(answer) ? std::size_t{kShortAnswerDataWords + kShortAnswerPointers}
                                       : capnp::sizeInWords<wire::Answer>();
  words += 1 + wire::blob_words(answer.last_key.size()) + wire::blob_words(answer.record.size()) +
           wire::blob_words(answer.member.size());
  if (answer.previous) {
    words += capnp::sizeInWords<wire::PreviousItem>() +
             wire::blob_words(answer.previous->key.size()) +
             wire::blob_words(answer.previous->value.size());
  }
  return words;
}

Item read_item(wire::PreviousItem::Reader in) {
  Item item;
  item.key = wire::as_view(in.getKey());
  item.value = wire::as_view(in.getValue());
  item.create_revision = in.getCreateRevision();
  item.mod_revision = in.getModRevision();
  item.version = in.getVersion();
  return item;
}

boost::system::result<Answer> read_answer(wire::Answer::Reader in) {
  if (in.getVersion() > kAnswerVersion) return CommandError::kNewerVersion;
  if (in.getVersion() == 0) return CommandError::kMalformed;
  Answer answer;
  if (!read_refusal(in.getRefusal(), answer.error)) return CommandError::kMalformed;
  answer.session_unknown = in.getSessionUnknown();
  answer.wrong_epoch = in.getWrongEpoch();
  answer.replayed = in.getReplayed();
  answer.created = in.getCreated();
  answer.more = in.getMore();
  answer.revision = in.getRevision();
  answer.version = in.getItemVersion();
  answer.deleted = in.getDeleted();
  answer.last_key = wire::as_view(in.getLastKey());
  answer.record = wire::as_view(in.getRecord());
  answer.member = wire::as_view(in.getMember());
  if (in.hasPrevious()) {
    answer.previous = read_item(in.getPrevious());
    set_lifetime(*answer.previous, in.getPreviousLease());
  }
  if (!well_formed(answer)) return CommandError::kMalformed;
  return answer;
}

}  // namespace

Error no_time_left() {
  return Error(Errc::kTimeout, "no time was left when the call began: nothing was done");
}

Error refusal_of(const Answer& answer) {
  if (answer.wrong_epoch) return keys_moved();
  Error e(*answer.error);
  e.applied = answer.applied();
  e.replayed = answer.replayed;
  if (const KnownRefusal* const known = find_refusal(e.code)) e.detail = known->detail;
  if (e.code == Errc::kForbidden && answer.revision == 0)
    e.detail =
        "the user lacks the right `write` on a key of this lease, and is not recorded as its "
        "granter (a lease from before access control has none): ask an administrator";
  if (e.code == Errc::kQuotaExceeded && !answer.record.empty()) e.detail = answer.record;
  if (!answer.member.empty()) e.detail = answer.member + ": " + e.detail;
  if (conflict_in(answer)) e.detail = "an undecided transaction holds one of the keys: try again";
  if (auto no_room = no_room_text(answer)) e.detail = std::move(*no_room);
  switch (e.code) {
    case Errc::kRevisionMismatch:
    case Errc::kCompacted:
    case Errc::kLockHeld:
    case Errc::kStaleToken:
    case Errc::kForbidden:
      e.revision = answer.revision;
      break;
    case Errc::kOverloaded:
    case Errc::kUpgradePending:
      e.retry_after_ms = 100;
      break;
    default:
      break;
  }
  return e;
}

std::string encode_answer(const Answer& answer) {
  if (!well_formed(answer)) throw std::logic_error("encode_answer: the answer is not valid");
  wire::OneSegmentBuilder message(message_words(answer));
  auto out = begin_answer(answer, message);
  out.setVersion(kAnswerVersion);
  out.setRefusal(wire_refusal(answer.error));
  out.setSessionUnknown(answer.session_unknown);
  out.setWrongEpoch(answer.wrong_epoch);
  out.setReplayed(answer.replayed);
  out.setCreated(answer.created);
  out.setMore(answer.more);
  out.setRevision(answer.revision);
  out.setItemVersion(answer.version);
  out.setDeleted(answer.deleted);
  if (!answer.last_key.empty()) out.setLastKey(wire::as_data(answer.last_key));
  if (answer.previous) {
    auto item = out.initPrevious();
    item.setKey(wire::as_data(answer.previous->key));
    item.setValue(wire::as_data(answer.previous->value));
    item.setCreateRevision(answer.previous->create_revision);
    item.setModRevision(answer.previous->mod_revision);
    item.setVersion(answer.previous->version);
  }
  return message.take();
}

boost::system::result<Answer> decode_answer(std::string_view bytes) {
  if (bytes.size() > kCommandBytesMax) return CommandError::kMalformed;
  try {
    wire::OneSegment segment;
    if (!segment.open(bytes)) return CommandError::kMalformed;
    const kj::ArrayPtr<const capnp::word> words = segment.words();
    capnp::SegmentArrayMessageReader message(kj::arrayPtr(&words, 1), segment.limits());
    return read_answer(message.getRoot<wire::Answer>());
  } catch (const kj::Exception&) {
    return CommandError::kMalformed;
  }
}

}  // namespace cairn::kv
