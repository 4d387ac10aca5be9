// The table of handovers: what the group owns, and how far it is with giving or receiving keys.
//
// The receiver's kAccept is the commit point. A frozen giver resumes only after the receiver has
// ruled the attempt out, and deletes only after it has heard of the kAccept. So at most one group
// serves a key, and at least one stores it.
#include <algorithm>
#include <utility>

#include "kv/command/types/invariant.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/handover_source.h"
#include "kv/engine/core/ownership.h"
#include "kv/engine/core/table.h"

namespace cairn::kv {
namespace {

// How many intervals Ownership::changes keeps. Replicas must agree on the number, so it changes
// only with a feature level.
constexpr std::size_t kChangedIntervalsKept = 16'384;

constexpr std::string_view kHandoverProgressKey = "p";

/// How far copying and clean-up have come. This changes with every step, so it is kept apart from
/// the Ownership, which readers share.
struct HandoverProgress {
  std::uint64_t next_chunk = 0;
  std::string clean_from{};
  bool clean_again = false;  // More records became obsolete during this clean-up scan.
  friend void plain_fields(auto& f, OfType<HandoverProgress> auto& x) {
    f(x.next_chunk, x.clean_from, x.clean_again);
  }
};

void note_change(Ownership& state, bool gained) {
  state.changes.push_back({state.handover.accepted, gained, state.handover.keys.ranges});
  std::size_t intervals = 0;
  auto kept = state.changes.end();
  while (kept != state.changes.begin() && intervals < kChangedIntervalsKept)
    intervals += (--kept)->ranges.size();
  if (kept != state.changes.begin()) state.known_from = std::prev(kept)->revision;
  state.changes.erase(state.changes.begin(), kept);
}

class HandoverTable final : public Table {
 public:
  explicit HandoverTable(Group& group) : group_(group), prefix_(group.prefix(kHandoverSpace)) {}

  EngineResult<void> load(const Database& database, std::uint32_t count) override;
  EngineResult<Answer> apply(Applying& entry) override;
  [[nodiscard]] std::uint32_t count() const override { return group_.ownership ? 2 : 0; }

  /// Each step is a batch of its own. So a step may use cursors, later entries find its items in
  /// the database, and readers learn of a freeze before any of the keys is deleted.
  bool reads_database(const Command* next, ItemStore& /*items*/) const override {
    return step_in_batch_ || (next != nullptr && is_handover_command(*next));
  }
  void save(Changes& /*changes*/) override { step_in_batch_ = false; }

 private:
  using Kind = HandoverCommand::Kind;
  using Phase = HandoverPhase;

  [[nodiscard]] const Ownership::Handover& handover() const { return group_.ownership->handover; }
  [[nodiscard]] bool is_superseded(const HandoverCommand& command) const;
  [[nodiscard]] bool has_valid_records(const HandoverCommand& command) const;
  /// Changes the ownership, and calls each table's phase_changed() if the phase has changed.
  template <class Edit>
  EngineResult<void> edit(Applying& entry, Edit change);
  EngineResult<void> take_step(Applying& entry, const HandoverCommand& command,
                               HandoverStatus& status);
  EngineResult<void> ask_for_obstacle(Applying& entry, Phase wanted, std::string& obstacle);
  EngineResult<void> offer(Applying& entry, HandoverStatus& status);
  EngineResult<void> expect(Applying& entry, Revision attempt);
  EngineResult<void> abandon(Applying& entry, Phase next);
  EngineResult<void> take_copies(Applying& entry, const HandoverCommand& command);
  EngineResult<void> freeze(Applying& entry, HandoverStatus& status);
  EngineResult<void> accept(Applying& entry, const HandoverCommand& command);
  EngineResult<void> release(Applying& entry, Revision accepted);
  EngineResult<void> clean_up(Applying& entry);
  void store(std::string_view key, std::string_view value, std::uint64_t& word, Changes& changes);

