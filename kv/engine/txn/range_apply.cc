#include "kv/engine/txn/range_apply.h"

#include <functional>
#include <utility>

#include "kv/command/requests/range_rules.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/history/past_view.h"
#include "kv/engine/history/revision_gaps.h"
#include "kv/engine/txn/range_plan.h"
#include "kv/engine/txn/txn_apply.h"

namespace cairn::kv {
namespace {

static_assert(Space{kItemsTable} == Space::kCurrent);

/// Checks that the entry may read at `revision`. Gaps that only this node has noted do not count,
/// because all replicas must decide alike.
EngineResult<void> check_readable_in_entry(const Applying& entry, Revision revision) {
  const Group& group = entry.group;
  if (revision >= entry.revision) return EngineError::kNotReached;
  const auto head = read_history_head(entry.database, nullptr, group.prefix(Space::kOldItem));
  if (!head) return head.error();
  if (revision < head->value_or(HistoryHead()).oldest(group.record)) return EngineError::kCompacted;
  if (group.ownership) {
    const EngineResult<HashedKeys> owned = group.ownership->owned_at(revision);
    if (!owned || !owned->is_everything()) return EngineError::kCompacted;
  }
  const auto gaps = read_shared_gaps(entry.database, nullptr, group.id, group.record.generation);
  if (!gaps) return gaps.error();
  for (const RevisionGap& gap : *gaps)
    if (gap.contains(revision, entry.revision)) return EngineError::kCompacted;
  return {};
}

EngineResult<void> walk_past_in_entry(const Applying& entry, const KeyRange& keys,
                                      Revision revision, const TxnSource::Visitor& visit) {
  if (auto readable = check_readable_in_entry(entry, revision); !readable) return readable;
  const EngineView::Range range{.start = keys.start, .end = keys.end, .revision = revision};
  const Moment moment = entry.database.moment();
  PastCursor cursor(entry.database, moment, entry.group.id, entry.group.record.generation, range);
  for (;;) {
    const EngineResult<bool> found = cursor.advance();
    if (!found) return found.error();
    if (!*found) return {};
    std::optional<Item> item = Item();
    if (cursor.existed()) {
      const EngineResult<std::string_view> record = cursor.record();
      if (!record) return record.error();
      item = to_item(cursor.key(), std::string(*record));
    }
    if (!item) return entry.database.corrupt();
    if (!visit(std::move(*item))) return {};
  }
}

}  // namespace

EngineResult<Answer> apply_range_txn(Applying& entry) {
  const std::optional<RangeTxn> txn = range_txn_of(entry.command);
  if (!txn) return refused_with(Errc::kBadRequest);
  AppliedItems items(entry);
  EngineResult<TxnPlan> plan = plan_range_txn(*txn, entry.revision, items,
                                              std::bind_front(walk_past_in_entry, std::cref(entry)),
                                              range_txn_visits_max(entry.group.record.level));
  if (!plan) return plan.error();
  EngineResult<Answer> answer = apply_plan(entry, items, std::move(*plan));
  // Do not name the failed operation: a nested write has no index in the outermost branch.
  if (answer && answer->error == Errc::kLeaseNotFound) answer->member.clear();
  return answer;
}

}  // namespace cairn::kv
