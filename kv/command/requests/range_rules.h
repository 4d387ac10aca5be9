// Validates the requests of <cairn/kv/ranges.h>, and encodes a RangeTxn for the Raft log.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/ranges.h"
#include "kv/command/codec/command.h"
#include "kv/command/codec/limits.h"
#include "kv/command/util/range.h"

namespace cairn::kv {

/// Converts a span to a KeyRange. A span that ends before its key gives an empty range at that key.
[[nodiscard]] KeyRange range_of_span(const KeySpan& span);

/// Size limits of range requests. The defaults are a log entry's limits; node options lower them.
struct RangeLimits {
  std::size_t key_bytes = kCommandKeyBytesMax;
  std::size_t value_bytes = kCommandValueBytesMax;
  std::size_t operations = kCommandOperationsMax;  // also bounds the conditions
  std::size_t total_bytes = kCommandBytesMax;
};
[[nodiscard]] std::optional<Error> check_range_read(const RangeRead& read,
                                                    const RangeLimits& limits);
[[nodiscard]] std::optional<Error> check_range_txn(const RangeTxn& txn, const RangeLimits& limits);

/// The size of a RangeTxn, summed over all branches and nested transactions.
struct RangeTxnSize {
  std::size_t conditions = 0;
  std::size_t operations = 0;
  std::size_t writes = 0;
  std::uint64_t bytes = 0;  // of keys and values
  std::uint64_t bytes_put = 0;
};
[[nodiscard]] RangeTxnSize measure(const RangeTxn& txn);

/// From this level on a RangeTxn that writes may visit more keys than a Txn.
inline constexpr FeatureLevel kLargeRangeTxnLevel = kSixthLevel;
[[nodiscard]] constexpr std::size_t range_txn_visits_max(FeatureLevel level) {
  return level >= kLargeRangeTxnLevel ? 100'000 : kTxnVisitsMax;
}

/// A RangeTxn is a command of kind kTable for the table of items.
inline constexpr std::uint8_t kItemsTable = 1;

[[nodiscard]] inline bool is_range_txn(const Command& command) {
  return command.kind == CommandKind::kTable && command.table == kItemsTable &&
         command.level >= kRangeTxnLevel;
}
/// Says whether the command is a RangeTxn without puts, which is allowed on a nearly full disk.
[[nodiscard]] inline bool is_range_txn_without_puts(const Command& command) {
  return is_range_txn(command) && command.record.starts_with('\0');
}
[[nodiscard]] Command range_txn_command(const RangeTxn& txn);
/// Returns nullopt unless the command holds a valid transaction.
[[nodiscard]] std::optional<RangeTxn> range_txn_of(const Command& command);

/// Returns the Answer::record of a transaction.
[[nodiscard]] std::string encode_range_results(const RangeTxnResult& result);
/// Decodes the Answer to a RangeTxn command into the transaction's result or its refusal.
[[nodiscard]] Result<RangeTxnResult> range_txn_result_of(const Answer& answer);

}  // namespace cairn::kv
