#include "kv/engine/txn/range_reader.h"

#include <algorithm>
#include <utility>

#include "kv/api/range_rules.h"
#include "kv/command/moved.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kRangeStepKeys = 10'000;
constexpr std::size_t kRangePageBytes = 8u << 20;

Error range_not_read(const boost::system::error_code& code, const EngineView& view,
                     raft::GroupId group) {
  if (code == EngineError::kMoved) return keys_moved();
  if (code != EngineError::kNotReached && code != EngineError::kCompacted)
    return {Errc::kIo, "the engine could not read: " + code.message()};
  Answer refused;
  refused.error = code == EngineError::kCompacted ? Errc::kCompacted : Errc::kFutureRevision;
  refused.revision = view.oldest_revision(group);
  return refusal_of(refused);
}

Error too_much_to_sort() {
  return {Errc::kTooLarge,
          "the sorted items are over 9 MiB: give a limit, or read them in the order of keys"};
}

}  // namespace

RangeReader::RangeReader(raft::GroupId group, const RangeRead& asked,
                         std::optional<CountedRange> wider)
    : group_(group),
      span_(range_of_span(asked.keys)),
      query_(asked.query),
      wider_(std::move(wider)),
      next_{.start = span_.start,
            .end = span_.end,
            .limit = kRangeStepKeys,
            .reverse = query_.descending && query_.order == ItemField::kKey,
            .keys_only = query_.keys_only && query_.order != ItemField::kValue,
            .revision = query_.revision,
            .whole = true},
      selection_(query_) {
  // One item beyond the limit shows whether there are more.
  if (query_.limit != 0) next_.limit = std::min(query_.limit, kRangeStepKeys) + 1;
  if (query_.count_only) begin_count();
}

void RangeReader::begin_count() {
  KeyRange range = span_;
  if (wider_ && wider_->range.end == span_.end)
    range = {wider_->range.start, span_.start};
  else if (wider_)
    range = {span_.end, wider_->range.end};
  next_ = {.start = std::move(range.start),
           .end = std::move(range.end),
           .limit = kRangeStepKeys,
           .count_only = true,
           .revision = query_.revision,
           .whole = true};
  visited_ = 0;
}

std::optional<Result<void>> RangeReader::step(const EngineView& view) {
  const auto part = view.scan(group_, next_);
  if (!part) return range_not_read(part.error(), view, group_);
  const bool sorts = query_.order != ItemField::kKey;
  for (std::size_t i = 0; sorts && i < part->items.size(); ++i)
    if (!selection_.offer(part->items[i].item())) return too_much_to_sort();
  if (!sorts && !take_in_key_order(part->items)) {
    page_.more = true;
    begin_count();
    return step(view);
  }
  visited_ += part->count;
  if (part->more) {
    if (next_.reverse)
      next_.end = part->last_key;
    else
      next_.start = key_after(part->last_key);
    next_.limit = std::min(2 * next_.limit, kRangeStepKeys);
    return std::nullopt;
  }
  if (sorts && !selection_.finish(page_.items, page_.more)) return too_much_to_sort();
  page_.count = next_.count_only && wider_ ? wider_->count - visited_ : visited_;
  page_.revision = view.revision(group_);
  return Result<void>();
}

bool RangeReader::take_in_key_order(const PackedItems& items) {
  if (page_.items.empty()) page_.items.reserve(items.size());
  for (std::size_t i = 0; i < items.size(); ++i) {
    Item item = items[i].item();
    if (!passes_filters(item, query_)) continue;
    bytes_ += answer_bytes_of(item);
    if (!page_.items.empty() && (page_.items.size() == query_.limit || bytes_ > kRangePageBytes))
      return false;
    page_.items.push_back(std::move(item));
    passed_ = visited_ + i + 1;
  }
  return true;
}

std::optional<CountedRange> RangeReader::rest() const {
  if (!page_.more || query_.order != ItemField::kKey) return std::nullopt;
  const std::string& last = page_.items.back().key;
  return CountedRange{.range = query_.descending ? KeyRange{span_.start, last}
                                                 : KeyRange{key_after(last), span_.end},
                      .revision = query_.revision != 0 ? query_.revision : page_.revision,
                      .count = page_.count - passed_};
}

}  // namespace cairn::kv
