// The table of two-phase commit: the transactions that are prepared here with their locks, the
// decisions that were made here, the attempts that were aborted here, and the pages that were
// staged here. All are in memory too.
//
// A command reaches this table after the tables that answer retries and check rights and fences,
// and before the items table. So no write gets past a lock, and a retry gets its first answer
// without waiting for a lock.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "kv/command/codec/commit_command.h"
#include "kv/command/codec/footprint.h"
#include "kv/command/codec/limits.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/core/table.h"
#include "kv/engine/txn/commit_records.h"
#include "kv/engine/txn/commit_steps.h"
#include "kv/engine/txn/gather.h"

namespace cairn::kv {
namespace {

static_assert(Space{kCommitTable} == Space::kPrepared);

// Replicas must agree on these limits, so they change only with a feature level.
constexpr std::size_t kPreparedMax = 4096;
constexpr std::size_t kPreparedRecordBytesMax = kCommandBytesMax - (1u << 20);
constexpr std::size_t kDecisionsMax = 65'536;
constexpr std::size_t kUnfinishedBytesMax = 128u << 20;  // of prepared transactions and decisions
constexpr std::size_t kAbortedMax = 4096;
constexpr std::uint64_t kAttemptsKeptMs = 60'000;

class CommitTable final : public Table {
 public:
  explicit CommitTable(Group& group) : group_(group), undecided_(group.undecided) {}

  EngineResult<void> load(const Database& database, std::uint32_t count) override;
  EngineResult<Answer> apply(Applying& entry) override;
  void expire(Applying& entry) override;

  bool reads_database(const Command* next, ItemStore& items) const override {
    if (next == nullptr || !(is_prepare(*next) || is_gather(*next))) return false;
    const std::optional<CommitCommand> command = commit_command_of(*next);
    if (!command) return false;
    const auto* const prepare = std::get_if<Prepare>(&*command);
    return gather_reads_batch(
        prepare != nullptr ? prepare->reads : std::get<Gather>(*command).reads, group_, items);
  }

  /// Delays a handover's freeze while a moving key is locked, so undecided transactions never move.
  EngineResult<std::string> obstacle_to(Applying& /*entry*/, HandoverPhase wanted) override {
    if (wanted != HandoverPhase::kFrozen) return std::string();
    for (const auto& [revision, txn] : undecided_.prepared())
      for (const KeyRange& locked : txn->locks.all.ranges())
        if (group_.ownership->handover.keys.contains_any(locked))
          return std::string("an undecided transaction holds some of the keys");
    return std::string();
  }

 private:
  /// What a record adds to the state hash, and its size.
  struct Stored {
    std::uint64_t word = 0;
    std::size_t bytes = 0;
  };

  EngineResult<Answer> carry_out(Applying& entry, const Prepare& prepare);
  EngineResult<Answer> carry_out(Applying& entry, const Finish& finish);
  EngineResult<Answer> carry_out(Applying& entry, const Abort& abort);
  static EngineResult<Answer> carry_out(Applying& entry, const Gather& gather) {
    return apply_gather(entry, gather);
  }
  EngineResult<Answer> carry_out(Applying& entry, const Stage& stage);
  EngineResult<Answer> decide(Applying& entry);
  [[nodiscard]] std::vector<const Gathered*> pages_of(std::uint64_t nonce) const;
  void drop_pages(std::uint64_t nonce, Changes& changes);
  [[nodiscard]] std::optional<Answer> conflict(Applying& entry, const Footprint& footprint) const;
  [[nodiscard]] bool was_aborted(const TxnId& id) const {
    return id.begun <= aborted_upto_ || aborted_.contains(id);
  }

  std::size_t& bytes_in(Space space) { return space == Space::kAttempt ? attempt_bytes_ : bytes_; }
  void note_stored(Space space, std::string_view key, std::string_view value);
  void store(Space space, const std::string& key, std::string_view value, Changes& changes);
  void erase(Space space, const std::string& key, Changes& changes);

