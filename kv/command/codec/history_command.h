// The commands of the history table and of the usage table, which travel as CommandKind::kTable.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "cairn/kv/history.h"
#include "kv/command/codec/command.h"

namespace cairn::kv {

/// The ids of the history table and the usage table. A table's id is its first key space.
inline constexpr std::uint8_t kHistoryTable = 2;
inline constexpr std::uint8_t kUsageTable = 11;

inline constexpr std::chrono::milliseconds kHistoryWindowMax = std::chrono::hours{24 * 365};

struct HistoryCommand {
  enum class Kind : std::uint8_t {
    kExpire = 1,   // removes a batch of expired history
    kChange = 2,   // a request has chosen `settings`
    kSuggest = 3,  // `settings` are a node's options, and hold unless a request has chosen others
    kClose = 4,    // this entry and all later ones get `revision` or more
    // The following kinds need feature level 5.
    kCompact = 5,   // drops the history before `revision`
    kMarkEtcd = 6,  // the cluster serves etcd clients; `settings` replace a window below 10 min
    kUnmarkEtcd = 7,
  };
  Kind kind = Kind::kExpire;
  HistorySettings settings{};
  Revision revision = 0;
};

[[nodiscard]] Command history_command(const HistoryCommand& command);
/// Returns nullopt unless `command` is a well-formed command of the history table.
[[nodiscard]] std::optional<HistoryCommand> history_command_of(const Command& command);

/// Builds the command that counts the next batch of items that predate the usage counters.
[[nodiscard]] Command count_usage_command();

}  // namespace cairn::kv
