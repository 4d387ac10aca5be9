#include "kv/engine/txn/range_reader.h"

#include <algorithm>
#include <utility>

#include "kv/command/codec/moved.h"
#include "kv/command/requests/range_rules.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kRangeStepKeys = 10'000;
/// Each condition or operation costs as much as this many keys, on top of the keys that it visits.
constexpr std::uint64_t kKeysPerSeek = 100;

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
                         std::optional<CountedRange> wider, std::size_t page_bytes)
    : group_(group),
      span_(range_of_span(asked.keys)),
      query_(asked.query),
      wider_(std::move(wider)),
      page_bytes_(page_bytes),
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
    if (!page_.items.empty() && (page_.items.size() == query_.limit || bytes_ > page_bytes_))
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

RangeTxnReader::RangeTxnReader(raft::GroupId group, RangeTxn&& txn)
    : group_(group),
      txn_{.conditions = std::move(txn.conditions),
           .then = std::move(txn.then),
           .otherwise = std::move(txn.otherwise)},
      levels_{{&txn_, &result_}} {}

std::optional<Result<void>> RangeTxnReader::step(const EngineView& view) {
  // Revision 0 may mean that the view cannot read its revision. A get then returns the error.
  if (view.revision(group_) == 0)
    if (const auto got = view.get(group_, {}); !got)
      return range_not_read(got.error(), view, group_);
  revision_ = view.revision(group_);
  for (visited_ = 0; !levels_.empty(); visited_ += kKeysPerSeek) {
    if (visited_ >= kRangeStepKeys) return std::nullopt;
    if (auto done = advance(view, levels_.back()); !done) return done;
  }
  return Result<void>();
}

Result<void> RangeTxnReader::advance(const EngineView& view, Level& level) {
  const RangeOp& txn = *level.txn;
  RangeOpResult& all = *level.result;
  if (all.succeeded && level.conditions_held < txn.conditions.size()) return compare(view, level);
  const std::vector<RangeOp>& branch = all.succeeded ? txn.then : txn.otherwise;
  if (all.results.size() == branch.size()) {
    levels_.pop_back();
    return {};
  }
  const RangeOp& op = branch[all.results.size()];
  if (op.kind == RangeOp::Kind::kRead) return read(view, op, level);
  all.results.push_back({.kind = op.kind, .succeeded = true});
  levels_.push_back({&op, &all.results.back()});
  return {};
}

Result<void> RangeTxnReader::compare(const EngineView& view, Level& level) {
  const RangeCondition& condition = level.txn->conditions[level.conditions_held];
  const KeyRange keys = uncompared_.value_or(range_of_span(condition.keys));
  const auto part = view.scan(group_, {.start = keys.start,
                                       .end = keys.end,
                                       .limit = kRangeStepKeys,
                                       .keys_only = condition.field != ItemField::kValue,
                                       .whole = true});
  if (!part) return range_not_read(part.error(), view, group_);
  visited_ += part->more ? kRangeStepKeys : part->count;
  bool holds = uncompared_ || part->items.size() != 0 || holds_of_one(condition, Item());
  for (std::size_t i = 0; holds && i < part->items.size(); ++i)
    holds = holds_of_one(condition, part->items[i].item());
  uncompared_.reset();
  if (!holds)
    level.result->succeeded = false;
  else if (part->more)
    uncompared_ = {key_after(part->last_key), keys.end};
  else
    ++level.conditions_held;
  return {};
}

Result<void> RangeTxnReader::read(const EngineView& view, const RangeOp& op, Level& level) {
  if (!reader_)
    reader_.emplace(group_, RangeRead{op.keys, op.query}, std::nullopt, kAnswerRecordBytesMax);
  const std::optional<Result<void>> ended = reader_->step(view);
  visited_ += ended ? reader_->page().count : kRangeStepKeys;
  if (!ended || !*ended) return ended.value_or(Result<void>());
  RangePage page = std::move(reader_->page());
  reader_.reset();
  for (const Item& item : page.items) answer_bytes_ += answer_bytes_of(item);
  if (answer_bytes_ > kAnswerRecordBytesMax || (page.more && page.items.size() != op.query.limit))
    return Error(Errc::kTooLarge, "the transaction answers more than 9 MiB: ask for less");
  level.result->results.push_back({op.kind, std::move(page.items), page.count, page.more});
  return {};
}

RangeTxnResult RangeTxnReader::take_result() {
  return {result_.succeeded, std::move(result_.results), revision_};
}

}  // namespace cairn::kv
