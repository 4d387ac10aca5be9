#include "kv/offline/recover/recover.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <utility>

#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/identity/identity.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/engine/engine.h"
#include "kv/node/hosting/disk/recovery.h"
#include "kv/offline/recover/lost_identity.h"
#include "kv/offline/recover/partition_repair.h"
#include "kv/offline/recover/stale_tokens.h"
#include "kv/offline/recover/surviving_logs.h"
#include "kv/offline/recover/survivor.h"
#include "raft/core.h"
#include "raft/quorum.h"

namespace cairn::kv {
namespace {

/// No election that the dead may have held reaches so far ahead.
constexpr std::uint64_t kTermsAhead = 1'000;
constexpr std::size_t kKeysTold = 3;

class Recoverer {
 public:
  Recoverer(wal::FileSystem& files, const RecoveryOptions& options, RepairPlan& repair,
            bool carry_out)
      : files_(files), options_(options), repair_(repair), carry_out_(carry_out) {}

  Result<Recovery> run(const std::vector<std::string>& dirs) {
    if (dirs.empty()) return Error(Errc::kConfiguration, "name a surviving directory");
    for (const std::string& dir : dirs)
      if (auto opened = open(dir); !opened) return refuse(dir, opened.error());
    auto found = find_surviving_logs(survivors_, repair_.refused);
    if (!found) return found.error();
    parts_ = std::move(*found);
    if (auto named = name_the_lost(); !named) return named.error();
    if (auto made = make_record(); !made) return made.error();
    Recovery recovery = report();
    if (auto done = carry_out_ ? carry_out() : plan_repair(); !done) return done.error();
    for (RecoveredPart& part : recovery.parts)
      part.outdated = repair_.outdated.contains(part.group);
    recovery.cluster = next_.cluster_id;
    recovery.losses = repair_.losses;
    recovery.makes_tokens_stale = repair_.makes_tokens_stale;
    if (repair_.backup) recovery.backup_ms = repair_.backup->summary.header.wall_ms;
    return recovery;
  }

 private:
  Error refuse(const std::string& dir, Error error) {
    repair_.refused.dir = dir;
    return error;
  }

  /// The identities first: cut off at any later moment, no survivor starts before this is done once
  /// more. Never could one lead by its new log under the old cluster's id, beside those given up.
  /// The metadata group comes last, so a repeat sees there that the repair may be unfinished.
  Result<void> carry_out() {
    for (const raft::GroupId group : repair_.outdated) parts_.erase(group);
    // Only the gaps come before, because a repeat no longer knows that somebody was given up.
    Result<void> done = note_gaps();
    if (done) done = write_identities();
    for (auto& [group, parts] : parts_)
      if (done && group != kMetadataGroup) done = force(group, parts);
    if (done) done = fence_others([](raft::GroupId group) { return group != kMetadataGroup; });
    if (done && (repair_.is_needed || repair_.makes_tokens_stale || options_.without_tokens))
      done = repair();
    if (done) done = force(kMetadataGroup, parts_.at(kMetadataGroup));
    if (done) append_new_records();
    if (done) done = fence_others([](raft::GroupId group) { return group == kMetadataGroup; });
    for (const auto& survivor : survivors_)
      if (done) done = survivor->close();
    return done;
  }

  Result<void> write_identities() {
    for (const auto& survivor : survivors_) {
      const std::uint32_t generation = next_.node(survivor->identity->node())->generation;
      if (auto recorded = survivor->identity->record_recovery(founding_, next_, generation);
          !recorded)
        return recorded;
      if (auto cleared = survivor->forget_rollbacks(survivors_); !cleared) return cleared;
    }
    return {};
  }

  Result<void> commit_logs() {
    for (const auto& survivor : survivors_)
      if (auto durable = survivor->commit_log(); !durable) return durable;
    return {};
  }

  Result<void> open(const std::string& dir) {
    auto survivor = Survivor::open(files_, dir, carry_out_);
    if (!survivor) return survivor.error();
    for (const auto& other : survivors_) {
      if (other->owner.node == (*survivor)->owner.node)
        return Error(Errc::kForeign, dir + " and " + other->dir + " are the same node's");
      if (!belong_together(*other, **survivor))
        return Error(Errc::kForeign, dir + " is of another cluster than " + other->dir);
    }
    survivors_.push_back(std::move(*survivor));
    return {};
  }

