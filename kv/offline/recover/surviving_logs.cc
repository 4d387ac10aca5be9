#include "kv/offline/recover/surviving_logs.h"

#include <algorithm>
#include <tuple>

#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/placement/handover_command.h"
#include "kv/node/hosting/disk/recovery.h"
#include "raft/core.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kTailBytes = 4u << 20;

/// Adds the keys that a command may have written. Which branch a transaction took is not in the
/// log.
void note_keys(const Command& command, std::vector<std::string>& keys) {
  for (const Operation& operation : command.operations) keys.push_back(operation.key);
  for (const auto* branch : {&command.txn.otherwise, &command.txn.then})
    for (const TxnOp& op : *branch)
      if (op.kind != TxnOp::Kind::kGet && op.kind != TxnOp::Kind::kList)
        keys.push_back(is_claim(op) ? op.under : op.key);
}

void note_entry(const SurvivingLog& part, const wal::LogEntry& entry, LogTail& tail) {
  const auto kind = static_cast<raft::EntryKind>(entry.kind);
  if (kind == raft::EntryKind::kConfig && entry.index > part.state.applied)
    if (auto config = raft::decode_configuration(entry.data)) tail.configs.push_back(*config);
  if (kind != raft::EntryKind::kCommand) return;
  const auto split = split_entry(entry.data);
  const auto command = split ? decode_command(split->command)
                             : boost::system::result<Command>(CommandError::kMalformed);
  if (!command) return;
  const bool metadata = part.log.group == kMetadataGroup;
  if (!metadata) note_keys(*command, tail.keys);
  // Skip applied entries, and feature level raises, whose revision stamp is never applied.
  if (entry.index <= part.state.applied || command->kind == CommandKind::kRaiseLevel) return;
  tail.has_handover = tail.has_handover || is_handover_command(*command);
  tail.revision = std::max(tail.revision, split->stamp.revision);
  tail.ceiling = std::max(tail.ceiling, split->stamp.ceiling);
  if (command->kind == CommandKind::kFound && !tail.founding)
    if (auto founding = decode_founding_record(command->record)) tail.founding = *founding;
  for (const Operation& o : command->operations) {
    if (!metadata) break;
    if (o.key == kPredecessorsKey) tail.predecessors = decode_predecessors(o.value);
    if (o.key == kFoundingKey)
      if (auto founding = decode_founding_record(o.value)) tail.founding = *founding;
    if (o.key == kClusterKey)
      if (const auto record = decode_cluster_record(o.value)) tail.record = *record;
  }
  if (command->kind != CommandKind::kSetCluster) return;
  const auto record = decode_cluster_record(command->record);
  const std::uint64_t epoch = tail.record ? tail.record->epoch : 1;
  if (record && record->epoch == epoch + 1) tail.record = *record;
}

/// Says whether `other` has committed an entry that the best log lacks, as only a rollback allows.
bool is_contradicted(const SurvivingLog& best, const SurvivingLog& other) {
  const std::uint64_t commit =
      std::min(std::max(other.log.hard_state.commit, other.state.applied), other.log.last_index);
  if (commit == 0 || other.log.config == kRetiredConfig) return false;
  const auto own = other.survivor->log->term_at(other.log.group, commit);
  const auto taken = best.survivor->log->term_at(best.log.group, commit);
  return commit > best.log.last_index || (own && taken && *own != *taken);
}

}  // namespace

Result<SurvivingLogs> find_surviving_logs(const std::vector<std::unique_ptr<Survivor>>& survivors,
                                          RefusedDirectory& refused) {
  SurvivingLogs found;
  for (const auto& s : survivors) {
    std::map<raft::GroupId, wal::RecoveredGroup> logs;
    for (const wal::RecoveredGroup& log : s->log->recovered()) logs[log.group] = log;
    // Add an empty state for a group that was never flushed: startup rebuilds it from the log.
    for (const auto& [group, log] : logs)
      if (log.start_index == 0 && raft::decode_configuration(log.config))
        s->states.try_emplace(group, EngineGroup{.group = group});
    for (const auto& [group, state] : s->states) {
      if (group > kPartitionsMax) continue;  // An interrupted repair has left this scratch group.
      wal::RecoveredGroup log = logs[group];
      log.group = group;
      const bool installed = state.installed_index == state.applied && state.applied > 0;
      const bool replaced = installed && state.applied > log.start_index &&
                            state.applied <= log.last_index &&
                            s->log->term_at(group, state.applied) != state.applied_term;
      if (state.applied > log.last_index || replaced) {
        // An installed snapshot has replaced the log. Complete the log's interrupted reset.
        log.last_index = state.applied;
        log.last_term = state.applied_term;
        s->log->reset(group, state.applied, state.applied_term,
                      raft::encode_configuration(state.config));
      }
      if (log.last_index > 0) found[group].push_back({s.get(), log, state});
    }
  }
  for (auto& [group, parts] : found)
    std::stable_sort(parts.begin(), parts.end(), [](const SurvivingLog& a, const SurvivingLog& b) {
      const auto rank = [](const SurvivingLog& p) {
        return std::tuple(p.log.last_term, p.log.last_index, p.state.odd_at == 0);
      };
      return rank(a) > rank(b);
    });
  for (const auto& [group, parts] : found)
    for (const SurvivingLog& other : parts)
      if (is_contradicted(parts.front(), other)) {
        refused = {other.survivor->dir, group};
        return Error(Errc::kForeign,
                     other.survivor->dir + " has committed writes of group " +
                         std::to_string(group) + " that " + parts.front().survivor->dir +
                         " has replaced after a rollback: leave out the directory whose writes "
                         "are to be given up, and add its node afterwards");
      }
  return found;
}

Result<LogTail> read_tail(const SurvivingLog& part) {
  LogTail tail;
  tail.revision = part.state.last_revision;
  tail.ceiling = part.state.ceiling;
  if (part.state.applied > 0) tail.configs.push_back(part.state.config);
  if (part.log.group == kMetadataGroup) {
    const auto item = part.survivor->engine->get(kMetadataGroup, kClusterKey);
    if (!item && item.error() != EngineError::kNoGroup)
      return Error(Errc::kCorrupt, part.survivor->dir + ": the cluster record cannot be read");
    if (item && item->has_value())
      if (const auto record = decode_cluster_record((**item).value)) tail.record = *record;
    const auto founding = part.survivor->engine->get(kMetadataGroup, kFoundingKey);
    if (founding && founding->has_value())
      if (auto record = decode_founding_record((**founding).value)) tail.founding = *record;
    const auto before = part.survivor->engine->get(kMetadataGroup, kPredecessorsKey);
    if (before && before->has_value()) tail.predecessors = decode_predecessors((**before).value);
  }
  constexpr std::uint64_t kLook = 64;  // entries searched for the last keys
  const std::uint64_t last = part.log.last_index;
  const std::uint64_t look = last > kLook ? last - kLook : 0;
  const std::uint64_t first = std::max(part.log.start_index, std::min(part.state.applied, look));
  for (std::uint64_t next = first + 1; next <= last;) {
    const auto entries = part.survivor->log->read_now(part.log.group, next, last, kTailBytes);
    if (!entries || entries->empty()) break;  // A snapshot has reset the log, so it has no tail.
    for (const wal::LogEntry& entry : *entries) note_entry(part, entry, tail);
    next = entries->back().index + 1;
  }
  return tail;
}

}  // namespace cairn::kv
