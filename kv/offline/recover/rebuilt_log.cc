#include "kv/offline/recover/rebuilt_log.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/identity/markers.h"
#include "kv/node/hosting/disk/recovery.h"
#include "kv/offline/recover/overlay_file_system.h"
#include "raft/core.h"
#include "wal/log_salvage.h"
#include "wal/read_retries.h"
#include "wal/segment.h"

namespace cairn::kv {
namespace {

constexpr const char* kLogInUse = "/wal";
constexpr const char* kLogBeingBuilt = "/wal.new";
constexpr const char* kLogBeingReplaced = "/wal.old";

/// Returns no voters for a group that the identity does not know.
raft::Configuration first_configuration(const Identity::Remains& identity, raft::GroupId group) {
  ClusterRecord first = identity.record.epoch == 1 ? identity.record : ClusterRecord();
  if (identity.founding.cluster_id != 0) first = first_cluster_record(identity.founding);
  raft::Configuration config;
  if (group < first.groups.size())
    config.voters = first.groups[group].voters;
  else if (group < identity.record.groups.size())
    if (const auto* founders = identity.record.founders_of(group)) config.voters = *founders;
  std::ranges::sort(config.voters);
  return config;
}

Result<void> fill_new_log(Survivor& node, const std::string& old_log) {
  wal::Wal& log = *node.log;
  const Identity::Remains identity = Identity::remains(*node.files, node.dir);
  const ClusterRecord& record = identity.record;
  const std::size_t nodes =
      record.epoch != 0 ? record.nodes.size() : identity.founding.founders.size();
  wal::LogSalvage wanted{.node_id = node.owner.node, .has_peers = nodes != 1};
  std::map<raft::GroupId, wal::LogHardState> hard_states;
  for (const EngineGroup& state : node.engine->groups()) {
    if (state.applied == 0 || state.group > kPartitionsMax) continue;
    wanted.applied[state.group] = {state.applied, state.applied_term};
    hard_states[state.group] = {state.applied_term, raft::kNobody, state.applied};
    log.reset(state.group, state.applied, state.applied_term,
              raft::encode_configuration(state.config));
  }
  Result<void> written;
  wanted.take = [&](raft::GroupId group, wal::LogEntry&& entry) {
    if (entry.index == 1) {
      const raft::Configuration config = first_configuration(identity, group);
      if (config.voters.empty()) return false;
      log.set_config(group, raft::encode_configuration(config));
    }
    log.append(group, entry.index, entry.term, entry.kind, entry.data);
    hard_states[group].term = entry.term;
    if (written && log.overloaded()) written = node.commit_log();
    return written.has_value();
  };
  (void)wal::salvage_log(*node.files, old_log, wanted);
  for (const auto& [group, state] : hard_states) log.set_hard_state(group, state);
  return written ? node.close_log() : written;
}

Result<void> move_log(const Survivor& node, const std::string& from, const std::string& to) {
  auto moved = node.files->rename(node.dir + from, node.dir + to, wal::RenameMode::kNoReplace);
  if (moved) moved = node.files->sync_directory(node.dir);
  if (!moved) return Error(Errc::kIo, node.dir + to + ": " + moved.error().message());
  return {};
}

/// The marker keeps the node out of its old cluster if the recovery is interrupted.
Result<void> put_new_log_in_place(const Survivor& node) {
  wal::FileSystem& files = *node.files;
  Result<void> done = write_marker(files, node.dir, Marker::kRolledBack,
                                   "kvctl recover has rebuilt its log, and must be run again");
  if (!wal::is_file_lost(files, node.dir + kLogInUse)) {
    if (done) done = put_replaced_log_away(node);
    if (done) done = move_log(node, kLogInUse, kLogBeingReplaced);
  } else if (const auto made = files.create_directories(node.dir + kLogBeingReplaced); !made) {
    return Error(Errc::kIo, node.dir + kLogBeingReplaced + ": " + made.error().message());
  }
  return done ? move_log(node, kLogBeingBuilt, kLogInUse) : done;
}

}  // namespace

bool has_replaced_log(const Survivor& node) {
  const wal::Result<bool> there = node.files->exists(node.dir + kLogBeingReplaced);
  return there && *there;
}

Result<void> put_replaced_log_away(const Survivor& node) {
  if (!has_replaced_log(node)) return {};
  for (int number = 1;; ++number) {
    const std::string kept = "/wal.damaged-" + std::to_string(number);
    if (const auto there = node.files->exists(node.dir + kept); !there || !*there)
      return move_log(node, kLogBeingReplaced, kept);
  }
}

bool has_damaged_log(const Survivor& node) {
  const Result<void> there =
      look_for_log(*node.files, node.dir, !node.identity || node.identity->has_log());
  if (!there) return there.error().code == Errc::kCorrupt;
  OverlayFileSystem unchanged(*node.files);
  wal::ReadRetries disk(unchanged, node.dir);
  wal::WalOptions options;
  options.cluster_id = node.owner.cluster;
  options.node_id = node.owner.node;
  options.takes_over = true;
  const auto groups = wal::Wal::look(disk, node.dir + kLogInUse, options, nullptr);
  return !groups && groups.error() == wal::WalError::kCorrupt;
}

bool has_short_log(const Survivor& node) {
  std::map<raft::GroupId, raft::Index> last;
  for (const wal::RecoveredGroup& log : node.log->recovered()) last[log.group] = log.last_index;
  // A snapshot is installed before the log is reset to it.
  return std::ranges::any_of(node.engine->groups(), [&last](const EngineGroup& state) {
    return state.group <= kPartitionsMax && state.applied > last[state.group] &&
           state.installed_index != state.applied;
  });
}

Result<void> open_with_rebuilt_log(Survivor& node) {
  wal::FileSystem& files = *node.files;
  const std::uint64_t cluster = node.owner.cluster;
  // An interrupted attempt may have left a part of the new log, or have moved the old one.
  const std::string leftovers = node.dir + kLogBeingBuilt + "/";
  if (const auto names = files.list(leftovers))
    for (const std::string& name : *names)
      if (const auto removed = files.remove(leftovers + name); !removed)
        return Error(Errc::kIo, leftovers + ": " + removed.error().message());
  const bool was_moved = wal::is_file_lost(files, node.dir + kLogInUse);
  Result<void> done = node.open_engine(cluster, node.dir + "/engine");
  if (done) done = node.open_log(cluster, kLogBeingBuilt);
  if (done) done = fill_new_log(node, node.dir + (was_moved ? kLogBeingReplaced : kLogInUse));
  node.log.reset();
  // An overlay cannot rename directories, and has no need to.
  if (done && !node.overlay) done = put_new_log_in_place(node);
  return done ? node.open_log(cluster, node.overlay ? kLogBeingBuilt : kLogInUse) : done;
}

}  // namespace cairn::kv
