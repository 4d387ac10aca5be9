// The table of sessions. A client numbers its commands; each number is executed at most once, and a
// repeat gets the stored answer. Heads, short answers and the numbers of all others are kept in
// memory too.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "kv/command/codec/footprint.h"
#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/wide_sessions.h"
#include "kv/command/types/invariant.h"
#include "kv/command/util/bytes.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/table.h"
#include "kv/engine/retries/kept_answers.h"
#include "kv/engine/retries/session_copies.h"

namespace cairn::kv {
namespace {

/// Sessions that one log entry may expire. An entry opens at most one session, so expiry keeps up.
constexpr int kExpiredSessionsPerEntryMax = 2;

class Sessions final : public Table {
 public:
  explicit Sessions(Group& group)
      : options_(group.options),
        level_(group.record.level),
        ownership_(group.ownership),
        hash_(group.hash),
        holdings_(group.holdings),
        head_prefix_(group.prefix(Space::kSession)),
        answer_prefix_(group.prefix(Space::kSessionAnswer)) {}

  EngineResult<void> load(const Database& database, std::uint32_t count) override;
  EngineResult<Answer> apply(Applying& entry) override;
  void expire(Applying& entry) override;
  std::uint32_t count() const override { return static_cast<std::uint32_t>(sessions_.size()); }
  void save(Changes& changes) override;
  bool reads_database(const Command* next, ItemStore& items) const override;

  EngineResult<void> take_copy(Applying& entry, const CopiedRecord& copy,
                               std::uint64_t /*giver_lease_ms*/) override {
    copies_.take(copy, entry.changes);
    return {};
  }
  EngineResult<std::string> summary(Applying& entry) override {
    return to_plain_form(entry.now_ms);
  }
  EngineResult<void> inherit(Applying& entry, std::string_view giver_time) override;
  EngineResult<void> phase_changed(Applying& entry, HandoverPhase /*before*/) override {
    copies_.clear(entry.changes);
    return {};
  }

 private:
  enum class Verdict {
    kNew,           // not seen yet: execute it, then record() what came out
    kReplay,        // executed before: stored_answer() has the answer
    kUnknown,       // no such session, or it expired: never execute
    kStale,         // at or below what the client acknowledged: never execute, nobody waits for it
    kMalformed,     // the sequence is 0, or not above the command's `acknowledged`
    kBeyondWindow,  // too many unacknowledged commands: the client must retry later
  };
  struct Session {
    SessionRecord head;
    std::uint64_t word = 0;  // the head's contribution to the state hash
    KeptAnswers answers;     // all above head.acknowledged
  };
  using Map = std::map<std::uint64_t, Session>;

  EngineResult<Answer> apply_numbered(Applying& entry);
  [[nodiscard]] bool excludes(const Command& command) const;
  void merge(std::uint64_t client, SessionCopies::Session&& given, Changes& changes);
  Map::iterator add(std::uint64_t client, SessionRecord head);
  /// Opens or refreshes a session, or returns why it cannot.
  std::optional<Answer> open(std::uint64_t client, std::uint64_t principal, std::uint64_t now_ms,
                             Changes& changes);
  /// Makes room for one more session, or returns the limit that prevents it.
  std::optional<HoldingBound> make_room(std::uint64_t principal, std::uint64_t now_ms,
                                        Changes& changes);
  /// Classifies a command by its sequence number. Records the client's activity and
  /// acknowledgement.
  Verdict check(const SessionStamp& stamp, std::uint64_t principal, std::uint64_t window,
                std::uint64_t now_ms, Changes& changes);
  /// Stores the answer of a command that check() called new.
  void record(const SessionStamp& stamp, std::string answer, Changes& changes);
  void forget_answers(Map::iterator at, std::uint64_t upto, Changes& changes);
  EngineResult<Answer> stored_answer(const Applying& entry) const;
  bool idle(const Session& session, std::uint64_t now_ms) const;
  bool remove_oldest(std::uint64_t now_ms, std::uint64_t idle_ms, Changes& changes);
  void touch(Map::iterator at, std::uint64_t now_ms);
  void acknowledge(Map::iterator at, std::uint64_t sequence, Changes& changes);
  void remove(Map::iterator at, Changes& changes);
  void head_changed(Map::iterator at);
  std::string head_key(std::uint64_t client) const;

