#include "kv/engine/snapshot/state_view.h"

#include <utility>

#include "kv/engine/core/digest.h"
#include "kv/engine/core/state_hash.h"
#include "kv/engine/snapshot/snapshot.h"

namespace cairn::kv {
namespace {

class GroupStateView final : public StateView {
 public:
  GroupStateView(const Database& database, const Schema& schema, Moment moment,
                 std::uint64_t cluster, raft::GroupId group, GroupRecord record,
                 const StateHash& hash)
      : database_(database),
        schema_(schema),
        moment_(std::move(moment)),
        cluster_(cluster),
        group_(group),
        record_(std::move(record)),
        prefix_(space_prefix(group, record_.generation, Space::kCurrent)),
        buckets_(hash.buckets()) {}

  raft::Index applied() const override { return record_.applied; }
  std::uint64_t generation() const override { return record_.generation; }
  const StateBuckets& buckets() const override { return buckets_; }

  boost::system::result<Page> page(const Range& range) const override {
    Page page;
    std::size_t bytes = 0;
    Cursor cursor(database_, prefix_, moment_, false, Cursor::Begin::kNowhere);
    cursor.leave_values_in_files();
    cursor.seek(range.after.empty() ? "" : range.after + '\0');
    for (; cursor.valid(); cursor.next()) {
      const std::string_view key = cursor.key();
      if (!range.until.empty() && key > range.until) break;
      if (bytes > range.bytes_max) {
        page.more = true;
        break;
      }
      page.last_key.assign(key);
      bytes += key.size() + cursor.value().size();
      const std::uint64_t hash = StateHash::key_hash(key);
      if ((range.buckets >> StateHash::bucket_of(hash) & 1) == 0) continue;
      const auto meta = parse_stored_item(cursor.value());
      page.entries.push_back({std::string(key), StateHash::word_of_record(hash, cursor.value()),
                              meta ? meta->mod_revision : 0});
    }
    if (auto done = cursor.status(); !done) return done.error();
    if (!page.more) page.last_key.clear();
    return page;
  }

  boost::system::result<void> count(Count& so_far, std::size_t bytes_max) const override {
    StateHash sum;
    sum.set_buckets(so_far.buckets);
    const std::uint64_t end = so_far.bytes + bytes_max;
    Cursor& cursor = cursor_after(so_far.after);
    so_far.after.clear();
    for (; cursor.valid(); cursor.next()) {
      if (!so_far.until.empty() && cursor.key() > so_far.until) break;
      schema_.hash(cursor.key(), cursor.value(), sum);
      so_far.bytes += cursor.key().size() + cursor.value().size();
      if (so_far.bytes < end) continue;
      so_far.after.assign(cursor.key());
      break;
    }
    so_far.buckets = sum.buckets();
    const EngineResult<void> passed = cursor.passed();
    if (so_far.after.empty()) counting_.reset();
    return passed;
  }

  boost::system::result<std::optional<std::string>> record(std::string_view key) const override {
    std::string bytes;
    std::string full_key = prefix_;
    full_key.append(key);
    const EngineResult<bool> found = database_.get(full_key, &bytes, moment_);
    if (!found) return found.error();
    if (!*found) return std::optional<std::string>();
    return std::optional(std::move(bytes));
  }

  std::unique_ptr<SnapshotSource> whole() const override {
    return GroupSnapshot::at(database_, moment_, cluster_, group_, record_);
  }

 private:
  /// Goes on with the cursor of the last step, if that ended at `key`. A new cursor would have to
  /// pass the records that were written since the view was taken, at each step again.
  Cursor& cursor_after(const std::string& key) const {
    if (counting_ && counting_->key() == key) {
      counting_->next();
      return *counting_;
    }
    counting_ = std::make_unique<Cursor>(database_, generation_prefix(group_, record_.generation),
                                         moment_, false, Cursor::Begin::kNowhere);
    counting_->leave_values_in_files();
    counting_->seek(key.empty() ? "" : key + '\0');
    return *counting_;
  }

  const Database& database_;
  const Schema& schema_;
  const Moment moment_;
  const std::uint64_t cluster_;
  const raft::GroupId group_;
  const GroupRecord record_;
  const std::string prefix_;  // of the items
  const StateBuckets buckets_;
  mutable std::unique_ptr<Cursor> counting_;  // between two steps of a count
};

}  // namespace

EngineResult<std::unique_ptr<StateView>> take_state_view(const Database& database,
                                                         const Schema& schema,
                                                         std::uint64_t cluster,
                                                         raft::GroupId group) {
  Moment moment = database.moment();
  const EngineResult<GroupRecord> record = read_group(database, moment, group);
  if (!record) return record.error();
  std::string bytes;
  const EngineResult<bool> found = database.get(state_hash_key(group), &bytes, moment);
  if (!found) return found.error();
  const auto hash = *found ? StateHash::decode(bytes, *record) : std::nullopt;
  return std::unique_ptr<StateView>(std::make_unique<GroupStateView>(
      database, schema, std::move(moment), cluster, group, *record, hash ? *hash : StateHash()));
}

bool add_records(std::span<const ItemRecord> items, const std::string& prefix, RecordBatch& batch) {
  for (const ItemRecord& item : items) {
    if (item.key.empty()) return false;
    const std::string full_key = prefix + item.key;
    batch.remove(full_key);  // The old value may be in a file.
    if (!item.record) continue;
    if (!to_item(item.key, std::string(*item.record))) return false;
    batch.put(full_key, *item.record);
  }
  return true;
}

}  // namespace cairn::kv