  /// Whose identity is damaged gets one again, by what can be read of it, of the others', and of
  /// the metadata group.
  Result<void> name_the_lost() {
    const auto is_lost = [](const auto& s) { return s->identity == nullptr; };
    if (std::none_of(survivors_.begin(), survivors_.end(), is_lost)) return {};
    net::FoundingRecord founding;
    ClusterRecord newest;
    const auto heard = [&](const net::FoundingRecord& f, const ClusterRecord& record) {
      if (f.cluster_id != 0) founding = f;
      if (record.epoch > newest.epoch) newest = record;
    };
    for (const auto& s : survivors_) {
      const Identity::Remains left = Identity::remains(*s->files, s->dir);
      heard(left.founding, left.record);
    }
    if (const auto metadata = parts_.find(kMetadataGroup); metadata != parts_.end()) {
      const auto tail = read_tail(metadata->second.front());
      if (!tail) return tail.error();
      heard(tail->founding.value_or(net::FoundingRecord()), tail->record.value_or(ClusterRecord()));
    }
    if (founding.cluster_id == 0) founding = founding_of(newest);
    if (founding.cluster_id == 0)
      return Error(Errc::kCorrupt,
                   "nothing that can be read says how the cluster was bootstrapped: name another "
                   "survivor too");
    if (newest.epoch == 0) newest = first_cluster_record(founding);
    const std::uint64_t salt = parts_.empty() ? 0 : parts_.begin()->second[0].log.hard_state.term;
    for (const auto& s : survivors_) {
      if (!is_lost(s)) continue;
      auto made = restore_identity(*s->files, s->dir, s->owner.node, founding, newest, salt);
      if (!made) return made.error();
      s->identity = std::make_unique<Identity>(std::move(*made));
      for (const auto& other : survivors_)
        if (other != s && other->identity)
          if (auto forgotten = other->identity->forget_peer(s->owner.node); !forgotten)
            return forgotten;
    }
    return {};
  }

  /// The survivors alone, in the epoch after the newest that any of them knows.
  Result<void> make_record() {
    next_ = survivors_[0]->identity->cluster();
    if (next_.epoch == 0) next_ = first_cluster_record(survivors_[0]->identity->founding());
    const auto newer = [this](const ClusterRecord& record) {
      if (record.epoch > next_.epoch) next_ = record;
    };
    for (const auto& s : survivors_) newer(s->identity->cluster());
    for (const auto& [group, parts] : parts_) {
      auto tail = read_tail(parts.front());
      if (!tail) return tail.error();
      if (tail->record) newer(*tail->record);
      tails_[group] = std::move(*tail);
    }
    const auto is_wanted = [this](const SurvivingLog& part) {
      const ClusterNode* const holder = next_.node(part.survivor->identity->node());
      return holder != nullptr && next_.wants(part.log.group, holder->member());
    };
    for (const auto& [group, parts] : parts_)
      if (std::ranges::none_of(parts, is_wanted)) left_behind_.insert(group);
    found_unused_groups();
    std::set<NodeNumber> alive;
    for (const auto& s : survivors_) {
      const ClusterNode* known = next_.node(s->identity->node());
      if (known == nullptr || known->incarnation != s->identity->incarnation())
        return refuse(
            s->dir, {Errc::kForeign, s->dir + " is no member's any more: the node was removed, or "
                                              "came back with another directory"});
      alive.insert(known->id);
    }
    for (const ClusterNode& node : next_.nodes)
      if (alive.count(node.id) == 0) dead_.push_back(node.id);
    std::erase_if(next_.nodes, [&](const ClusterNode& node) { return alive.count(node.id) == 0; });
    for (ClusterNode& node : next_.nodes) {
      node.state = ClusterNode::State::kActive;
      node.learner = false;
    }
    ++next_.epoch;
    place_groups(next_);
    former_ = next_.cluster_id;
    name_cluster();
    if (!valid_cluster_record(next_) || !valid_founding_record(founding_))
      return Error(Errc::kInternal, "the survivors make no valid cluster record");
    return {};
  }

  /// Recoveries that take keys from different backups make different clusters, so that their
  /// directories cannot be mixed.
  void name_cluster() {
    next_.cluster_id = former_ ^ (repair_.backup ? repair_.backup->summary.header.wall_ms : 0);
    founding_ = founding_after(next_);
    next_.cluster_id = founding_.cluster_id;
  }