  const EngineOptions& options_;
  const FeatureLevel& level_;
  const OwnershipPtr& ownership_;
  StateHash& hash_;
  HoldingLedger& holdings_;
  const std::string head_prefix_;
  const std::string answer_prefix_;
  Map sessions_;
  std::set<std::pair<std::uint64_t, std::uint64_t>> by_activity_;  // (active_ms, client)
  std::set<std::uint64_t> unwritten_heads_;
  std::set<std::pair<std::uint64_t, std::uint64_t>> unwritten_blocks_;  // (client, block)
  SessionCopies copies_{answer_prefix_, hash_};
};

/// Passes a command to the next table unless a stale partition map routed it. This check follows
/// the session's check, because a repeat must get its stored answer in any epoch.
EngineResult<Answer> in_epoch(Applying& entry) {
  const OwnershipPtr& ownership = entry.group.ownership;
  if (!ownership) {
    // Below feature level 5 the command's epoch must match the group's. From level 5 on, every
    // partition map routes correctly to a group that has had no handover.
    const GroupRecord& head = entry.group.record;
    const std::uint32_t epoch = entry.command.epoch;
    if (head.level >= kReshardingLevel || epoch == 0 || epoch == head.epoch) return entry.pass_on();
    entry.may_repeat = true;
    return moved_answer();
  }
  EngineResult<Answer> answer =
      is_misrouted(entry.command, *ownership) ? moved_answer() : entry.pass_on();
  if (!answer || !answer->wrong_epoch) return answer;
  // Store the refusal only in a node's session. A node retries under a new sequence number, so a
  // delayed copy with the old number must fail even if the keys have moved back. A client retries
  // under the same number.
  answer->set_kept_by_session(entry.command.node_session);
  entry.may_repeat = !entry.command.node_session;
  return answer;
}

bool is_misrouted_here(const Applying& entry) {
  return entry.group.ownership && is_misrouted(entry.command, *entry.group.ownership);
}

/// Answers a command whose session is unknown here. A misrouted client is told that the key has
/// moved instead, so that it does not give up its session.
Answer without_session(const Applying& entry) {
  if (!entry.command.node_session && is_misrouted_here(entry)) return moved_answer();
  Answer unknown = refused_with(Errc::kBadRequest);
  unknown.session_unknown = true;
  return unknown;
}

EngineResult<void> Sessions::load(const Database& database, std::uint32_t count) {
  if (count == 0 && !ownership_) return {};

  Cursor heads(database, head_prefix_, nullptr, false);
  for (; heads.valid(); heads.next()) {
    ByteReader key(heads.key());
    const auto client = key.be<std::uint64_t>();
    const std::optional<SessionRecord> head = decode_session(heads.value());
    if (!key.done() || !head) return database.corrupt();
    const auto at = sessions_.try_emplace(client).first;
    at->second.head = *head;
    at->second.word = session_word(client, *head);
    by_activity_.emplace(head->active_ms, client);
    holdings_.add_in_memory(head->principal, kHeldSessions, 1);
  }
  if (auto done = heads.status(); !done) return done;
  if (sessions_.size() != count) return database.corrupt();

  Cursor answers(database, answer_prefix_, nullptr, false);
  for (; answers.valid(); answers.next()) {
    if (is_session_copy(Space::kSessionAnswer, answers.key())) {
      copies_.load(answers.key(), answers.value());
      continue;
    }
    const auto client = ByteReader(answers.key()).be<std::uint64_t>();
    const auto session = sessions_.find(client);
    const auto keep = [&](std::uint64_t sequence, std::string_view answer) {
      session->second.answers.add(
          {sequence, answer_word(client, sequence, answer), std::ssize(answer),
           std::string(answers.key().size() == kAnswerBlockKeyBytes ? answer : "")});
      holdings_.add_in_memory(session->second.head.principal, kHeldSessionBytes,
                              std::ssize(answer));
    };
    if (session == sessions_.end() || !for_each_answer(answers.key(), answers.value(), keep))
      return database.corrupt();
  }
  return answers.status();
}

EngineResult<Answer> Sessions::apply(Applying& entry) {
  const Command& command = entry.command;
  if (command.session.client == 0) return in_epoch(entry);
  if (command.kind != CommandKind::kOpenSession) return apply_numbered(entry);
  if (is_misrouted_here(entry)) return moved_answer();
  const auto refusal = open(command.session.client, command.principal, entry.now_ms, entry.changes);
  return refusal ? *refusal : entry.applied();
}

EngineResult<Answer> Sessions::apply_numbered(Applying& entry) {
  const SessionStamp& stamp = entry.command.session;
  const std::uint64_t owner = entry.command.node_session ? 0 : entry.command.principal;
  const bool wide = entry.command.node_session && entry.group.record.level >= kWideSessionsLevel;
  const std::uint64_t window = options_.session_answers_max * (wide ? kWideSessionFactor : 1);
  switch (check(stamp, owner, window, entry.now_ms, entry.changes)) {
    case Verdict::kNew:
      break;
    case Verdict::kReplay:
      return stored_answer(entry);
    case Verdict::kUnknown:
      return without_session(entry);
    case Verdict::kStale:
    case Verdict::kMalformed:
      return refused_with(Errc::kBadRequest);
    case Verdict::kBeyondWindow:
      return refused_with(Errc::kOverloaded);
  }
  if (excludes(entry.command)) return without_session(entry);
  // Only users' sessions are limited. A node's session carries the writes of all users, and is
  // acknowledged promptly.
  if (owner != 0 && !is_lease_upkeep(entry.command))
    if (const auto bound = holdings_.obstacle(owner, kHeldSessionBytes, 1))
      return holdings_.refuse(kHeldSessionBytes, *bound);
  EngineResult<Answer> answer = in_epoch(entry);
  if (answer && !entry.may_repeat) record(stamp, encode_answer(*answer), entry.changes);
  return answer;
}

/// Says whether the session counts as expired for the command's key. A node's session never does: a
/// node sends each number to one group only, so no other group can have executed it.
bool Sessions::excludes(const Command& command) const {
  if (!ownership_ || command.node_session) return false;
  const HashRanges& excluded = sessions_.at(command.session.client).head.excluded;
  const std::optional<std::string_view> key = deciding_key_of(command);
  return key && !excluded.empty() &&
         has_position(excluded, hash_bytes(hashed_part(*key), ownership_->owned.hash));
}

EngineResult<void> Sessions::inherit(Applying& entry, std::string_view giver_time) {
  EngineResult<SessionCopies::ByClient> given = copies_.read(entry);
  if (!given) return given.error();
  for (auto at = sessions_.begin(); at != sessions_.end(); ++at) {
    HashRanges& excluded = at->second.head.excluded;
    excluded = joined(std::move(excluded), ownership_->handover.keys.ranges);
    touch(at, at->second.head.active_ms);
    head_changed(at);
  }
  const std::uint64_t giver_ms = from_plain_form<std::uint64_t>(giver_time).value_or(entry.now_ms);
  for (auto& [client, session] : *given) {
    std::uint64_t& active_ms = session.head.active_ms;
    if (entry.group.record.timeline.begun())
      active_ms = entry.now_ms - std::min(entry.now_ms, giver_ms - std::min(giver_ms, active_ms));
    else
      active_ms += entry.now_ms - std::min(giver_ms, entry.now_ms);
    merge(client, std::move(session), entry.changes);
  }
  return {};
}

void Sessions::merge(std::uint64_t client, SessionCopies::Session&& given, Changes& changes) {
  const HashRanges covered = without(ownership_->handover.keys.ranges, given.head.excluded);
  if (covered.empty()) return;
  auto at = sessions_.find(client);
  if (at == sessions_.end())
    at = add(client, {.principal = given.head.principal, .excluded = {{0, UINT64_MAX}}});
  Session& own = at->second;
  if (own.head.principal != given.head.principal) return;
  own.head.excluded = without(own.head.excluded, covered);
  touch(at, given.head.active_ms);
  acknowledge(at, given.head.acknowledged, changes);
  head_changed(at);
  for (auto& [sequence, answer] : given.answers)
    if (sequence > own.head.acknowledged && !own.answers.find(sequence))
      record({client, sequence}, std::move(answer), changes);
}

bool Sessions::idle(const Session& session, std::uint64_t now_ms) const {
  return now_ms > session.head.active_ms + options_.session_idle_ms;
}

void Sessions::expire(Applying& entry) {
  CAIRN_INVARIANT(by_activity_.size() == sessions_.size(),
                  "each session is listed once for expiry");
  for (int n = 0; n < kExpiredSessionsPerEntryMax; ++n)
    if (!remove_oldest(entry.now_ms, options_.session_idle_ms, entry.changes)) return;
}

/// Removes the session that has been idle longest, if that is longer than `idle_ms`.
bool Sessions::remove_oldest(std::uint64_t now_ms, std::uint64_t idle_ms, Changes& changes) {
  if (by_activity_.empty()) return false;
  const auto& [active_ms, client] = *by_activity_.begin();
  if (now_ms <= active_ms + idle_ms) return false;
  remove(sessions_.find(client), changes);
  return true;
}

/// Evicts an idle session if needed, since programs that crash leave theirs behind. A user at a
/// per-user bound can only replace that user's own sessions.
std::optional<HoldingBound> Sessions::make_room(std::uint64_t principal, std::uint64_t now_ms,
                                                Changes& changes) {
  const std::optional<HoldingBound> bound = holdings_.obstacle(principal, kHeldSessions, 1);
  if (!bound || *bound == HoldingBound::kPartition) {
    if (sessions_.size() < options_.sessions_max ||
        remove_oldest(now_ms, options_.session_yields_ms, changes))
      return std::nullopt;
    // Sessions with excluded keys do not count: a merge may fill the table with them, and their
    // clients have to replace them.
    const auto is_whole = [](const auto& one) { return one.second.head.excluded.empty(); };
    if (ownership_ &&
        std::cmp_less(std::ranges::count_if(sessions_, is_whole), options_.sessions_max))
      return std::nullopt;
    return HoldingBound::kPartition;
  }
  for (const auto& [active_ms, client] : by_activity_) {
    if (now_ms <= active_ms + options_.session_yields_ms) break;
    const auto session = sessions_.find(client);
    if (session->second.head.principal != principal) continue;
    remove(session, changes);
    return std::nullopt;
  }
  return bound;
}

std::optional<Answer> Sessions::open(std::uint64_t client, std::uint64_t principal,
                                     std::uint64_t now_ms, Changes& changes) {
  auto at = sessions_.find(client);
  if (at != sessions_.end() && idle(at->second, now_ms)) {
    remove(at, changes);  // Drop the expired session, as expire() would.
    at = sessions_.end();
  }
  if (at != sessions_.end()) {
    if (at->second.head.principal != principal) return refused_with(Errc::kBadRequest);
    // No key needs excluding: a client that is still opening its session has sent no command in it.
    at->second.head.excluded.clear();
    touch(at, now_ms);
    head_changed(at);
    return std::nullopt;
  }
  if (const auto bound = make_room(principal, now_ms, changes))
    return holdings_.refuse(kHeldSessions, *bound);
  add(client, {principal, now_ms});
  return std::nullopt;
}

Sessions::Map::iterator Sessions::add(std::uint64_t client, SessionRecord head) {
  holdings_.add_in_memory(head.principal, kHeldSessions, 1);
  by_activity_.emplace(head.active_ms, client);
  unwritten_heads_.insert(client);
  const auto at = sessions_.try_emplace(client).first;
  at->second.head = std::move(head);
  head_changed(at);
  return at;
}

Sessions::Verdict Sessions::check(const SessionStamp& stamp, std::uint64_t principal,
                                  std::uint64_t window, std::uint64_t now_ms, Changes& changes) {
  const auto at = sessions_.find(stamp.client);
  if (at == sessions_.end() || idle(at->second, now_ms)) return Verdict::kUnknown;
  if (at->second.head.principal != principal) return Verdict::kUnknown;
  if (stamp.sequence == 0 || stamp.acknowledged >= stamp.sequence) return Verdict::kMalformed;
  touch(at, now_ms);
  acknowledge(at, stamp.acknowledged, changes);
  head_changed(at);
  const Session& session = at->second;
  if (stamp.sequence <= session.head.acknowledged) return Verdict::kStale;
  if (session.answers.find(stamp.sequence) != nullptr) return Verdict::kReplay;
  if (stamp.sequence - session.head.acknowledged > window) {
    return Verdict::kBeyondWindow;
  }
  return Verdict::kNew;
}

void Sessions::record(const SessionStamp& stamp, std::string answer, Changes& changes) {
  const std::uint64_t word = answer_word(stamp.client, stamp.sequence, answer);
  Session& session = sessions_.at(stamp.client);
  CAIRN_INVARIANT(
      stamp.sequence > session.head.acknowledged && !session.answers.find(stamp.sequence),
      "a session's command is executed once");
  KeptAnswer stored{stamp.sequence, word, std::ssize(answer)};
  holdings_.add_in_memory(session.head.principal, kHeldSessionBytes, stored.bytes);
  hash_.toggle_other(word);
  if (level_ >= kAnswerBlocksLevel && answer.size() <= kShortAnswerBytesMax) {
    stored.in_block = std::move(answer);
    unwritten_blocks_.insert(std::pair(stamp.client, stored.block()));
  } else {
    changes.put_record(answer_prefix_ + answer_suffix(stamp.client, stamp.sequence),
                       std::move(answer));
  }
  session.answers.add(std::move(stored));
}

void Sessions::forget_answers(Map::iterator at, std::uint64_t upto, Changes& changes) {
  at->second.answers.drop_upto(upto, [&](const KeptAnswer& answer) {
    if (answer.in_block.empty())
      changes.remove_record(answer_prefix_ + answer_suffix(at->first, answer.sequence));
    else
      unwritten_blocks_.insert(std::pair(at->first, answer.block()));
    hash_.toggle_other(answer.word);
    holdings_.add_in_memory(at->second.head.principal, kHeldSessionBytes, -answer.bytes);
  });
}

bool Sessions::reads_database(const Command* next, ItemStore& /*items*/) const {
  const auto at = next != nullptr ? sessions_.find(next->session.client) : sessions_.end();
  if (at == sessions_.end()) return false;
  const KeptAnswer* const repeated = at->second.answers.find(next->session.sequence);
  return repeated != nullptr && repeated->in_block.empty();
}

EngineResult<Answer> Sessions::stored_answer(const Applying& entry) const {
  const SessionStamp& stamp = entry.command.session;
  EngineResult<std::optional<std::string>> stored =
      std::optional(sessions_.at(stamp.client).answers.find(stamp.sequence)->in_block);
  if ((*stored)->empty())
    stored = entry.read_record(answer_prefix_ + answer_suffix(stamp.client, stamp.sequence));
  if (!stored) return stored.error();
  if (!*stored) return entry.database.corrupt();
  auto answer = decode_answer(**stored);
  if (!answer) return entry.database.corrupt();
  return std::move(*answer);
}

void Sessions::touch(Map::iterator at, std::uint64_t now_ms) {
  SessionRecord& head = at->second.head;
  unwritten_heads_.insert(at->first);
  if (now_ms <= head.active_ms) return;
  by_activity_.erase({head.active_ms, at->first});
  head.active_ms = now_ms;
  by_activity_.emplace(now_ms, at->first);
}

void Sessions::acknowledge(Map::iterator at, std::uint64_t sequence, Changes& changes) {
  Session& session = at->second;
  if (sequence <= session.head.acknowledged) return;
  session.head.acknowledged = sequence;
  forget_answers(at, sequence, changes);
}

void Sessions::remove(Map::iterator at, Changes& changes) {
  forget_answers(at, UINT64_MAX, changes);
  holdings_.add_in_memory(at->second.head.principal, kHeldSessions, -1);
  hash_.toggle_other(at->second.word);
  changes.remove_record(head_key(at->first));
  by_activity_.erase({at->second.head.active_ms, at->first});
  unwritten_heads_.erase(at->first);
  sessions_.erase(at);
}

void Sessions::head_changed(Map::iterator at) {
  Session& session = at->second;
  const std::uint64_t word = session_word(at->first, session.head);
  hash_.toggle_other(session.word ^ word);
  session.word = word;
}

void Sessions::save(Changes& changes) {
  for (const std::uint64_t client : unwritten_heads_) {
    changes.put_record(head_key(client), encode_session(sessions_.at(client).head));
  }
  unwritten_heads_.clear();
  for (const auto& [client, number] : std::exchange(unwritten_blocks_, {})) {
    const auto at = sessions_.find(client);
    std::string block = at != sessions_.end() ? at->second.answers.encode_block(number) : "";
    std::string key = answer_prefix_ + answer_block_suffix(client, number);
    block.empty() ? changes.remove_record(std::move(key))
                  : changes.put_record(std::move(key), std::move(block));
  }
}

std::string Sessions::head_key(std::uint64_t client) const {
  return head_prefix_ + session_suffix(client);
}

}  // namespace

TableType sessions_table() {
  return {.first_space = Space::kSession,
          .last_space = Space::kSessionAnswer,
          .make = make_table<Sessions>,
          .accepts = accepts_session,
          .hash = hash_session,
          .copied = {Space::kSession, Space::kSessionAnswer},
          .copies = [](const TableRecord& record, const HashedKeys& /*moving*/) {
            return !is_session_copy(record.space, record.key);
          }};
}

}  // namespace cairn::kv
