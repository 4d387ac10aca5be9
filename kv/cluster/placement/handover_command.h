// The commands by which one group, the giver, hands a part of the hash circle to another, the
// receiver. docs/internals/decisions/0021 explains the protocol, and kv/FORMAT.md has the bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kv/cluster/placement/hash_ranges.h"
#include "kv/command/codec/moved.h"
#include "raft/types.h"

namespace cairn::kv {

/// The phase of a group's latest handover.
enum class HandoverPhase : std::uint8_t {
  kIdle,       // no attempt is running here
  kGiving,     // the giver serves the keys while they are copied
  kDraining,   // the giver also refuses to prepare new transactions on the keys
  kFrozen,     // the giver has stopped serving the keys, and awaits the receiver's outcome
  kReceiving,  // the receiver stores copies, which clients cannot see yet
  kDone,
  kCancelled,
};

/// A record copied from the giver. `key` lacks the space byte; `value` is unset for a deletion.
struct CopiedRecord {
  std::uint8_t space = 0;
  std::string key{};
  std::optional<std::string> value{};
  friend void plain_fields(auto& f, OfType<CopiedRecord> auto& x) { f(x.space, x.key, x.value); }
};

/// A table's summary of its state when the giver freezes, in the table's own byte form.
struct TableSummary {
  std::uint8_t table = 0;
  std::string bytes{};
  friend void plain_fields(auto& f, OfType<TableSummary> auto& x) { f(x.table, x.bytes); }
};

struct HandoverCommand {
  enum class Kind : std::uint8_t {
    kOffer,    // giver: begins an attempt, whose id is the revision of this entry
    kExpect,   // receiver: fences earlier attempts, and takes copies once its clean-up is done
    kResume,   // giver: serves the keys again, after kExpect has shown that they were not accepted
    kCopy,     // receiver: stores `records`
    kFreeze,   // giver: stops serving the keys once no transaction is prepared on them
    kAccept,   // receiver: stores the last `records` and owns the keys from this revision on
    kRelease,  // giver: notes the revision `accepted`, after which it may delete the keys
    kCancel,   // receiver, then giver: ends the handover unless it was accepted
    kCleanUp,  // either: deletes some records of keys that it does not own
  };

  Kind kind = Kind::kCleanUp;
  Revision at_least = 0;    // a lower bound for the entry's own revision
  std::uint32_t epoch = 0;  // names the handover: the epoch of the map that it leads to
  Revision attempt = 0;
  /// Only kOffer, kExpect and kCancel use these three fields. `owned` holds the group's hash ranges
  /// in the partition map, which the group needs before its first handover.
  raft::GroupId peer = 0;
  HashedKeys moving{};
  HashRanges owned{};
  /// Only kCopy and kAccept use these fields. The chunks of an attempt are numbered from 0.
  std::uint64_t chunk = 0;
  std::uint64_t giver_lease_ms = 0;  // the giver's lease time when it read `records`
  std::vector<CopiedRecord> records{};
  std::vector<TableSummary> summaries{};  // kAccept
  Revision accepted = 0;                  // kRelease
};

/// The answer to each command, in Answer::record. A command that a later attempt has superseded is
/// refused with kRevisionMismatch instead.
struct HandoverStatus {
  HandoverPhase phase = HandoverPhase::kIdle;
  Revision accepted = 0;  // kDone
  bool has_leftovers = false;
  std::vector<TableSummary> summaries{};  // of kFreeze, once it is kFrozen
  std::string obstacle{};                 // why kOffer or kFreeze must wait, as a sentence
  friend void plain_fields(auto& f, OfType<HandoverStatus> auto& x) {
    f(x.phase, x.accepted, x.has_leftovers, x.summaries, x.obstacle);
  }
};

[[nodiscard]] inline bool is_handover_command(const Command& command) {
  return command.kind == CommandKind::kTable && command.table == kHandoverTable;
}
[[nodiscard]] Command handover_table_command(const HandoverCommand& command);
/// Returns nullopt unless `command` is a well-formed command of the handover table.
[[nodiscard]] std::optional<HandoverCommand> handover_command_of(const Command& command);
/// Says whether this is a handover command other than kCopy. A full disk or a busy log must not
/// refuse those, because keys stay frozen until they are applied.
[[nodiscard]] bool steers_handover(const Command& command);

}  // namespace cairn::kv
