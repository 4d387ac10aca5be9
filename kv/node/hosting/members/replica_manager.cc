#include "kv/node/hosting/members/replica_manager.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <utility>
#include <vector>

#include "cairn/kv/options.h"
#include "kv/command/types/invariant.h"
#include "kv/node/hosting/disk/recovery.h"
#include "kv/node/hosting/runtime/ticks.h"

namespace cairn::kv {
namespace {

constexpr int kTickMs = Ticks::kLength / std::chrono::milliseconds{1};

/// Returns the index that preceded the group's first log entry when the log was opened.
raft::Index recovered_log_start(const wal::Wal& wal, raft::GroupId group) {
  for (const wal::RecoveredGroup& log : wal.recovered())
    if (log.group == group) return log.start_index;
  return 0;
}

}  // namespace

Result<void> ReplicaManager::recover() {
  std::map<raft::GroupId, const wal::RecoveredGroup*> logs;
  for (const wal::RecoveredGroup& log : storage_.wal().recovered()) logs[log.group] = &log;
  const std::size_t groups = membership_.record().groups.size();
  driver_.set_groups(groups);
  for (raft::GroupId group = 0; group < groups; ++group)
    if (auto made = create_group(group, logs[group]); !made) return made;
  Revision newest = 0;
  for (const EngineGroup& state : storage_.engine().groups()) {
    if (state.group >= groups || retiring_.count(state.group) != 0) continue;
    auto restored = restore_group(storage_.wal(), state, logs[state.group], routes_.map(), newest);
    if (!restored) return restored.error();
    promises_.erase(state.group);
    adopt_replica(state.group, std::move(*restored), state);
  }
  runtime_.cluster_clock().saw(newest);
  // Promise that no new write gets a revision up to `given`. Before the restart, a scan may have
  // read at any such revision without a log entry that records the promise.
  const Result<Revision> given = storage_.skip_lost_revisions(newest);
  if (!given) return given.error();
  const bool skips = *given != newest;
  for (const auto& [group, replica] : replicas_) {
    if (skips) replica->stamp_from(*given + 1);
    if ((skips || routes_.partitions() > 1) && group != kMetadataGroup && replica->alone())
      replica->promise_closed(*given);
  }
  return {};
}

bool ReplicaManager::write_promised_revisions() {
  bool all_written = true;
  for (const auto& [group, replica] : replicas_) {
    if (!replica->alone() || !replica->owes_closing_entry()) continue;
    if (replica->serves() && storage_.engine().level(group) < kSpanningLevel) continue;
    all_written = false;
    if (replica->serves()) replica->propose_closing_entry();
  }
  return all_written;
}

void ReplicaManager::start() {
  // Freeze each replica whose snapshot install was completed by recovery, until the log's reset and
  // the snapshot's term are on disk. The Raft core assumes that both are durable already.
  for (const auto& [group, r] : replicas_) {
    if (r->core().status().start == recovered_log_start(storage_.wal(), group)) continue;
    r->freeze();
    storage_.commit_log([this, reset = group] {
      if (Replica* const replica = replicas_.find(reset)) replica->thaw();
    });
  }
  // A group's only voter need not wait for an election timeout.
  for (const auto& [group, r] : replicas_)
    if (r->core().config().voters == std::vector<raft::NodeId>{membership_.member()} &&
        r->core().config().voters_outgoing.empty())
      first_campaign_due_.insert(group);
  campaign_first();
  std::vector<raft::GroupId> half_retired;
  for (const auto& [group, replica] : retiring_) half_retired.push_back(group);
  for (const raft::GroupId group : half_retired) finish_retirement(group);
  create_wanted();
}

void ReplicaManager::campaign_first() {
  for (auto it = first_campaign_due_.begin(); it != first_campaign_due_.end();) {
    Replica* r = replicas_.find(*it);
    const auto& members = routes_.members(*it);
    const auto reachable = static_cast<std::size_t>(
        std::count_if(members.begin(), members.end(),
                      [this](raft::NodeId member) { return links_.reaches(member); }));
    const bool led = r->core().leader() != raft::kNobody;
    const bool majority = reachable * 2 > members.size();
    if (majority && !led) r->campaign();
    it = led || majority ? first_campaign_due_.erase(it) : std::next(it);
  }
}

bool ReplicaManager::must_found(raft::GroupId group) const {
  const std::vector<raft::NodeId>* const founders = membership_.record().founders_of(group);
  return founders != nullptr && !promises_.contains(group) &&
         std::ranges::count(*founders, membership_.member()) != 0;
}

void ReplicaManager::create_wanted() {
  driver_.set_groups(membership_.record().groups.size());
  if (!life_.works() || membership_.removed() || !membership_.is_member(membership_.member()))
    return;
  for (raft::GroupId group = 0; group < membership_.record().groups.size(); ++group) {
    if (replicas_.find(group) != nullptr || !(membership_.wants(group) || must_found(group)))
      continue;
    if (creating_.count(group) == 0 && retiring_.count(group) == 0) create_replica(group);
  }
}

void ReplicaManager::retire_unwanted(const net::Gossip& word,
                                     const std::function<void(raft::GroupId)>& leaves) {
  if (word.record_epoch != membership_.record().epoch) return;
  for (const net::Gossip::Lead& lead : word.leads) {
    Replica* here = replicas_.find(lead.group);
    if (here == nullptr || lead.reached == 0 || lead.reached != membership_.record().epoch)
      continue;
    if (membership_.wants(lead.group) || lead.term < here->core().term()) continue;
    if (inbox_.finishing(lead.group)) continue;
    leaves(lead.group);
    retire(lead.group);
  }
}

std::uint64_t ReplicaManager::bytes_of(raft::GroupId group) const {
  if (replicas_.find(group) == nullptr || !storage_.has_engine()) return 0;
  return std::max(storage_.engine().table_bytes(group), storage_.wal().live_bytes(group));
}

void ReplicaManager::release() {
  for (const auto& [group, replica] : replicas_) driver_.forget(*replica);
  replicas_.clear();
  retiring_.clear();
}

Result<void> ReplicaManager::create_group(raft::GroupId group, const wal::RecoveredGroup* log) {
  const bool empty = log == nullptr || (log->config.empty() && log->last_index == 0);
  raft::Configuration config;
  if (log != nullptr && log->config == kRetiredConfig) {
    promises_[group] = {log->hard_state.term, log->hard_state.vote, 0};
    retiring_[group] = nullptr;  // start() resumes the retirement
    return {};
  }
  if (!empty) {
    const auto known = raft::decode_configuration(log->config);
    if (known) config = *known;
  } else if (membership_.record().epoch == 1 && !membership_.removed() &&
             membership_.wants(group)) {
    for (const NodeNumber node : routes_.members(group)) config.voters.push_back(node);
    std::sort(config.voters.begin(), config.voters.end());
    if (routes_.members(group).front() == runtime_.self()) first_campaign_due_.insert(group);
  } else {
    // If the group is wanted, it starts empty once the node runs. An earlier vote is kept.
    if (log != nullptr) promises_[group] = {log->hard_state.term, log->hard_state.vote, 0};
    return {};
  }
  if (const auto made = storage_.engine().create_group(group, config, PartitionMap::kFoundingEpoch);
      !made)
    return data_error(made.error(), "the engine could not make " + routes_.map().group_name(group));
  return {};
}

raft::CoreOptions ReplicaManager::core_options(raft::GroupId group) {
  const Options& options = runtime_.options();
  raft::CoreOptions o;
  o.id = membership_.member();
  o.heartbeat_ticks = std::max(1, static_cast<int>(options.heartbeat.count() / kTickMs));
  o.election_ticks_min =
      std::max(4 * o.heartbeat_ticks, static_cast<int>(options.election_timeout.count() / kTickMs));
  o.election_ticks_max = 2 * o.election_ticks_min;
  o.quiet = true;
  o.lease = options.lease_drift_ppm != 0;
  if (o.lease) o.drift_ppm = options.lease_drift_ppm;
  o.tick_us = std::uint64_t{kTickMs} * 1000;
  o.seed = runtime_.random() ^ (static_cast<std::uint64_t>(group) << 32);
  // Split one small budget for cached log tails among all groups: memory reused soon is cheapest.
  // A node without peers keeps the minimum, and reads entries back only if apply lags far behind.
  const std::size_t tails = runtime_.seams().transport == nullptr
                                ? 0
                                : std::min<std::size_t>(options.memory_bytes / 16, 8u << 20);
  const std::size_t groups = std::max<std::size_t>(routes_.groups(), 1);
  o.tail_bytes_max = std::max<std::size_t>(tails / groups, 64u << 10);
  // All groups may catch up over one link at once, and requests wait behind their windows.
  o.catch_up_bytes_min = std::max<std::size_t>(o.catch_up_bytes_min / groups, 4u << 10);
  return o;
}

void ReplicaManager::create_replica(raft::GroupId group) {
  creating_.insert(group);
  raft::Configuration config;
  if (must_found(group)) config.voters = *membership_.record().founders_of(group);
  std::ranges::sort(config.voters);
  using Made = boost::system::result<EngineGroup>;
  storage_.apply().run<Made>(
      [group, config](Engine& engine) -> Made {
        if (const auto made = engine.create_group(group, config, PartitionMap::kFoundingEpoch);
            !made)
          return made.error();
        for (EngineGroup& state : engine.groups())
          if (state.group == group) return std::move(state);
        return EngineError::kNoGroup;
      },
      [this, group](Made made) {
        creating_.erase(group);
        if (!made)
          storage_.engine_failed("could not make a group: " + made.error().message());
        else if (life_.works())
          replica_created(group, *made);
      });
}

void ReplicaManager::replica_created(raft::GroupId group, const EngineGroup& state) {
  raft::Restored restored;
  if (must_found(group)) {
    restored.config = state.config;
    storage_.wal().set_config(group, raft::encode_configuration(state.config));
    if (routes_.members(group).front() == runtime_.self()) first_campaign_due_.insert(group);
    return adopt_replica(group, std::move(restored), state);
  }
  if (const auto promised = promises_.find(group); promised != promises_.end()) {
    restored.hard_state = {promised->second.term, promised->second.vote, 0};
    promises_.erase(promised);
  }
  storage_.wal().set_config(group, {});
  adopt_replica(group, std::move(restored), state);
  runtime_.log(LogLine::Level::kInfo,
               "begins a replica of " + routes_.map().group_name(group) + ": waits for its state");
}

void ReplicaManager::adopt_replica(raft::GroupId group, raft::Restored restored,
                                   const EngineGroup& state) {
  CAIRN_INVARIANT(replicas_.find(group) == nullptr && !retiring_.contains(group),
                  "a replica begins only after the previous one of its group is gone");
  replicas_.add(
      std::make_unique<Replica>(driver_, group, core_options(group), std::move(restored), state));
  storage_.set_flushed(group, state.applied);
  if (const NodeSeams& seams = runtime_.seams(); seams.direct_reads != nullptr)
    replicas_.find(group)->read_permit()->enable(*seams.clock, runtime_.options().lease_drift_ppm,
                                                 seams.transport == nullptr);
}

void ReplicaManager::retire(raft::GroupId group) {
  Replica* const leaving = replicas_.find(group);
  if (leaving == nullptr || life_.withdrawn()) return;
  leaving->read_permit()->block();
  states_.release(group);  // so that held-back entries are applied before the group is removed
  // Keep the replica alive for the commits in flight that point to it. Take it out of the set
  // first, so that a call which is repeated at once does not find it again.
  retiring_[group] = replicas_.take(group);
  leaving->end_all(ReadIndexResult::kNoLeader);
  const raft::Status status = leaving->core().status();
  promises_[group] = {status.term, status.vote, 0};
  driver_.forget(*leaving);
  first_campaign_due_.erase(group);
  storage_.set_flushed(group, 0);
  states_.forget(group);
  inbox_.drop(group);
  runtime_.log(LogLine::Level::kInfo, "retires its replica of " + routes_.map().group_name(group));
  storage_.wal().set_config(group, kRetiredConfig);
  storage_.commit_log([this, group] { finish_retirement(group); });
}

void ReplicaManager::finish_retirement(raft::GroupId group) {
  using Removed = boost::system::result<void>;
  const auto emptied = [this, group] {
    retiring_.erase(group);
    create_wanted();
  };
  const auto flushed = [this, group, emptied](bool ok) {
    if (!ok || life_.withdrawn() || storage_.log_is_closed())
      return;  // the next startup resumes the retirement
    CAIRN_INVARIANT(promises_.contains(group), "a retired replica leaves its term and vote behind");
    storage_.wal().reset(group, 0, 0, {});
    storage_.wal().set_hard_state(group, promises_[group]);
    storage_.commit_log(emptied);
  };
  storage_.apply().run<Removed>(
      [group](Engine& engine) { return engine.remove_group(group); },
      [this, flushed](const Removed& removed) {
        if (removed)
          storage_.flush_engine(flushed);
        else
          storage_.engine_failed("could not drop a group: " + removed.error().message());
      });
}

}  // namespace cairn::kv