  /// A group outside the map holds nothing, and the metadata group only what the identities know
  /// too. So they may begin again at any survivor.
  void found_unused_groups() {
    const std::uint32_t partitions = next_.partition_map().size();
    for (raft::GroupId group = 0; group < next_.groups.size(); ++group) {
      if ((group != kMetadataGroup && group <= partitions) || !tails_.try_emplace(group).second)
        continue;
      parts_[group].push_back({survivors_.front().get(), {}, {.group = group}});
      parts_[group].back().log.group = group;
    }
  }

  /// Applies the best logs of the partitions to their ends. Only that tells what a step did.
  Result<GroupHomes> apply_tails(bool only_handovers) {
    GroupHomes homes;
    for (auto& [group, parts] : parts_) {
      SurvivingLog& best = parts.front();
      if (group == kMetadataGroup || best.log.last_index == 0) continue;
      homes[group] = best.survivor;
      if (only_handovers && !tails_.at(group).has_handover) continue;
      const raft::Index applied = std::exchange(best.state.applied, best.log.last_index);
      if (auto done = best.survivor->apply_log(group, applied, best.log.last_index); !done)
        return done.error();
    }
    return homes;
  }

  /// It changes the survivors' overlays.
  Result<void> plan_repair() {
    std::optional<FillingBackup> backup;
    if (!options_.backup.empty()) {
      auto opened = open_backup();
      if (!opened) return opened.error();
      drop_outdated(backup.emplace(std::move(*opened)));
      if (!repair_.outdated.empty() && backup->map.epoch() > next_.partition_map().epoch())
        return Error(Errc::kConfiguration,
                     "keys have moved between partitions since these directories were current, "
                     "and the backup is newer: use kvctl restore");
    }
    Result<GroupHomes> homes = apply_tails(true);
    if (!homes) return homes.error();
    Ownerships states;
    for (const auto& [group, home] : *homes) states[group] = home->engine->ownership(group);
    const std::optional<net::FoundingRecord>& founding = tails_.at(kMetadataGroup).founding;
    const bool may_be_unfinished = founding ? founding->cluster_id != former_
                                            : parts_.at(kMetadataGroup).front().log.last_index == 0;
    const auto survives = [&](raft::GroupId group) { return homes->contains(group); };
    repair_.is_needed = may_be_unfinished || !handovers_agree(next_, states) ||
                        !std::ranges::all_of(next_.partition_map().groups(), survives);
    if (!repair_.is_needed && !may_lack_writes()) return {};
    homes = apply_tails(false);
    const Result<bool> has_any = homes ? has_tokens(*homes) : homes.error();
    if (!has_any) return has_any.error();
    repair_.makes_tokens_stale = *has_any;
    if (!repair_.is_needed) return {};
    auto losses = survey_losses(next_, *homes);
    if (!losses) return losses.error();
    repair_.losses = std::move(*losses);
    if (backup) {
      if (auto chosen = backup->check_access_tokens(*homes, options_); !chosen) return chosen;
      repair_.backup = std::move(backup);
      name_cluster();
      return {};
    }
    return repair_.losses.has_lost_keys() && !options_.gives_up ? refusal_of_loss(repair_.losses)
                                                                : Result<void>();
  }

  [[nodiscard]] bool may_lack_writes() const {
    return !dead_.empty() || std::ranges::any_of(survivors_, &Survivor::has_rebuilt_log);
  }

  /// Revisions rise along a partition's log, so they order two of its states whatever clocks say.
  void drop_outdated(const FillingBackup& backup) {
    const PartitionMap map = next_.partition_map();
    for (const auto& [partition, changed] : backup.census.last_changes()) {
      if (partition >= map.size()) break;
      const raft::GroupId group = map.group_of_partition(partition);
      if (!parts_.contains(group) || changed <= tails_.at(group).revision) continue;
      repair_.outdated.insert(group);
      parts_.erase(group);
    }
  }

  /// After an attempt that was cut off, the identities have another id than the logs.
  Result<FillingBackup> open_backup() const {
    auto backup = FillingBackup::open(files_, options_.backup);
    if (!backup) return backup.error();
    const LogTail& tail = tails_.at(kMetadataGroup);
    std::set<std::uint64_t> own(tail.predecessors.begin(), tail.predecessors.end());
    own.insert({former_, tail.founding.value_or(founding_).cluster_id});
    for (const auto& survivor : survivors_)
      own.insert(owner_of_log(files_, survivor->dir).value_or(survivor->owner).cluster);
    if (const std::uint64_t cluster = backup->summary.header.cluster; !own.contains(cluster))
      return Error(Errc::kForeign, options_.backup + " is a backup of cluster " +
                                       cluster_text(cluster) + ", and the survivors are of " +
                                       cluster_text(former_));
    return backup;
  }

