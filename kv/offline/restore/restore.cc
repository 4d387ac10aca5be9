#include "kv/offline/restore/restore.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "kv/cluster/identity/founding_record.h"
#include "kv/command/codec/config_records.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/policy.h"
#include "kv/command/util/count_text.h"
#include "kv/engine/core/digest.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/engine.h"
#include "kv/engine/snapshot/snapshot_chunk.h"
#include "kv/engine/storage/database.h"
#include "kv/node/replica/time/revision_clock.h"
#include "kv/offline/restore/restore_target.h"
#include "kv/offline/restore/restored_locks.h"
#include "kv/offline/restore/state_installer.h"
#include "raft/core.h"
#include "wal/manual_executor.h"
#include "wal/wal.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kSegmentBytes = 64u << 10;  // the node makes its own
/// The old cluster's leaders may have stamped this far beyond what they had closed.
constexpr Revision kRevisionLead = Revision{60'000} << kRevisionCounterBits;

std::uint64_t never_zero(std::uint64_t value) {
  return value == 0 ? 1 : value;
}

/// Alone, an incarnation is drawn; members' must be known to each other without a word.
std::uint64_t incarnation_of(const RestoreOptions& options, const BackupHeader& backup,
                             std::uint64_t node, const Random64& random) {
  if (options.cluster.empty()) return never_zero(random());
  std::string seed = "restore " + std::to_string(backup.cluster) + ' ' + std::to_string(backup.id) +
                     ' ' + std::to_string(node) + '\n' + options.token;
  for (const Member& member : options.cluster) {
    seed += '\n' + std::to_string(member.id) + '=' + member.peer;
  }
  // Members that differ in this have different states, and must not take each other for peers.
  seed += options.end_locks ? "\nend locks" : "\nstale tokens";
  if (options.at != 0) seed += "\nat " + std::to_string(options.at);
  if (options.without_users) seed += "\nwithout users";
  if (options.without_tokens) seed += "\nwithout tokens";
  if (options.partitions != 0) seed += "\npartitions " + std::to_string(options.partitions);
  return never_zero(hash64(seed));
}

Result<net::FoundingRecord> new_cluster(const RestoreOptions& options, const BackupHeader& backup,
                                        std::uint32_t replicas, const Random64& random) {
  RestoreOptions sorted = options;
  std::sort(sorted.cluster.begin(), sorted.cluster.end(),
            [](const Member& a, const Member& b) { return a.id < b.id; });
  net::FoundingRecord record;
  record.partitions = backup.partitions;
  record.hash_id = backup.hash_id;
  record.hash_seed = backup.hash_seed;
  const std::uint64_t self = options.node_id == 0 ? 1 : options.node_id;
  bool listed = options.cluster.empty();
  if (listed) record.founders = {{self, {}, incarnation_of(sorted, backup, self, random)}};
  for (const Member& member : sorted.cluster) {
    listed = listed || member.id == self;
    record.founders.push_back(
        {member.id, member.peer, incarnation_of(sorted, backup, member.id, random)});
  }
  if (!listed) return Error(Errc::kConfiguration, "--cluster does not list --id");
  record.replicas = replicas;  // Nodes that are added later get the missing ones.
  record.cluster_id = compute_cluster_id(record);
  if (!valid_founding_record(record))
    return Error(Errc::kConfiguration, "the members are not distinct, or out of range");
  return record;
}

bool is_left_out(std::string_view key, const RestoreOptions& options) {
  const auto space = static_cast<std::uint8_t>(key.front());
  key.remove_prefix(1);
  // The new cluster has no backup yet.
  if (space == kConfigTable) return key == kBackupStatusKey || key == kChangeBackupKey;
  if (space != kPolicyTable || key == kPolicyHeadKey || key.starts_with(role_record_key("")))
    return false;
  return options.without_users ||
         (options.without_tokens && key.front() != user_record_key(0).front());
}

/// Writes the partitions that belong here into an engine, as snapshots of the new cluster.
class Installer final : public BackupVisitor {
 public:
  Installer(Engine& engine, const ClusterRecord& record, std::uint64_t self, Revision revision,
            const LockCensus& locks, const Progress& progress, std::uint64_t total,
            const RestoreOptions& options, const LaterChanges* later)
      : engine_(engine),
        options_(options),
        later_(later),
        cluster_(record.cluster_id),
        wanted_(record),
        self_(self),
        revision_(revision),
        locks_(locks),
        progress_(progress),
        total_(total) {}

  bool header(const BackupHeader& header) override {
    begun_ = header.moment != 0 ? header.moment : revision_at(header.wall_ms);
    return true;
  }

  bool partition_begin(std::uint32_t partition, const StreamHead& old) override {
    const raft::GroupId group = map_.group_of_partition(partition);
    const auto& members = wanted_.groups.at(group).voters;
    here_ = std::find(members.begin(), members.end(), self_) != members.end();
    if (!here_) return true;
    auto record = decode_replicated(old.replicated);
    if (!record) return failed(EngineError::kCorrupt);
    // Later changes need a state to go into.
    if (later_ != nullptr && record->applied == 0) record->applied = record->applied_term = 1;
    record->config = {};
    record->config.voters.assign(members.begin(), members.end());
    std::sort(record->config.voters.begin(), record->config.voters.end());
    record->config_index = record->applied;
    record->epoch = PartitionMap::kFoundingEpoch;
    // A group that never applied anything begins as any new one does.
    fresh_ = record->applied == 0;
    // However long a partition had been idle, the backup has all of it up to its own beginning.
    const Revision at = later_ != nullptr ? later_->upto : options_.at;
    const Revision known = at != 0 ? at : std::max(record->last_revision, begun_);
    if (auto noted = engine_.open_gap(group, known, fresh_ ? 0 : revision_, 0); !noted)
      return failed(noted.error());
    if (fresh_) return true;
    record->last_revision = record->ceiling = revision_;
    locks_.uncount_waiters(partition, record->counts);
    if (!options_.end_locks) lock_reset_.taken_from_ms = record->lease_elapsed;
    return succeeded(state_.begin(engine_, cluster_, group, *record));
  }

  bool entry(std::uint32_t, std::string_view key, std::string_view value) override {
    if (!here_) return true;
    if (fresh_) return failed(EngineError::kCorrupt);
    if (key.front() == static_cast<char>(Space::kCurrent)) ++items_;
    if (is_left_out(key, options_)) return true;
    if (options_.at != 0) value = with_endless_history(key, value, scratch_);
    const auto kept = with_tokens_stale(key, value, lock_reset_, scratch_);
    return !kept || succeeded(state_.add(key, *kept));
  }

  bool partition_end(std::uint32_t partition) override {
    if (!here_) return true;
    if (partition < map_.serving()) ++partitions_;
    return fresh_ || succeeded(state_.finish());
  }

  void progress(std::uint64_t bytes) override {
    if (progress_) progress_(bytes, total_);
  }

  [[nodiscard]] const std::optional<boost::system::error_code>& error() const { return error_; }
  [[nodiscard]] std::uint64_t items() const { return items_; }
  [[nodiscard]] std::uint32_t partitions() const { return partitions_; }

 private:
  bool failed(boost::system::error_code code) {
    error_ = code;
    return false;
  }
  bool succeeded(const EngineResult<void>& done) { return done || failed(done.error()); }

  Engine& engine_;
  const RestoreOptions& options_;
  const LaterChanges* const later_;
  const std::uint64_t cluster_;
  const ClusterRecord wanted_;
  const PartitionMap map_ = wanted_.partition_map();
  const std::uint64_t self_;
  const Revision revision_;
  const LockCensus& locks_;
  LockReset lock_reset_{.token = revision_};
  const Progress& progress_;
  const std::uint64_t total_;
  Revision begun_ = 0;
  std::string scratch_;
  bool here_ = false;
  bool fresh_ = false;
  StateInstaller state_;
  std::uint64_t items_ = 0;
  std::uint32_t partitions_ = 0;
  std::optional<boost::system::error_code> error_;
};

/// As a node that was stopped leaves it: each group's log goes on where its state ends. Were there
/// none, a state that is lost from the database later would pass for one that has just begun.
Result<void> begin_log(wal::FileSystem& files, std::uint64_t cluster, std::uint64_t self,
                       const std::string& dir, const std::vector<EngineGroup>& groups) {
  wal::ManualExecutor home, disk;
  wal::WalOptions options;
  options.cluster_id = cluster;
  options.node_id = self;
  options.segment_bytes = kSegmentBytes;
  options.spare_segments = 0;
  std::string detail;
  const auto log = wal::Wal::open(files, dir, options, home, disk, &detail);
  if (!log) return Error(Errc::kIo, dir + ": " + (detail.empty() ? log.error().message() : detail));
  for (const EngineGroup& group : groups) {
    (*log)->set_hard_state(group.group, {group.applied_term, raft::kNobody, group.applied});
    (*log)->reset(group.group, group.applied, group.applied_term,
                  raft::encode_configuration(group.config));
  }
  wal::Result<void> closed = wal::make_error_code(wal::WalError::kClosed);
  (*log)->close([&closed](const wal::Result<void>& done) { closed = done; });
  wal::run_until_idle(home, disk);
  if (!closed) return Error(Errc::kIo, dir + " could not be written: " + closed.error().message());
  return {};
}

Result<std::uint64_t> count_owned_items(const Engine& engine) {
  std::uint64_t items = 0;
  for (const EngineGroup& group : engine.groups()) {
    EngineView::Range rest;
    rest.count_only = true;
    for (bool more = true; more;) {
      const auto page = engine.view()->scan(group.group, rest);
      if (!page)
        return Error(Errc::kIo, "the keys could not be counted: " + page.error().message());
      items += page->count;
      more = page->more;
      rest.start = page->last_key + char{0};
    }
  }
  return items;
}

/// Its map is that of the moment which is restored. A wish for partitions is always recorded with
/// it, so that the metadata group stores the map as soon as it has a leader.
Result<ClusterRecord> restored_record(const net::FoundingRecord& founding,
                                      const BackupHeader& header, const LockCensus& census,
                                      const RestoreOptions& options) {
  ClusterRecord record = first_cluster_record(founding);
  const BackupMap& maps = census.transactions().map();
  if (options.partitions > kPartitionsMax)
    return Error(Errc::kConfiguration, "--partitions must be from 1 to 4096");
  if (maps.empty() && (options.partitions == 0 || options.partitions == header.partitions))
    return record;
  const std::optional<PartitionMap> map =
      options.at != 0 ? maps.at(header, options.at) : maps.at(header);
  if (!map)
    return Error(Errc::kConfiguration,
                 "--at is before this backup's history: use an earlier backup");
  if (map != maps.at(header) && census.held() > 0 && !options.end_locks)
    return Error(Errc::kConfiguration,
                 "the partitions have changed since --at, and the locks that are held cannot be "
                 "taken back: add --end-locks");
  record.resharding = {map, options.partitions != 0 ? options.partitions : map->serving()};
  return record;
}

/// Refuses a restore that may let in somebody whom the old cluster kept out, unless that is chosen.
Result<void> check_access(const LockCensus& census, const BackupHeader& header,
                          const RestoreOptions& options, const LaterChanges* later) {
  if (later != nullptr && later->has_access_control && !census.has_access_control() &&
      !options.allow_open)
    return Error(Errc::kConfiguration,
                 "access control was turned on after the last full backup, so the restored keys "
                 "would be open to all: add a later backup, or accept that with --allow-open");
  const bool drops_tokens = options.without_tokens || options.without_users;
  if (options.keep_tokens && drops_tokens)
    return Error(Errc::kConfiguration,
                 "give --keep-tokens, or else --without-tokens or --without-users");
  if (options.keep_tokens || drops_tokens) return {};
  return census.refuse_live_tokens(header.wall_ms, ", or only roles with --without-users");
}

/// A backup has each partition's voters, but not the number that its cluster wanted. Where every
/// node held every partition, that may have been higher.
Result<std::uint32_t> replicas_of(const LockCensus& census, const RestoreOptions& options) {
  if (options.replicas != 0) return options.replicas;
  const auto had = static_cast<std::uint32_t>(census.voters_max());
  const std::uint32_t usual = Options().replicas;
  if (had < usual && had < census.voting_nodes() && had < options.cluster.size())
    return Error(Errc::kConfiguration, "the backup's partitions had only " +
                                           count_text(had, "replica") +
                                           " each: say with --replicas how many they are to have");
  return std::clamp<std::uint32_t>(had, usual, kReplicasMax);
}

Result<void> fill_engine(wal::FileSystem& files, const BackupFile& backup,
                         const ClusterRecord& record, std::uint64_t self,
                         const RestoreOptions& options, const LockCensus& census,
                         const HistoryCensus& history, const LaterChanges* later,
                         const Progress& progress, Restored* out) {
  const std::string& dir = options.data_dir;
  std::string detail;
  auto engine = Engine::open(files, dir + "/engine", record.cluster_id, self, EngineOptions(),
                             nullptr, &detail);
  if (!engine) return Error(Errc::kIo, dir + "/engine: " + detail);
  Installer installer(**engine, record, self, out->revision, census, progress, backup.size(),
                      options, later);
  const auto walked = backup.walk(installer);
  if (installer.error())
    return Error(Errc::kIo, dir + "/engine could not be written: " + installer.error()->message());
  if (!walked) return walked.error();
  if (const auto finished = census.transactions().finish_in(**engine, record.partition_map());
      !finished)
    return Error(Errc::kIo, dir + "/engine could not be written: " + finished.error().message());
  out->items = installer.items();
  const bool rewinds = options.at != 0 || later != nullptr;
  if (rewinds)
    if (auto done = rewind_groups(
            {files, **engine, record.partition_map(), history, options, later, out->losses});
        !done)
      return done;
  if (rewinds || census.transactions().map().has_foreign_items()) {
    const Result<std::uint64_t> items = count_owned_items(**engine);
    if (!items) return items.error();
    out->items = *items;
  }
  std::optional<boost::system::error_code> flushed;
  (*engine)->database().flush([&flushed](boost::system::result<FlushPoint> point) {
    flushed = point ? boost::system::error_code() : point.error();
  });
  if (!flushed || *flushed) return Error(Errc::kIo, dir + "/engine could not be flushed");
  out->partitions_here = installer.partitions();
  return begin_log(files, record.cluster_id, self, dir + "/wal", (*engine)->groups());
}

}  // namespace

