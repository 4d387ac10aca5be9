#include "kv/engine/storage/tables/table_set.h"

#include <algorithm>
#include <optional>
#include <tuple>

namespace cairn::kv {

/// Two threads may open a table at once, since neither may have to wait for the other's disk.
leveldb::Status TableFile::open(TablePtr* table) const {
  *table = slot_.get<OpenTable>();
  if (*table) return {};
  boost::intrusive_ptr<OpenTable> opened;
  if (auto status = OpenTable::open(context_, listed_, &opened); !status.ok()) return status;
  context_.tables.keep(slot_, *opened, context_.table_limits());
  context_.blocks.trim(context_.block_limits());
  context_.trim_block_memory();
  *table = std::move(opened);
  return {};
}

leveldb::Status TableSet::find(std::string_view key, std::uint64_t sequence, Found* found,
                               std::string* value) const {
  *found = Found::kUnknown;
  for (const TableRun& run : runs) {
    for (std::size_t i = run.last_keys.lower_bound(key);
         i < run.tables.size() && run.tables[i]->first() <= key; ++i) {
      TablePtr table;
      if (auto status = run.tables[i]->open(&table); !status.ok()) return status;
      if (auto status = table->find(key, sequence, found, value); !status.ok()) return status;
      if (*found != Found::kUnknown) return {};
    }
  }
  return {};
}

std::uint64_t TableSet::bytes_between(std::string_view start, std::string_view end) const {
  std::uint64_t bytes = 0;
  for (const TableRun& run : runs) {
    const auto offset_of = [&run](std::string_view key, std::size_t at) -> std::uint64_t {
      TablePtr table;
      const bool is_inside = at < run.tables.size() && run.tables[at]->first() < key &&
                             run.tables[at]->open(&table).ok();
      return is_inside ? table->offset_of(table->block_for(key)) : 0;
    };
    const std::size_t first = run.last_keys.lower_bound(start);
    const std::size_t last = run.last_keys.lower_bound(end);
    if (last < first) return 0;
    std::uint64_t up_to_end = offset_of(end, last);
    for (std::size_t i = first; i < last; ++i) up_to_end += run.tables[i]->listed().bytes;
    bytes += up_to_end - std::min(up_to_end, offset_of(start, first));
  }
  return bytes;
}

std::shared_ptr<const TableSet> TableCatalog::current() const {
  const std::lock_guard lock(mutex_);
  return current_;
}

/// Each level is a run, and so is each table of level 0. A run that lies wholly behind the one
/// before it joins that one, as the parts of a flush do.
std::shared_ptr<const TableSet> TableCatalog::set_of(const LiveTables& tables) {
  std::vector<const LiveTable*> sorted;
  for (const auto& [number, table] : tables) sorted.push_back(&table);
  std::ranges::sort(sorted, {}, [](const LiveTable* table) {
    const ListedTable& listed = table->file->listed();
    return table->level == 0
               ? std::tuple(table->level, std::string_view(), ~listed.number)
               : std::tuple(table->level, table->file->first(), ~listed.first_sequence);
  });
  auto set = std::make_shared<TableSet>();
  const LiveTable* before = nullptr;
  for (const LiveTable* const table : sorted) {
    const bool goes_on =
        before != nullptr && ((table->level > 0 && table->level == before->level) ||
                              table->file->first() > before->file->last());
    if (!goes_on) set->runs.emplace_back();
    set->runs.back().tables.push_back(table->file);
    before = table;
  }
  for (TableRun& run : set->runs) {
    std::vector<std::string_view> keys;
    for (const auto& table : run.tables) keys.push_back(table->last());
    if (!std::ranges::is_sorted(keys)) return nullptr;
    run.last_keys = KeyIndex(keys);
  }
  return set;
}

leveldb::Status TableCatalog::apply(std::string_view edit, bool is_first) {
  std::optional<TableChanges> changes = table_changes_in(edit);
  if (!changes) return leveldb::Status::NotSupported("LevelDB's manifest has an unknown form");
  LiveTables live = is_first ? LiveTables() : live_;
  for (const std::uint64_t number : changes->removed) live.erase(number);
  for (auto& [number, added] : changes->added) {
    const auto known = live_.find(number);  // It is found if it only moves to another level.
    live[number] = {added.level, known != live_.end()
                                     ? known->second.file
                                     : std::make_shared<TableFile>(context_, added.table)};
  }
  std::shared_ptr<const TableSet> set = set_of(live);
  if (!set) return leveldb::Status::Corruption("the tables of a level overlap");
  // Opening the new tables here spares readers the delay. A shortage of descriptors fails this
  // work like any other of LevelDB's, while damage is left to those who read the table.
  if (!is_first) {
    for (const auto& [number, added] : changes->added) {
      if (live_.contains(number)) continue;  // It has only moved to another level.
      TablePtr opened;
      if (auto status = live[number].file->open(&opened); status.IsIOError()) return status;
    }
  }
  const std::lock_guard lock(mutex_);  // The replaced tables are closed after it is released.
  for (const auto& [number, added] : changes->added) named_[number] = live[number].file;
  current_.swap(set);
  live_.swap(live);
  last_sequence_ = changes->last_sequence;
  return {};
}

bool TableCatalog::may_remove(std::uint64_t number) {
  const std::lock_guard lock(mutex_);
  const auto table = named_.find(number);
  if (table != named_.end() && !table->second.expired()) {
    refused_.insert(number);
    return false;
  }
  named_.erase(number);
  refused_.erase(number);
  return true;
}

std::vector<std::uint64_t> TableCatalog::released() const {
  std::vector<std::uint64_t> numbers;
  const std::lock_guard lock(mutex_);
  for (const std::uint64_t number : refused_)
    if (named_.at(number).expired()) numbers.push_back(number);
  return numbers;
}

}  // namespace cairn::kv