  Result<void> repair() {
    Result<GroupHomes> homes = apply_tails(false);
    if (!homes) return homes.error();
    raft::Term term = 0;
    for (const auto& survivor : survivors_)
      for (const wal::RecoveredGroup& log : survivor->log->recovered())
        term = std::max<raft::Term>(term, log.hard_state.term);
    const Result<void> done = repair_partitions(survivors_, std::move(*homes),
                                                repair_.backup ? &*repair_.backup : nullptr,
                                                term + kTermsAhead, options_.without_tokens, next_);
    return done ? write_identities() : done;
  }

  /// Those who are given up, and damaged logs, may have had revisions above the best log's end.
  Result<void> note_gaps() const {
    if (!may_lack_writes()) return {};
    for (const auto& [group, parts] : parts_) {
      const Revision last = tails_.at(group).revision;
      for (const SurvivingLog& part : parts)
        if (group != kMetadataGroup && !part.survivor->engine->open_gap(group, last, last, 0))
          return Error(Errc::kIo, part.survivor->dir + "/engine could not be written");
    }
    for (const auto& survivor : survivors_)
      if (auto flushed = survivor->flush_engine(); !flushed) return flushed;
    return {};
  }

  /// All survivors get the same first entry, so that none goes by the founders of before.
  Result<void> found_again(wal::RecoveredGroup& best, const raft::Configuration& config) {
    const raft::GroupId group = best.group;
    raft::Term term = kTermsAhead;
    for (const auto& survivor : survivors_)
      for (const wal::RecoveredGroup& log : survivor->log->recovered())
        if (log.group == group)
          term = std::max<raft::Term>(term, log.hard_state.term + kTermsAhead);
    const std::string voters = raft::encode_configuration(config);
    for (const auto& survivor : survivors_) {
      survivor->log->set_config(group, voters);
      survivor->log->set_hard_state(group, {term, raft::kNobody, 0});
      survivor->log->append(group, 1, term, static_cast<std::uint8_t>(raft::EntryKind::kConfig),
                            voters);
    }
    best.last_index = 1;
    best.last_term = term;
    return {};
  }

  [[nodiscard]] raft::NodeId member_of(const SurvivingLog& part) const {
    return next_.node(part.survivor->identity->node())->member();
  }

  /// One more entry at the end of the best log: with it the survivors that have the group are all
  /// of its members. One that the group has left behind is only a learner, since a snapshot names
  /// it only after that entry is committed.
  Result<void> force(raft::GroupId group, std::vector<SurvivingLog>& parts) {
    raft::Configuration config;
    raft::Term term = 0;
    for (const SurvivingLog& part : parts) {
      const raft::NodeId member = member_of(part);
      const auto names_it = [member](const auto& one) { return raft::is_member(one, member); };
      const bool votes =
          &part == &parts.front() || std::ranges::all_of(tails_.at(group).configs, names_it);
      (votes ? config.voters : config.learners).push_back(member);
      term = std::max({term, raft::Term{part.log.hard_state.term}, raft::Term{part.log.last_term}});
    }
    std::ranges::sort(config.voters);
    std::ranges::sort(config.learners);
    term += kTermsAhead;
    SurvivingLog& best = parts.front();
    if (best.state.odd_at != 0)
      if (auto trusted = best.survivor->trust_state(group); !trusted) return trusted;
    wal::Wal& log = *best.survivor->log;
    if (best.log.last_index == 0) return found_again(best.log, config);
    // A replica that had begun to retire would go on with that when its node starts.
    if (best.log.config == kRetiredConfig)
      log.set_config(group, raft::encode_configuration(best.state.config));
    log.set_hard_state(
        group, {term, raft::kNobody, std::max(best.log.hard_state.commit, best.state.applied)});
    log.append(group, ++best.log.last_index, best.log.last_term = term,
               static_cast<std::uint8_t>(raft::EntryKind::kConfig),
               raft::encode_configuration(config));
    return {};
  }

