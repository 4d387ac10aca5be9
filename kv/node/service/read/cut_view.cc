#include "kv/node/service/read/cut_view.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "kv/command/codec/lifetime_word.h"
#include "kv/command/util/range.h"

namespace cairn::kv {
namespace {

using ChangedKey = const LaterChanges::value_type*;

std::vector<ChangedKey> changes_within(const LaterChanges& changes, const KeyRange& range) {
  std::vector<ChangedKey> within;
  for (auto at = changes.lower_bound(range.start); at != changes.end() && range.contains(at->first);
       ++at)
    within.push_back(&*at);
  return within;
}

/// Returns the part of `range` that the page covers.
KeyRange covered_by(const EngineView::Page& page, const EngineView::Range& range) {
  if (!page.more) return {range.start, range.end};
  if (range.reverse) return {page.last_key, range.end};
  return {range.start, key_after(page.last_key)};
}

/// Merges `changes` into the page. They must be in the page's order.
EngineView::Page with_changes(const EngineView::Page& below, const std::vector<ChangedKey>& changes,
                              const EngineView::Range& range) {
  EngineView::Page page{
      .more = below.more, .last_key = below.last_key, .interrupted = below.interrupted};
  std::size_t bytes = 0, next = 0;
  auto change = changes.begin();
  while (next < below.items.size() || change != changes.end()) {
    PackedItems::View item = next < below.items.size() ? below.items[next] : PackedItems::View();
    const bool changed =
        change != changes.end() &&
        (next == below.items.size() ||
         (range.reverse ? (*change)->first >= item.key : (*change)->first <= item.key));
    if (!changed || (next < below.items.size() && (*change)->first == item.key)) ++next;
    if (changed) {
      const std::optional<Item>& now = (*change++)->second.item;
      if (!now) continue;
      item = {now->key,
              range.keys_only ? std::string_view() : std::string_view(now->value),
              now->create_revision,
              now->mod_revision,
              now->version,
              lifetime_word(*now)};
    }
    if ((range.limit != 0 && page.count == range.limit) || bytes > range.bytes_max) {
      page.more = true;
      page.interrupted = false;
      page.last_key = page.items[page.items.size() - 1].key;
      break;
    }
    page.items.add(item);
    ++page.count;
    bytes += item.key.size() + item.value.size();
  }
  return page;
}

}  // namespace

boost::system::result<std::optional<Item>> CutView::get(raft::GroupId group,
                                                        std::string_view key) const {
  if (const auto own = changes_.find(group); own != changes_.end())
    if (const auto change = own->second.find(key); change != own->second.end())
      return change->second.item;
  return below_->get(group, key);
}

boost::system::result<EngineView::Page> CutView::scan(raft::GroupId group,
                                                      const Range& range) const {
  Range wider = range;
  if (range.revision == revision_) wider.revision = 0;
  const auto own = changes_.find(group);
  if (own == changes_.end()) return below_->scan(group, wider);
  // Read one more item for each removed key, so that the page is still full without them.
  if (range.limit != 0 && !range.count_only)
    for (const ChangedKey change : changes_within(own->second, {range.start, range.end}))
      wider.limit += change->second.item ? 0 : 1;
  auto page = below_->scan(group, wider);
  if (!page) return page;
  std::vector<ChangedKey> changes = changes_within(own->second, covered_by(*page, range));
  if (range.reverse) std::ranges::reverse(changes);
  if (!range.count_only) return with_changes(*page, changes, range);
  for (const ChangedKey change : changes) {
    page->count += change->second.item ? 1 : 0;
    page->count -= change->second.was_in_view ? 1 : 0;
  }
  return page;
}

}  // namespace cairn::kv
