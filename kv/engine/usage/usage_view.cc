#include "kv/engine/usage/usage_view.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kv/command/util/range.h"
#include "kv/engine/core/digest.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/core/ownership.h"
#include "kv/engine/usage/usage_records.h"

namespace cairn::kv {
namespace {

/// Limits on the items that are read just to list child prefixes, when a counter gives the total.
constexpr std::uint64_t kListingKeysMax = 250'000;
constexpr std::uint64_t kListingBytesMax = 128u << 20;
/// Bounds the prefixes in one group's answer, which may travel in one frame.
constexpr std::size_t kListedBytesMax = 1u << 20;
/// These bound one step of a walk over the items. Skipping a child counts as several keys.
constexpr std::uint64_t kUsageStepKeys = 10'000;
constexpr std::uint64_t kUsageStepBytes = 4u << 20;
constexpr std::uint64_t kKeysPerLeap = 16;

/// Takes one step of a usage query.
class UsageWalk {
 public:
  UsageWalk(const Database& database, Moment moment, raft::GroupId group, const GroupRecord& record,
            const UsageRequest& asked, EngineView::UsageProgress& so_far)
      : database_(database),
        moment_(std::move(moment)),
        group_(group),
        record_(record),
        asked_(asked),
        items_prefix_(space_prefix(group, record.generation, Space::kCurrent)),
        counters_prefix_(space_prefix(group, record.generation, Space::kUsage)),
        has_counters_(record.level >= kCoordinationLevel),
        so_far_(so_far),
        usage_(so_far.usage) {
    usage_.total.prefix = asked.prefix;
    usage_.revision = record.last_revision;
  }

  /// Reads about `keys_max` items at most. Leaves `so_far.next` set if there is more to read.
  EngineResult<void> step(std::uint64_t keys_max);
  EngineResult<std::optional<UsageCounter>> own_counter();

 private:
  EngineResult<void> list_counters(Cursor& counters);
  EngineResult<void> walk_items(Cursor* counters, std::uint64_t keys_max);
  void add(std::string_view child, std::uint64_t keys, std::uint64_t bytes);

