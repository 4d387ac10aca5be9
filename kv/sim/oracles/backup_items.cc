#include "kv/sim/oracles/backup_items.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "kv/backup/backup_format.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/core/ownership.h"
#include "kv/engine/txn/commit_records.h"

namespace cairn::kv::sim {

namespace {

class BackupItemReader final : public BackupVisitor {
 public:
  explicit BackupItemReader(BackupItems& into) : into_(into) {}

  bool entry(std::uint32_t partition, std::string_view key, std::string_view value) override {
    const auto space = static_cast<Space>(key.front());
    if (space == Space::kCurrent) {
      std::optional<Item> item = to_item(key.substr(1), std::string(value));
      if (!item) return false;
      stored_.emplace_back(partition, std::move(*item));
    } else if (space == kHandoverSpace && key.substr(1) == kOwnershipKey) {
      std::optional<Ownership> ownership = decode_ownership(value);
      if (!ownership) return false;
      ownerships_[partition] = std::move(*ownership);
    } else if (space == Space::kPrepared) {
      const std::optional<PreparedTxn> txn = decode_prepared(value);
      if (!txn) return false;
      prepared_.emplace(partition + 1, txn->prepared);
    } else if (space == Space::kDecision) {
      std::optional<Decision> decision = decode_decision(value);
      if (!decision) return false;
      decisions_.push_back(std::move(*decision));
    }
    return true;
  }

  void take_owned_items() {
    for (const auto& [partition, item] : stored_)
      if (is_owner(partition, item.key) && !into_.items.emplace(item.key, item).second)
        into_.fault = "has " + item.key + " in two partitions";
  }

  void finish_transactions() {
    for (const Decision& decision : decisions_) {
      for (std::size_t i = 0; i < decision.groups.size(); ++i) {
        const kv::Outcome& outcome = decision.outcomes.at(i);
        if (!prepared_.contains({decision.groups[i], outcome.prepared})) continue;
        ++into_.finished;
        for (const kv::Operation& operation : outcome.writes) write(operation, decision.revision);
        for (const std::string& prefix : decision.removed_prefixes)
          std::erase_if(into_.items, [&](const auto& one) {
            return one.first.starts_with(prefix) && one.second.mod_revision < decision.revision &&
                   is_owner(decision.groups[i] - 1, one.first);
          });
      }
    }
  }

 private:
  /// Says whether the partition owns the key. A moving key changes owner when the receiver accepts.
  [[nodiscard]] bool is_owner(std::uint32_t partition, const std::string& key) const {
    const auto serves = [&key](const auto& one) { return one.second.owned.contains(key); };
    const auto own = ownerships_.find(partition);
    if (own == ownerships_.end() || serves(*own)) return true;
    return own->second.frozen() && own->second.in_transit(key) &&
           std::ranges::none_of(ownerships_, serves);
  }

  void write(const kv::Operation& operation, Revision revision) {
    const auto before = into_.items.extract(operation.key);
    if (operation.kind != kv::Operation::Kind::kRemove)
      into_.items[operation.key] =
          item_after_put(before ? &before.mapped() : nullptr, operation.key, operation.value,
                         revision, operation.lease);
  }

  BackupItems& into_;
  std::vector<std::pair<std::uint32_t, Item>> stored_;
  std::map<std::uint32_t, Ownership> ownerships_;
  std::set<std::pair<raft::GroupId, Revision>> prepared_;
  std::vector<Decision> decisions_;
};

}  // namespace

BackupItems items_of_backup(std::string_view bytes) {
  const BackupBytes source = [bytes](std::uint64_t offset,
                                     std::span<char> out) -> boost::system::result<std::size_t> {
    return bytes.copy(out.data(), out.size(), std::min<std::size_t>(offset, bytes.size()));
  };
  BackupItems result;
  BackupItemReader reader(result);
  BackupFault fault;
  if (const std::optional<BackupSummary> summary = walk_backup(source, reader, &fault)) {
    result.moment = summary->header.moment;
    reader.take_owned_items();
    reader.finish_transactions();
  } else {
    result.fault = "cannot be read at byte " + std::to_string(fault.offset) + ": " + fault.what;
  }
  return result;
}

}  // namespace cairn::kv::sim
