#include "kv/offline/salvage.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/identity/quarantine.h"
#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/lease_id.h"
#include "kv/command/codec/lifetime_word.h"
#include "kv/command/util/count_text.h"
#include "kv/command/util/range.h"
#include "kv/engine/core/undecided.h"
#include "kv/engine/leases/lease_reader.h"
#include "kv/offline/recover/forced_group.h"
#include "kv/offline/recover/key_owners.h"
#include "kv/offline/recover/overlay_file_system.h"
#include "kv/offline/recover/survivor.h"
#include "wal/log_salvage.h"
#include "wal/segment.h"

namespace cairn::kv {
namespace {

bool is_there(wal::FileSystem& files, const std::string& path) {
  const wal::Result<bool> there = files.exists(path);
  return there && *there;
}

class Salvager {
 public:
  Salvager(wal::FileSystem& files, const std::string& dir) : disk_(files) {
    node_.dir = dir;
    node_.overlay = std::make_unique<OverlayFileSystem>(files);
    node_.files = node_.overlay.get();
    node_.salvages = true;
  }

  Result<Salvage> run(const std::string& prefix, const std::function<bool(Item&&)>& take) {
    if (auto known = identify(); !known) return known.error();
    open_log();
    if (auto opened = open_engine(); !opened) return opened.error();
    apply_logs();
    read_record();
    if (record_.epoch == 0)
      return Error(Errc::kCorrupt, node_.dir + ": nothing in it says what its partitions are");
    finish_transactions();
    Ownerships states;
    for (const EngineGroup& state : node_.engine->groups())
      if (is_partition(state)) states[state.group] = node_.engine->ownership(state.group);
    HashRanges lacking{{0, UINT64_MAX}};
    for (const auto& [group, held] : newest_holders(record_, states)) {
      if (held.empty()) continue;
      if (!ended_) read_group({group, {record_.hash, held}, take}, range_of_prefix(prefix));
      lacking = without(lacking, held);
    }
    note_lacking(lacking, prefix);
    return std::move(out_);
  }

 private:
  struct Reading {
    raft::GroupId group = 0;
    HashedKeys keys;
    const std::function<bool(Item&&)>& take;
  };

  struct LostValues {
    std::uint64_t count = 0;
    std::string key;  // one affected key, as an example
  };

  static bool is_partition(const EngineGroup& state) {
    return state.group != kMetadataGroup && state.group <= kPartitionsMax && state.applied > 0;
  }
  static std::string name_of(raft::GroupId group) {
    return "partition " + std::to_string(partition_in(group));
  }
  void hear_of(const net::FoundingRecord& founding, const ClusterRecord& record) {
    if (record_.epoch == 0 && founding.cluster_id != 0) record_ = first_cluster_record(founding);
    if (record.epoch > record_.epoch) record_ = record;
  }

  /// Finds the cluster and node ids. For a quarantine folder with only a database, they come from
  /// the enclosing data directory.
  Result<void> identify() {
    wal::FileSystem& files = *node_.files;
    const bool is_bare = !is_there(files, node_.dir + "/identity") &&
                         !is_there(files, node_.dir + "/wal") &&
                         is_there(files, node_.dir + "/engine");
    const std::string home = is_bare ? node_.dir + "/../.." : node_.dir;
    const Identity::Remains left = Identity::remains(files, home);
    hear_of(left.founding, left.record);
    std::optional<LogOwner> owner = owner_of_log(files, home);
    if (const auto identity = Identity::look(files, home); identity && identity->founded())
      owner = LogOwner{identity->founding().cluster_id, identity->node()};
    const bool has_quarantine = quarantines(files, node_.dir) > 0;
    const std::string hint = "data that were set aside are in " + node_.dir + "/quarantine/N";
    if (!owner)
      return Error(Errc::kForeign,
                   node_.dir + " holds no data of a node" + (has_quarantine ? "; " + hint : ""));
    if (has_quarantine) out_.lacks.push_back(hint + ", and are not read");
    node_.owner = *owner;
    return {};
  }

  void note_damage(std::string lack) {
    out_.lacks.push_back(std::move(lack));
    out_.is_damaged = true;
  }

  void open_log() {
    const auto names = disk_.list(node_.dir + "/wal");
    has_segments_ = names && std::ranges::any_of(*names, [](const std::string& name) {
                      return wal::parse_segment_name(name).has_value();
                    });
    if (!has_segments_)
      note_damage(
          "there is no log that can be read, so any writes since the last flush are missing");
    else if (const Result<void> opened = node_.open_log(node_.owner.cluster); !opened)
      note_damage(
          "the log is damaged (" + opened.error().detail +
          "): it is read past the damage, but the last writes of a partition may be missing");
  }

  /// Falls back to an empty database, since a log that was never trimmed still has everything.
  Result<void> open_engine() {
    Result<void> opened = node_.open_engine(node_.owner.cluster, node_.dir + "/engine");
    if (opened || !has_segments_ || opened.error().code == Errc::kNewerFormat) return opened;
    note_damage("the database cannot be opened, so only the log is read: " + opened.error().detail);
    return node_.open_engine(node_.owner.cluster, node_.dir + "/no-engine");
  }

