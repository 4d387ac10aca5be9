// The commands that a partition's log carries and the answers that applying them gives. Both are
// plain values with a stable byte form (kv/command/codec/command.capnp, kv/FORMAT.md); bytes that
// do not decode are refused before they are proposed (hazard Z3).
#pragma once

#include <algorithm>
#include <boost/system/result.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/item.h"
#include "cairn/kv/txn.h"
#include "kv/command/codec/bounds.h"
#include "kv/command/codec/feature_level.h"
#include "kv/command/codec/lifetime_word.h"

namespace cairn::kv {

enum class CommandKind : std::uint8_t {
  kWrite = 1,         // operations, atomically, if the condition holds
  kRemovePrefix = 2,  // one bounded step
  kOpenSession = 3,   // session.client becomes known
  kEmpty = 4,         // moves the revision on, nothing else
  kFound = 5,         // metadata group: the founding record and first placement
  kSetCluster = 6,    // metadata group: the next cluster record, if its epoch is the next one
  kRaiseLevel = 7,    // the group moves to the command's level
  kTable = 8,         // `record` is a command in the byte form of the table that `table` names
  kTxn = 9,           // `txn`, at one moment
};

struct Operation {
  enum class Kind : std::uint8_t {
    kPut = 1,
    kRemove = 2,
    /// A put that leaves the key's deadline as it is. Only the Outcome of a transaction has it.
    kPutKeepingTtl = 3,
  } kind = Kind::kPut;
  std::string key;
  std::string value;
  LeaseId lease = 0;         // kPut: the item ends with this lease
  std::uint64_t ttl_ms = 0;  // kPut: the item ends after this time
  bool keep_ttl = false;     // kPut, as the only operation of a kWrite: see WriteOptions
  /// Takes the place of `value` after decoding with Values::kInPlace.
  std::string_view value_in_place{};

  [[nodiscard]] std::string_view value_bytes() const {
    return value_in_place.empty() ? value : value_in_place;
  }
};

/// The part of a Txn that the log carries beside the fields that every command has.
struct TxnBody {
  std::vector<Compare> conditions{};
  std::vector<TxnOp> then{};
  std::vector<TxnOp> otherwise{};
  bool attempt = false;
  std::string result{};

  /// Counts conditions and operations.
  [[nodiscard]] std::size_t members() const {
    return conditions.size() + then.size() + otherwise.size();
  }
  /// Sums up the sizes of keys, values and the result.
  [[nodiscard]] std::size_t bytes() const;
};

/// Of the first operation's key.
struct Condition {
  bool if_absent = false;
  Revision if_revision = 0;
  std::optional<RevisionSet> revision_in{};

