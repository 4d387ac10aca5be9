#include "kv/engine/engine.h"

#include <atomic>
#include <utility>

#include "kv/engine/applier.h"
#include "kv/engine/core/change_sink.h"
#include "kv/engine/core/cut_point.h"
#include "kv/engine/core/database_label.h"
#include "kv/engine/core/digest.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/handover_source.h"
#include "kv/engine/core/look.h"
#include "kv/engine/core/metadata_table.h"
#include "kv/engine/core/prior_log.h"
#include "kv/engine/history/past_view.h"
#include "kv/engine/history/revision_gaps.h"
#include "kv/engine/leases/lease_reader.h"
#include "kv/engine/newest.h"
#include "kv/engine/open.h"
#include "kv/engine/snapshot/backup_source.h"
#include "kv/engine/snapshot/install.h"
#include "kv/engine/snapshot/snapshot.h"
#include "kv/engine/snapshot/state_view.h"
#include "kv/engine/storage/database.h"
#include "kv/engine/usage/usage_view.h"
#include "kv/engine/view.h"
#include "wal/deferred_syncs.h"

namespace cairn::kv {
namespace {

class EngineImpl final : public Engine {
 public:
  EngineImpl(std::unique_ptr<Database> database, const EngineOptions& options,
             const HashKey& secret, const EngineIdentity& identity, PriorLog priors,
             const Schema& schema)
      : options_(options),
        schema_(schema),
        database_(std::move(database)),
        label_(*database_, identity.cluster, identity.node),
        table_(options.metadata_table_bytes, secret),
        priors_(std::move(priors)),
        applier_(*database_, label_, table_, groups_, priors_, gaps_, counters_, options),
        installs_(*database_, label_, groups_, priors_, schema_, options_) {
    groups_.lease_clock = options_.lease_clock;
    groups_.lease_time_runs_on = options_.lease_time_runs_on;
  }
  ~EngineImpl() override { drop_priors(); }

  /// The flusher keeps the sink alive.
  void set_sink(std::shared_ptr<ChangeSink> sink) {
    applier_.set_sink(sink.get());
    database_->flusher().before_round([sink = std::move(sink)] { sink->make_durable(); });
  }

  EngineResult<void> load(std::string* detail) {
    if (auto done = label_.check(options_, detail); !done) return done;
    if (auto done = load_groups(); !done) return done;
    if (auto done = gaps_.load(*database_); !done) return done;
    if (auto done = installs_.load(); !done) return done;
    database_->value_files().remove_unrecorded();
    return {};
  }

  std::vector<EngineGroup> groups() const override {
    std::vector<EngineGroup> out;
    groups_.for_each([&](const Group& group) {
      const GroupRecord& record = group.record;
      EngineGroup& one = out.emplace_back();
      one.group = group.id;
      one.generation = record.generation;
      one.applied = record.applied;
      one.applied_term = record.applied_term;
      one.config = record.config;
      one.config_index = record.config_index;
      one.last_revision = record.last_revision;
      one.ceiling = record.ceiling;
      one.installed_index = record.installed_index;
      one.installed_term = record.installed_term;
      one.odd_at = group.hash.odd_at;
    });
    return out;
  }

  boost::system::result<void> create_group(raft::GroupId group, const raft::Configuration& config,
                                           std::uint32_t epoch) override {
    if (database_->failed()) return EngineError::kFailed;
    if (groups_.find(group) != nullptr) return {};
    GroupRecord record;
    record.generation = installs_.first_generation(group);
    record.config = config;
    record.epoch = epoch;
    RecordBatch batch;
    batch.put(group_key(group), encode_group(record));
    const AppliedIndex applied{group, 0};
    if (auto done = database_->write(batch, std::span(&applied, 1)); !done) return done;
    auto fresh = std::make_unique<Group>(group, schema_, options_);
    if (auto done = fresh->adopt(record, StateHash(), *database_); !done) return done;
    fresh->greatest_key.emplace();
    fresh->began_empty = true;
    groups_.add(std::move(fresh));
    return {};
  }

