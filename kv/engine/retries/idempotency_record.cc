#include "kv/engine/retries/idempotency_record.h"

#include <utility>

#include "kv/command/codec/footprint.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kIdempotencyForm = 1;
constexpr std::uint8_t kMergedIdempotencyForm = 2;

struct RepeatRoute {
  enum class To : std::uint8_t {
    kSameGroup,  // a step of a prefix delete
    kOwner,      // the owner of `position`
    kAnyGroup,   // an attempt at a transaction, whose next attempt may begin with another key
  };
  To to = To::kSameGroup;
  /// The key's hash with the default seed, since a group learns the real seed only in a handover.
  std::uint64_t position = 0;
  friend void plain_fields(auto& f, OfType<RepeatRoute> auto& x) { f(x.to, x.position); }
};

}  // namespace

std::string encode_idempotency(const IdempotencyRecord& record) {
  const bool merged = record.origin != 0 || !record.chain.empty();
  std::string out;
  PlainWriter write{out};
  write(merged ? kMergedIdempotencyForm : kIdempotencyForm, record.request.low, record.request.high,
        record.expiry_ms, record.answer);
  if (merged) write(record.origin, record.chain);
  return out;
}

std::optional<IdempotencyRecord> decode_idempotency(std::string_view bytes) {
  PlainReader read(bytes);
  std::uint8_t form = 0;
  IdempotencyRecord record;
  read(form, record.request.low, record.request.high, record.expiry_ms, record.answer);
  if (form == kMergedIdempotencyForm) read(record.origin, record.chain);
  if (!read.done() || (form != kIdempotencyForm && form != kMergedIdempotencyForm))
    return std::nullopt;
  if (!record.chain.empty() && record.chain.size() <= sizeof(Command::principal))
    return std::nullopt;
  return record;
}

std::string repeat_route_of(const Command& command) {
  using To = RepeatRoute::To;
  if (command.kind == CommandKind::kRemovePrefix) return to_plain_form(RepeatRoute{To::kSameGroup});
  const std::optional<std::string_view> key = deciding_key_of(command);
  if (!key) return {};
  return to_plain_form(RepeatRoute{command.txn.attempt ? To::kAnyGroup : To::kOwner,
                                   hash_bytes(hashed_part(*key), {})});
}

std::string encode_with_route(Answer& answer, std::string route) {
  if (answer.more) return encode_answer(answer);
  answer.last_key.swap(route);
  std::string bytes = encode_answer(answer);
  answer.last_key.swap(route);
  return bytes;
}

std::string take_repeat_route(Answer& kept) {
  return kept.more ? std::string() : std::exchange(kept.last_key, {});
}

bool repeat_may_follow(const TableRecord& record, const HashedKeys& moving) {
  const std::optional<IdempotencyRecord> kept = decode_idempotency(record.value);
  if (!kept) return false;  // The record was removed; its copy expires by itself.
  auto answer = decode_answer(kept->answer);
  if (!answer) return false;
  const auto route = from_plain_form<RepeatRoute>(take_repeat_route(*answer));
  if (!route || route->to == RepeatRoute::To::kAnyGroup) return true;
  return route->to == RepeatRoute::To::kOwner &&
         (moving.hash != HashParams() || has_position(moving.ranges, route->position));
}

}  // namespace cairn::kv