  /// `current` is the key's mod revision, 0 if it is absent.
  [[nodiscard]] bool holds(Revision current) const {
    return !(if_absent && current != 0) && (if_revision == 0 || if_revision == current) &&
           (!revision_in || revision_in->contains(current));
  }
};

/// What the caller of a write asks of it, all of it at once; never true if it contradicts itself.
[[nodiscard]] Condition condition_of(const WriteOptions& options);

/// Exactly-once for forwarded commands: a client opens a session, then numbers its commands from 1.
struct SessionStamp {
  std::uint64_t client = 0;  // 0: no session
  std::uint64_t sequence = 0;
  std::uint64_t acknowledged = 0;  // answers up to here have arrived: their records may go
};

/// For whom a command is made, and by which state of users and roles the gate allowed it.
struct AuthStamp {
  std::uint64_t principal = 0;  // the user's id; 0 is the program, or anybody while access is off
  std::uint64_t auth_revision = 0;  // 0 is a command of the program or of a node, which needs none
  /// A thread of the program waits for the answer. The threads bound the number of such commands,
  /// so they may wait for merges even in a full queue. It is not part of a command's bytes.
  bool blocks_thread = false;
};

struct Command {
  CommandKind kind = CommandKind::kWrite;
  std::uint64_t principal = 0;  // these three are the command's AuthStamp
  std::uint64_t auth_revision = 0;
  bool blocks_thread = false;
  /// `session` is that of the node which forwarded the command, and not the principal's own.
  bool node_session = false;
  std::uint32_t epoch = 0;  // of the placement that routed it; checked at apply
  SessionStamp session;
  std::string idempotency_key;  // empty: none
  std::uint32_t idempotency_window_ms = 0;
  std::uint32_t idempotency_keys_max = 0;
  Condition condition;
  bool return_previous = false;
  std::vector<Operation> operations;  // kWrite
  std::string prefix;                 // kRemovePrefix
  std::string start_after;            // kRemovePrefix: only keys above this one
  std::uint32_t limit = 0;            // kRemovePrefix
  std::string record;                 // kFound, kSetCluster: encoded metadata; kTable
  std::uint8_t table = 0;             // kTable: the table's first key space
  std::vector<WriteBatch::Requirement> requirements;  // kWrite: all must hold before it
  TxnBody txn;                                        // kTxn
  std::optional<Fence> fence;                         // any kind may carry one
  /// The sender of kRaiseLevel or kTable sets this. In a decoded command it equals level_of().
  FeatureLevel level = kFirstLevel;
  /// kWrite and kTxn: if it uses keys of other partitions, the encoded Decide (commit_command.h).
  std::string decide;
  KeyRange bounds;  // kRemovePrefix: narrows the prefix
};

[[nodiscard]] inline bool adds_with_lifetime(const TxnOp& op) {
  return op.kind == TxnOp::Kind::kAdd && (op.lease != 0 || op.ttl.count() != 0);
}

[[nodiscard]] inline bool is_put_keeping_ttl(const TxnOp& op) {
  return op.kind == TxnOp::Kind::kPut && op.keep_ttl;
}

/// Says whether the command has a fence, requirements, or a put that says how its key expires.
[[nodiscard]] inline bool is_extended(const Command& command) {
  for (const Operation& operation : command.operations)
    if (operation.lease != 0 || operation.ttl_ms != 0 || operation.keep_ttl) return true;
  return command.fence || !command.requirements.empty();
}

/// Says whether the command is a write of the first feature level without an idempotency key. Such
/// a command is the same as what its bytes decode to.
[[nodiscard]] bool is_plain_write(const Command& command);

/// Says whether the command is a large batch of puts that asks for nothing else. Its client is told
/// only the revision, and only a group's state can refuse it (Engine::takes_plain_batches()).
[[nodiscard]] bool is_plain_batch(const Command& command);

/// Says whether a condition compares a value as a number, or an `add` has a lease or a ttl.
template <class AnyTxn>
[[nodiscard]] bool needs_fifth_level(const AnyTxn& txn) {
  const auto of_number = [](const Compare& c) { return c.field == Compare::Field::kValueAsNumber; };
  return std::ranges::any_of(txn.conditions, of_number) ||
         std::ranges::any_of(txn.then, adds_with_lifetime) ||
         std::ranges::any_of(txn.otherwise, adds_with_lifetime);
}

/// Says whether an operation of either branch matches.
[[nodiscard]] bool has_operation(const auto& txn, const auto& matches) {
  return std::ranges::any_of(txn.then, matches) || std::ranges::any_of(txn.otherwise, matches);
}

[[nodiscard]] bool has_put_keeping_ttl(const auto& txn) {
  return has_operation(txn, is_put_keeping_ttl);
}

[[nodiscard]] inline bool is_claim(const TxnOp& op) {
  return op.kind == TxnOp::Kind::kClaim;
}

[[nodiscard]] inline bool has_long_ttl(const std::vector<Operation>& operations) {
  return std::ranges::any_of(operations, is_long_ttl, &Operation::ttl_ms);
}

[[nodiscard]] inline FeatureLevel level_of(const TxnBody& txn) {
  if (has_operation(txn, is_claim)) return kClaimLevel;
  if (has_operation(txn, &TxnOp::reverse)) return kReverseListLevel;
  if (has_operation(txn, [](const TxnOp& op) { return is_long_ttl(ttl_ms_of(op.ttl)); }))
    return kLongTtlLevel;
  if (has_put_keeping_ttl(txn)) return kPutKeepsTtlLevel;
  if (has_operation(txn, &TxnOp::keep_ttl)) return kKeepTtlLevel;
  if (!txn.result.empty()) return kTxnResultLevel;
  if (has_operation(txn, [](const TxnOp& op) { return has_bounds(op); })) return kPrefixBoundsLevel;
  return needs_fifth_level(txn) ? kTxnExtensionsLevel : kCoordinationLevel;
}

/// Returns the feature level that a command needs. It is also the version of the command's bytes,
/// so a build that lacks the level stops at the command and does not misread it.
[[nodiscard]] inline FeatureLevel level_of(const Command& command) {
  const FeatureLevel least = command.decide.empty() ? kFirstLevel : kSpanningLevel;
  if (command.kind == CommandKind::kTxn)
    return std::max({command.level, least, level_of(command.txn)});
  if (has_long_ttl(command.operations)) return std::max(command.level, kLongTtlLevel);
  if (!command.operations.empty() && command.operations.front().keep_ttl)
    return std::max(command.level, kPutKeepsTtlLevel);
  if (has_bounds(command.bounds)) return std::max(command.level, kPrefixBoundsLevel);
  if (least != kFirstLevel) return std::max(command.level, least);
  if (is_extended(command)) return std::max(command.level, kCoordinationLevel);
  const bool second = command.condition.revision_in || command.kind >= CommandKind::kRaiseLevel;
  return std::max(command.level, second ? kRevisionSetsLevel : kFirstLevel);
}

/// What the leader adds when it proposes; the fixed head of every command entry (kv/FORMAT.md).
struct Stamp {
  Revision revision = 0;
  Revision ceiling = 0;             // highest revision that may be closed by this entry
  std::uint64_t lease_elapsed = 0;  // reserved for leases
};

/// The answer of one command: pure function of (state, entry), replicated where sessions need it.
struct Answer {
  /// nullopt: applied. Only codes that a deterministic apply can give: kRevisionMismatch,
  /// kIdempotencyMismatch, kOverloaded (a replicated table is full), kBadRequest (session unknown
  /// or expired: `session_unknown`), kNoLeader (`wrong_epoch`: the placement changed),
  /// kUpgradePending, and from level 3 on kTooLarge, kTxnConflict, kDuplicateKey, kNotANumber,
  /// kOutOfRange, kCompacted, kLeaseNotFound, kLockHeld, kLockLost, kStaleToken and
  /// kCrossPartition. Of kCompacted, kLockHeld and kStaleToken, `revision` becomes Error::revision.
  /// Level 4 adds kQuotaExceeded, and kForbidden for a command whose auth revision is below the
  /// lowest that the partition accepts, which is then in `revision`.
  /// Level 5 adds kFutureRevision, kKeyNotFound and kLeaseExists.
  std::optional<Errc> error;
  bool session_unknown = false;
  bool wrong_epoch = false;  // see moved.h
  bool replayed = false;
  bool created = false;
  Revision revision = 0;      // the command's own; of a mismatch: the key's current mod revision
  std::uint64_t version = 0;  // the item's
  std::uint64_t deleted = 0;
  std::optional<Item> previous;
  bool more = false;  // kRemovePrefix: go on after `last_key`
  std::string last_key;
  /// What a table or a transaction answers, in its own byte form; at most kAnswerRecordBytesMax.
  /// Of kQuotaExceeded it is a sentence that names the bound.
  std::string record;
  /// The member of the request that caused a refusal, such as "then[2]"; it may be empty.
  std::string member;