  boost::system::result<void> remove_group(raft::GroupId group) override {
    if (database_->failed()) return EngineError::kFailed;
    if (const Group* const known = groups_.find(group))
      for (const auto& weak : known->cut_points)
        if (const auto cut = weak.lock(); cut && cut->is_complete()) cut->pass(database_->moment());
    return installs_.remove(group);
  }

  std::uint64_t table_bytes(raft::GroupId group) const override {
    const Group* const known = groups_.find(group);
    if (known == nullptr) return 0;
    const std::uint64_t generation = known->published.generation.load(std::memory_order_acquire);
    const std::string prefix = generation_prefix(group, generation);
    return database_->table_bytes(prefix) + database_->value_files().live_bytes(prefix);
  }

  boost::system::result<std::vector<ApplyResult>> apply(std::span<const ApplyItem> items) override {
    if (database_->failed() || applier_broken_) return EngineError::kFailed;
    try {
      auto results = applier_.apply(items);
      applier_broken_ = !results && results.error() != EngineError::kUnknownCommand;
      return results;
    } catch (...) {
      applier_broken_ = true;  // what it holds is half of something
      throw;
    }
  }

  bool applies_from_memory(raft::GroupId group, const Command& command) override {
    return !applier_broken_ && applier_.applies_from_memory(group, command);
  }

  void report_changes(bool on) override { applier_.report_changes(on); }

  bool takes_plain_batches(raft::GroupId group) const override {
    const Group* const known = groups_.find(group);
    // Reads wait for such batches, so apply must not be about to wait for a flush.
    return known != nullptr && known->published.takes_plain_batches &&
           database_->flusher().buffered_bytes() < 2 * options_.write_buffer_bytes;
  }

  FeatureLevel level(raft::GroupId group) const override {
    const Group* const known = groups_.find(group);
    return known != nullptr ? known->published.level.load(std::memory_order_relaxed) : kFirstLevel;
  }
  FeatureLevel highest_level() const override { return label_.level(); }

  Database& database() const override { return *database_; }
  void reclaim() override {
    const std::string* const place = applier_.deleted_keys().next();
    if (place != nullptr && !database_->failed()) database_->merge_at(*place);
  }

  boost::system::result<std::optional<Item>> get(raft::GroupId group, std::string_view key,
                                                 std::uint32_t owned_in) const override {
    const Group* const known = groups_.find(group);
    if (known == nullptr) return EngineError::kNoGroup;
    return read_newest_item(*database_, groups_, *known, key, owned_in);
  }

  std::unique_ptr<EngineView> view(EngineView::Life life) const override {
    return std::make_unique<SnapshotView>(*database_, groups_, gaps_, heads_, life);
  }

  LeaseReader leases() const override { return {*database_, groups_}; }

  Revision revision(raft::GroupId group) const override {
    const Group* const known = groups_.find(group);
    return known != nullptr ? known->published.revision.load(std::memory_order_acquire) : 0;
  }

  Revision last_removal(raft::GroupId group) const override {
    const Group* const known = groups_.find(group);
    return known != nullptr ? known->published.last_removal.load(std::memory_order_acquire) : 0;
  }

  Revision last_change(raft::GroupId group) const override {
    const Group* const known = groups_.find(group);
    return known != nullptr ? known->published.last_change.load(std::memory_order_acquire) : 0;
  }

  const UndecidedTxns& undecided(raft::GroupId group) const override {
    const Group* const known = groups_.find(group);
    return known != nullptr ? known->undecided : none_undecided_;
  }

  OwnershipPtr ownership(raft::GroupId group) const override {
    const Group* const known = groups_.find(group);
    return known != nullptr ? known->published.ownership.get() : nullptr;
  }

  std::shared_ptr<HandoverSource> copy_out(raft::GroupId group, const HashedKeys& moving) override {
    Group* const known = groups_.find(group);
    if (known == nullptr) return nullptr;
    auto source = std::make_shared<HandoverSource>(*database_, schema_, group,
                                                   known->record.generation, moving);
    known->handover_source = source;
    return source;
  }

