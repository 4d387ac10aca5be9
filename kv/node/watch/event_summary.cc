#include "kv/node/watch/event_summary.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <iterator>
#include <utility>
#include <vector>

#include "kv/node/watch/change_record.h"

namespace cairn::kv {
namespace {

std::size_t common_prefix_size(std::string_view a, std::string_view b) {
  return static_cast<std::size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
}

}  // namespace

EventSummary::Bound& EventSummary::bound_at(std::string_view key) {
  const auto next = bounds_.upper_bound(key);
  auto& [start, around] = *std::prev(next);
  if (start == key) return around;
  bytes_ += bytes_of(key);
  return bounds_.emplace_hint(next, key, Bound{around.last_put, around.last_removal})->second;
}

void EventSummary::note_watched(const KeyRange& range) {
  for (const std::string* key : {&range.start, &range.end})
    if (!key->empty()) bound_at(*key).watched_at = upto_ + 1;
}

void EventSummary::add(const BlockHead& head, std::string_view changes) {
  after_ = std::max({after_, head.floor, head.after > upto_ ? head.after : 0});
  if (head.upto <= upto_) return;
  for (ChangeView change; take_change(changes, change);) {
    bound_at(key_after(change.key));
    Bound& own = bound_at(change.key);
    Revision& last = change.removed ? own.last_removal : own.last_put;
    last = std::max(last, change.position());
  }
  upto_ = head.upto;
  // Give up on revisions up to the block's end if it is malformed, or if an undecided transaction
  // may still write below that end.
  if (!changes.empty() || head.undecided_from != 0) after_ = std::max(after_, upto_);
  if (bytes_ > kWatchedBytesMax + 2 * kOtherBytesMax) shrink();
}

std::size_t EventSummary::forget_oldest_watches() {
  std::vector<Bounds::value_type*> watched;
  for (auto& bound : bounds_)
    if (bound.second.watched_at != 0) watched.push_back(&bound);
  std::ranges::stable_sort(watched, std::greater(),
                           [](const auto* bound) { return bound->second.watched_at; });
  std::size_t bytes = 0;
  for (auto* const bound : watched) {
    if (bytes < kWatchedBytesMax)
      bytes += bytes_of(bound->first);
    else
      bound->second.watched_at = 0;
  }
  return bytes;
}

/// Bounds whose neighbours share the longest prefix are removed first, so that different prefixes
/// stay apart.
void EventSummary::shrink() {
  const std::size_t bytes_max = forget_oldest_watches() + kOtherBytesMax;
  if (bytes_ <= bytes_max) return;
  std::vector<std::pair<std::size_t, Bounds::iterator>> by_prefix;
  for (auto at = std::next(bounds_.begin()); at != bounds_.end(); ++at) {
    const auto next = std::next(at);
    const bool is_last = next == bounds_.end();
    if (at->second.watched_at == 0)
      by_prefix.emplace_back(is_last ? 0 : common_prefix_size(std::prev(at)->first, next->first),
                             at);
  }
  std::ranges::stable_sort(by_prefix, std::greater(), [](const auto& one) { return one.first; });
  for (const auto& [shared, at] : by_prefix) {
    if (bytes_ <= bytes_max) break;
    Bound& before = std::prev(at)->second;
    before.last_put = std::max(before.last_put, at->second.last_put);
    before.last_removal = std::max(before.last_removal, at->second.last_removal);
    bytes_ -= bytes_of(at->first);
    bounds_.erase(at);
  }
}

bool EventSummary::is_quiet(const KeyRange& range, std::optional<Event::Kind> only,
                            Revision position) const {
  if (position < after_) return false;
  const auto end = range.end.empty() ? bounds_.end() : bounds_.lower_bound(range.end);
  return std::all_of(std::prev(bounds_.upper_bound(range.start)), end, [&](const auto& bound) {
    return (only == Event::Kind::kRemove || bound.second.last_put <= position) &&
           (only == Event::Kind::kPut || bound.second.last_removal <= position);
  });
}

void EventSummary::append_to(std::string& out) const {
  append_le(out, after_);
  append_le(out, upto_);
  append_le(out, static_cast<std::uint32_t>(bounds_.size()));
  for (const auto& [key, bound] : bounds_) {
    append_sized(out, key);
    for (const Revision revision : {bound.last_put, bound.last_removal, bound.watched_at})
      append_le(out, revision);
  }
}

void EventSummary::read_from(ByteReader& in) {
  after_ = in.le<Revision>();
  upto_ = in.le<Revision>();
  for (auto left = in.le<std::uint32_t>(); left > 0 && in.ok(); --left) {
    Bound& bound = bound_at(in.sized());
    bound = {in.le<Revision>(), in.le<Revision>(), in.le<Revision>()};
  }
}

}  // namespace cairn::kv
