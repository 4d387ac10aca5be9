#include "kv/offline/recover/cluster_tables.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "kv/command/codec/history_command.h"
#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/lease_id.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/leases/lease_reader.h"

namespace cairn::kv {
namespace {

Error unreadable_table(raft::GroupId group) {
  return {Errc::kCorrupt, "partition " + std::to_string(partition_in(group)) + " cannot be read"};
}

Result<QuotaRecords> untagged_quotas(const ForcedGroup& group) {
  const auto records = records_in(group.engine(), group.id(), Space::kQuota);
  if (!records) return records.error();
  QuotaRecords quotas;
  for (const auto& [key, value] : *records) {
    const std::string prefix = key.substr(1);
    const std::optional<QuotaRecord> quota = decode_quota_record(value);
    if (!quota) return unreadable_table(group.id());
    if (hashed_part(prefix) == prefix) quotas[prefix] = *quota;
  }
  return quotas;
}

}  // namespace

Result<Engine::Records> records_in(const Engine& engine, raft::GroupId group, Space space) {
  auto records = engine.records(group, static_cast<std::uint8_t>(space), {});
  if (!records) return unreadable_table(group);
  return std::move(*records);
}

Result<ClusterTables> ClusterTables::read(const ForcedGroups& groups, const PartitionMap& map) {
  ClusterTables tables;
  const ForcedGroup* newest = nullptr;  // among groups with keys, since the others get no updates
  for (const auto& [id, group] : groups) {
    const Engine& engine = group.engine();
    const OwnershipPtr state = group.ownership();
    const bool has_keys = state ? !state->owned.ranges.empty() : id <= map.size();
    if (has_keys && engine.revision(id) != 0 &&
        (newest == nullptr || engine.revision(id) > newest->engine().revision(newest->id())))
      newest = &group;
  }
  if (auto taken = tables.take_newer_policy(groups); !taken) return taken.error();
  if (newest == nullptr) return tables;
  if (const GroupMaintenance maintenance = newest->engine().maintenance(newest->id());
      maintenance.history_chosen)
    tables.history_ = maintenance.history;
  auto quotas = untagged_quotas(*newest);
  if (!quotas) return quotas.error();
  tables.quotas_ = std::move(*quotas);
  return tables;
}

Result<void> ClusterTables::take_newer_policy(const ForcedGroups& groups) {
  for (const auto& [id, group] : groups) {
    if (group.engine().auth_floor(id) <= policy_.revision) continue;
    const auto records = records_in(group.engine(), id, Space::kPolicy);
    if (!records) return records.error();
    policy_ = {};
    for (const auto& [key, value] : *records)
      if (!add_policy_record(key, value, policy_)) return unreadable_table(id);
  }
  return {};
}

void ClusterTables::drop_access_tokens() {
  if (policy_.tokens.empty()) return;
  policy_.tokens.clear();
  ++policy_.revision;
}

/// Allots the group none of a new quota's capacity. The first write that needs some causes the
/// quota to be redistributed among the partitions.
Result<void> ClusterTables::give_to(ForcedGroup& group, bool is_new) const {
  using Kind = QuotaCommand::Kind;
  std::vector<Command> commands;
  if (group.engine().auth_floor(group.id()) < policy_.revision)
    commands.push_back(policy_command(whole_policy(policy_)));
  if (history_ && (is_new || !group.engine().maintenance(group.id()).history_chosen))
    commands.push_back(history_command({HistoryCommand::Kind::kChange, *history_}));
  auto own = untagged_quotas(group);
  if (!own) return own.error();
  for (const auto& [prefix, quota] : *own)
    if (is_new && quotas_ && !quotas_->contains(prefix))
      commands.push_back(quota_command({Kind::kDrop, prefix, quota.ballot}));
  for (const auto& [prefix, quota] : quotas_.value_or(QuotaRecords())) {
    if (!is_new && own->contains(prefix)) continue;
    const Revision ballot = std::max(quota.ballot, (*own)[prefix].ballot);
    commands.push_back(quota_command({Kind::kFreeze, prefix, ballot, quota.limit}));
  }
  return without_value(group.submit(commands));
}

Result<std::vector<LeaseId>> following_branches(const Engine& engine, raft::GroupId group) {
  const auto records = records_in(engine, group, Space::kLease);
  if (!records) return records.error();
  std::vector<LeaseId> ids;
  for (const auto& [key, value] : *records)
    if (LeaseRecord lease; decode_record(value, lease) && lease.follows_home && !lease.ended())
      ids.push_back(ByteReader(key).be<LeaseId>());
  return ids;
}

/// The running cluster would repair these leases too, but only after minutes.
Result<void> reunite_leases(ForcedGroups& groups) {
  using Kind = LeaseCommand::Kind;
  std::map<raft::GroupId, std::vector<Command>> commands;
  for (const auto& [id, group] : groups) {
    const auto branches = following_branches(group.engine(), id);
    if (!branches) return branches.error();
    for (const LeaseId lease : *branches) {
      const raft::GroupId home = partition_group(home_of(lease));
      LeaseStatus status;
      if (const auto found = groups.find(home); found != groups.end()) {
        const auto report = found->second.engine().leases().lease(home, lease, 0);
        if (!report) return unreadable_table(home);
        status = report->leases.front();
      }
      if (status.ended())
        commands[id].push_back(lease_table_command(LeaseCommand::end_branch(lease, true)));
      else if (std::ranges::count(status.branches, partition_in(id)) == 0)
        commands[home].push_back(lease_table_command(
            {.kind = Kind::kAddBranch, .id = lease, .partition = partition_in(id)}));
    }
  }
  for (const auto& [id, own] : commands)
    if (auto done = groups.at(id).submit(own); !done) return done.error();
  return {};
}

}  // namespace cairn::kv