  Group& group_;
  const std::string prefix_;
  HandoverProgress progress_;
  std::uint64_t ownership_word_ = 0, progress_word_ = 0;
  bool step_in_batch_ = false;
};

EngineResult<void> HandoverTable::load(const Database& database, std::uint32_t /*count*/) {
  if (!group_.ownership) return {};
  std::string bytes;
  const auto found = database.get(prefix_ + std::string(kHandoverProgressKey), &bytes);
  if (!found) return found.error();
  const auto progress = from_plain_form<HandoverProgress>(bytes);
  if (!*found || !progress) return database.corrupt();
  progress_ = *progress;
  progress_word_ = StateHash::record_word(kHandoverSpace, kHandoverProgressKey, bytes);
  ownership_word_ =
      StateHash::record_word(kHandoverSpace, kOwnershipKey, encode_ownership(*group_.ownership));
  return {};
}

EngineResult<Answer> HandoverTable::apply(Applying& entry) {
  if (!entry.is_for(kHandoverSpace)) return entry.pass_on();
  const std::optional<HandoverCommand> command = handover_command_of(entry.command);
  if (!command || !has_valid_records(*command)) return refused_with(Errc::kBadRequest);
  if (entry.revision < command->at_least || is_superseded(*command))
    return refused_with(Errc::kRevisionMismatch);

  step_in_batch_ = true;
  const OwnershipPtr before = group_.ownership;
  HandoverStatus status;
  if (auto done = take_step(entry, *command, status); !done) return done.error();
  if (group_.ownership != before)
    store(kOwnershipKey, encode_ownership(*group_.ownership), ownership_word_, entry.changes);
  store(kHandoverProgressKey, to_plain_form(progress_), progress_word_, entry.changes);

  status.phase = handover().phase;
  status.accepted = handover().accepted;
  status.has_leftovers = group_.ownership->has_leftovers;
  Answer answer = entry.applied();
  answer.record = to_plain_form(status);
  return answer;
}

bool HandoverTable::has_valid_records(const HandoverCommand& command) const {
  return std::ranges::all_of(command.records, [this](const CopiedRecord& record) {
    const TableType* const type = group_.schema.owner(Space{record.space});
    return type != nullptr && !type->copied.empty() &&
           (!record.value || type->accepts({Space{record.space}, record.key, *record.value}));
  });
}

bool HandoverTable::is_superseded(const HandoverCommand& command) const {
  const Kind kind = command.kind;
  const bool may_begin = kind == Kind::kOffer || kind == Kind::kExpect || kind == Kind::kCancel;
  if (!group_.ownership) return !may_begin;
  if (kind == Kind::kCleanUp) return false;
  if (command.epoch != handover().epoch) return !may_begin || command.epoch < handover().epoch;
  if (handover().phase >= Phase::kDone || kind == Kind::kOffer || kind == Kind::kCancel)
    return false;
  if (kind == Kind::kExpect) return command.attempt < handover().attempt;
  if (kind == Kind::kRelease) return !group_.ownership->frozen();
  if (command.attempt != handover().attempt) return true;
  if (kind == Kind::kResume || kind == Kind::kFreeze) return handover().phase == Phase::kIdle;
  return !group_.ownership->receiving() || command.chunk != progress_.next_chunk;
}

template <class Edit>
EngineResult<void> HandoverTable::edit(Applying& entry, Edit change) {
  const auto next = std::make_shared<Ownership>(*group_.ownership);
  change(*next);
  const OwnershipPtr before = std::exchange(group_.ownership, next);
  if (before->handover.phase == next->handover.phase) return {};
  for (const auto& [type, table] : group_.tables)
    if (auto done = table->phase_changed(entry, before->handover.phase); !done) return done;
  return {};
}

EngineResult<void> HandoverTable::take_step(Applying& entry, const HandoverCommand& command,
                                            HandoverStatus& status) {
  if (command.kind == Kind::kCleanUp) return clean_up(entry);
  if (!group_.ownership)
    group_.ownership = std::make_shared<Ownership>(Ownership{{command.moving.hash, command.owned}});
  if (command.epoch > handover().epoch) {
    const auto begin = [&command](Ownership& state) {
      state.handover = {.epoch = command.epoch, .peer = command.peer, .keys = command.moving};
    };
    if (auto done = edit(entry, begin); !done) return done;
  }
  if (handover().phase >= Phase::kDone) return {};
  switch (command.kind) {
    case Kind::kOffer:
      return offer(entry, status);
    case Kind::kExpect:
      return expect(entry, command.attempt);
    case Kind::kResume:
      return abandon(entry, Phase::kGiving);
    case Kind::kCopy:
      return take_copies(entry, command);
    case Kind::kFreeze:
      return freeze(entry, status);
    case Kind::kAccept:
      return accept(entry, command);
    case Kind::kRelease:
      return release(entry, command.accepted);
    default:
      return abandon(entry, Phase::kCancelled);
  }
}

EngineResult<void> HandoverTable::ask_for_obstacle(Applying& entry, Phase wanted,
                                                   std::string& obstacle) {
  for (const auto& [type, table] : group_.tables) {
    EngineResult<std::string> found = table->obstacle_to(entry, wanted);
    if (!found) return found.error();
    if (obstacle.empty()) obstacle = std::move(*found);
  }
  return {};
}

EngineResult<void> HandoverTable::offer(Applying& entry, HandoverStatus& status) {
  const bool begins = handover().phase == Phase::kIdle;
  if (begins)
    if (auto done = ask_for_obstacle(entry, Phase::kGiving, status.obstacle); !done) return done;
  if (!status.obstacle.empty()) return {};
  return edit(entry, [&](Ownership& state) {
    state.handover.attempt = entry.revision;
    if (begins) state.handover.phase = Phase::kGiving;
  });
}

EngineResult<void> HandoverTable::expect(Applying& entry, Revision attempt) {
  if (attempt != handover().attempt)
    if (auto done = abandon(entry, Phase::kIdle); !done) return done;
  return edit(entry, [attempt](Ownership& state) {
    state.handover.attempt = attempt;
    // Receive only once all leftover records are cleaned up. Otherwise a key that the giver has
    // deleted in the meantime would reappear.
    if (!state.has_leftovers) state.handover.phase = Phase::kReceiving;
  });
}

/// Undoes the current handover attempt in this group, and enters the phase `next`.
EngineResult<void> HandoverTable::abandon(Applying& entry, Phase next) {
  return edit(entry, [this, next](Ownership& state) {
    if (state.frozen()) {
      state.owned.ranges = joined(state.owned.ranges, state.handover.keys.ranges);
      state.epoch = state.handover.epoch_before;
    } else if (state.receiving() && progress_.next_chunk > 0) {
      state.has_leftovers = true;
      progress_ = {};
    }
    state.handover.phase = next;
  });
}

EngineResult<void> HandoverTable::take_copies(Applying& entry, const HandoverCommand& command) {
  ++progress_.next_chunk;
  for (const CopiedRecord& record : command.records)
    if (Table* const table = group_.table_of(Space{record.space}))
      if (auto done = table->take_copy(entry, record, command.giver_lease_ms); !done) return done;
  return {};
}

EngineResult<void> HandoverTable::freeze(Applying& entry, HandoverStatus& status) {
  if (!group_.ownership->frozen()) {
    if (auto done = ask_for_obstacle(entry, Phase::kFrozen, status.obstacle); !done) return done;
    auto done = edit(entry, [&](Ownership& state) {
      state.handover.phase = status.obstacle.empty() ? Phase::kFrozen : Phase::kDraining;
      if (!state.frozen()) return;
      state.owned.ranges = without(state.owned.ranges, state.handover.keys.ranges);
      state.handover.frozen_at = entry.revision;
      state.handover.epoch_before = std::exchange(state.epoch, state.handover.epoch);
    });
    if (!done || !group_.ownership->frozen()) return done;
  }
  for (const auto& [type, table] : group_.tables) {
    EngineResult<std::string> summary = table->summary(entry);
    if (!summary) return summary.error();
    if (summary->empty()) continue;
    status.summaries.push_back({static_cast<std::uint8_t>(type->first_space), std::move(*summary)});
  }
  return {};
}

EngineResult<void> HandoverTable::accept(Applying& entry, const HandoverCommand& command) {
  CAIRN_INVARIANT(group_.ownership->receiving() && !group_.ownership->has_leftovers,
                  "a group accepts only keys that it has received into a clean state");
  if (auto done = take_copies(entry, command); !done) return done;
  for (const auto& [type, table] : group_.tables) {
    const auto own = std::ranges::find(
        command.summaries, static_cast<std::uint8_t>(type->first_space), &TableSummary::table);
    const std::string_view summary =
        own != command.summaries.end() ? own->bytes : std::string_view();
    if (auto done = table->inherit(entry, summary); !done) return done;
  }
  progress_.next_chunk = 0;
  group_.record.last_change = group_.record.last_revision;
  return edit(entry, [&entry](Ownership& state) {
    state.owned.ranges = joined(state.owned.ranges, state.handover.keys.ranges);
    state.epoch = state.handover.epoch;
    state.handover.phase = Phase::kDone;
    state.handover.accepted = entry.revision;
    note_change(state, true);
  });
}

EngineResult<void> HandoverTable::release(Applying& entry, Revision accepted) {
  CAIRN_INVARIANT(group_.ownership->frozen(), "a group gives up only keys that it has frozen");
  progress_.clean_again = !progress_.clean_from.empty();
  group_.record.last_change = group_.record.last_revision;
  return edit(entry, [accepted](Ownership& state) {
    state.handover.phase = Phase::kDone;
    state.handover.accepted = accepted;
    state.has_leftovers = true;
    note_change(state, false);
  });
}

EngineResult<void> HandoverTable::clean_up(Applying& entry) {
  if (!group_.ownership->has_leftovers) return {};
  EngineResult<void> dropped;
  std::size_t records = 0, bytes = 0;
  const auto drop = [&](std::string_view key, const Cursor& at) {
    const TableRecord record{Space{static_cast<std::uint8_t>(key.front())}, key.substr(1),
                             at.value()};
    dropped = group_.table_of(record.space)->drop_if_leftover(entry, record);
    // Count the whole record, since replicas differ in which values they keep in files.
    bytes += key.size() + at.record_bytes();
    return dropped && ++records < kCleanedRecordsPerStep && bytes < kCleanedBytesPerStep;
  };
  const auto rest = group_.schema.walk_copied(
      entry.database, nullptr, generation_prefix(group_.id, group_.record.generation),
      progress_.clean_from, drop);
  if (!rest) return rest.error();
  progress_.clean_from = rest->value_or("");
  if (!dropped || *rest || std::exchange(progress_.clean_again, false)) return dropped;
  return edit(entry, [](Ownership& state) { state.has_leftovers = false; });
}

void HandoverTable::store(std::string_view key, std::string_view value, std::uint64_t& word,
                          Changes& changes) {
  const std::uint64_t next = StateHash::record_word(kHandoverSpace, key, value);
  group_.hash.toggle_other(std::exchange(word, next) ^ next);
  changes.put(prefix_ + std::string(key), value);
}

bool accepts_handover_record(const TableRecord& record) {
  if (record.key == kOwnershipKey) return decode_ownership(record.value).has_value();
  return record.key == kHandoverProgressKey && from_plain_form<HandoverProgress>(record.value);
}

}  // namespace

TableType handover_table() {
  return {.first_space = kHandoverSpace,
          .last_space = kHandoverSpace,
          .since = kReshardingLevel,
          .make = make_table<HandoverTable>,
          .accepts = accepts_handover_record,
          .hash = hash_whole_record};
}

}  // namespace cairn::kv
