// Applies a command of kind kTxn to a group's items.
#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/command/codec/command.h"
#include "kv/engine/core/metadata_table.h"
#include "kv/engine/core/quota_check.h"
#include "kv/engine/core/table.h"
#include "kv/engine/txn/txn_plan.h"

namespace cairn::kv {

/// Says whether the transaction may read changes that are still in the unwritten batch: a range, or
/// the value of a key that the batch has changed. Revisions and versions come from memory.
[[nodiscard]] bool txn_reads_batch(const TxnBody& txn, const Group& group, ItemStore& items);

[[nodiscard]] EngineResult<Answer> apply_txn(Applying& entry);

/// The items of the entry's group, as they are before the entry.
class AppliedItems final : public TxnSource {
 public:
  explicit AppliedItems(Applying& entry) : entry_(entry) {}

  /// Looks a key up and remembers the first few, because a transaction usually names a key in a
  /// condition and again in a write. The keys are copied, since they may not outlive this object.
  EngineResult<MetadataTable::Entry*> look_up(std::string_view key);
  EngineResult<KeyStamps> stamps(std::string_view key) override;
  EngineResult<std::optional<Item>> item(std::string_view key) override;
  EngineResult<void> walk(const KeyRange& range, bool reverse, const Visitor& visit) override;
  EngineResult<void> walk_keys(const KeyRange& range, const KeyVisitor& visit) override;
  [[nodiscard]] bool keeps_ttls() const override;

 private:
  struct WalkedRange {
    KeyRange range;
    std::vector<Item> items;
  };

  Applying& entry_;
  /// All items of the last small range. A commit checks each list with two conditions in a row, and
  /// a second cursor would pass the range's deleted keys again.
  std::optional<WalkedRange> walked_;
  std::array<std::pair<std::string, MetadataTable::Entry*>, 8> first_keys_{};
  std::size_t remembered_ = 0;
};

[[nodiscard]] std::vector<IntendedWrite> intended_writes(const TxnPlan& plan);

/// Makes the plan's writes, unless a lease or a quota refuses one of them.
[[nodiscard]] EngineResult<Answer> apply_plan(Applying& entry, AppliedItems& items, TxnPlan&& plan);

}  // namespace cairn::kv