  const Database& database_;
  const Moment moment_;
  const raft::GroupId group_;
  const GroupRecord& record_;
  const UsageRequest& asked_;
  const std::string items_prefix_;
  const std::string counters_prefix_;
  bool has_counters_;        // counters exist and cover all items
  OwnershipPtr only_owned_;  // set if the counters include items that the group does not own
  bool total_known_ = false;
  EngineView::UsageProgress& so_far_;
  Usage& usage_;
};

EngineResult<void> UsageWalk::step(std::uint64_t keys_max) {
  const EngineResult<OwnershipPtr> ownership = read_ownership(database_, moment_, group_, record_);
  if (!ownership) return ownership.error();
  if (*ownership && (*ownership)->stores_foreign_items()) {
    only_owned_ = *ownership;
    has_counters_ = false;
    if (only_owned_->owned.ranges.empty()) return {};
  }
  const auto own = own_counter();
  if (!own) return own.error();
  const UsageCounter total = own->value_or(UsageCounter());
  total_known_ = own->has_value();
  if (total_known_) usage_.total = {asked_.prefix, total.keys, total.bytes};
  // Both cursors give their keys without the prefix that was asked for.
  std::optional<Cursor> counters;
  if (const std::size_t depth = depth_of_prefix(asked_.prefix) + 1;
      has_counters_ && depth <= kUsageDepthMax)
    counters.emplace(database_, counters_prefix_ + static_cast<char>(depth) + asked_.prefix,
                     moment_, true);
  const bool all_counted = total_known_ && total.overflowed == 0 && total.out_of_reach == 0;
  if (all_counted && !counters) return {};
  return all_counted ? list_counters(*counters)
                     : walk_items(counters ? &*counters : nullptr, keys_max);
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

/// Reads the items in order, but skips each child that has a counter.
EngineResult<void> UsageWalk::walk_items(Cursor* counters, std::uint64_t keys_max) {
  Cursor items(database_, items_prefix_ + asked_.prefix, moment_, false, Cursor::Begin::kNowhere);
  const std::string from = std::exchange(so_far_.next, std::nullopt).value_or("");
  items.leave_values_in_files();
  items.seek(from);
  if (counters != nullptr && !from.empty()) counters->seek(from.substr(0, from.find('/')));
  std::uint64_t& keys_read = so_far_.keys_read;
  std::uint64_t& bytes_read = so_far_.bytes_read;
  const std::uint64_t bytes_before = bytes_read;
  for (std::uint64_t work = 0; items.valid() && !(total_known_ && usage_.more); ++work) {
    const std::string_view child = items.key().substr(0, items.key().find('/') + 1);
    if (work >= keys_max || bytes_read - bytes_before >= kUsageStepBytes) {
      so_far_.next = items.key();
      break;
    }
    while (counters != nullptr && counters->valid() && counters->key() < child) counters->next();
    if (counters != nullptr && counters->valid() && counters->key() == child) {
      const std::optional<UsageCounter> counter = decode_usage_counter(counters->value());
      if (!counter) return database_.corrupt();
      add(child, counter->keys, counter->bytes);
      items.seek(prefix_end(child));
      work += kKeysPerLeap;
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
    if (!only_owned_ || only_owned_->owned.contains(asked_.prefix + std::string(items.key())))
      add(child, 1, key_bytes + items.record_bytes() - kItemTrailerBytes);
    bytes_read += items.record_bytes();
    items.next();
  }
  if (counters != nullptr)
    if (auto done = counters->status(); !done) return done;
  return items.status();
}

/// Adds keys and bytes to the result. `child` is what follows the prefix up to the next '/', or
/// empty for keys that have none.
void UsageWalk::add(std::string_view child, std::uint64_t keys, std::uint64_t bytes) {
  if (!total_known_) {
    usage_.total.keys += keys;
    usage_.total.bytes += bytes;
  }
  if (child.empty() || usage_.more) return;
  auto& children = usage_.children;
  if (children.empty() ||
      std::string_view(children.back().prefix).substr(asked_.prefix.size()) != child) {
    usage_.more = children.size() == asked_.limit || so_far_.listed_bytes > kListedBytesMax;
    if (usage_.more) return;
    children.push_back({.prefix = asked_.prefix + std::string(child)});
    so_far_.listed_bytes += children.back().prefix.size();
  }
  children.back().keys += keys;
  children.back().bytes += bytes;
}

}  // namespace

EngineResult<Usage> read_usage(const Database& database, raft::GroupId group,
                               const UsageRequest& asked, const std::atomic<bool>& given_up) {
  const Moment moment = database.moment();
  const EngineResult<GroupRecord> record = read_group(database, moment, group);
  if (!record) return record.error();
  for (EngineView::UsageProgress so_far;;) {
    const EngineResult<void> done = UsageWalk(database, moment, group, *record, asked, so_far)
                                        .step(given_up ? 0 : kUsageStepKeys);
    if (!done) return done.error();
    if (!so_far.next || given_up) return std::move(so_far.usage);
  }
}

EngineResult<bool> read_usage_step(const Database& database, const Moment& moment,
                                   raft::GroupId group, const GroupRecord& record,
                                   const UsageRequest& asked, EngineView::UsageProgress& so_far) {
  if (auto done = UsageWalk(database, moment, group, record, asked, so_far).step(kUsageStepKeys);
      !done)
    return {boost::system::in_place_error, done.error()};
  return !so_far.next.has_value();
}

EngineResult<std::optional<std::uint64_t>> counted_keys(const Database& database,
                                                        const Moment& moment, raft::GroupId group,
                                                        const GroupRecord& record,
                                                        const std::string& prefix) {
  const UsageRequest asked{.prefix = prefix};
  EngineView::UsageProgress unused;
  const auto counter = UsageWalk(database, moment, group, record, asked, unused).own_counter();
  if (!counter) return counter.error();
  return *counter ? std::optional((*counter)->keys) : std::nullopt;
}

std::uint64_t stored_items(const Database& database, const Moment& moment,
                           const std::string& generation) {
  std::string bytes;
  const auto found =
      database.get(generation + static_cast<char>(Space::kUsage) + usage_key({}), &bytes, moment);
  return found && *found ? decode_usage_counter(bytes).value_or(UsageCounter()).keys : 0;
}

}  // namespace cairn::kv
