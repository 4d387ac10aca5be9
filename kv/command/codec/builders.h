// Builds the commands of clients' calls. Store and Client both use these functions, so a call means
// the same through either. The builders of writes move the idempotency key out of `options` and
// leave its other fields as they are.
#pragma once

#include <cstdint>
#include <string>

#include "cairn/kv/item.h"
#include "cairn/kv/txn.h"
#include "kv/command/codec/command.h"

namespace cairn::kv {

[[nodiscard]] Command put_command(std::string&& key, std::string&& value, WriteOptions& options);
[[nodiscard]] Command remove_command(std::string&& key, WriteOptions& options);
[[nodiscard]] Command batch_command(WriteBatch batch, WriteOptions& options);
/// Moves everything out of `txn` except its timeout and `explain`. txn_result_of() reads the
/// answer.
[[nodiscard]] Command txn_command(Txn& txn);

/// Builds one step of a prefix delete, which covers only keys above `start_after`.
[[nodiscard]] Command remove_prefix_command(std::string prefix, std::string start_after,
                                            const RemovePrefixOptions& options);
[[nodiscard]] Command open_session_command(std::uint64_t client);

}  // namespace cairn::kv