  void apply_logs() {
    if (!node_.log) return apply_remains({});
    std::set<raft::GroupId> whole;
    std::map<raft::GroupId, EngineGroup> states;
    for (const EngineGroup& state : node_.engine->groups()) states[state.group] = state;
    for (const wal::RecoveredGroup& log : node_.log->recovered()) {
      const EngineGroup& state = states[log.group];
      if (state.applied >= log.start_index) whole.insert(log.group);
      if (state.applied >= log.last_index || state.applied < log.start_index) continue;
      // Skip an older leader's log that extends past the snapshot which replaced it.
      if (state.applied > log.start_index &&
          node_.log->term_at(log.group, state.applied) != state.applied_term)
        continue;
      if (!node_.apply_log(log.group, state.applied, log.last_index) && log.group != kMetadataGroup)
        note_damage("the end of the log of " + name_of(log.group) + " cannot be applied");
    }
    if (whole.size() < node_.log->recovered().size()) apply_remains(whole);
  }

  /// Applies what the log's files still hold for all groups but the `whole` ones.
  void apply_remains(const std::set<raft::GroupId>& whole) {
    Engine& engine = *node_.engine;
    wal::LogSalvage wanted{.node_id = node_.owner.node, .has_peers = record_.nodes.size() != 1};
    for (const EngineGroup& state : engine.groups())
      wanted.applied[state.group] = {state.applied, state.applied_term};
    wanted.take = [&](raft::GroupId group, wal::LogEntry&& entry) {
      if (whole.contains(group)) return false;
      if (entry.index == 1 && !engine.create_group(group, {}, PartitionMap::kFoundingEpoch))
        return false;
      const std::vector<ApplyItem> items{
          {group,
           {entry.index, entry.term, static_cast<raft::EntryKind>(entry.kind),
            std::make_shared<const std::string>(std::move(entry.data))}}};
      return engine.apply(items).has_value();
    };
    for (const auto& [group, missing] : wal::salvage_log(disk_, node_.dir + "/wal", wanted))
      if (group != kMetadataGroup && !whole.contains(group))
        note_damage("the log of " + name_of(group) + " has a gap, so the writes of its entries " +
                    std::to_string(missing.first) + " to " + std::to_string(missing.last) +
                    " are missing");
  }

  void read_record() {
    const auto value_of = [this](std::string_view key) {
      const auto item = node_.engine->get(kMetadataGroup, key);
      return item && *item ? (*item)->value : std::string();
    };
    if (const auto founding = decode_founding_record(value_of(kFoundingKey)))
      hear_of(*founding, {});
    if (const auto record = decode_cluster_record(value_of(kClusterKey))) hear_of({}, *record);
  }

  /// Commits or aborts the prepared transactions. It also cancels handovers, so that their frozen
  /// keys can be read; newest_holders() decides which group's copy counts.
  void finish_transactions() {
    const Engine& engine = *node_.engine;
    const std::vector<EngineGroup> states = engine.groups();
    DecidedOutcomes outcomes;
    Revision clock = 0;
    for (const EngineGroup& state : states) {
      clock = std::max(clock, state.last_revision);
      for (const auto& [revision, decision] : engine.undecided(state.group).copy_decisions(0))
        note_outcomes(*decision, outcomes);
    }
    std::set<TxnId> undecided;
    for (const EngineGroup& state : states) {
      if (!is_partition(state)) continue;
      revisions_[state.group] = state.last_revision;
      if (state.odd_at != 0)
        note_damage("a majority had found " + name_of(state.group) +
                    " to differ from their replicas, so some of its items are wrong");
      for (const auto& [prepared, txn] : engine.undecided(state.group).copy_prepared())
        if (!outcomes.contains({state.group, prepared})) undecided.insert(txn->id);
      ForcedGroup group(node_, state, clock, ForcedGroup::Logged::kNo);
      Result<void> done = group.finish_prepared(outcomes);
      if (done && group.ownership()) done = group.settle_ownership({});
      if (!done) note_damage(done.error().detail);
    }
    if (!undecided.empty())
      out_.lacks.push_back("transactions that were undecided here, and whose writes are missing: " +
                           std::to_string(undecided.size()));
  }

  /// Reads a group's keys. On damage it reads back from the end, losing only the keys in between.
  void read_group(const Reading& reading, const KeyRange& keys) {
    out_.partitions.push_back({partition_in(reading.group), revisions_[reading.group]});
    EngineView::Range range{.start = keys.start, .end = keys.end};
    bool is_read = read_range(reading, range);
    range.reverse = true;
    is_read = is_read || read_range(reading, range);
    const auto quoted = [](const std::string& key) {
      return '"' + key.substr(0, key.find('\0')) + '"';
    };
    if (const LostValues lost = std::exchange(lost_values_, {}); lost.count > 0)
      note_damage(name_of(reading.group) + " has damaged value files, so " +
                  count_text(lost.count, "key") + " cannot be read, such as " + quoted(lost.key));
    if (is_read) return;
    note_damage(name_of(reading.group) + " is damaged, so its keys after " + quoted(range.start) +
                (range.end.empty() ? "" : " and before " + quoted(range.end)) + " are missing");
  }

