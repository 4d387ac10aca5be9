// Reads and writes the records of lease_records.h while an entry is applied. It keeps each record's
// timer and the state hash in step with it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kv/engine/core/groups.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/core/table.h"

namespace cairn::kv {

/// Says whether keys have left or joined the group since the map that routed the command.
[[nodiscard]] inline bool has_outdated_map(const Applying& entry) {
  const OwnershipPtr& ownership = entry.group.ownership;
  return ownership && entry.command.epoch != 0 && entry.command.epoch < ownership->epoch;
}

class TimedRecords {
 public:
  explicit TimedRecords(Applying& entry) : entry_(entry), group_(entry.group) {}

  [[nodiscard]] std::uint64_t now_ms() const { return group_.record.lease_elapsed; }
  /// Returns the deadline of a ttl that begins with this entry.
  [[nodiscard]] std::uint64_t deadline_after(std::uint64_t ttl_ms) const {
    return now_ms() + ttl_ms + kLifeGraceMs;
  }
  /// Says whether the partition has so many timers that no lease or lock may be added.
  [[nodiscard]] bool full() const { return group_.timers.count >= kTimersMax; }

  /// Says whether only the handover may change this key or lock now.
  [[nodiscard]] bool in_transit(std::string_view key) const {
    return group_.ownership && group_.ownership->in_transit(key);
  }
  [[nodiscard]] bool receiving() const { return group_.ownership && group_.ownership->receiving(); }
  /// Returns when to retry the expiry of a record that is due but is being handed over.
  [[nodiscard]] std::uint64_t after_transit(std::uint64_t due_ms) const;

  /// Returns the refusal for a full partition, which is not cached for retries.
  [[nodiscard]] Answer no_room() const;
  /// Returns an uncached refusal if holding `wanted` instead of `replaced` would exceed a limit.
  [[nodiscard]] std::optional<Answer> refusal_to_hold(const Holding& wanted,
                                                      const Holding& replaced = {}) const;
  /// Returns the user to record as the owner of new records: nobody (0) below feature level 5.
  [[nodiscard]] std::uint64_t owner() const {
    return group_.record.level >= kHoldingsLevel ? entry_.command.principal : 0;
  }
  /// Returns the answer of a command that took effect.
  [[nodiscard]] Answer answer_with(LeaseReport report) const;

  /// Returns the record under `key`, or a blank record that is not stored().
  template <class Record>
  [[nodiscard]] EngineResult<Record> read(std::string_view key) const {
    const auto bytes = entry_.read_record(full_key(Record::kSpace, key));
    if (!bytes) return bytes.error();
    if (!*bytes) return Record();
    return decode<Record>(key, **bytes);
  }
  /// Like read(), but decodes stored bytes that the caller has already fetched.
  template <class Record>
  [[nodiscard]] EngineResult<Record> decode(std::string_view key, std::string_view bytes) const {
    Record record;
    if (!decode_record(bytes, record)) return entry_.database.corrupt();
    record.word = StateHash::record_word(Record::kSpace, key, bytes);
    record.stored_holding = record.holding(key);
    return record;
  }

  /// Stores a record that read() returned. Its timer fires at its deadline, or earlier.
  template <class Record>
  void write(std::string_view key, Record& record) {
    const bool in_time = record.stored() && record.timer_ms <= record.deadline_ms;
    write(key, record, in_time ? record.timer_ms : std::max(record.deadline_ms, now_ms()));
  }
  template <class Record>
  void write(std::string_view key, Record& record, std::uint64_t timer_ms) {
    if (!record.stored() || record.timer_ms != timer_ms) {
      if (record.stored()) remove_timer(record.timer_ms, Record::kSpace, key);
      add_timer(timer_ms, Record::kSpace, key);
      record.timer_ms = timer_ms;
    }
    group_.timers.earliest_ms = std::min(group_.timers.earliest_ms, timer_ms);
    std::string bytes = encode_record(record);
    const std::uint64_t word = StateHash::record_word(Record::kSpace, key, bytes);
    group_.hash.toggle_other(std::exchange(record.word, word) ^ word);
    count(Record::kSpace, key, record, record.holding(key));
    entry_.changes.put_record(full_key(Record::kSpace, key), std::move(bytes));
  }

  template <class Record>
  void remove(std::string_view key, Record& record) {
    if (!record.stored()) return;
    remove_timer(record.timer_ms, Record::kSpace, key);
    group_.hash.toggle_other(std::exchange(record.word, 0));
    count(Record::kSpace, key, record, {});
    entry_.changes.remove_record(full_key(Record::kSpace, key));
  }

  /// These read and write records that hold one revision and have no timer. 0 stands for no record.
  [[nodiscard]] EngineResult<Revision> read_revision(Space space, std::string_view key) const;
  void replace_revision(Space space, std::string_view key, Revision before, Revision after);

 private:
  /// The most timers in a partition. Replicas must agree, so it changes only with a feature level.
  static constexpr std::uint32_t kTimersMax = 100'000'000;

  [[nodiscard]] std::string full_key(Space space, std::string_view key) const;
  void count(Space space, std::string_view key, TimedRecord& record, const Holding& holding);
  void add_timer(std::uint64_t at_ms, Space space, std::string_view key);
  void remove_timer(std::uint64_t at_ms, Space space, std::string_view key);

  Applying& entry_;
  Group& group_;
};

}  // namespace cairn::kv