  // The byte form is released, so these meanings share the fields above.
  /// Of a revocation: its user is the one who granted the lease.
  [[nodiscard]] bool by_granter() const { return created; }
  void set_by_granter(bool is_granter) { created = is_granter; }
  /// Of a revocation: the lease's branches that have yet to end.
  [[nodiscard]] std::uint64_t branch_count() const { return version; }
  void set_branch_count(std::uint64_t count) { version = count; }
  /// Of a tick or a revocation: the rest waits for a handover, or for a lock on `last_key`.
  [[nodiscard]] bool postponed() const { return member == "postponed"; }
  void set_postponed() { member = "postponed"; }
  /// With `wrong_epoch`: a node's session keeps this answer.
  [[nodiscard]] bool kept_by_session() const { return created; }
  void set_kept_by_session(bool is_kept) { created = is_kept; }
  /// Of a refusal: the newest revision applied, or 0 if that is not told.
  [[nodiscard]] Revision applied() const { return version; }
  void set_applied(Revision newest) { version = newest; }
  /// Of kSetCluster: the epoch of the record that is stored now.
  void set_cluster_epoch(std::uint64_t epoch) { version = epoch; }
  /// Of a transaction: its Txn::result. An older version that restores a backup passes over it.
  [[nodiscard]] std::string_view txn_result() const {
    return previous ? std::string_view(previous->value) : std::string_view();
  }
  void set_txn_result(const std::string& bytes) { previous = Item{.value = bytes}; }
};

/// What the refusal in an answer (`error` is set) means to who sent the command.
[[nodiscard]] Error refusal_of(const Answer& answer);
/// Of a call whose Timeout is over before it begins.
[[nodiscard]] Error no_time_left();

enum class CommandError { kMalformed = 1, kNewerVersion };
boost::system::error_code make_error_code(CommandError e) noexcept;

[[nodiscard]] std::string encode_command(const Command& command);
[[nodiscard]] boost::system::result<Command> decode_command(std::string_view bytes);
/// With kInPlace, the operations of a write may refer to their values within the decoded bytes.
/// Such a command is only for applying, which reads Operation::value_bytes().
enum class Values : std::uint8_t { kCopied, kInPlace };
/// The same into a command that was used before, whose buffers serve again. After an error `into`
/// is of no use but for another call.
[[nodiscard]] boost::system::result<void> decode_command(std::string_view bytes, Command& into,
                                                         Values values = Values::kCopied);
/// Returns the level that a command's bytes state, without checking them. Bytes in an unusual
/// layout give nothing, and only decode_command() can tell.
[[nodiscard]] std::optional<FeatureLevel> peek_level(std::string_view bytes);

/// Entry payload = stamp + command bytes (as encode_command made them, never re-encoded). In two
/// steps, so that the bytes are not copied: with a blank head, then stamped.
inline constexpr std::size_t kEntryHeadBytes = 32;
[[nodiscard]] std::string encode_entry(const Command& command);
[[nodiscard]] std::string blank_entry(std::string_view command);
void stamp_entry(const Stamp& stamp, std::string& entry);
[[nodiscard]] std::shared_ptr<const std::string> make_entry(const Stamp& stamp,
                                                            std::string_view command);
struct EntryView {
  Stamp stamp;
  std::string_view command;
};
[[nodiscard]] boost::system::result<EntryView> split_entry(std::string_view payload);

[[nodiscard]] std::string encode_answer(const Answer& answer);
[[nodiscard]] boost::system::result<Answer> decode_answer(std::string_view bytes);

}  // namespace cairn::kv

template <>
struct boost::system::is_error_code_enum<cairn::kv::CommandError> : std::true_type {};
