// The gate's checks of transactions, and of a write's requirements, leases and ttls. Each refusal
// names the member at fault as the JSON form does, such as "then[2]".
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "cairn/kv/error.h"
#include "cairn/kv/options.h"
#include "cairn/kv/txn.h"
#include "kv/command/codec/command.h"

namespace cairn::kv {

/// The members of a Txn or a TxnBody.
struct TxnMembers {
  template <class T>
  explicit TxnMembers(const T& txn)
      : conditions(txn.conditions), then(txn.then), otherwise(txn.otherwise), result(txn.result) {}

  std::span<const Compare> conditions;
  std::span<const TxnOp> then;
  std::span<const TxnOp> otherwise;
  std::string_view result;
};

/// Puts the name of a condition or an operation before the error's text.
[[nodiscard]] Error at_member(std::string_view part, std::size_t index, Error error);

/// Checks that the transaction can be encoded as a command and writes no key twice.
[[nodiscard]] std::optional<Error> check_txn(const TxnMembers& txn, const Options& limits);
/// Returns the bytes of keys and values that the transaction may add to the state.
[[nodiscard]] std::uint64_t bytes_stored_by(const TxnMembers& txn);

/// Checks the requirements and lifetimes of a kWrite whose operations have passed the gate.
[[nodiscard]] std::optional<Error> check_write_extensions(const Command& write,
                                                          const Options& limits);

}  // namespace cairn::kv
