#include "kv/offline/recover/partition_repair.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "kv/command/codec/lease_id.h"
#include "kv/engine/core/undecided.h"
#include "kv/node/hosting/disk/recovery.h"
#include "kv/offline/recover/cluster_tables.h"
#include "kv/offline/recover/stale_tokens.h"
#include "kv/offline/restore/restored_locks.h"
#include "kv/offline/restore/state_installer.h"
#include "raft/core.h"

namespace cairn::kv {
namespace {

/// Returns a temporary group id for a partition of the backup that supplies only some of its keys.
raft::GroupId scratch_group(std::uint32_t partition) {
  return PartitionMap::kGroupMax - partition;
}

Error engine_failure(const Survivor& survivor, const boost::system::error_code& why) {
  return {Errc::kIo, survivor.dir + "/engine could not be written: " + why.message()};
}

Ownerships ownerships_in(const GroupHomes& homes) {
  Ownerships states;
  for (const auto& [group, home] : homes) states[group] = home->engine->ownership(group);
  return states;
}

HashRanges held_by_nobody(const RangesByGroup& holders) {
  HashRanges held;
  for (const auto& [group, ranges] : holders) held.insert(held.end(), ranges.begin(), ranges.end());
  return without({{0, UINT64_MAX}}, joined(std::move(held), {}));
}

/// A group that the repair creates by installing a snapshot.
struct NewGroup {
  Survivor* home = nullptr;
  raft::GroupId id = 0;
  raft::Configuration config;
};

/// Installs partitions from a backup. It releases their locks, which may have changed hands since.
class BackupFiller final : public BackupVisitor {
 public:
  BackupFiller(const std::map<std::uint32_t, NewGroup>& wanted, const LockCensus& locks,
               raft::Term term, Revision revision)
      : wanted_(wanted), locks_(locks), term_(term), revision_(revision) {}

  bool partition_begin(std::uint32_t partition, const StreamHead& head) override {
    const auto found = wanted_.find(partition);
    target_ = found != wanted_.end() ? &found->second : nullptr;
    if (target_ == nullptr) return true;
    std::optional<GroupRecord> record = decode_replicated(head.replicated);
    if (!record) return note(EngineError::kCorrupt);
    locks_.uncount_waiters(partition, record->counts);
    return note(begin(*target_, std::move(*record)));
  }
  bool entry(std::uint32_t /*partition*/, std::string_view key, std::string_view value) override {
    if (target_ == nullptr) return true;
    const auto kept = with_tokens_stale(key, value, {.token = revision_}, scratch_);
    return !kept || note(installer_.add(key, *kept));
  }
  bool partition_end(std::uint32_t /*partition*/) override {
    return target_ == nullptr || note(installer_.finish());
  }

  [[nodiscard]] Result<void> install_empty(const NewGroup& target, FeatureLevel level) {
    GroupRecord record;
    record.level = level;
    record.last_change = revision_;
    EngineResult<void> done = begin(target, std::move(record));
    if (done) done = installer_.finish();
    return done ? Result<void>() : engine_failure(*target.home, done.error());
  }
  [[nodiscard]] const Result<void>& result() const { return result_; }

 private:
  EngineResult<void> begin(const NewGroup& target, GroupRecord record) {
    record.config = target.config;
    record.config_index = ++record.applied;
    record.applied_term = term_;
    record.epoch = PartitionMap::kFoundingEpoch;
    record.last_revision = record.ceiling = record.forgotten_token = revision_;
    return installer_.begin(*target.home->engine, target.home->owner.cluster, target.id, record);
  }
  bool note(const EngineResult<void>& done) {
    if (!done) result_ = engine_failure(*target_->home, done.error());
    return done.has_value();
  }

  const std::map<std::uint32_t, NewGroup>& wanted_;
  const LockCensus& locks_;
  const raft::Term term_;
  const Revision revision_;
  const NewGroup* target_ = nullptr;
  StateInstaller installer_;
  std::string scratch_;
  Result<void> result_;
};

class PartitionRepair {
 public:
  PartitionRepair(const std::vector<std::unique_ptr<Survivor>>& survivors, GroupHomes homes,
                  const FillingBackup* backup, raft::Term term, ClusterRecord& record)
      : survivors_(survivors),
        homes_(std::move(homes)),
        backup_(backup),
        term_(term),
        record_(record) {}

