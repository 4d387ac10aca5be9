#include "kv/engine/usage_view.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kv/command/range.h"
#include "kv/engine/digest.h"
#include "kv/engine/keyspace.h"
#include "kv/engine/usage_records.h"

namespace cairn::kv {
namespace {

/// Bounds the items that are read for the children alone, when the total is known.
constexpr std::uint64_t kListingKeysMax = 250'000;
constexpr std::uint64_t kListingBytesMax = 128u << 20;
/// Bounds the prefixes in one group's answer, which may travel in one frame.
constexpr std::size_t kListedBytesMax = 1u << 20;

class UsageWalk {
 public:
  UsageWalk(const Database& database, Moment moment, raft::GroupId group, const GroupRecord& record,
            const UsageRequest& asked)
      : database_(database),
        moment_(std::move(moment)),
        asked_(asked),
        items_prefix_(space_prefix(group, record.generation, Space::kCurrent)),
        counters_prefix_(space_prefix(group, record.generation, Space::kUsage)),
        has_counters_(record.level >= kCoordinationLevel) {
    usage_.total.prefix = asked.prefix;
    usage_.revision = record.last_revision;
  }

  EngineResult<Usage> run(const std::atomic<bool>& given_up);

 private:
  EngineResult<std::optional<UsageCounter>> own_counter();
  EngineResult<void> list_counters(Cursor& counters);
  EngineResult<void> walk_items(Cursor* counters, const std::atomic<bool>& given_up);
  void add(std::string_view child, std::uint64_t keys, std::uint64_t bytes);

  const Database& database_;
  const Moment moment_;
  const UsageRequest& asked_;
  const std::string items_prefix_;
  const std::string counters_prefix_;
  bool has_counters_;  // and they cover all items
  bool total_known_ = false;
  std::size_t listed_bytes_ = 0;
  Usage usage_;
};

EngineResult<Usage> UsageWalk::run(const std::atomic<bool>& given_up) {
  const auto own = own_counter();
  if (!own) return own.error();
  const UsageCounter total = own->value_or(UsageCounter());
  total_known_ = own->has_value();
  usage_.total.keys = total.keys;
  usage_.total.bytes = total.bytes;
  // Both cursors give their keys without the prefix that was asked for.
  std::optional<Cursor> counters;
  if (const std::size_t depth = depth_of_prefix(asked_.prefix) + 1;
      has_counters_ && depth <= kUsageDepthMax)
    counters.emplace(database_, counters_prefix_ + static_cast<char>(depth) + asked_.prefix,
                     moment_, true);
  const bool all_counted = total_known_ && total.crowded_out == 0 && total.out_of_reach == 0;
  if (all_counted && !counters) return usage_;
  const EngineResult<void> done = all_counted
                                      ? list_counters(*counters)
                                      : walk_items(counters ? &*counters : nullptr, given_up);
  if (!done) return done.error();
  return usage_;
}

EngineResult<std::optional<UsageCounter>> UsageWalk::own_counter() {
  using Found = std::optional<UsageCounter>;
  if (!has_counters_) return Found();
  std::string bytes;
  const auto counting =
      database_.get(counters_prefix_ + std::string(kUsageProgressKey), &bytes, moment_);
  if (!counting) return counting.error();
  has_counters_ = !*counting;
  if (!has_counters_ || !is_countable(asked_.prefix)) return Found();
  const auto found = database_.get(counters_prefix_ + usage_key(asked_.prefix), &bytes, moment_);
  if (!found) return found.error();
  if (!*found) return Found();
  const Found counter = decode_usage_counter(bytes);
  if (!counter) return database_.corrupt();
  return counter;
}

EngineResult<void> UsageWalk::list_counters(Cursor& counters) {
  for (; counters.valid() && !usage_.more; counters.next()) {
    const std::optional<UsageCounter> counter = decode_usage_counter(counters.value());
    if (!counter) return database_.corrupt();
    add(counters.key(), counter->keys, counter->bytes);
  }
  return counters.status();
}

/// Reads the items in order, but leaps over each child that has a counter.
EngineResult<void> UsageWalk::walk_items(Cursor* counters, const std::atomic<bool>& given_up) {
  Cursor items(database_, items_prefix_ + asked_.prefix, moment_, false);
  std::uint64_t keys_read = 0, bytes_read = 0;
  while (items.valid() && !(total_known_ && usage_.more) && !given_up) {
    const std::string_view child = items.key().substr(0, items.key().find('/') + 1);
    while (counters != nullptr && counters->valid() && counters->key() < child) counters->next();
    if (counters != nullptr && counters->valid() && counters->key() == child) {
      const std::optional<UsageCounter> counter = decode_usage_counter(counters->value());
      if (!counter) return database_.corrupt();
      add(child, counter->keys, counter->bytes);
      items.seek(prefix_end(child));
      continue;
    }
    if (total_known_ && (++keys_read > kListingKeysMax || bytes_read > kListingBytesMax)) {
      const std::string unfinished = asked_.prefix + std::string(child);
      if (!usage_.children.empty() && usage_.children.back().prefix == unfinished)
        usage_.children.pop_back();
      usage_.more = true;
      break;
    }
    if (items.value().size() < kItemTrailerBytes) return database_.corrupt();
    const std::size_t key_bytes = asked_.prefix.size() + items.key().size();
    add(child, 1, key_bytes + items.value().size() - kItemTrailerBytes);
    bytes_read += items.value().size();
    items.next();
  }
  if (counters != nullptr)
    if (auto done = counters->status(); !done) return done;
  return items.status();
}

/// `child` is what follows the prefix up to the next '/', or empty for keys that have none.
void UsageWalk::add(std::string_view child, std::uint64_t keys, std::uint64_t bytes) {
  if (!total_known_) {
    usage_.total.keys += keys;
    usage_.total.bytes += bytes;
  }
  if (child.empty() || usage_.more) return;
  auto& children = usage_.children;
  if (children.empty() ||
      std::string_view(children.back().prefix).substr(asked_.prefix.size()) != child) {
    usage_.more = children.size() == asked_.limit || listed_bytes_ > kListedBytesMax;
    if (usage_.more) return;
    children.push_back({.prefix = asked_.prefix + std::string(child)});
    listed_bytes_ += children.back().prefix.size();
  }
  children.back().keys += keys;
  children.back().bytes += bytes;
}

}  // namespace

EngineResult<Usage> read_usage(const Database& database, raft::GroupId group,
                               const UsageRequest& asked, const std::atomic<bool>& given_up) {
  Moment moment = database.moment();
  const EngineResult<GroupRecord> record = read_group(database, moment, group);
  if (!record) return record.error();
  return UsageWalk(database, std::move(moment), group, *record, asked).run(given_up);
}

}  // namespace cairn::kv