  /// Survivors that are a majority of the old members could elect one of their own, and commit
  /// writes that the forced log then replaces. So each gets an entry by which it is only a learner.
  /// The forced logs are durable first, and have the higher term, so they stay the best ones.
  Result<void> fence_others(bool (*is_due)(raft::GroupId)) {
    if (auto durable = commit_logs(); !durable) return durable;
    for (const auto& [group, parts] : parts_) {
      if (!is_due(group)) continue;
      const raft::Term term = parts.front().log.last_term - 1;
      for (const SurvivingLog& other : std::span(parts).subspan(1)) {
        const raft::Configuration config{.voters = {member_of(parts.front())},
                                         .learners = {member_of(other)}};
        wal::Wal& log = *other.survivor->log;
        log.set_hard_state(group, {term, raft::kNobody,
                                   std::max(other.log.hard_state.commit, other.state.applied)});
        log.append(group, other.log.last_index + 1, term,
                   static_cast<std::uint8_t>(raft::EntryKind::kConfig),
                   raft::encode_configuration(config));
      }
    }
    return commit_logs();
  }

  void append_new_records() {
    const SurvivingLog& best = parts_.at(kMetadataGroup).front();
    const LogTail& tail = tails_.at(kMetadataGroup);
    best.survivor->log->append(
        kMetadataGroup, best.log.last_index + 1, best.log.last_term,
        static_cast<std::uint8_t>(raft::EntryKind::kCommand),
        *make_entry({tail.revision + 1, tail.ceiling, 0}, encode_command(new_records())));
  }

  /// What the metadata group is to hold of the new cluster. By plain puts: a cluster record that is
  /// proposed as such follows one of its own cluster.
  [[nodiscard]] Command new_records() const {
    std::vector<std::uint64_t> predecessors = tails_.at(kMetadataGroup).predecessors;
    predecessors.push_back(former_);
    Command command;
    command.epoch = next_.partition_map().epoch();
    const auto put = [&command](std::string_view key, std::string value) {
      command.operations.push_back({Operation::Kind::kPut, std::string(key), std::move(value)});
    };
    put(kClusterKey, encode_cluster_record(next_));
    put(kFoundingKey, encode_founding_record(founding_));
    put(kPredecessorsKey, encode_predecessors(predecessors));
    return command;
  }

  Recovery report() const {
    Recovery out;
    out.former = former_;
    out.epoch = next_.epoch;
    out.dead = dead_;
    for (const auto& s : survivors_) out.survivors.push_back(s->identity->node());
    for (const auto& s : survivors_)
      if (s->has_rebuilt_log) out.damaged_logs.push_back(s->identity->node());
    const PartitionMap map = next_.partition_map();
    for (const auto& [group, parts] : parts_) {
      if (group > map.size()) break;
      const SurvivingLog& best = parts.front();
      RecoveredPart part;
      part.group = group;
      part.partition = map.partition_of_group(group);
      part.survivor = best.survivor->identity->node();
      part.last = best.log.last_index;
      part.last_term = best.log.last_term;
      part.commit = std::max(best.log.hard_state.commit, best.state.applied);
      part.odd = best.state.odd_at != 0;
      part.revision = tails_.at(group).revision;
      part.left_behind = left_behind_.contains(group);
      const auto& keys = tails_.at(group).keys;
      for (auto key = keys.rbegin(); key != keys.rend() && part.last_keys.size() < kKeysTold; ++key)
        if (std::find(part.last_keys.begin(), part.last_keys.end(), *key) == part.last_keys.end())
          part.last_keys.push_back(*key);
      out.parts.push_back(std::move(part));
    }
    return out;
  }

  wal::FileSystem& files_;
  const RecoveryOptions& options_;
  RepairPlan& repair_;
  const bool carry_out_;
  std::vector<std::unique_ptr<Survivor>> survivors_;
  SurvivingLogs parts_;
  std::map<raft::GroupId, LogTail> tails_;
  std::set<raft::GroupId> left_behind_;
  ClusterRecord next_;
  net::FoundingRecord founding_;  // of the new cluster
  std::uint64_t former_ = 0;      // the cluster that was
  std::vector<NodeNumber> dead_;
};

}  // namespace

Result<Recovery> recover(wal::FileSystem& files, const std::vector<std::string>& dirs,
                         bool carry_out, const RecoveryOptions& options,
                         RefusedDirectory* refused) {
  RepairPlan repair;
  Result<Recovery> looked = Recoverer(files, options, repair, false).run(dirs);
  if (refused != nullptr) *refused = repair.refused;
  if (!looked || !carry_out) return looked;
  return Recoverer(files, options, repair, true).run(dirs);
}

}  // namespace cairn::kv
