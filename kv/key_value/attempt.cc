#include "kv/key_value/attempt.h"

#include <algorithm>
#include <charconv>
#include <set>
#include <system_error>

#include "kv/command/codec/limits.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/command/util/overflow.h"

namespace cairn::kv::calls {
namespace {

constexpr std::uint32_t kListedMax = 10'000;

Result<std::int64_t> checked_sum(std::int64_t a, std::int64_t b) {
  std::int64_t sum = 0;
  if (add_overflows(a, b, sum))
    return Error(Errc::kOutOfRange, "the sum of an add does not fit 64 bits");
  return sum;
}

bool expires(const auto& item_or_write) {
  return item_or_write.lease != 0 || item_or_write.ttl.count() != 0;
}

bool keeps_lifetime(const TxnOp& write) {
  return write.keep_ttl || (write.kind == TxnOp::Kind::kAdd && !expires(write));
}

/// Gives a write the lifetime with which it stands for itself and the `earlier` write of its key.
void inherit_lifetime(const TxnOp& earlier, TxnOp& later) {
  if (!keeps_lifetime(later)) return;
  later.keep_ttl = earlier.keep_ttl || (later.keep_ttl && keeps_lifetime(earlier));
  if (!expires(earlier)) return;
  later.lease = earlier.lease;
  later.ttl = earlier.ttl;
}

/// Returns what a key holds after a write. Only an add and `keep_ttl` look at `before`.
Result<std::optional<Item>> item_after(const TxnOp& write, const std::optional<Item>& before) {
  if (write.kind == TxnOp::Kind::kRemove) return std::optional<Item>();
  const bool keeps = keeps_lifetime(write) && before && expires(*before);
  const LeaseId lease = keeps ? before->lease : write.lease;
  if (write.kind == TxnOp::Kind::kPut)
    return std::optional(Item{.key = write.key, .value = write.value, .lease = lease});
  Result<std::int64_t> sum = number_of(before);
  if (sum) sum = checked_sum(*sum, write.by);
  if (!sum) return sum.error();
  return std::optional(Item{.key = write.key, .value = std::to_string(*sum), .lease = lease});
}

/// Returns the keys of which a list has returned all.
KeyRange keys_seen(KeyRange keys, bool reverse, const std::vector<Item>& items, bool more) {
  if (!more || items.empty()) return keys;
  if (reverse) return {items.back().key, std::move(keys.end)};
  return {std::move(keys.start), key_after(items.back().key)};
}

/// Adds guards on a listing's highest revision and its count. A key that was added or changed since
/// has a higher revision than all that were listed, and removals alone lower the count.
void guard_listing(const TxnOp& list, const TxnOpResult& listed, std::vector<Compare>& guards) {
  const KeyRange keys = keys_seen(range_of(list), list.reverse, listed.items, listed.more);
  Compare range{.key = keys.start, .number = listed.items.size(), .scope = Compare::Scope::kPrefix};
  if ((listed.more && !listed.items.empty()) || has_bounds(list)) {
    range.scope = Compare::Scope::kRange;
    range.end = keys.end;
  }
  guards.push_back(range);
  if (listed.items.empty()) return;
  range.field = Compare::Field::kModRevision;
  range.relation = Compare::Relation::kLessOrEqual;
  range.number = 0;
  for (const Item& item : listed.items) range.number = std::max(range.number, item.mod_revision);
  guards.push_back(std::move(range));
}

}  // namespace

Result<std::int64_t> number_of(const std::optional<Item>& item) {
  std::int64_t number = 0;
  if (!item) return number;
  const char* const end = item->value.data() + item->value.size();
  const auto [stopped, error] = std::from_chars(item->value.data(), end, number);
  if (error != std::errc() || stopped != end)
    return Error(Errc::kNotANumber, "the value is no decimal 64-bit number");
  return number;
}

Attempt::Lookup<std::optional<Item>> Attempt::get(std::string_view key) const {
  const auto written = writes_.find(key);
  const auto known = items_.find(key);
  const bool replaced = written != writes_.end() && written->second.kind != TxnOp::Kind::kAdd &&
                        !written->second.keep_ttl;
  if (!replaced && known == items_.end()) {
    std::vector<TxnOp> reads(1);
    reads.front().key = key;
    return reads;
  }
  if (written == writes_.end()) return known->second;
  auto item = item_after(written->second, replaced ? std::nullopt : known->second);
  if (!item) return item.error();
  return std::move(*item);
}

Attempt::Lookup<std::vector<std::optional<Item>>> Attempt::get_many(
    const std::vector<std::string>& keys) const {
  std::vector<std::optional<Item>> items;
  std::set<std::string_view> unknown;
  std::vector<TxnOp> reads;
  for (const std::string& key : keys) {
    auto found = get(key);
    if (!found) return found.error();
    if (found->index() == 0)
      items.push_back(std::get<0>(std::move(*found)));
    else if (unknown.insert(key).second)
      reads.push_back(TxnOp::get(key));
  }
  if (!reads.empty()) return reads;
  return items;
}

Attempt::Lookup<std::vector<Item>> Attempt::list(std::string_view prefix,
                                                 std::optional<std::uint32_t> limit,
                                                 const KeyBounds& bounds) const {
  if (auto bad = check_bounds(prefix, bounds)) return std::move(*bad);
  const KeyRange range = range_of_prefix(prefix, bounds.start, bounds.end);
  if (limit == 0U || range.empty()) return std::vector<Item>();
  const auto first = writes_.lower_bound(range.start);
  auto last = first;
  std::uint64_t wanted = limit.value_or(kListedMax);
  for (; last != writes_.end() && range.contains(last->first); ++last)
    wanted += last->second.kind == TxnOp::Kind::kRemove ? 1 : 0;
  const auto asked = static_cast<std::uint32_t>(std::min<std::uint64_t>(wanted, kListedMax));
  const auto found = listings_.find({range.start, range.end, asked, bounds.reverse});
  if (found == listings_.end()) return std::vector{TxnOp::list(std::string(prefix), asked, bounds)};
  const Listing& listing = found->second;
  if (listing.more && (!limit || listing.items.size() < wanted))
    return Error(Errc::kTooLarge,
                 "the lists of a transaction can have 5,000 items together, and this prefix has "
                 "more: give a limit");

  std::map<std::string_view, std::optional<Item>> merged;
  for (const Item& item : listing.items) merged.emplace(item.key, item);
  const KeyRange seen = keys_seen(range, bounds.reverse, listing.items, listing.more);
  for (auto at = first; at != last; ++at) {
    if (!seen.contains(at->first)) continue;
    std::optional<Item>& item = merged[at->first];
    auto written = item_after(at->second, item);
    if (!written) return written.error();
    item = std::move(*written);
  }
  std::vector<Item> items;
  for (auto& [key, item] : merged)
    if (item) items.push_back(std::move(*item));
  if (bounds.reverse) std::ranges::reverse(items);
  if (limit && items.size() > *limit) items.resize(*limit);
  return items;
}

void Attempt::learn(std::vector<TxnOp> reads, std::vector<TxnOpResult> results) {
  for (std::size_t i = 0; i < reads.size(); ++i) {
    learn_one(reads[i], std::move(results[i]));
    reads_.push_back(std::move(reads[i]));
  }
}

LeaseId Attempt::lease_read(std::string_view key) const {
  const auto known = items_.find(key);
  return known != items_.end() && known->second ? known->second->lease : 0;
}

bool Attempt::has_seen(std::vector<TxnOpResult> results) const {
  Attempt again;
  again.learn(reads_, std::move(results));
  return std::ranges::equal(guards_, again.guards_, [](const Compare& a, const Compare& b) {
    return a.key == b.key && a.end == b.end && a.field == b.field && a.number == b.number;
  });
}

void Attempt::learn_one(const TxnOp& read, TxnOpResult&& result) {
  if (read.kind == TxnOp::Kind::kGet) {
    guards_.push_back(Compare::revision_is(read.key, result.item ? result.item->mod_revision : 0));
    items_.emplace(read.key, std::move(result.item));
    return;
  }
  guard_listing(read, result, guards_);
  listed_ += result.items.size();
  for (const Item& item : result.items) items_.emplace(item.key, item);
  const KeyRange range = range_of(read);
  listings_[{range.start, range.end, read.limit, read.reverse}] = {std::move(result.items),
                                                                   result.more};
}

Result<void> Attempt::write(TxnOp operation) {
  const auto earlier = writes_.find(operation.key);
  if (earlier != writes_.end()) inherit_lifetime(earlier->second, operation);
  if (earlier != writes_.end() && operation.kind == TxnOp::Kind::kAdd) {
    const TxnOp& first = earlier->second;
    if (first.kind == TxnOp::Kind::kAdd) {
      const Result<std::int64_t> by = checked_sum(first.by, operation.by);
      if (!by) return by.error();
      operation.by = *by;
    } else {
      const auto sum = item_after(operation, *item_after(first, std::nullopt));
      if (!sum) return sum.error();
      operation.kind = TxnOp::Kind::kPut;
      operation.by = 0;
      operation.value = sum->value_or(Item()).value;
    }
  }
  TxnOp& place = writes_[operation.key];
  written_bytes_ -= place.key.size() + place.value.size();
  written_bytes_ += operation.key.size() + operation.value.size();
  place = std::move(operation);
  // A node may have lower limits. These are the highest, and end a function that would not stop.
  if (writes_.size() > kCommandOperationsMax || written_bytes_ > kCommandBytesMax)
    return Error(Errc::kTooLarge,
                 "the function writes more than 65,536 keys or 16 MiB: use several transactions");
  return {};
}

bool Attempt::guards_can_recover() const {
  // Revisions only rise, so a failed guard on a key's revision never holds again.
  return shed_guards_can_recover_ ||
         std::any_of(guards_.begin(), guards_.end(), [](const Compare& guard) {
           return guard.scope != Compare::Scope::kKey || guard.number == 0;
         });
}

std::string Attempt::contested_name() const {
  for (const TxnOp& read : reads_) {
    if (read.kind != TxnOp::Kind::kList) continue;
    const KeyRange range = range_of(read);
    for (auto at = writes_.lower_bound(range.start);
         at != writes_.end() && range.contains(at->first); ++at)
      if (at->second.kind == TxnOp::Kind::kRemove && items_.contains(at->first))
        return range.start + '*';
  }
  for (const auto& [key, operation] : writes_)
    if (items_.contains(key)) return key;
  return shed_name_;
}

void Attempt::shed() {
  constexpr std::size_t kLarge = 1024;
  if (writes_.empty() || reads_.size() + writes_.size() < kLarge) return;
  Attempt rest;
  rest.listed_ = listed_;
  rest.shed_name_ = contested_name();
  rest.shed_guards_can_recover_ = guards_can_recover();
  *this = std::move(rest);
}

std::vector<TxnOp> Attempt::writes() const {
  std::vector<TxnOp> operations;
  operations.reserve(writes_.size());
  for (const auto& [key, operation] : writes_) operations.push_back(operation);
  return operations;
}

}  // namespace cairn::kv::calls