Result<Restored> restore_backup(wal::FileSystem& files, const RestoreOptions& options,
                                const Random64& random, const Progress& progress) {
  const auto backup = BackupFile::open(files, options.backup);
  if (!backup) return backup.error();
  return restore_backup(files, *backup, options, random, progress);
}

Result<Restored> restore_backup(wal::FileSystem& files, const BackupFile& backup,
                                const RestoreOptions& options, const Random64& random,
                                const Progress& progress, const LaterChanges* later) {
  if (later == nullptr &&
      (options.up_to_hole || options.allow_open || options.leased_ttl || options.skip_leased ||
       !options.history.empty()) &&
      !files.list(options.backup))
    return Error(Errc::kConfiguration,
                 "--history and --up-to-hole and --allow-open and --leased are only for a folder "
                 "of backups");
  LockCensus locks;
  const auto summary = backup.walk(locks);
  if (!summary) return summary.error();
  if (auto safe = check_access(locks, summary->header, options, later); !safe) return safe.error();
  HistoryCensus history;
  if (options.at != 0 || later != nullptr)
    if (const auto walked = backup.walk(history); !walked) return walked.error();
  if (options.at != 0) {
    const Result<void> covered = history.covers(options.at, options.by_time);
    // The time in a backup's name is a moment before its revision, and stands for that.
    if (!covered && options.by_time &&
        revision_at(summary->header.wall_ms) >> kRevisionCounterBits ==
            options.at >> kRevisionCounterBits) {
      RestoreOptions whole = options;
      whole.at = 0;
      return restore_backup(files, backup, whole, random, progress);
    }
    if (!covered) return covered.error();
  }
  const Result<std::uint32_t> replicas = replicas_of(locks, options);
  if (!replicas) return replicas.error();
  const auto record = new_cluster(options, summary->header, *replicas, random);
  if (!record) return record.error();
  const auto first = restored_record(*record, summary->header, locks, options);
  if (!first) return first.error();
  const std::uint64_t self = options.node_id == 0 ? 1 : options.node_id;
  Restored out;
  out.cluster_id = record->cluster_id;
  out.partitions = first->partition_map().serving();
  out.revision =
      std::max({summary->revision_max, options.revisions_past, options.at}) + kRevisionLead;
  out.locks_held = locks.held();
  out.lock_names = locks.names();

  const auto lock = claim_restore_target(files, options);
  if (!lock) return lock.error();
  if (auto done =
          fill_engine(files, backup, *first, self, options, locks, history, later, progress, &out);
      !done) {
    return done.error();
  }
  const PeerTriple as{find_founder(*record, self)->incarnation, 1, never_zero(random())};
  const auto identity = Identity::restore(files, options.data_dir, self, as, *record, *first);
  if (!identity) return identity.error();
  if (auto done = finish_restore_target(files, options.data_dir); !done) return done.error();
  return out;
}

}  // namespace cairn::kv
