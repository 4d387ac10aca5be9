// The apply stage: entries in, answers out, one RecordBatch that also carries every group's applied
// index. Deterministic: what it does is a function of the group's state and the entry, whatever the
// metadata table holds, however entries are cut into batches, and whenever the process restarted.
#pragma once

#include <atomic>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "kv/engine/core/changes.h"
#include "kv/engine/core/database_label.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/item_store.h"
#include "kv/engine/core/metadata_table.h"
#include "kv/engine/core/prior_log.h"
#include "kv/engine/engine.h"
#include "kv/engine/history/revision_gaps.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {

class Applier {
 public:
  /// Commands above the options' feature level are unknown to it.
  Applier(Database& database, DatabaseLabel& label, MetadataTable& table, Groups& groups,
          PriorLog& priors, LocalGaps& gaps, ApplyCounters& counters, const EngineOptions& options)
      : database_(database),
        label_(label),
        table_(table),
        groups_(groups),
        priors_(priors),
        gaps_(gaps),
        counters_(counters),
        level_max_(options.feature_level),
        buffer_bytes_(options.write_buffer_bytes),
        items_(database, table, priors, changes_, counters, options.history_cache_bytes) {}

  /// kUnknownCommand: nothing was applied. Throws BrokenInvariant for entries that are not the next
  /// ones of their group.
  EngineResult<std::vector<ApplyResult>> apply(std::span<const ApplyItem> items);
  [[nodiscard]] bool applies_from_memory(raft::GroupId id, const Command& command);
  [[nodiscard]] DeletedKeySample& deleted_keys() { return items_.deleted_keys(); }
  void set_sink(ChangeSink* sink) { items_.set_sink(sink); }
  [[nodiscard]] std::size_t recent_records_bytes() const { return items_.recent_records_bytes(); }
  void report_changes(bool on) { reports_.store(on, std::memory_order_relaxed); }

 private:
  struct Decoded {
    Stamp stamp;
    const Command* command = nullptr;     // null if the entry has none that can be read
    Command buffer;                       // has the command, unless its ApplyItem does
    std::size_t first_key = 0, keys = 0;  // its part of `keys_` and `names_`
  };

  [[nodiscard]] bool has_unknown_command(std::span<const ApplyItem> items) const;
  void decode(std::span<const ApplyItem> items);
  void fetch_metadata(std::span<const ApplyItem> items);
  /// The bytes of `upcoming` are fetched meanwhile.
  EngineResult<void> apply_decoded(std::span<const ApplyItem> items,
                                   std::span<const ApplyItem> upcoming,
                                   std::vector<ApplyResult>& results);
  EngineResult<void> apply_entry(Group& group, const raft::Entry& entry, const Decoded& decoded,
                                 ApplyResult& result);
  EngineResult<Answer> apply_command(Group& group, raft::Term term, const Stamp& stamp,
                                     const Command& command);
  EngineResult<Answer> raise_level(Group& group, FeatureLevel level);
  /// Makes LevelDB know everything that this entry reads there.
  EngineResult<void> settle_before(Group& group, const Decoded& decoded);
  /// Gives the present state to the cut points that the entry with the revision `next` passes.
  EngineResult<void> pass_cut_points(Group& group, Revision next);
  /// Writes what has been decided, with the applied indexes; only between two entries.
  EngineResult<void> write_out();
  void touch(Group& group);
  void release_large(std::size_t used);

  Database& database_;
  DatabaseLabel& label_;
  MetadataTable& table_;
  Groups& groups_;
  PriorLog& priors_;
  LocalGaps& gaps_;
  ApplyCounters& counters_;
  const FeatureLevel level_max_;
  const std::size_t buffer_bytes_;
  std::atomic<bool> reports_{false};
  Changes changes_;
  ItemStore items_;
  std::vector<Group*> touched_;
  /// Only write_out() uses these two. They are members so that a lone write allocates neither.
  std::string head_bytes_;
  std::vector<AppliedIndex> applied_;
  std::vector<Decoded> decoded_;            // of the items at hand
  std::vector<std::string_view> keys_;      // that they write
  std::vector<MetadataTable::Name> names_;  // of those keys
};

}  // namespace cairn::kv