  boost::system::result<void> open_gap(raft::GroupId group, Revision known, Revision resumed,
                                       Revision until) override {
    if (database_->failed()) return EngineError::kFailed;
    return gaps_.open(*database_, group, {known, resumed, until});
  }

  bool in_gap(raft::GroupId group, Revision asked) const override {
    return gaps_.any() && gaps_.contain(group, asked, revision(group));
  }

  std::optional<Command> gap_task(raft::GroupId group) const override {
    const Group* const known = groups_.find(group);
    return known != nullptr ? gap_task_of(*database_, *known, gaps_.of(group)) : std::nullopt;
  }

  boost::system::result<HistoryState> history(raft::GroupId group) const override {
    return read_history_state(*database_, group);
  }

  boost::system::result<Usage> usage(raft::GroupId group, const UsageRequest& asked,
                                     const std::atomic<bool>& given_up) const override {
    return read_usage(*database_, group, asked, given_up);
  }

  GroupMaintenance maintenance(raft::GroupId group) const override {
    const Group* const known = groups_.find(group);
    return known != nullptr ? known->maintenance() : GroupMaintenance();
  }

  HoldingsReport holdings(raft::GroupId group, bool by_principal) const override {
    const Group* const known = groups_.find(group);
    if (known == nullptr) return {};
    HoldingsReport report = known->holdings.report(by_principal);
    report.total[kHeldIdempotencyKeys] = known->published.idempotency_records;  // at any level
    return report;
  }

  std::uint64_t auth_floor(raft::GroupId group) const override {
    const Group* const known = groups_.find(group);
    return known != nullptr ? known->published.auth_floor.load(std::memory_order_acquire) : 0;
  }

  boost::system::result<Records> records(raft::GroupId group, std::uint8_t space,
                                         std::string_view prefix) const override {
    const Group* const known = groups_.find(group);
    if (known == nullptr) return EngineError::kNoGroup;
    return read_newest_records(*database_, *known, Space{space}, prefix);
  }

  boost::system::result<std::unique_ptr<SnapshotSource>> snapshot(
      raft::GroupId group) const override {
    return GroupSnapshot::take(*database_, label_.cluster(), group);
  }

  boost::system::result<std::unique_ptr<SnapshotSource>> backup(
      raft::GroupId group, const CutPoint* cut) const override {
    return take_backup_source(*database_, label_.cluster(), group, cut);
  }

  std::shared_ptr<CutPoint> cut_at(raft::GroupId group, Revision revision) override {
    Group* const known = groups_.find(group);
    if (known == nullptr || known->record.last_revision > revision) return nullptr;
    auto cut = std::make_shared<CutPoint>(revision);
    known->cut_points.push_back(cut);
    return cut;
  }

  boost::system::result<std::unique_ptr<SnapshotSink>> install(
      raft::GroupId group, const raft::SnapshotMeta& meta) override {
    if (database_->failed()) return EngineError::kFailed;
    return installs_.begin(group, meta);
  }

  boost::system::result<bool> maintain() override {
    if (database_->failed()) return EngineError::kFailed;
    drop_priors();
    return installs_.clean_up();
  }

  boost::system::result<std::string> digest(raft::GroupId group) const override {
    const EngineResult<Hash128> digest = digest_of(*database_, database_->moment(), group);
    if (!digest) return digest.error();
    return to_hex(*digest);
  }

  std::vector<StateMark> state_marks(raft::GroupId group) const override {
    const Group* const known = groups_.find(group);
    return known == nullptr ? std::vector<StateMark>() : known->marks.newest();
  }

  std::optional<std::uint64_t> state_mark_at(raft::GroupId group,
                                             raft::Index index) const override {
    const Group* const known = groups_.find(group);
    return known == nullptr ? std::nullopt : known->marks.at(index);
  }

  StateBuckets state_buckets(raft::GroupId group, raft::Index* index) const override {
    const Group* const known = groups_.find(group);
    *index = 0;
    return known == nullptr ? StateBuckets() : known->marks.buckets(index);
  }

