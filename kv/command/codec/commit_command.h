// The commands of two-phase commit, which carry a transaction across partitions. kv/FORMAT.md has
// their bytes, and docs/internals/decisions/0020-two-phase-commit.md the reasons.
//
//   Prepare   at each other partition: locks the keys there, and answers with their items
//   Decide    at the partition of the first key: the client's own command, with those items
//   Finish    at each other partition: makes the decided writes, and releases the locks
//   Abort     at the deciding partition: makes sure that no Decide will ever succeed
//
// Items that are too large to come with the Decide come in pages:
//
//   Gather    at each other partition: answers with more of the locked items
//   Stage     at the deciding partition: keeps them for the next Decide
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/command/codec/command.h"
#include "kv/command/util/bytes.h"
#include "kv/command/util/range.h"
#include "raft/types.h"

namespace cairn::kv {

/// The id of the two-phase commit table in a command of kind kTable.
inline constexpr std::uint8_t kCommitTable = 8;

/// Names one attempt at a transaction. `begun` is a revision from about when the attempt began.
struct TxnId {
  Revision begun = 0;
  std::uint64_t nonce = 0;
  friend auto operator<=>(const TxnId&, const TxnId&) = default;
};

inline constexpr std::uint32_t kWholeValue = UINT32_MAX;

/// The most bytes of items in a page. An answer has room for these and the bounds of their ranges.
inline constexpr std::size_t kCommitPageBytes = 8u << 20;
/// The bytes of staged pages that a partition keeps. This is twice what one transaction may read,
/// because a page also holds items that prove unneeded.
inline constexpr std::size_t kStagedBytesMax = 128u << 20;

/// A read that a participant must answer: one key, or the first `limit` keys of a range.
struct WantedRead {
  KeyRange range{};
  std::uint32_t limit = 0;        // 0 asks for the one key `range.start`
  std::uint32_t value_bytes = 0;  // how many leading bytes of each value to return
  bool reverse = false;           // asks for the last keys instead
};

/// A put that the transaction makes in one of its branches.
struct PossiblePut {
  std::string key{};
  std::uint32_t value_bytes = 0;
};

struct Prepare {
  TxnId id{};
  /// The id of the first attempt. Of two transactions that conflict, the lower id waits.
  TxnId priority{};
  raft::GroupId decider = 0;
  /// The participant requests an abort if the attempt stays undecided for this long.
  std::uint32_t timeout_ms = 0;
  /// This is the attempt's only Prepare, so the attempt holds no lock while it waits for one.
  bool alone = false;
  std::vector<WantedRead> reads{};  // every key that is named, even if only written
  std::vector<KeyRange> written{};
  std::vector<PossiblePut> puts{};
  std::vector<LeaseId> leases{};
  bool pools_quotas = false;  // see AttemptTerms
  bool only_locks = false;    // the answer has no items
};

/// An item of another partition. Its version is 0 if the key is absent.
struct RemoteItem {
  raft::GroupId group = 0;
  Item item{};
  /// The whole value's size; `item` has only the part that was wanted.
  std::uint32_t value_bytes = 0;

  /// Returns an upper bound of the encoded size.
  [[nodiscard]] std::size_t encoded_bytes() const {
    constexpr std::size_t kNumberBytes = 60;
    return item.key.size() + item.value.size() + kNumberBytes;
  }
};

struct RemoteRange {
  KeyRange range{};
  std::vector<RemoteItem> items{};  // in key order
  /// `items` is complete below this bound, or for the whole range if the bound is unset.
  std::optional<std::string> unknown_from{};
  /// `items` is complete from the bound on instead. An empty bound then lies after all keys.
  bool reverse = false;

