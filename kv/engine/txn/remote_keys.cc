#include "kv/engine/txn/remote_keys.h"

#include <algorithm>
#include <cstddef>
#include <span>
#include <utility>

#include "kv/command/codec/footprint.h"
#include "kv/command/codec/limits.h"

namespace cairn::kv {
namespace {

std::string_view key_of_remote(const RemoteItem* remote) {
  return remote->item.key;
}

void add_page(const Gathered& page, std::vector<const RemoteItem*>& items,
              std::vector<KeyRange>& whole) {
  for (const RemoteItem& remote : page.keys) items.push_back(&remote);
  for (const RemoteRange& range : page.ranges) {
    for (const RemoteItem& remote : range.items) items.push_back(&remote);
    if (std::optional<KeyRange> known = range.known()) whole.push_back(std::move(*known));
  }
}

/// Pads a truncated value to its full size. No result depends on the bytes that were left out, but
/// they count as read.
Item at_full_size(const RemoteItem& remote) {
  Item item = remote.item;
  item.value.resize(std::min<std::size_t>(remote.value_bytes, kCommandValueBytesMax));
  return item;
}

boost::system::error_code items_missing() {
  return make_error_code(boost::system::errc::resource_unavailable_try_again);
}

}  // namespace

RemoteKeys::RemoteKeys(const Command& command, const Decide& decide,
                       std::span<const Gathered* const> staged, Revision revision, TxnSource& own)
    : gathered_(decide.gathered), own_(own), decision_{.id = decide.id, .revision = revision} {
  for (const auto& [group, prepared] : decide.participants) {
    decision_.groups.push_back(group);
    decision_.outcomes.push_back({decide.id.nonce, prepared, revision});
  }
  for_each_key_use(command, [&](const KeyUse& use) {
    members_.push_back({use.range == nullptr ? std::optional(use.key) : std::nullopt,
                        use.read_bytes,
                        std::ranges::binary_search(decide.own_uses, members_.size()), use.reverse});
  });
  std::vector<KeyRange> whole;
  add_page(gathered_, items_, whole);
  for (const Gathered* page : staged) add_page(*page, items_, whole);
  whole_ = KeySet(std::move(whole));
  // The sort is stable, so that all replicas keep the same copy of an item: two copies may differ
  // in their remaining ttl.
  std::ranges::stable_sort(items_, {}, [](const RemoteItem* remote) {
    return std::pair(key_of_remote(remote), -std::ssize(remote->item.value));
  });
  const auto same_key = [](const auto* a, const auto* b) { return a->item.key == b->item.key; };
  items_.erase(std::unique(items_.begin(), items_.end(), same_key), items_.end());
}

void RemoteKeys::begin_member(std::size_t position) {
  position_ = static_cast<std::uint32_t>(position);
  const Member& member = members_[position];
  if (member.key && !member.is_own && find(*member.key) == nullptr) miss(*member.key);
}

RemoteKeys::Items::const_iterator RemoteKeys::first_from(std::string_view key) const {
  return std::ranges::lower_bound(items_, key, {}, key_of_remote);
}

const RemoteItem* RemoteKeys::find(std::string_view key) const {
  const auto at = first_from(key);
  return at != items_.end() && (*at)->item.key == key ? *at : nullptr;
}

boost::system::result<KeyStamps> RemoteKeys::stamps(std::string_view key) {
  if (missing_) return items_missing();
  const RemoteItem* const remote = find(key);
  if (remote == nullptr) return own_.stamps(key);
  return KeyStamps{remote->item.create_revision, remote->item.mod_revision, remote->item.version};
}

boost::system::result<std::optional<Item>> RemoteKeys::item(std::string_view key) {
  const RemoteItem* const remote = find(key);
  if (missing_ || (remote != nullptr && !require_value(*remote))) return items_missing();
  if (remote == nullptr) return own_.item(key);
  return remote->item.version != 0 ? std::optional(at_full_size(*remote)) : std::nullopt;
}

boost::system::result<void> RemoteKeys::walk(const KeyRange& range, bool reverse,
                                             const Visitor& visit) {
  if (members_[position_].is_own) return own_.walk(range, reverse, visit);
  const RemoteRange reach = reach_in(range, reverse);
  const std::optional<KeyRange> known = reach.known();
  std::span<const RemoteItem* const> rest;
  if (known)
    rest = {first_from(known->start), known->end.empty() ? items_.end() : first_from(known->end)};
  bool goes_on = true;
  const auto visit_remote_before = [&](const std::string* key) {
    for (; goes_on && !rest.empty();
         rest = reverse ? rest.first(rest.size() - 1) : rest.subspan(1)) {
      const RemoteItem& next = *(reverse ? rest.back() : rest.front());
      if (key && (reverse ? next.item.key <= *key : next.item.key >= *key)) break;
      if (next.item.version != 0) goes_on = require_value(next) && visit(at_full_size(next));
    }
    if (goes_on && reach.unknown_from && !(key && known && known->contains(*key))) {
      miss(*reach.unknown_from);
      goes_on = false;
    }
    return goes_on;
  };
  auto walked = own_.walk(range, reverse, [&](Item&& own) {
    goes_on = visit_remote_before(&own.key) && visit(std::move(own));
    return goes_on;
  });
  if (!walked) return walked;
  visit_remote_before(nullptr);
  if (missing_) return items_missing();
  return {};
}

RemoteRange RemoteKeys::reach_in(const KeyRange& range, bool reverse) const {
  RemoteRange reach{.range = range, .reverse = reverse};
  if (whole_.covers(range)) return reach;
  if (reverse) {
    const std::vector<KeyRange> parts = whole_.within(range);
    const bool has_end = !parts.empty() && parts.back().end == range.end;
    reach.unknown_from = has_end ? parts.back().start : range.end;
  } else {
    const KeyRange* const known = whole_.around(range.start);
    reach.unknown_from = known != nullptr ? known->end : range.start;
  }
  return reach;
}

bool RemoteKeys::require_value(const RemoteItem& remote) {
  const std::uint32_t needed = std::min(members_[position_].read_bytes, remote.value_bytes);
  if (remote.item.value.size() < needed)
    miss(members_[position_].reverse ? key_after(remote.item.key) : remote.item.key);
  return !missing_;
}

void RemoteKeys::miss(std::string_view key) {
  if (!missing_) missing_ = MissingItems{position_, std::string(key)};
}

bool RemoteKeys::has_ended(const RemoteItem& of, LeaseId lease) const {
  return std::ranges::contains(gathered_.ended_leases, EndedLease{of.group, lease});
}

void RemoteKeys::add_write(const RemoteItem& of, Operation write) {
  const auto at = std::ranges::find(decision_.groups, of.group);
  if (at == decision_.groups.end()) return;
  const auto index = static_cast<std::size_t>(at - decision_.groups.begin());
  decision_.outcomes[index].writes.push_back(std::move(write));
}

void RemoteKeys::add_forfeit(const ForfeitedShare& share) {
  const auto is_below = [&](const Operation& write) { return write.key.starts_with(share.prefix); };
  for (Outcome& outcome : decision_.outcomes)
    if (std::ranges::any_of(outcome.writes, is_below)) outcome.forfeits.push_back(share);
}

void RemoteKeys::remove_by_prefix(const std::string& prefix) {
  const auto is_below = [&](const Operation& write) { return write.key.starts_with(prefix); };
  std::size_t removals = 0;
  for (Outcome& outcome : decision_.outcomes) removals += std::erase_if(outcome.writes, is_below);
  if (removals != 0) decision_.removed_prefixes.push_back(prefix);
}

}  // namespace cairn::kv
