// Encodes a transaction's body and its results (kv/FORMAT.md), and converts an Answer to a
// TxnResult.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "cairn/kv/error.h"
#include "cairn/kv/txn.h"
#include "kv/command/codec/command.h"

namespace cairn::kv {

[[nodiscard]] inline bool only_reads(const TxnOp& op) {
  return op.kind == TxnOp::Kind::kGet || op.kind == TxnOp::Kind::kList;
}
/// Says whether the condition needs more of an item than its revisions and its version.
[[nodiscard]] inline bool reads_value(const Compare& compare) {
  return compare.field == Compare::Field::kValue || compare.field == Compare::Field::kValueAsNumber;
}
/// Says whether operations of this kind have a limit and bounds, and their results have items.
[[nodiscard]] inline bool returns_items(TxnOp::Kind kind) {
  return kind == TxnOp::Kind::kList || kind == TxnOp::Kind::kClaim;
}
/// Says whether TxnOp::key is a prefix.
[[nodiscard]] inline bool has_prefix(const TxnOp& op) {
  return returns_items(op.kind) || op.kind == TxnOp::Kind::kRemovePrefix;
}
/// Returns the keys of an operation that has a prefix.
[[nodiscard]] inline KeyRange range_of(const TxnOp& op) {
  return range_of_prefix(op.key, op.start, op.end);
}
/// Returns the operation's key, or where its range begins.
[[nodiscard]] inline std::string_view first_key_of(const TxnOp& op) {
  return std::max(op.key, op.start);
}
/// Says whether the transaction may write, or has an idempotency key, a fence or a result.
[[nodiscard]] bool needs_log_entry(const Txn& txn);
/// Returns the name of a condition or operation in errors, such as "then[2]".
[[nodiscard]] std::string member_name(std::string_view part, std::size_t index);

/// Says whether the body is within the format's limits, which do not depend on a node's options.
[[nodiscard]] bool well_formed(const TxnBody& txn);
/// Returns the first key or prefix that the transaction names, whose partition it is sent to.
[[nodiscard]] std::string_view first_key_of(const TxnBody& txn);
[[nodiscard]] std::size_t encoded_size(const TxnBody& txn);
/// Encodes `txn` into `out`, which must have room for encoded_size() bytes.
void encode_txn(const TxnBody& txn, char* out);
[[nodiscard]] std::string encode_txn(const TxnBody& txn);
/// Decodes into `into`, reusing its buffers. The result may still not be well_formed().
[[nodiscard]] bool decode_txn(std::string_view bytes, TxnBody& into);
/// Returns about how much memory the buffers of a body hold.
[[nodiscard]] std::size_t memory_held_by(const TxnBody& txn);

/// Returns the beginning of a transaction's Answer::record; append_result() adds the rest.
[[nodiscard]] std::string begin_results(bool succeeded);
void append_result(std::string& record, const TxnOpResult& result);
/// Says whether this is the answer of a transaction whose conditions held.
[[nodiscard]] bool txn_succeeded(const Answer& answer);

/// Converts the answer to a kTxn command into a TxnResult or an error.
[[nodiscard]] Result<TxnResult> txn_result_of(const Answer& answer);

}  // namespace cairn::kv
