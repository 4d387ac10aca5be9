// The table of holdings: the stored form of the group's HoldingLedger.
//
// Records from before the table existed are counted in key order, one step per entry, as in the
// table of usage. Meanwhile the accounts cover the records below the point reached.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "kv/command/util/bytes.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/holding_records.h"
#include "kv/engine/core/table.h"

namespace cairn::kv {
namespace {

/// Limits on how much existing data one log entry counts. Replicas must agree on them.
constexpr std::size_t kHoldingStepRecords = 4096;
constexpr std::size_t kHoldingStepBytes = 4u << 20;

class HoldingsTable final : public Table {
 public:
  explicit HoldingsTable(Group& group)
      : group_(group), ledger_(group.holdings), prefix_(group.prefix(kHoldingsSpace)) {}

  EngineResult<void> load(const Database& database, std::uint32_t /*count*/) override {
    Cursor cursor(database, prefix_, nullptr, false);
    for (; cursor.valid(); cursor.next())
      if (!ledger_.load(cursor.key(), cursor.value())) return database.corrupt();
    ledger_.activate();
    return cursor.status();
  }

  EngineResult<void> introduce(const Database& database) override {
    HoldingsHead head;
    head.count_from_the_start();
    return count_step(database, Changes(), std::move(head));
  }

  EngineResult<Answer> apply(Applying& entry) override {
    if (!entry.is_for(kHoldingsSpace)) return entry.pass_on();
    ByteReader in(entry.command.record);
    HoldingsHead head{read_holding_limits(in), ledger_.head().uncounted};
    if (!in.done()) return refused_with(Errc::kBadRequest);
    if (auto done = count_step(entry.database, entry.changes, std::move(head)); !done)
      return done.error();
    Answer answer = entry.applied();
    answer.more = !ledger_.head().uncounted.empty();
    return answer;
  }

  void save(Changes& changes) override { ledger_.save(prefix_, changes); }

  bool reads_database(const Command* next, ItemStore& /*items*/) const override {
    return next != nullptr && next->kind == CommandKind::kTable && next->table == kHoldingsTable;
  }

 private:
  /// Counts from `head.uncounted` on, and stores `head` in the ledger. The database holds all
  /// earlier entries, and `expired` has the idempotency records that the current entry has removed.
  EngineResult<void> count_step(const Database& database, const Changes& expired,
                                HoldingsHead head);

  Group& group_;
  HoldingLedger& ledger_;
  const std::string prefix_;
};

EngineResult<void> HoldingsTable::count_step(const Database& database, const Changes& expired,
                                             HoldingsHead head) {
  const std::string from = std::exchange(head.uncounted, {});
  const std::string generation = generation_prefix(group_.id, group_.record.generation);
  std::size_t records = 0, bytes = 0;
  for (const Space space : kHeldSpaces) {
    const std::string first(1, static_cast<char>(space));
    if (from.empty() || !head.uncounted.empty() || first < from.substr(0, 1)) continue;
    Cursor cursor(database, generation + first, nullptr, false, Cursor::Begin::kNowhere);
    for (cursor.seek(std::max(first, from).substr(1)); cursor.valid(); cursor.next()) {
      const std::string key = first + std::string(cursor.key());
      if (records == kHoldingStepRecords || bytes >= kHoldingStepBytes) {
        head.uncounted = key;
        break;
      }
      ++records;
      bytes += cursor.value().size();
      if (expired.find_record(generation + key) != nullptr) continue;
      const std::optional<Holding> holding = holding_of_record(space, cursor.key(), cursor.value());
      if (!holding) return database.corrupt();
      ledger_.add(*holding);
    }
    if (auto done = cursor.status(); !done) return done;
  }
  ledger_.set_head(std::move(head));
  return {};
}

bool accepts_holdings(const TableRecord& record) {
  return record.key == kHoldingsHeadKey
             ? decode_holdings_head(record.value).has_value()
             : decode_holding_account(record.key, record.value).has_value();
}

}  // namespace

TableType holdings_table() {
  return {.first_space = kHoldingsSpace,
          .last_space = kHoldingsSpace,
          .since = kHoldingsLevel,
          .counted = false,
          .make = make_table<HoldingsTable>,
          .accepts = accepts_holdings,
          .hash = hash_whole_record};
}

}  // namespace cairn::kv
