#include "kv/engine/txn/remote_keys.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "kv/command/limits.h"

namespace cairn::kv {
namespace {

const RemoteItem* find_in(const std::vector<RemoteItem>& items, std::string_view key) {
  const auto at = std::ranges::partition_point(
      items, [key](const RemoteItem& one) { return one.item.key < key; });
  return at != items.end() && at->item.key == key ? &*at : nullptr;
}

/// No result depends on the bytes that were left out, but they count as read.
Item at_full_size(const RemoteItem& remote) {
  Item item = remote.item;
  item.value.resize(std::min<std::size_t>(remote.value_bytes, kCommandValueBytesMax));
  return item;
}

}  // namespace

RemoteKeys::RemoteKeys(const Decide& decide, Revision revision, TxnSource& own)
    : gathered_(decide.gathered), own_(own), decision_{.id = decide.id, .revision = revision} {
  for (const auto& [group, prepared] : decide.participants) {
    decision_.groups.push_back(group);
    decision_.outcomes.push_back({decide.id.nonce, prepared, revision});
  }
}

const RemoteItem* RemoteKeys::find(std::string_view key) const {
  const RemoteItem* found = find_in(gathered_.keys, key);
  for (auto range = gathered_.ranges.begin(); !found && range != gathered_.ranges.end(); ++range)
    found = find_in(range->items, key);
  return found;
}

boost::system::result<KeyStamps> RemoteKeys::stamps(std::string_view key) {
  const RemoteItem* const remote = find(key);
  if (remote == nullptr) return own_.stamps(key);
  return KeyStamps{remote->item.create_revision, remote->item.mod_revision, remote->item.version};
}

boost::system::result<std::optional<Item>> RemoteKeys::item(std::string_view key) {
  const RemoteItem* const remote = find(key);
  if (remote == nullptr) return own_.item(key);
  return remote->item.version != 0 ? std::optional(at_full_size(*remote)) : std::nullopt;
}

boost::system::result<void> RemoteKeys::walk(const KeyRange& range, const Visitor& visit) {
  const auto remote = std::ranges::find(gathered_.ranges, range, &RemoteRange::range);
  if (remote == gathered_.ranges.end()) return own_.walk(range, visit);
  auto next = remote->items.begin();
  bool goes_on = true;
  const auto visit_remote_below = [&](const std::string* key) {
    for (; goes_on && next != remote->items.end() && (!key || next->item.key < *key); ++next)
      goes_on = visit(at_full_size(*next));
    if (goes_on && remote->unknown_from && (!key || *key >= *remote->unknown_from)) {
      exhausted_ = true;
      goes_on = false;
    }
    return goes_on;
  };
  auto walked = own_.walk(range, [&](Item&& own) {
    goes_on = visit_remote_below(&own.key) && visit(std::move(own));
    return goes_on;
  });
  if (walked) visit_remote_below(nullptr);
  return walked;
}

bool RemoteKeys::has_ended(const RemoteItem& of, LeaseId lease) const {
  return std::ranges::count(gathered_.ended_leases, EndedLease{of.group, lease}) != 0;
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

}  // namespace cairn::kv
