// The locks in a backup. Each may have passed to another holder since, so a restore gives none back
// to its holder of that time, and makes all fencing tokens stale.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kv/backup/backup_format.h"
#include "kv/cluster/placement/member.h"
#include "kv/command/codec/policy.h"
#include "kv/engine/core/keyspace.h"
#include "kv/offline/restore/restored_txns.h"

namespace cairn::kv {

/// Collects the held locks and their waiters during a scan of a backup.
class LockCensus final : public BackupVisitor {
 public:
  bool partition_begin(std::uint32_t partition, const StreamHead& head) override;
  bool entry(std::uint32_t partition, std::string_view key, std::string_view value) override;

  /// Returns what the scan has found about the transactions across partitions that were in
  /// progress.
  [[nodiscard]] const RestoredTxns& transactions() const { return transactions_; }
  /// Returns the revision of each partition's last change in the backup.
  [[nodiscard]] const std::map<std::uint32_t, Revision>& last_changes() const {
    return last_changes_;
  }
  /// Says whether access control was on in the backup. Each partition has a copy of the access
  /// policy, and the newest copy decides.
  [[nodiscard]] bool has_access_control() const { return policy_.enabled; }
  [[nodiscard]] std::uint64_t auth_revision() const { return policy_.revision; }
  /// Fails if an access token was neither revoked nor expired at that time. The error names the
  /// caller's choices, and ends with `further_choice`.
  [[nodiscard]] Result<void> refuse_live_tokens(std::uint64_t date_ms,
                                                std::string_view further_choice) const;
  /// Returns the voters that the partitions had: the most of any one, and the nodes of all.
  [[nodiscard]] std::size_t voters_max() const { return voters_max_; }
  [[nodiscard]] std::size_t voting_nodes() const { return voting_nodes_.size(); }
  [[nodiscard]] std::uint64_t held() const { return held_; }
  /// Returns the names of the first few locks that are held.
  [[nodiscard]] const std::vector<std::string>& names() const { return names_; }
  /// Each waiter for a lock has a timer record, which with_tokens_stale() drops. This subtracts
  /// those timers from `counts`, the partition's numbers of records, so that they stay right.
  void uncount_waiters(std::uint32_t partition, TableCounts& counts) const;

 private:
  void note_policy_record(std::uint32_t partition, std::string_view key, std::string_view value);

  RestoredTxns transactions_;
  Policy policy_;                                  // the newest copy
  std::optional<std::uint32_t> policy_partition_;  // which has that copy
  std::map<std::uint32_t, Revision> last_changes_;
  std::size_t voters_max_ = 0;
  std::set<NodeNumber> voting_nodes_;
  std::uint64_t held_ = 0;
  std::vector<std::string> names_;
  std::map<std::uint32_t, std::uint32_t> waiter_timers_;  // by partition
};

/// What a restore does with the locks of one partition.
struct LockReset {
  /// Fencing tokens are revisions, and this is the one at which the restored store begins. Locks
  /// and fences get it, so that writes with the token of any former holder are refused.
  Revision token = 0;
  /// A held lock stays taken for one ttl from this lease time on. If it is unset, all are freed.
  std::optional<std::uint64_t> taken_from_ms{};
};

/// Rewrites one record of a backup. Returns the new value, which may point into `scratch`, or
/// nullopt to drop the record, as it does with those who wait for a lock.
[[nodiscard]] std::optional<std::string_view> with_tokens_stale(std::string_view key,
                                                                std::string_view value,
                                                                const LockReset& reset,
                                                                std::string& scratch);
/// Rewrites one record of the table that counts each user's holdings, such as locks. A restore that
/// drops some of those makes the counts wrong. So the counts are dropped, by returning nullopt, and
/// the table's head record is set to make the node count again.
[[nodiscard]] std::optional<std::string_view> with_holdings_uncounted(std::string_view key,
                                                                      std::string_view value,
                                                                      std::string& scratch);

}  // namespace cairn::kv