  Result<void> run(bool drops_access_tokens) {
    take_stock();
    Result<ClusterTables> tables = ClusterTables::read(groups_, map_);
    if (!tables) return tables.error();
    Result<void> done = remove_scratch_groups();
    if (done) done = found_missing_groups();
    if (done) done = tables->take_newer_policy(groups_);
    if (drops_access_tokens) tables->drop_access_tokens();
    for (auto& [id, group] : groups_)
      if (done) done = make_ready(group);
    if (done && record_.resharding.map) done = move_keys();
    if (done) done = remove_scratch_groups();
    for (const PartitionMap::Partition& partition : map_.partitions())
      if (done) done = tables->give_to(groups_.at(partition.group), new_.contains(partition.group));
    if (done) done = reunite_leases(groups_);
    const Result<bool> has_any = done ? has_tokens(homes_) : done.error();
    if (!has_any) return has_any.error();
    if (*has_any) done = make_tokens_stale(groups_, clock_);
    return done ? note_gaps() : done;
  }

 private:
  void take_stock() {
    for (const auto& [id, home] : homes_) {
      adopt(*home, id, groups_, ForcedGroup::Logged::kYes);
      clock_ = std::max(clock_, home->engine->revision(id));
      level_ = std::max(level_, home->engine->level(id));
      for (const auto& [revision, decision] : home->engine->undecided(id).copy_decisions(0))
        note_outcomes(*decision, outcomes_);
    }
    for (const PartitionMap::Partition& partition : map_.partitions())
      clock_ = std::max(clock_, partition.changed_at);
    if (record_.resharding.map) level_ = std::max(level_, kReshardingLevel);
    if (backup_ == nullptr) return;
    clock_ = std::max({clock_, backup_->summary.revision_max, backup_->summary.header.moment});
    const DecidedOutcomes& then = backup_->census.transactions().outcomes();
    outcomes_.insert(then.begin(), then.end());
  }

  ForcedGroup& adopt(Survivor& home, raft::GroupId id, ForcedGroups& into,
                     ForcedGroup::Logged logged) {
    const std::vector<EngineGroup> states = home.engine->groups();
    const EngineGroup& state = *std::ranges::find(states, id, &EngineGroup::group);
    return into.try_emplace(id, home, state, clock_, logged).first->second;
  }

  Result<void> remove_scratch_groups() {
    Survivor& home = *survivors_.front();
    for (const EngineGroup& state : home.engine->groups())
      if (state.group > kPartitionsMax)
        if (auto removed = home.engine->remove_group(state.group); !removed)
          return engine_failure(home, removed.error());
    return {};
  }

  Result<void> install_from_backup(const std::map<std::uint32_t, NewGroup>& wanted) {
    if (wanted.empty()) return {};
    BackupFiller filler(wanted, backup_->census, term_, clock_);
    const auto walked = backup_->file.walk(filler);
    return filler.result() ? without_value(walked) : filler.result();
  }

  /// Prepares to recreate a group, with one survivor as its only voter. The other survivors mark
  /// the group as retired, so that they cannot bootstrap it a second time.
  Result<NewGroup> prepare_group(raft::GroupId id, Revision known) {
    NewGroup group{.id = id, .config = {.voters = {record_.groups.at(id).voters.front()}}};
    for (const auto& survivor : survivors_) {
      if (auto noted = survivor->engine->open_gap(id, known, clock_, 0); !noted)
        return engine_failure(*survivor, noted.error());
      survivor->log->set_hard_state(id, {term_, raft::kNobody, 0});
      if (survivor->identity->node() == node_of(group.config.voters.front()))
        group.home = survivor.get();
      else
        survivor->log->set_config(id, kRetiredConfig);
      if (auto durable = survivor->commit_log(); !durable) return durable.error();
    }
    return group;
  }

  Result<void> found_missing_groups() {
    clock_ = (clock_ | 1) + 1;
    std::map<std::uint32_t, NewGroup> filled, empty;
    for (std::uint32_t partition = 0; partition < map_.size(); ++partition) {
      if (homes_.contains(partition_group(partition))) continue;
      const bool fills = backup_ != nullptr && partition < backup_->map.size();
      const auto group =
          prepare_group(partition_group(partition), fills ? backup_->summary.header.moment : 0);
      if (!group) return group.error();
      (fills ? filled : empty)[partition] = *group;
    }
    Result<void> done = install_from_backup(filled);
    for (const auto& [partition, group] : filled)
      if (done) done = begin_log(group);
    const LockCensus none;
    for (const auto& [partition, group] : empty) {
      BackupFiller filler(empty, none, term_, clock_);
      if (done) done = filler.install_empty(group, std::min(level_, kReshardingLevel));
      if (done) done = begin_log(group);
      if (done && record_.resharding.map)
        done = groups_.at(group.id).settle_ownership({record_.hash, {}});
    }
    return done;
  }

  Result<void> begin_log(const NewGroup& group) {
    Survivor& home = *group.home;
    if (auto flushed = home.flush_engine(); !flushed) return flushed;
    const raft::Index applied = home.engine->view()->applied(group.id);
    home.log->reset(group.id, applied, term_, raft::encode_configuration(group.config));
    home.log->set_hard_state(group.id, {term_, raft::kNobody, applied});
    homes_[group.id] = &home;
    new_.insert(group.id);
    adopt(home, group.id, groups_, ForcedGroup::Logged::kYes);
    return home.commit_log();
  }

