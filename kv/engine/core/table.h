// A replicated table: one kind of state that a group's log builds, such as items or sessions.
// docs/internals/hacking.md shows how to add one.
//
// A table owns a range of key spaces in its group. Snapshots, backups, digests and the removal of
// old generations carry all records of all spaces, so no table can be forgotten there.
//
// Whatever a table decides is a function of the entries applied so far. It must not depend on a
// clock, on what is cached, or on how entries are cut into batches (hazard Z2).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/cluster/placement/handover_command.h"
#include "kv/command/codec/command.h"
#include "kv/engine/core/changes.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/core/state_hash.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {

struct Group;
struct TableRecord;
class ItemStore;

/// A command on its way through the tables of its group, and what they may use to apply it.
struct Applying {
  Group& group;
  const Command& command;
  const Revision revision;
  const std::uint64_t now_ms;  // log time
  const Database& database;    // lacks what is in `changes`
  Changes& changes;
  ItemStore& items;
  /// A table sets this for a temporary refusal, so that the answer is not cached for retries.
  bool may_repeat = false;
  std::size_t next_table = 0;
  /// The quotas have been checked for the whole of a transaction across partitions.
  bool fits_quotas = false;

  /// Says whether the command is of kind kTable and addressed to the table that begins at `space`.
  [[nodiscard]] bool is_for(Space space) const {
    return command.kind == CommandKind::kTable && Space{command.table} == space;
  }
  /// Passes the command to the next tables. Returns their answer, or kBadRequest if none knows it.
  EngineResult<Answer> pass_on();
  /// Reads a record that was stored with Changes::put_record(), in this batch or earlier.
  [[nodiscard]] EngineResult<std::optional<std::string>> read_record(std::string_view key) const;
  /// Returns the answer of a command that took effect.
  [[nodiscard]] Answer applied() const {
    Answer answer;
    answer.revision = revision;
    return answer;
  }
};

/// Returns the answer of a command that took no effect.
[[nodiscard]] inline Answer refused_with(Errc code) {
  Answer answer;
  answer.error = code;
  return answer;
}

/// One table of one generation of a group. It XORs the hash ("word") of every record that it adds
/// or removes into the group's StateHash. Only the apply thread uses it.
class Table {
 public:
  virtual ~Table() = default;

  /// Loads what the table keeps in memory, at a start or after a snapshot. `count` is the result of
  /// the last count().
  virtual EngineResult<void> load(const Database& database, std::uint32_t count) = 0;
  /// Runs once, after load(), in the entry that raises the group to the table's level. The database
  /// holds all earlier entries.
  virtual EngineResult<void> introduce(const Database& /*database*/) { return {}; }
  /// Answers the command, or returns entry.pass_on(). It may act before and after that call.
  virtual EngineResult<Answer> apply(Applying& entry) = 0;
  /// Removes a bounded number of expired records. Runs before every command.
  virtual void expire(Applying& /*entry*/) {}
  /// Returns the number of records in its first space, if its type is `counted`.
  [[nodiscard]] virtual std::uint32_t count() const { return 0; }
  /// Writes the changes that exist only in memory. Runs at the end of every batch. Snapshots are
  /// taken between batches, so a table needs nothing more to be included in them.
  virtual void save(Changes& /*changes*/) {}

  /// Says whether the next entry needs the database to hold all earlier ones, for a cursor perhaps.
  /// If so the batch is written first, and prepare() runs. `next` is null if it is no command.
  [[nodiscard]] virtual bool reads_database(const Command* /*next*/, ItemStore& /*items*/) const {
    return false;
  }
  virtual EngineResult<void> prepare(const Database& /*database*/) { return {}; }

  // The steps of a handover call the following hooks, while the database holds all earlier entries.
  // Group::ownership says which keys are moving.

  /// Returns why the sending group's handover must not enter kGiving or kFrozen yet, or "".
  virtual EngineResult<std::string> obstacle_to(Applying& /*entry*/, HandoverPhase /*wanted*/) {
    return std::string();
  }
  /// At the receiver: stores a copied record (TableType::copied), which may come again with a newer
  /// value. The value is well formed, but the key of a removed record is unchecked.
  virtual EngineResult<void> take_copy(Applying& /*entry*/, const CopiedRecord& /*record*/,
                                       std::uint64_t /*giver_lease_ms*/) {
    return {};
  }
  /// Returns the state that the sending group passes to the receiver's inherit(). It runs once the
  /// sender has stopped serving the keys; inherit() runs just before the receiver accepts them.
  virtual EngineResult<std::string> summary(Applying& /*entry*/) { return std::string(); }
  virtual EngineResult<void> inherit(Applying& /*entry*/, std::string_view /*summary*/) {
    return {};
  }
  /// Runs in both groups of a handover when the handover has just left the phase `before`.
  virtual EngineResult<void> phase_changed(Applying& /*entry*/, HandoverPhase /*before*/) {
    return {};
  }
  /// Removes the record if a handover has left it behind. Both groups call this for each record of
  /// TableType::copied, as it was before this entry.
  virtual EngineResult<void> drop_if_leftover(Applying& /*entry*/, const TableRecord& /*record*/) {
    return {};
  }
};

/// A record as it stands in the database or in a snapshot. The key begins after the space.
struct TableRecord {
  Space space{};
  std::string_view key;
  std::string_view value;
};

/// The properties of a table that depend on no group. Its functions may be called on any thread.
struct TableType {
  Space first_space{};  // also the table's id in a command of kind kTable
  Space last_space{};
  /// A group below this level does not have the table.
  FeatureLevel since = kFirstLevel;
  /// If set, the GroupRecord stores Table::count(), and a snapshot must have exactly that count.
  bool counted = true;
  std::unique_ptr<Table> (*make)(Group& group) = nullptr;
  /// Says whether a record from a snapshot or a backup is well formed. The bytes are hostile.
  bool (*accepts)(const TableRecord& record) = nullptr;
  /// XORs a record's hash into `hash`, exactly as apply() did. The record may be damaged.
  void (*hash)(const TableRecord& record, StateHash& hash) = nullptr;
  /// The spaces that a handover looks through, and which of their records the receiver needs. A
  /// record that was removed is shown with an empty value. All other records stay with the giver.
  std::vector<Space> copied{};
  bool (*copies)(const TableRecord& record, const HashedKeys& moving) = nullptr;
  /// Records of the first space whose keys begin with `later_keys` need the level `later_since`.
  std::string_view later_keys{};
  FeatureLevel later_since = kFirstLevel;
  /// Adds `by_ms`, modulo 2^64, to the log times in a record that moves to a group with another log
  /// time. It preserves the order of keys. It is null if the table has no such times to keep.
  void (*retime)(Space space, std::string& key, std::string& value, std::uint64_t by_ms) = nullptr;
};

/// The usual TableType::make.
template <class T>
std::unique_ptr<Table> make_table(Group& group) {
  return std::make_unique<T>(group);
}

/// The usual TableType::hash: it covers all bytes of the record.
inline void hash_whole_record(const TableRecord& record, StateHash& hash) {
  hash.toggle_other(StateHash::record_word(record.space, record.key, record.value));
}

}  // namespace cairn::kv
