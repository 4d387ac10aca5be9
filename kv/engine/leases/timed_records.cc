#include "kv/engine/leases/timed_records.h"

namespace cairn::kv {

/// The retry delay grows while a handover is stalled. Only the giver caps the delay, since a record
/// whose copy is long overdue at the receiver is already gone at the giver.
std::uint64_t TimedRecords::after_transit(std::uint64_t due_ms) const {
  constexpr std::uint64_t kShortestMs = 200, kLongestAtGiverMs = 1000;
  const std::uint64_t pause = std::max(kShortestMs, (now_ms() - due_ms) / 4);
  return now_ms() + (receiving() ? pause : std::min(pause, kLongestAtGiverMs));
}

Answer TimedRecords::no_room() const {
  entry_.may_repeat = true;
  return refused_with(Errc::kOverloaded);
}

std::optional<Answer> TimedRecords::refusal_to_hold(const Holding& wanted,
                                                    const Holding& replaced) const {
  for (const HoldingKind kind : {kHeldLeases, kHeldLocks, kHeldLockBytes}) {
    const std::uint64_t freed = replaced.principal == wanted.principal ? replaced.amounts[kind] : 0;
    const std::uint64_t more = wanted.amounts[kind] - std::min(wanted.amounts[kind], freed);
    const auto bound = group_.holdings.obstacle(wanted.principal, kind, more);
    if (!bound) continue;
    entry_.may_repeat = true;
    return group_.holdings.refuse(kind, *bound);
  }
  return std::nullopt;
}

void TimedRecords::count(Space space, std::string_view key, TimedRecord& record,
                         const Holding& holding) {
  group_.holdings.change(space, key, record.stored_holding, holding);
  record.stored_holding = holding;
}

Answer TimedRecords::answer_with(LeaseReport report) const {
  report.now_ms = now_ms();
  Answer answer = entry_.applied();
  answer.record = encode_report(report);
  return answer;
}

std::string TimedRecords::full_key(Space space, std::string_view key) const {
  // The prefixes of a generation's spaces differ only in their last byte.
  std::string full;
  full.reserve(group_.current_prefix.size() + key.size());
  full.append(group_.current_prefix).back() = static_cast<char>(space);
  full.append(key);
  return full;
}

EngineResult<Revision> TimedRecords::read_revision(Space space, std::string_view key) const {
  const auto bytes = entry_.read_record(full_key(space, key));
  if (!bytes) return bytes.error();
  if (!*bytes) return Revision{0};
  const std::optional<Revision> revision = decode_revision(**bytes);
  if (!revision) return entry_.database.corrupt();
  return *revision;
}

void TimedRecords::replace_revision(Space space, std::string_view key, Revision before,
                                    Revision after) {
  for (const Revision revision : {before, after})
    if (revision != 0)
      group_.hash.toggle_other(StateHash::record_word(space, key, encode_revision(revision)));
  if (after != 0)
    entry_.changes.put_record(full_key(space, key), encode_revision(after));
  else
    entry_.changes.remove_record(full_key(space, key));
}

void TimedRecords::add_timer(std::uint64_t at_ms, Space space, std::string_view key) {
  const std::string timer = timer_key(at_ms, space, key);
  group_.hash.toggle_other(StateHash::record_word(Space::kTimer, timer, {}));
  entry_.changes.put(full_key(Space::kTimer, timer), {});
  if (group_.timers.count++ == 0) group_.timers.earliest_ms = at_ms;
}

void TimedRecords::remove_timer(std::uint64_t at_ms, Space space, std::string_view key) {
  const std::string timer = timer_key(at_ms, space, key);
  group_.hash.toggle_other(StateHash::record_word(Space::kTimer, timer, {}));
  entry_.changes.remove(full_key(Space::kTimer, timer));
  --group_.timers.count;
}

}  // namespace cairn::kv
