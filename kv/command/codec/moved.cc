#include "kv/command/codec/moved.h"

#include "kv/command/codec/history_command.h"
#include "kv/command/codec/policy.h"
#include "kv/command/codec/quota_command.h"

namespace cairn::kv {

bool concerns_all_partitions(const Command& command) {
  return command.kind == CommandKind::kTable &&
         (command.table == kPolicyTable || command.table == kQuotaTable ||
          command.table == kHistoryTable);
}

}  // namespace cairn::kv