  /// Reads `range`, narrowing it to the unread part. Returns false at the first unreadable key. A
  /// key that has only lost its value is skipped, since a value file's keys are scattered.
  bool read_range(const Reading& reading, EngineView::Range& range) {
    const std::unique_ptr<EngineView> view = node_.engine->view();
    constexpr std::uint64_t kPageItemsMax = 1024;
    range.limit = kPageItemsMax;
    for (range.keys_only = false;;) {
      const auto page = view->scan(reading.group, range);
      if (!page) {
        if (range.keys_only) return false;
        range.keys_only = range.limit == 1;
        range.limit = std::max<std::uint64_t>(range.limit / 2, 1);
        continue;
      }
      for (std::size_t i = 0; i < page->items.size() && !ended_; ++i) {
        if (!range.keys_only)
          take_item(reading, page->items[i]);
        else if (reading.keys.contains(page->items[i].key))
          lost_values_ = {lost_values_.count + 1, std::string(page->items[i].key)};
      }
      if (!page->more || ended_) return true;
      (range.reverse ? range.end : range.start) =
          range.reverse ? page->last_key : page->last_key + '\0';
      range.keys_only = false;
      range.limit = std::min(2 * range.limit, kPageItemsMax);
    }
  }

  void take_item(const Reading& reading, const PackedItems::View& stored) {
    if (!reading.keys.contains(stored.key)) return;
    Item item{std::string(stored.key),  std::string(stored.value),
              stored.create_revision,   stored.mod_revision,
              stored.version,           lease_in_word(stored.lease),
              ttl_in_word(stored.lease)};
    if (item.lease != 0) item.ttl = time_left_of(item.lease, reading.group);
    ended_ = !reading.take(std::move(item));
  }

  /// Returns a lease's remaining time from its home partition, or else the full ttl from `group`.
  std::chrono::milliseconds time_left_of(LeaseId id, raft::GroupId group) const {
    const LeaseReader leases = node_.engine->leases();
    std::uint64_t left_ms = 0;
    if (const auto home = leases.lease(partition_group(home_of(id)), id, 0);
        home && !home->leases.front().ended())
      left_ms = home->leases.front().remaining_ms;
    else if (const auto branch = leases.lease(group, id, 0); branch)
      left_ms = branch->leases.front().ended() ? 0 : branch->leases.front().ttl_ms;
    return std::chrono::milliseconds(std::max<std::uint64_t>(left_ms, 1));
  }

  void note_lacking(const HashRanges& lacking, const std::string& prefix) {
    if (lacking.empty() || !HashedKeys{record_.hash, lacking}.contains_any(range_of_prefix(prefix)))
      return;
    const PartitionMap map = record_.partition_map();
    std::vector<std::string> names;
    for (const PartitionMap::Partition& partition : map.partitions())
      if (!common_ranges(partition.intervals, lacking).empty())
        names.push_back(std::to_string(partition_in(partition.group)));
    std::string text = "about " + std::to_string(std::lround(std::ceil(100 * share_of(lacking)))) +
                       " % of all keys are not in this directory: those of partition";
    for (std::size_t i = 0; i < names.size(); ++i)
      text += (i > 0 ? ", " : names.size() > 1 ? "s " : " ") + names[i];
    out_.lacks.push_back(std::move(text));
  }

  wal::FileSystem& disk_;  // without the overlay, in which opening the log drops segments
  Survivor node_;
  ClusterRecord record_;
  std::map<raft::GroupId, Revision> revisions_;  // as found, before the salvage applied commands
  Salvage out_;
  LostValues lost_values_;  // in the group that is being read
  bool has_segments_ = false;
  bool ended_ = false;  // `take` has returned false
};

}  // namespace

/// Locks the directory if it can. A read-only disk allows no lock, but runs no node either.
Result<Salvage> salvage(wal::FileSystem& files, const std::string& dir, const std::string& prefix,
                        const std::function<bool(Item&&)>& take) {
  if (!is_there(files, dir)) return Error(Errc::kIo, dir + ": there is no such directory");
  const bool lacks_lock_file = wal::is_file_lost(files, dir + "/LOCK");
  const wal::Result<std::unique_ptr<wal::FileLock>> lock = files.lock(dir + "/LOCK");
  if (!lock && lock.error() == boost::system::errc::resource_unavailable_try_again)
    return Error(
        Errc::kLocked,
        dir +
            " is open in another process or in this one: stop that node or close that store first");
  // The lock of the directory itself outlasts that file.
  if (lock && lacks_lock_file) (void)files.remove(dir + "/LOCK");
  return Salvager(files, dir).run(prefix, take);
}

}  // namespace cairn::kv