  boost::system::result<std::unique_ptr<StateView>> state_view(raft::GroupId group) const override {
    return take_state_view(*database_, schema_, label_.cluster(), group);
  }

  StateBuckets track_items(raft::GroupId group, std::string last) override {
    Group* const known = groups_.find(group);
    return known == nullptr ? StateBuckets() : known->hash.track_items(std::move(last));
  }

  boost::system::result<void> mark_odd(raft::GroupId group, raft::Index index) override {
    return change_state(group, [&](Group& g) -> EngineResult<void> {
      g.hash.odd_at = index;
      return {};
    });
  }

  boost::system::result<void> adjust_state(raft::GroupId group, std::uint64_t generation,
                                           const StateBuckets& by) override {
    return change_state(group, [&](Group& g) -> EngineResult<void> {
      if (g.record.generation != generation) return EngineError::kSuperseded;
      StateBuckets buckets = g.hash.buckets();
      for (std::size_t i = 0; i < kStateBuckets; ++i) buckets[i] ^= by[i];
      g.hash.set_buckets(buckets);
      return {};
    });
  }

  boost::system::result<void> repair(raft::GroupId group, raft::Index index,
                                     std::span<const ItemRecord> items) override {
    Group* const known = groups_.find(group);
    if (known == nullptr) return EngineError::kNoGroup;
    if (database_->failed()) return EngineError::kFailed;
    if (known->record.applied != index) return EngineError::kSuperseded;
    RecordBatch batch;
    if (!add_records(items, known->current_prefix, batch)) return EngineError::kBadChunk;
    for (const ItemRecord& item : items)
      table_.forget(table_.name_of(group, known->record.generation, item.key));
    known->forget_which_keys_exist();
    priors_.interrupt();
    return database_->write(batch, {});
  }

  boost::system::result<void> end_repair(raft::GroupId group, raft::Index index,
                                         const StateBuckets& buckets) override {
    return change_state(group, [&](Group& g) -> EngineResult<void> {
      if (g.record.applied != index) return EngineError::kSuperseded;
      g.hash.set_buckets(buckets);
      g.hash.odd_at = 0;
      return {};
    });
  }

  EngineMetrics metrics() const override {
    EngineMetrics out;
    out.applied_entries = counters_.entries;
    out.batches = counters_.batches;
    out.deletes = counters_.deletes;
    out.metadata_table_misses = counters_.table_misses;
    out.metadata_table_bytes = table_.bytes();
    out.recent_records_bytes = applier_.recent_records_bytes();
    out.block_cache_bytes = database_->cached_bytes();
    out.open_table_bytes = database_->open_table_bytes();
    out.scan_cache_hits = database_->garbage().cached_blocks_read();
    out.flushes_in_parts = database_->flusher().flushes_in_parts();
    out.record_cache_bytes = database_->cached_record_bytes();
    out.flushes = database_->flusher().flushes();
    out.written_bytes = database_->flusher().written_bytes();
    out.buffered_bytes = database_->flusher().buffered_bytes();
    out.unflushed_bytes = database_->flusher().unflushed_bytes();
    groups_.for_each([&](const Group& group) {
      out.history_bytes += group.published.history_bytes.load(std::memory_order_relaxed);
      out.sessions += group.published.sessions.load(std::memory_order_relaxed);
      out.idempotency_records +=
          group.published.idempotency_records.load(std::memory_order_relaxed);
    });
    out.garbage = database_->garbage().metrics();
    out.value_files = database_->value_files().metrics();
    out.level0_files = static_cast<std::uint64_t>(database_->level0_files());
    out.failed = database_->failed() || applier_broken_;
    out.corrupt = database_->is_corrupt();
    out.disk_full = database_->starved();
    return out;
  }

