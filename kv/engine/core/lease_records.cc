#include "kv/engine/core/lease_records.h"

#include "kv/command/codec/plain_form.h"
#include "kv/command/util/bytes.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kTimedForm = 1;
constexpr std::uint8_t kOwnedForm = 2;  // The owner follows the deadline and the timer.

std::string begin_timed(const TimedRecord& record, std::uint64_t owner = 0) {
  std::string out;
  out.reserve(64);
  append_le(out, owner == 0 ? kTimedForm : kOwnedForm);
  append_le(out, record.deadline_ms);
  append_le(out, record.timer_ms);
  if (owner != 0) append_le(out, owner);
  return out;
}

/// Reads the fields that all timed records share. `owner` is null for types without an owner.
bool read_timed(ByteReader& in, TimedRecord& record, std::uint64_t* owner = nullptr) {
  const auto form = in.le<std::uint8_t>();
  record.deadline_ms = in.le<std::uint64_t>();
  record.timer_ms = in.le<std::uint64_t>();
  if (form != kOwnedForm || owner == nullptr) return form == kTimedForm;
  *owner = in.le<std::uint64_t>();
  return *owner != 0;
}

}  // namespace

LeaseStatus LeaseRecord::status(LeaseId id, std::uint64_t now_ms) const {
  if (!stored()) return {.id = id};
  return {id, state, ttl_ms, remaining_ms(now_ms), partition, branch, branches, granted_by};
}

LockStatus LockRecord::status(std::uint64_t now_ms) const {
  if (!holder) return {.token = token};
  return {token, holder, static_cast<std::uint32_t>(remaining_ms(now_ms)),
          static_cast<std::uint32_t>(queue.size())};
}

std::string encode_record(const LeaseRecord& record) {
  std::string out = begin_timed(record);
  append_le(out, static_cast<std::uint8_t>(record.state));
  append_lease_ttl(out, record.ttl_ms);
  append_le(out, record.partition);
  append_le(out, record.branch);
  append_le(out, record.keys);
  append_le(out, record.keys_after_sweep);
  append_sized(out, record.walk_from);
  const bool spreads = record.follows_home || !record.branches.empty();
  if (record.granted_by != 0 || spreads) append_le(out, record.granted_by);
  if (spreads) PlainWriter{out}(record.follows_home, record.branches);
  return out;
}

bool decode_record(std::string_view bytes, LeaseRecord& record) {
  ByteReader in(bytes);
  if (!read_timed(in, record)) return false;
  record.state = LeaseState{in.le<std::uint8_t>()};
  record.ttl_ms = read_lease_ttl(in);
  record.partition = in.le<std::uint32_t>();
  record.branch = in.le<std::uint64_t>();
  record.keys = in.le<std::uint64_t>();
  record.keys_after_sweep = in.le<std::uint64_t>();
  record.walk_from = in.sized();
  if (!in.rest().empty()) {
    record.granted_by = in.le<std::uint64_t>();
    if (record.granted_by == 0 && in.rest().empty()) return false;
  }
  PlainReader rest(in.rest());
  if (!in.rest().empty()) rest(record.follows_home, record.branches);
  return in.ok() && rest.done() && record.state <= LeaseState::kExpired;
}

std::string encode_record(const KeyLifeRecord& record) {
  std::string out = begin_timed(record);
  append_le(out, record.mod_revision);
  return out;
}

bool decode_record(std::string_view bytes, KeyLifeRecord& record) {
  ByteReader in(bytes);
  if (!read_timed(in, record)) return false;
  record.mod_revision = in.le<std::uint64_t>();
  return in.done();
}

std::string encode_record(const LockRecord& record) {
  std::string out = begin_timed(record, record.owner);
  append_le(out, record.token);
  if (!record.holder) return out;
  append_claim(out, *record.holder);
  append_le(out, static_cast<std::uint32_t>(record.queue.size()));
  for (const std::uint64_t ticket : record.queue) append_le(out, ticket);
  return out;
}

bool decode_record(std::string_view bytes, LockRecord& record) {
  ByteReader in(bytes);
  if (!read_timed(in, record, &record.owner)) return false;
  record.token = in.le<std::uint64_t>();
  if (in.done()) return true;
  if (!read_claim(in, record.holder.emplace())) return false;
  record.queue.resize(in.count(in.le<std::uint32_t>(), sizeof(std::uint64_t)));
  for (std::uint64_t& ticket : record.queue) ticket = in.le<std::uint64_t>();
  return in.done();
}

std::string encode_record(const WaiterRecord& record) {
  std::string out = begin_timed(record, record.owner);
  append_claim(out, record.claim);
  return out;
}

bool decode_record(std::string_view bytes, WaiterRecord& record) {
  ByteReader in(bytes);
  return read_timed(in, record, &record.owner) && read_claim(in, record.claim) && in.done();
}

std::string numbered_key(std::uint64_t number, std::string_view rest) {
  std::string out;
  append_be(out, number);
  out.append(rest);
  return out;
}

std::string encode_revision(Revision revision) {
  std::string out;
  append_le(out, revision);
  return out;
}

std::optional<Revision> decode_revision(std::string_view bytes) {
  ByteReader in(bytes);
  const auto revision = in.le<std::uint64_t>();
  return in.done() ? std::optional(revision) : std::nullopt;
}

std::string timer_key(std::uint64_t at_ms, Space space, std::string_view key) {
  std::string out;
  append_be(out, at_ms);
  append_le(out, static_cast<std::uint8_t>(space));
  out.append(key);
  return out;
}

std::optional<Timer> parse_timer_key(std::string_view bytes) {
  ByteReader in(bytes);
  Timer timer;
  timer.at_ms = in.be<std::uint64_t>();
  timer.space = Space{in.le<std::uint8_t>()};
  timer.key = in.rest();
  const bool numbered = timer.key.size() >= sizeof(std::uint64_t);
  const bool fits = (timer.space == Space::kLease && timer.key.size() == sizeof(LeaseId)) ||
                    (timer.space == Space::kLockWaiter && numbered) ||
                    timer.space == Space::kKeyLife || timer.space == Space::kLock;
  if (!in.ok() || timer.key.empty() || !fits) return std::nullopt;
  return timer;
}

}  // namespace cairn::kv
