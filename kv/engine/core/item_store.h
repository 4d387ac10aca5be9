// Reads and changes items while entries are applied. Every change of an item passes here, whichever
// table makes it, so the state hash and the list of changes miss none. Only the apply thread uses
// it.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kv/engine/core/change_sink.h"
#include "kv/engine/core/changes.h"
#include "kv/engine/core/deleted_key_sample.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/metadata_table.h"
#include "kv/engine/core/prior_log.h"
#include "kv/engine/core/recent_records.h"
#include "kv/engine/engine.h"

namespace cairn::kv {

struct ApplyCounters {
  std::atomic<std::uint64_t> entries{0}, batches{0}, table_misses{0}, deletes{0};
};

class ItemStore {
 public:
  ItemStore(Database& database, MetadataTable& table, PriorLog& priors, Changes& changes,
            ApplyCounters& counters, std::size_t recent_bytes_max)
      : database_(database),
        table_(table),
        priors_(priors),
        changes_(changes),
        counters_(counters),
        recent_(recent_bytes_max) {}

  /// Begins a log entry, which must last until the batch is written. Its changes are added to
  /// `report` unless that is null.
  void begin(raft::GroupId group, const raft::Entry& entry, std::vector<ItemChange>* report) {
    finder_ = {group, 0, entry.index, entry.term};
    entry_bytes_ = entry.data ? *entry.data : std::string_view();
    place_ = {};
    report_ = report;
  }

  /// Gives the keys that the next entry is likely to use, with their hashed names, so that no key
  /// is hashed twice. Both spans must stay valid until the next call.
  void expect(std::span<const std::string_view> keys, std::span<const MetadataTable::Name> names) {
    expected_keys_ = keys;
    first_expected_ = 0;
    expected_names_ = names;
  }

  /// Returns a key's metadata if it is in memory, or else null.
  [[nodiscard]] const MetadataTable::Entry* peek(const Group& group, std::string_view key) {
    return table_.find(name_of(group, key));
  }
  /// Returns a key's metadata with the effects of this batch. Reads the database on a miss.
  EngineResult<MetadataTable::Entry*> look_up(Group& group, std::string_view key);
  /// Like look_up() above, but on a miss uses `record`, which a cursor has just read.
  EngineResult<MetadataTable::Entry*> look_up(Group& group, std::string_view key,
                                              std::string_view record);
  /// Says whether this batch may have changed the key.
  [[nodiscard]] bool maybe_unwritten(const Group& group, std::string_view key);
  /// Says whether look_up(), put() and remove() of this key would need no database read.
  [[nodiscard]] bool changes_from_memory(const Group& group, std::string_view key);
  /// Reads an item that is present and that this batch has not changed.
  EngineResult<Item> read_item(Group& group, std::string_view key);

  /// Puts an item. `entry` is what look_up() returned for the key. `lifetime` is the lease or ttl,
  /// as lifetime_word() encodes it.
  void put(Group& group, Revision revision, std::string_view key, std::string_view value,
           MetadataTable::Entry& entry, std::uint64_t lifetime = 0);
  /// Removes an item that is present.
  void remove(Group& group, Revision revision, std::string_view key, MetadataTable::Entry& entry,
              bool expired = false);

  /// Stores another group's well-formed record of a key as it is, or drops the item if `record` is
  /// empty. For clients that is no change, so it makes no event.
  void transfer(Group& group, std::string_view key, std::string_view record,
                MetadataTable::Entry& entry);
  /// Reports every change to `sink` from now on.
  void set_sink(ChangeSink* sink) { sink_ = sink; }
  [[nodiscard]] ChangeSink* sink() const { return sink_; }
  [[nodiscard]] DeletedKeySample& deleted_keys() { return deleted_keys_; }
  /// Returns the error of a put() or remove() that could not read what it replaced.
  [[nodiscard]] const boost::system::error_code& failure() const { return failure_; }
  /// Trims the cache of recent records. Runs after a batch has been written.
  void trim() { recent_.trim(); }
  [[nodiscard]] const RecentRecords& recent_records() const { return recent_; }
  [[nodiscard]] std::size_t recent_records_bytes() const { return recent_.bytes(); }

 private:
  /// name_of() compares at most this many expected keys; more would take longer than hashing.
  static constexpr std::size_t kExpectedMax = 4;

  MetadataTable::Name name_of(const Group& group, std::string_view key);
  /// Fills in `change` from the key's previous metadata, and passes it to the sink.
  void tell_sink(Group& group, ChangeView change, const MetadataTable::Entry& before);
  /// Says whether a key that the metadata table lacks is known to be absent without a read.
  [[nodiscard]] bool is_surely_absent(const Group& group, std::string_view key);
  EngineResult<MetadataTable::Entry> read_metadata(Group& group, std::string_view key);
  EngineResult<MetadataTable::Entry> metadata_of(std::string_view key,
                                                 std::string_view record) const;
  /// Notifies the group's observers of a change. `record` is the new record, or empty for a
  /// removal. It may lack its value unless Group::needs_replaced is set.
  void tell(Group& group, ItemUpdate update, std::string_view record);
  std::string_view replaced_record(Group& group, const ItemUpdate& update,
                                   const MetadataTable::Name& name);
  void replace_record(std::string_view full_key, const MetadataTable::Entry& before,
                      RecordBytes record);
  void remove_record(std::string_view full_key);
  void erase(const Group& group, std::string_view key, MetadataTable::Entry& entry);
  /// Returns the key in the database, valid until the next call.
  std::string_view item_key(const Group& group, std::string_view key);

  Database& database_;
  MetadataTable& table_;
  PriorLog& priors_;
  Changes& changes_;
  ApplyCounters& counters_;
  RecentRecords recent_;
  boost::system::error_code failure_;
  DeletedKeySample deleted_keys_;
  PriorLog::Finder finder_;  // identifies the current entry's next look-up
  std::string_view entry_bytes_;
  /// The last record that the current entry has read and that points into a value file.
  std::string placed_key_;
  ValuePlace place_;
  std::vector<ItemChange>* report_ = nullptr;
  ChangeSink* sink_ = nullptr;
  std::span<const std::string_view> expected_keys_;
  std::span<const MetadataTable::Name> expected_names_;
  std::size_t first_expected_ = 0;      // where name_of() begins to compare
  std::string key_, value_, replaced_;  // scratch
};

}  // namespace cairn::kv
