// Computes the items that restoring a backup must produce, independently of the restore code.
#pragma once

#include <string>
#include <string_view>

#include "kv/sim/oracles/txn_model.h"

namespace cairn::kv::sim {

struct BackupItems {
  std::string fault;  // empty if the backup could be read
  Revision moment = 0;
  /// The items, once the backup's commit decisions have resolved its prepared transactions.
  Items items;
  std::size_t finished = 0;  // the number of Prepares that were finished
};

[[nodiscard]] BackupItems items_of_backup(std::string_view bytes);

}  // namespace cairn::kv::sim
