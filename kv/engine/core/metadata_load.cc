#include "kv/engine/core/metadata_load.h"

#include <algorithm>
#include <deque>
#include <new>
#include <optional>
#include <utility>
#include <vector>

#include "kv/engine/core/item_store.h"
#include "kv/engine/core/keyspace.h"
#include "wal/port/mutex.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kLoadStepBytes = 512u << 10;
/// Reading pauses while this many items wait for the apply thread.
constexpr std::size_t kLoadedItemsMax = 65'536;

struct LoadedItem {
  MetadataTable::Name name;
  MetadataTable::Entry entry;
};

}  // namespace

/// The reader's state. A queued step shares it, and may outlive the load and the database.
struct MetadataLoad::Reading : std::enable_shared_from_this<Reading> {
  Reading(const Database& from, const MetadataTable& into, raft::GroupId id, std::uint64_t number,
          wal::Executor* executor)
      : database(from), table(into), group(id), generation(number), reader(executor) {}

  void start_step() {
    {
      const std::lock_guard lock(mutex);
      if (state != State::kLoading || loaded.size() >= kLoadedItemsMax) return;
      if (std::exchange(is_queued, true)) return;
    }
    if (reader == nullptr) {
      const std::lock_guard lock(step_mutex);
      return step();
    }
    reader->post([self = shared_from_this()] {
      const std::lock_guard lock(self->step_mutex);
      if (self->is_closed) return;
      try {
        self->step();
        self->start_step();
      } catch (const std::bad_alloc&) {
        self->end(State::kGivenUp);  // Giving up is safe: the load only saves time.
      }
    });
  }

  /// Reads the next items. On a read error it gives up, and leaves reporting to a write or a scrub.
  void step() CAIRN_REQUIRES(step_mutex) {
    std::vector<LoadedItem> items;
    Cursor cursor(database, space_prefix(group, generation, Space::kCurrent), nullptr, false,
                  Cursor::Begin::kNowhere);
    cursor.leave_values_in_files();
    std::size_t bytes = 0;
    for (cursor.seek(next_key); cursor.valid() && bytes < kLoadStepBytes; cursor.next()) {
      const auto entry = stored_metadata(cursor.key(), cursor.value());
      if (!entry) return end(State::kGivenUp);
      items.push_back({table.name_of(group, generation, cursor.key()), *entry});
      bytes += cursor.key().size() + cursor.value().size();
    }
    if (!cursor.passed()) return end(State::kGivenUp);
    if (cursor.valid()) next_key = cursor.key();
    const std::lock_guard lock(mutex);
    if (state == State::kGivenUp) return;
    loaded.insert(loaded.end(), items.begin(), items.end());
    if (!cursor.valid()) state = State::kComplete;
    is_queued = false;
  }

  void end(State last) {
    const std::lock_guard lock(mutex);
    state = last;
  }

  const Database& database;
  const MetadataTable& table;
  const raft::GroupId group;
  const std::uint64_t generation;
  wal::Executor* const reader;

  port::Mutex step_mutex;  // is taken before `mutex`
  bool is_closed CAIRN_GUARDED_BY(step_mutex) = false;
  std::string next_key CAIRN_GUARDED_BY(step_mutex);

  port::Mutex mutex;
  std::deque<LoadedItem> loaded CAIRN_GUARDED_BY(mutex);
  State state CAIRN_GUARDED_BY(mutex) = State::kLoading;
  bool is_queued CAIRN_GUARDED_BY(mutex) = false;
};

MetadataLoad::MetadataLoad(const Database& database, MetadataTable& table, raft::GroupId group,
                           std::uint64_t generation, wal::Executor* reader)
    : table_(table),
      reading_(std::make_shared<Reading>(database, table, group, generation, reader)) {}

MetadataLoad::~MetadataLoad() {
  const std::lock_guard lock(reading_->step_mutex);
  reading_->is_closed = true;
}

MetadataLoad::State MetadataLoad::advance(std::size_t items_max) {
  reading_->start_step();
  const std::lock_guard lock(reading_->mutex);
  std::deque<LoadedItem>& loaded = reading_->loaded;
  const std::size_t count = std::min(loaded.size(), items_max);
  if (reading_->state == State::kGivenUp) {
    loaded.clear();
    return State::kGivenUp;
  }
  // Prefetch all entries, so that their cache misses overlap.
  std::vector<MetadataTable::Name> names;
  names.reserve(count);
  for (std::size_t i = 0; i < count; ++i) table_.fetch_bucket(names.emplace_back(loaded[i].name));
  table_.fetch_entries(names);
  for (const MetadataTable::Name& name : names) {
    table_.add_loaded(name, loaded.front().entry);
    loaded.pop_front();
  }
  return loaded.empty() ? reading_->state : State::kLoading;
}

}  // namespace cairn::kv