  /// Raises the group's level, ends its prepared transactions, and undoes a handover in progress. A
  /// transaction without a decision is aborted, since no decision can come any more.
  Result<void> make_ready(ForcedGroup& group) {
    Result<void> done = group.raise_level(level_);
    if (done) done = group.finish_prepared(outcomes_);
    if (!done || !record_.resharding.map) return done;
    return group.settle_ownership({record_.hash, ranges_held(record_, group.id(), nullptr)});
  }

  /// Moves all keys to their owners in the map. It drops stale copies first, because a handover
  /// raises the epoch by which they are recognised as stale.
  Result<void> move_keys() {
    const Ownerships states = ownerships_in(homes_);
    epoch_ = map_.epoch() + 1;
    for (const auto& [id, state] : states) epoch_ = std::max(epoch_, state->handover.epoch);
    const RangesByGroup holders = newest_holders(record_, states);
    Result<void> done;
    for (const auto& [id, held] : holders) {
      const HashRanges outdated = without(states.at(id)->owned.ranges, held);
      if (done && !outdated.empty()) done = groups_.at(id).drop(outdated, ++epoch_);
      past_is_lost_ = past_is_lost_ || !outdated.empty() || (id > map_.size() && !held.empty());
    }
    for (const auto& [id, held] : holders)
      if (done) done = distribute(&groups_.at(id), held);
    if (done) done = replace_lost_keys(held_by_nobody(holders));
    return done ? renew_map() : done;
  }

  /// Hands the ranges to their partitions in the map. If `giver` is null, the ranges start empty.
  Result<void> distribute(ForcedGroup* giver, const HashRanges& ranges) {
    for (const PartitionMap::Partition& partition : map_.partitions()) {
      ForcedGroup& receiver = groups_.at(partition.group);
      const HashRanges moving = common_ranges(partition.intervals, ranges);
      if (moving.empty() || &receiver == giver) continue;
      auto moved = giver != nullptr ? giver->give(receiver, moving, ++epoch_)
                                    : receiver.take(moving, ++epoch_);
      if (!moved) return moved;
    }
    return {};
  }

  Result<void> replace_lost_keys(const HashRanges& lost) {
    if (lost.empty()) return {};
    past_is_lost_ = true;
    if (backup_ == nullptr) return distribute(nullptr, lost);
    const std::span<const PartitionMap::Partition> then = backup_->map.partitions();
    std::map<std::uint32_t, NewGroup> wanted;
    for (std::uint32_t partition = 0; partition < then.size(); ++partition)
      if (!common_ranges(then[partition].intervals, lost).empty())
        wanted[partition] = {survivors_.front().get(), scratch_group(partition), {.voters = {1}}};
    epoch_ = std::max(epoch_, backup_->map.epoch());
    Result<void> done = install_from_backup(wanted);
    ForcedGroups scratch;
    for (const auto& [partition, target] : wanted) {
      if (!done) break;
      ForcedGroup& giver = adopt(*target.home, target.id, scratch, ForcedGroup::Logged::kNo);
      DecidedOutcomes own;
      for (const auto& [prepare, outcome] : outcomes_)
        if (prepare.first == partition_group(partition)) own[{target.id, prepare.second}] = outcome;
      done = giver.raise_level(level_);
      if (done) done = giver.finish_prepared(own);
      if (done) done = giver.settle_ownership({record_.hash, then[partition].intervals});
      if (done) done = distribute(&giver, common_ranges(then[partition].intervals, lost));
    }
    return done;
  }

  /// Puts the repaired map into the record. A resharding that was in progress continues from it.
  Result<void> renew_map() {
    std::vector partitions(map_.partitions().begin(), map_.partitions().end());
    for (PartitionMap::Partition& partition : partitions) {
      const OwnershipPtr state = groups_.at(partition.group).ownership();
      partition.epoch = state->epoch;
      if (!state->changes.empty()) partition.changed_at = state->changes.back().revision;
    }
    auto map = PartitionMap::make(epoch_, map_.hash(), std::move(partitions),
                                  past_is_lost_ ? clock_ : map_.complete_from());
    if (!map) return map.error();
    record_.resharding.map = std::move(*map);
    record_.resharding.move.reset();
    return {};
  }

  /// Reopens the gaps that mark possibly lost revisions, which the repair's commands have closed.
  Result<void> note_gaps() {
    for (const auto& survivor : survivors_) {
      for (const auto& [id, group] : groups_) {
        const Revision last = group.engine().revision(id);
        if (auto noted = survivor->engine->open_gap(id, past_is_lost_ ? 0 : last, last, 0); !noted)
          return engine_failure(*survivor, noted.error());
      }
      if (auto flushed = survivor->flush_engine(); !flushed) return flushed;
    }
    return {};
  }