  Group& group_;
  UndecidedTxns& undecided_;
  std::map<std::pair<Space, std::string>, Stored> stored_;
  std::size_t bytes_ = 0;  // of prepared transactions and decisions
  std::size_t attempt_bytes_ = 0;
  std::map<Revision, Stage> staged_;
  std::map<std::uint64_t, Revision> prepared_by_nonce_;
  std::set<TxnId> decided_;
  std::map<TxnId, Revision> aborted_;  // with the revision of the Abort
  /// No attempt that began up to this revision may be decided: its Abort may have been dropped.
  Revision aborted_upto_ = 0;
};

Answer no_room_for_now(Applying& entry) {
  entry.may_repeat = true;
  return refused_with(Errc::kOverloaded);
}

EngineResult<void> CommitTable::load(const Database& database, std::uint32_t /*count*/) {
  UndecidedTxns::Prepared prepared;
  UndecidedTxns::Decisions decisions;
  for (const Space space : {Space::kPrepared, Space::kDecision, Space::kAttempt}) {
    Cursor cursor(database, group_.prefix(space), nullptr, false);
    for (; cursor.valid(); cursor.next()) {
      note_stored(space, cursor.key(), cursor.value());
      if (space == Space::kPrepared) {
        std::optional<PreparedTxn> txn = decode_prepared(cursor.value());
        if (!txn) return database.corrupt();
        const Revision revision = prepared_by_nonce_[txn->id.nonce] = txn->prepared;
        prepared[revision] = std::make_shared<const PreparedTxn>(std::move(*txn));
      } else if (space == Space::kDecision) {
        std::optional<Decision> decision = decode_decision(cursor.value());
        if (!decision) return database.corrupt();
        decided_.insert(decision->id);
        const Revision revision = decision->revision;
        decisions[revision] = std::make_shared<const Decision>(std::move(*decision));
      } else if (const std::optional<Revision> staged = parse_revision_key(cursor.key())) {
        std::optional<Stage> stage = decode_stage(cursor.value());
        if (!stage) return database.corrupt();
        staged_[*staged] = std::move(*stage);
      } else {
        const std::optional<TxnId> id = parse_aborted_key(cursor.key());
        const std::optional<Revision> revision = decode_revision(cursor.value());
        if (!id || !revision) return database.corrupt();
        (*id == TxnId() ? aborted_upto_ : aborted_[*id]) = *revision;
      }
    }
    if (auto done = cursor.status(); !done) return done;
  }
  undecided_.load(std::move(prepared), std::move(decisions), group_.record.last_revision);
  return {};
}

EngineResult<Answer> CommitTable::apply(Applying& entry) {
  const Command& command = entry.command;
  if (entry.is_for(Space::kPrepared)) {
    const std::optional<CommitCommand> decoded = commit_command_of(command);
    if (!decoded) return refused_with(Errc::kBadRequest);
    return std::visit([&](const auto& one) { return carry_out(entry, one); }, *decoded);
  }
  if (!command.decide.empty()) return decide(entry);
  if (!undecided_.prepared().empty())
    if (auto refusal = conflict(entry, footprint_of(command))) return std::move(*refusal);
  return entry.pass_on();
}

std::optional<Answer> CommitTable::conflict(Applying& entry, const Footprint& footprint) const {
  const PreparedTxn* const holder = undecided_.in_the_way_of(footprint);
  if (holder == nullptr) return std::nullopt;
  entry.may_repeat = true;
  return conflict_answer(
      {Conflict::Kind::kLocked, holder->prepared, holder->priority, holder->decider});
}

EngineResult<Answer> CommitTable::carry_out(Applying& entry, const Prepare& prepare) {
  // Refuse a known nonce. A real retry of a live Prepare was answered by the sessions table.
  if (prepared_by_nonce_.contains(prepare.id.nonce)) return no_room_for_now(entry);
  PreparedTxn txn{prepare.id,      prepare.priority,   entry.revision,
                  prepare.decider, prepare.timeout_ms, footprint_of(prepare)};
  if (auto refusal = conflict(entry, txn.locks)) return std::move(*refusal);
  if (undecided_.prepared().size() >= kPreparedMax || bytes_ > kUnfinishedBytesMax)
    return no_room_for_now(entry);
  EngineResult<Answer> answer = apply_prepare(entry, prepare, txn);
  if (!answer || answer->error) return answer;
  const std::string record = encode_prepared(txn);
  if (record.size() > kPreparedRecordBytesMax) return refused_with(Errc::kTooLarge);
  store(Space::kPrepared, revision_key(entry.revision), record, entry.changes);
  prepared_by_nonce_[prepare.id.nonce] = entry.revision;
  undecided_.add(std::make_shared<const PreparedTxn>(std::move(txn)));
  return answer;
}

EngineResult<Answer> CommitTable::decide(Applying& entry) {
  const std::optional<Decide> decide = decode_decide(entry.command.decide);
  if (!decide || entry.revision < decide->stamp.at_least) return refused_with(Errc::kBadRequest);
  if (decide->refusal)
    return decide->refusal->error ? *decide->refusal : refused_with(Errc::kBadRequest);
  if (was_aborted(decide->id)) {
    entry.may_repeat = true;
    return conflict_answer({Conflict::Kind::kAborted, aborted_upto_});
  }
  if (!undecided_.prepared().empty())
    if (auto refusal = conflict(entry, footprint_of(entry.command))) return std::move(*refusal);
  if (decided_.size() >= kDecisionsMax || bytes_ > kUnfinishedBytesMax)
    return no_room_for_now(entry);
  Decision decision;
  EngineResult<Answer> answer = apply_decide(entry, *decide, pages_of(decide->id.nonce), decision);
  if (!answer || answer->error) return answer;
  drop_pages(decide->id.nonce, entry.changes);
  // Count the decision as a change here, so that a search for the cluster's last change finds it
  // wherever its keys are.
  if (!decision.removed_prefixes.empty() ||
      std::ranges::any_of(decision.outcomes, [](const auto& one) { return !one.writes.empty(); }))
    group_.record.last_change = group_.record.last_revision;
  store(Space::kDecision, revision_key(entry.revision), encode_decision(decision), entry.changes);
  decided_.insert(decision.id);
  undecided_.add(std::make_shared<const Decision>(std::move(decision)));
  return answer;
}

/// Applies the outcomes and drops the decisions in `finish.forget`. A duplicate outcome finds no
/// Prepare with its revision, and so does nothing.
EngineResult<Answer> CommitTable::carry_out(Applying& entry, const Finish& finish) {
  if (entry.revision < finish.at_least) return no_room_for_now(entry);
  for (const Outcome& outcome : finish.outcomes) {
    drop_pages(outcome.nonce, entry.changes);
    const auto known = prepared_by_nonce_.find(outcome.nonce);
    if (known == prepared_by_nonce_.end()) continue;
    const Revision prepared = known->second;
    if (outcome.prepared != 0 && outcome.prepared != prepared) continue;
    if (auto done = write_outcome(entry, outcome); !done) return done.error();
    prepared_by_nonce_.erase(known);
    erase(Space::kPrepared, revision_key(prepared), entry.changes);
    undecided_.finish(prepared, entry.revision, entry.group.published.revision);
  }
  for (const Revision revision : finish.forget) {
    const auto known = undecided_.decisions().find(revision);
    if (known == undecided_.decisions().end()) continue;
    decided_.erase(known->second->id);
    erase(Space::kDecision, revision_key(revision), entry.changes);
    undecided_.forget(revision);
  }
  return entry.applied();
}

EngineResult<Answer> CommitTable::carry_out(Applying& entry, const Abort& abort) {
  Answer answer = entry.applied();
  answer.more = decided_.contains(abort.id);
  if (answer.more || was_aborted(abort.id)) return answer;
  drop_pages(abort.id.nonce, entry.changes);
  aborted_[abort.id] = entry.revision;
  store(Space::kAttempt, aborted_key(abort.id), encode_revision(entry.revision), entry.changes);
  return answer;
}

EngineResult<Answer> CommitTable::carry_out(Applying& entry, const Stage& stage) {
  if (attempt_bytes_ > kStagedBytesMax) return no_room_for_now(entry);
  store(Space::kAttempt, revision_key(entry.revision), encode_stage(stage), entry.changes);
  staged_[entry.revision] = stage;
  return entry.applied();
}

std::vector<const Gathered*> CommitTable::pages_of(std::uint64_t nonce) const {
  std::vector<const Gathered*> pages;
  for (const auto& [revision, stage] : staged_)
    if (stage.nonce == nonce) pages.push_back(&stage.page);
  return pages;
}

/// Drops an attempt's staged pages. That is always safe: a Decide asks again for what it lacks.
void CommitTable::drop_pages(std::uint64_t nonce, Changes& changes) {
  std::erase_if(staged_, [&](const auto& one) {
    if (one.second.nonce == nonce) erase(Space::kAttempt, revision_key(one.first), changes);
    return one.second.nonce == nonce;
  });
}

/// Expires the oldest attempt's staged pages and the oldest abort record. A log entry adds at most
/// one page or abort record, so expiry keeps up.
void CommitTable::expire(Applying& entry) {
  if (staged_.empty() && aborted_.empty()) return;
  const Revision old = group_.record.revision_ago(kAttemptsKeptMs);
  if (!staged_.empty() && staged_.begin()->first <= old)
    drop_pages(staged_.begin()->second.nonce, entry.changes);
  if (aborted_.empty()) return;
  const auto [id, revision] = *aborted_.begin();
  if (aborted_.size() < kAbortedMax && old < revision) return;
  aborted_.erase(id);
  erase(Space::kAttempt, aborted_key(id), entry.changes);
  aborted_upto_ = std::max(aborted_upto_, id.begun);
  store(Space::kAttempt, aborted_key({}), encode_revision(aborted_upto_), entry.changes);
}

void CommitTable::note_stored(Space space, std::string_view key, std::string_view value) {
  const Stored stored{StateHash::record_word(space, key, value), value.size()};
  stored_[{space, std::string(key)}] = stored;
  bytes_in(space) += stored.bytes;
}

void CommitTable::store(Space space, const std::string& key, std::string_view value,
                        Changes& changes) {
  Stored& stored = stored_[{space, key}];
  const std::uint64_t word = StateHash::record_word(space, key, value);
  group_.hash.toggle_other(std::exchange(stored.word, word) ^ word);
  bytes_in(space) += value.size() - std::exchange(stored.bytes, value.size());
  changes.put(group_.prefix(space) + key, value);
}

void CommitTable::erase(Space space, const std::string& key, Changes& changes) {
  const Stored stored = stored_.extract({space, key}).mapped();
  group_.hash.toggle_other(stored.word);
  bytes_in(space) -= stored.bytes;
  changes.remove(group_.prefix(space) + key);
}

bool accepts_commit_record(const TableRecord& record) {
  if (record.space == Space::kPrepared) {
    const std::optional<PreparedTxn> txn = decode_prepared(record.value);
    return txn && record.key == revision_key(txn->prepared);
  }
  if (record.space == Space::kDecision) {
    const std::optional<Decision> decision = decode_decision(record.value);
    return decision && record.key == revision_key(decision->revision);
  }
  if (parse_revision_key(record.key)) return decode_stage(record.value).has_value();
  return parse_aborted_key(record.key) && decode_revision(record.value);
}

}  // namespace

TableType commit_table() {
  return {.first_space = Space::kPrepared,
          .last_space = Space::kAttempt,
          .since = kSpanningLevel,
          .counted = false,
          .make = make_table<CommitTable>,
          .accepts = accepts_commit_record,
          .hash = hash_whole_record};
}

}  // namespace cairn::kv
