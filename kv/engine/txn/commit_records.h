// The records of the commit table, as bytes (kv/FORMAT.md).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kv/command/codec/commit_command.h"
#include "kv/engine/core/undecided.h"

namespace cairn::kv {

/// Returns the key of a prepared transaction, of a decision or of a staged page.
[[nodiscard]] std::string revision_key(Revision revision);
[[nodiscard]] std::optional<Revision> parse_revision_key(std::string_view key);
[[nodiscard]] std::string encode_prepared(const PreparedTxn& txn);
[[nodiscard]] std::optional<PreparedTxn> decode_prepared(std::string_view bytes);

/// Returns the key of an aborted attempt, whose value is the revision of the Abort. The record with
/// the all-zero id holds the highest `begun` of the aborted attempts that were dropped.
[[nodiscard]] std::string aborted_key(const TxnId& id);
[[nodiscard]] std::optional<TxnId> parse_aborted_key(std::string_view key);

}  // namespace cairn::kv
