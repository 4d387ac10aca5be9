#include "kv/command/moved.h"

#include "kv/command/history_command.h"
#include "kv/command/policy.h"
#include "kv/command/quota_command.h"

namespace cairn::kv {

bool concerns_all_partitions(const Command& command) {
  return command.kind == CommandKind::kTable &&
         (command.table == kPolicyTable || command.table == kQuotaTable ||
          command.table == kHistoryTable);
}

}  // namespace cairn::kv