  /// Says that the walk of the range has ended before this key.
  void stop_before(std::string_view key) {
    unknown_from = reverse ? key_after(key) : std::string(key);
  }
  /// Returns the keys of which `items` has all, if there are any.
  [[nodiscard]] std::optional<KeyRange> known() const {
    if (!unknown_from) return range;
    if (*unknown_from == (reverse ? range.end : range.start)) return std::nullopt;
    return reverse ? KeyRange{*unknown_from, range.end} : KeyRange{range.start, *unknown_from};
  }
};

struct EndedLease {
  raft::GroupId group = 0;
  LeaseId id = 0;
  friend bool operator==(const EndedLease&, const EndedLease&) = default;
};

/// A quota on keys that the transaction may write, with one partition's encoded record of it.
struct ReportedQuota {
  std::string prefix{};
  std::string record{};
};

/// What a participant answers in Answer::record, or what all of them have answered together.
struct Gathered {
  std::vector<RemoteItem> keys{};  // in key order
  std::vector<RemoteRange> ranges{};
  std::vector<EndedLease> ended_leases{};
  std::vector<ReportedQuota> quotas{};
};

struct Participant {
  raft::GroupId group = 0;
  Revision prepared = 0;  // the revision of its Prepare
};

/// Constrains the revision that the leader gives an entry. Decisions take odd revisions, from a
/// different residue class in each partition. In a cluster of several partitions all other entries
/// take even revisions. So no other entry in any partition has a decision's revision.
struct StampRequest {
  Revision at_least = 0;
  std::uint32_t modulus = 0;  // a power of two; 0 unless the entry is a decision
  std::uint32_t remainder = 0;
};

/// Variations of the protocol for a retry. They are used after an attempt has hit a size or quota
/// limit, although the transaction as a whole may be within it.
struct AttemptTerms {
  /// The Prepares only lock, and each Decide asks for the next page of items until it has enough.
  bool paged = false;
  /// The deciding partition checks quotas for all participants, so a removal in any makes room.
  bool pools_quotas = false;
  /// A shortfall_answer(). If it is set, the attempt locks nothing and only waits until the
  /// deciding partition's share of the quota is large enough.
  std::optional<Answer> claim{};
};

/// What Command::decide holds.
struct Decide {
  StampRequest stamp{};
  TxnId id{};
  TxnId priority{};
  std::vector<Participant> participants{};
  Gathered gathered{};
  /// A participant's refusal of the transaction. It goes through the deciding partition, so that
  /// the repeat of a request that took effect still gets its first answer.
  std::optional<Answer> refusal{};
  AttemptTerms terms{};
  /// The indexes, in for_each_key_use() order, of the key uses that need no other partition.
  std::vector<std::uint32_t> own_uses{};
};

/// Makes a partition give up its allotment of a quota, and refuse quota commands below `ballot`.
struct ForfeitedShare {
  std::string prefix{};
  Revision ballot = 0;
};

/// How a prepared transaction ends in one partition.
struct Outcome {
  std::uint64_t nonce = 0;
  Revision prepared = 0;  // 0 stands for any Prepare of the attempt
  Revision decided = 0;   // the revision of its writes; 0 if it was aborted
  std::vector<Operation> writes{};
  std::vector<ForfeitedShare> forfeits{};
  /// The keys below these prefixes are removed too, if they were last written before the decision.
  std::vector<std::string> removed_prefixes{};
};

/// The record of a decision. It is kept until every participant has finished.
struct Decision {
  TxnId id{};
  Revision revision = 0;
  std::vector<raft::GroupId> groups{};
  std::vector<Outcome> outcomes{};  // one for each group
  /// Prefixes that every participant removes. A paged attempt lists them instead of their keys.
  std::vector<std::string> removed_prefixes{};