 private:
  void drop_priors() {
    if (database_->flusher().unflushed_bytes() == 0) priors_.drop();
  }
  /// What was remembered of earlier indexes was of the hash as it is no more.
  template <class Change>
  EngineResult<void> change_state(raft::GroupId id, Change change) {
    Group* const group = groups_.find(id);
    if (group == nullptr) return EngineError::kNoGroup;
    if (database_->failed()) return EngineError::kFailed;
    if (auto done = change(*group); !done) return done;
    priors_.interrupt();
    RecordBatch batch;
    const std::string bytes = group->hash.encode(group->record);
    batch.put(state_hash_key(id), bytes);
    if (auto done = database_->write(batch, {}); !done) return done;
    group->marks.reset();
    group->publish();
    return {};
  }

  EngineResult<void> load_groups() {
    std::vector<AppliedIndex> applied;
    Cursor cursor(*database_, groups_prefix(), nullptr, false);
    for (; cursor.valid(); cursor.next()) {
      const std::optional<raft::GroupId> id =
          parse_group_key(groups_prefix() + std::string(cursor.key()));
      const std::optional<GroupRecord> record = decode_group(cursor.value());
      if (!id || !record) return database_->corrupt();
      auto group = std::make_unique<Group>(*id, schema_, options_);
      const EngineResult<StateHash> items = load_state_hash(*database_, schema_, *id, *record);
      if (!items) return items.error();
      if (auto done = group->adopt(*record, *items, *database_); !done) return done;
      group->find_greatest_key(*database_);
      groups_.add(std::move(group));
      applied.emplace_back(*id, record->applied);
    }
    if (auto done = cursor.status(); !done) return done;
    priors_.load(applied);
    database_->flusher().seed(std::move(applied));
    return {};
  }

  const EngineOptions options_;
  const Schema& schema_;
  const std::unique_ptr<Database> database_;
  DatabaseLabel label_;
  MetadataTable table_;
  Groups groups_;
  const UndecidedTxns none_undecided_{};
  PriorLog priors_;
  LocalGaps gaps_;
  mutable SnapshotView::NewestHeads heads_;
  ApplyCounters counters_;
  Applier applier_;
  Installs installs_;
  std::atomic<bool> applier_broken_{false};
};

}  // namespace

boost::system::result<std::unique_ptr<Engine>> Engine::open(
    wal::FileSystem& files, const std::string& directory, std::uint64_t cluster_id,
    std::uint64_t node_id, const EngineOptions& options, wal::Executor* background,
    std::string* detail) {
  return open_engine(files, directory, cluster_id, node_id, options, HashKey(), background, detail);
}

boost::system::result<std::unique_ptr<Engine>> open_engine(
    wal::FileSystem& files, const std::string& directory, std::uint64_t cluster_id,
    std::uint64_t node_id, const EngineOptions& options, const HashKey& secret,
    wal::Executor* background, std::string* detail, const Schema* schema,
    std::shared_ptr<ChangeSink> sink, wal::Executor* reader) {
  std::string ignored;
  if (detail == nullptr) detail = &ignored;
  EngineOptions opening = options;
  if (options.compression == TableCompression::kOnceAllowed &&
      look_at_level(files, directory).value_or(kFirstLevel) >= kCompressionLevel)
    opening.compression = TableCompression::kOn;
  EngineResult<std::unique_ptr<Database>> database =
      Database::open(files, directory, opening, background, detail);
  if (!database) return database.error();
  if (reader != nullptr) (*database)->garbage().runs().run_on(*reader);
  const EngineIdentity identity{.cluster = cluster_id, .node = node_id};
  // With deferred syncs each block of notes would first wait for a sync of the log.
  const bool notes_priors = dynamic_cast<wal::DeferredSyncs*>(&files) == nullptr;
  auto engine = std::make_unique<EngineImpl>(
      std::move(*database), options, secret, identity,
      PriorLog(files, directory, cluster_id, notes_priors ? options.write_buffer_bytes : 0),
      schema != nullptr ? *schema : Schema::standard());
  if (sink != nullptr) engine->set_sink(std::move(sink));
  if (auto done = engine->load(detail); !done) {
    if (detail->empty()) *detail = directory + ": " + done.error().message();
    return done.error();
  }
  return std::unique_ptr<Engine>(std::move(engine));
}

}  // namespace cairn::kv