  const std::vector<std::unique_ptr<Survivor>>& survivors_;
  GroupHomes homes_;
  const FillingBackup* const backup_;
  const raft::Term term_;
  ClusterRecord& record_;
  const PartitionMap map_ = record_.partition_map();
  ForcedGroups groups_;
  std::set<raft::GroupId> new_;
  DecidedOutcomes outcomes_;
  Revision clock_ = 0;
  FeatureLevel level_ = kFirstLevel;
  std::uint32_t epoch_ = 0;  // of the last handover
  /// Set if at earlier revisions some keys have two owners or none, so the past cannot be read.
  bool past_is_lost_ = false;
};

}  // namespace

Result<RecoveryLosses> survey_losses(const ClusterRecord& record, const GroupHomes& homes) {
  const PartitionMap map = record.partition_map();
  const RangesByGroup holders = newest_holders(record, ownerships_in(homes));
  const HashRanges lost = held_by_nobody(holders);
  RecoveryLosses losses;
  for (std::uint32_t number = 0; number < map.size(); ++number) {
    const PartitionMap::Partition& partition = map.partitions()[number];
    RecoveryLosses::Partition found{number, homes.contains(partition.group)};
    if (const HashRanges own = common_ranges(partition.intervals, lost); !own.empty())
      found.lost_share = share_of(own) / share_of(partition.intervals);
    for (const auto& [group, held] : holders)
      if (group != partition.group && !common_ranges(partition.intervals, held).empty())
        found.taken_from.push_back(partition_in(group));
    if (!found.has_replica || found.lost_share > 0 || !found.taken_from.empty())
      losses.partitions.push_back(std::move(found));
  }
  std::set<TxnId> transactions;
  std::set<LeaseId> leases;
  for (const auto& [group, home] : homes) {
    for (const auto& [revision, txn] : home->engine->undecided(group).copy_prepared())
      if (!homes.contains(txn->decider)) transactions.insert(txn->id);
    const auto branches = following_branches(*home->engine, group);
    if (!branches) return branches.error();
    for (const LeaseId id : *branches)
      if (!homes.contains(partition_group(home_of(id)))) leases.insert(id);
  }
  losses.transactions = transactions.size();
  losses.leases = leases.size();
  return losses;
}

Result<FillingBackup> FillingBackup::open(wal::FileSystem& files, const std::string& path) {
  auto file = BackupFile::open(files, path);
  if (!file) return file.error();
  LockCensus census;
  const auto summary = file->walk(census);
  if (!summary) return summary.error();
  const BackupHeader& header = summary->header;
  const BackupMap& maps = census.transactions().map();
  const std::optional<PartitionMap> map =
      maps.empty() ? PartitionMap::founding(header.partitions, {header.hash_id, header.hash_seed})
                   : maps.at(header);
  if (!map) return Error(Errc::kCorrupt, path + ": its partitions do not cover all keys");
  return FillingBackup{std::move(*file), *summary, *map, std::move(census)};
}

/// The newest copy of the users counts, and so the backup's only if no survivor has as new a one.
Result<void> FillingBackup::check_access_tokens(const GroupHomes& homes,
                                                const RecoveryOptions& options) const {
  const auto has_users = [this](const auto& home) {
    return home.second->engine->auth_floor(home.first) >= census.auth_revision();
  };
  if (options.keep_tokens || options.without_tokens || std::ranges::any_of(homes, has_users))
    return {};
  return census.refuse_live_tokens(summary.header.wall_ms, "");
}

Result<void> repair_partitions(const std::vector<std::unique_ptr<Survivor>>& survivors,
                               GroupHomes homes, const FillingBackup* backup, raft::Term term,
                               bool drops_access_tokens, ClusterRecord& record) {
  return PartitionRepair(survivors, std::move(homes), backup, term, record)
      .run(drops_access_tokens);
}

Error refusal_of_loss(const RecoveryLosses& losses) {
  std::vector<std::uint32_t> lost;
  for (const RecoveryLosses::Partition& partition : losses.partitions)
    if (partition.lost_share > 0) lost.push_back(partition.number);
  std::string names = lost.size() == 1 ? "partition" : "partitions";
  for (const std::uint32_t number : lost)
    names += (number == lost.front() ? " " : ", ") + std::to_string(number);
  return {
      Errc::kConfiguration,
      "these directories lack keys of " + names +
          ": name another survivor too, take them from a backup with --fill-from FILE, or go on "
          "without them with --give-up"};
}

}  // namespace cairn::kv