  /// Returns what a Finish must carry to `groups[index]`.
  [[nodiscard]] Outcome whole_outcome(std::size_t index) const {
    Outcome outcome = outcomes[index];
    outcome.removed_prefixes = removed_prefixes;
    return outcome;
  }
};

/// Delivers outcomes to a participant, or deletes the decisions in `forget`. With neither, it only
/// ensures that no new write gets a revision at or below `at_least`.
struct Finish {
  Revision at_least = 0;
  std::vector<Outcome> outcomes{};
  std::vector<Revision> forget{};
};

/// Aborts an attempt. If the attempt is already decided, the answer has Answer::more set instead.
struct Abort {
  TxnId id{};
};

/// Reads items in the given order until `bytes_max` is reached, but at least one. The locks need no
/// check, because an attempt that has lost them cannot be decided.
struct Gather {
  std::vector<WantedRead> reads{};
  std::uint32_t bytes_max = 0;
};

/// Stores a page at the deciding partition until its attempt ends, and for a minute at most.
struct Stage {
  std::uint64_t nonce = 0;
  Gathered page{};
};

using CommitCommand = std::variant<Prepare, Finish, Abort, Gather, Stage>;

[[nodiscard]] Command commit_table_command(const CommitCommand& command);
/// Returns nullopt unless `command` is a well-formed command of the commit table.
[[nodiscard]] std::optional<CommitCommand> commit_command_of(const Command& command);
[[nodiscard]] inline bool is_commit_command(const Command& command) {
  return command.kind == CommandKind::kTable && command.table == kCommitTable;
}
[[nodiscard]] bool is_prepare(const Command& command);
[[nodiscard]] bool is_gather(const Command& command);
/// Says whether the command only ends prepared transactions. A full disk or a busy log must not
/// refuse such a command, because a Prepare has promised that it can finish.
[[nodiscard]] bool ends_transactions(const Command& command);
/// Says whether the command comes from a two-phase commit coordinator, which must see any conflict.
[[nodiscard]] inline bool is_step_of_commit(const Command& command) {
  return is_commit_command(command) || !command.decide.empty();
}
/// Decodes the revision constraint at the start of Command::decide or of a commit command's record.
[[nodiscard]] StampRequest stamp_request_in(std::string_view bytes);
/// Returns an encoded command's constraint on the revision of its log entry.
[[nodiscard]] StampRequest stamp_request_of(std::string_view encoded_command);

[[nodiscard]] std::string encode_decide(const Decide& decide);
[[nodiscard]] std::optional<Decide> decode_decide(std::string_view bytes);
[[nodiscard]] std::string encode_gathered(const Gathered& gathered);
[[nodiscard]] std::optional<Gathered> decode_gathered(std::string_view bytes);
[[nodiscard]] std::string encode_decision(const Decision& decision);
[[nodiscard]] std::optional<Decision> decode_decision(std::string_view bytes);
[[nodiscard]] std::string encode_stage(const Stage& stage);
[[nodiscard]] std::optional<Stage> decode_stage(std::string_view bytes);

/// The first item that a Decide needed from another partition and was not given.
struct MissingItems {
  std::uint32_t use = 0;  // the position among the command's key uses
  std::string from{};     // the first missing key of that use; in reverse, the end of those keys
};

/// Reports that a command hit the locks of an undecided transaction, lost its own locks, or lacks
/// items. Such an answer is cached neither in a session nor under an idempotency key.
struct Conflict {
  enum class Kind : std::uint8_t {
    kLocked,   // the other fields describe the transaction that holds the lock
    kAborted,  // `prepared` is the `begun` that a new attempt must exceed
    kStalled,  // like kLocked, and the holder has been undecided for long
  };
  Kind kind = Kind::kLocked;
  Revision prepared = 0;
  TxnId priority{};
  raft::GroupId decider = 0;
  std::optional<AttemptTerms> terms{};  // with kAborted: what the next attempt must use
  /// With kAborted: the attempt is still alive, and may be decided once it has staged these items.
  std::optional<MissingItems> missing{};
};
[[nodiscard]] Answer conflict_answer(const Conflict& conflict);
[[nodiscard]] std::optional<Conflict> conflict_in(const Answer& answer);

}  // namespace cairn::kv
