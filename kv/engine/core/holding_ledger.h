// Counts what each user holds in a group, and decides whether there is room for more. The tables
// that keep such records report each of them here.
//
// From level 5 on the counts are replicated, in the records of usage/holdings_table.cc, because
// counting millions of records at every start would take too long. Sessions are all in memory, so
// their counts are not stored. Only the apply thread uses the ledger, except for report().
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "kv/engine/core/changes.h"
#include "kv/engine/core/holding_records.h"
#include "kv/engine/core/holdings_report.h"
#include "kv/engine/core/state_hash.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

class HoldingLedger {
 public:
  HoldingLedger(StateHash& hash, std::uint32_t sessions_max)
      : hash_(hash), sessions_max_(sessions_max) {}

  // --- for the tables whose records are counted
  /// Says whether the group has the holdings table. Without it, the ledger enforces no limit.
  [[nodiscard]] bool active() const { return active_; }
  /// Updates the accounts for a record that now counts as `after` instead of `before`.
  void change(Space space, std::string_view key, const Holding& before, const Holding& after);
  /// Changes the count of a kind whose counts are not stored.
  void add_in_memory(std::uint64_t principal, HoldingKind kind, std::int64_t amount);
  void set_first_expiry(std::uint64_t log_time_ms);

  /// Returns the limit that the user would exceed by holding `wanted` more, if any.
  [[nodiscard]] std::optional<HoldingBound> obstacle(std::uint64_t principal, HoldingKind kind,
                                                     std::uint64_t wanted) const {
    return obstacle(principal, kind, wanted, total_[kind], room()[kind]);
  }
  [[nodiscard]] std::optional<HoldingBound> obstacle(std::uint64_t principal, HoldingKind kind,
                                                     std::uint64_t wanted, std::uint64_t used,
                                                     std::uint64_t room) const;
  /// Counts a refusal and returns its answer, which must not be cached for retries.
  [[nodiscard]] Answer refuse(HoldingKind kind, HoldingBound bound);

  // --- for the table of holdings, and the group
  /// Forgets everything, before the tables of a generation are loaded.
  void reset();
  /// Loads a stored record, and returns false if it is malformed.
  [[nodiscard]] bool load(std::string_view key, std::string_view value);
  void activate();
  [[nodiscard]] const HoldingsHead& head() const { return head_; }
  void set_head(HoldingsHead head);
  /// Counts a record that was written before the group began per-user accounting.
  void add(const Holding& holding) { move(holding, true); }
  void save(const std::string& prefix, Changes& changes);
  void publish();

  /// Returns the state as of the last publish(). Any thread may call it.
  [[nodiscard]] HoldingsReport report(bool by_principal) const;

 private:
  struct Account {
    HoldingAmounts amounts{};
    std::uint64_t word = 0;  // what the account adds to the state hash; 0 without a record
  };

  [[nodiscard]] HoldingAmounts room() const;
  void move(const Holding& holding, bool adds);
  /// Updates the state hash for the head record.
  void hash_head();
  [[nodiscard]] bool has_head_record() const;

  StateHash& hash_;
  const std::uint32_t sessions_max_;
  bool active_ = false;
  HoldingsHead head_;
  std::uint64_t head_word_ = 0;
  std::map<std::uint64_t, Account> accounts_;
  std::size_t stored_accounts_ = 0;
  HoldingAmounts total_{};
  std::uint64_t first_expiry_ms_ = 0;
  HoldingRefusals refused_{};
  std::set<std::uint64_t> unsaved_, unpublished_;
  bool head_unsaved_ = false, changed_ = true, was_reset_ = false;

  mutable port::Mutex mutex_;
  HoldingsReport shown_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
