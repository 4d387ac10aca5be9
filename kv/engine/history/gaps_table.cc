// The table of the gaps that restores and recoveries have left in a partition's history
// (kv/engine/history/revision_gaps.h). Its one command replaces all of them.
#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/engine/core/groups.h"
#include "kv/engine/core/table.h"
#include "kv/engine/history/revision_gaps.h"

namespace cairn::kv {
namespace {

/// Decodes gaps and refuses an open one, which would contain every future revision.
std::optional<RevisionGaps> closed_gaps_in(std::string_view bytes) {
  std::optional<RevisionGaps> gaps = decode_gaps(bytes);
  const auto is_open = [](const RevisionGap& gap) { return gap.until == 0; };
  if (gaps && std::any_of(gaps->begin(), gaps->end(), is_open)) return std::nullopt;
  return gaps;
}

class GapTable final : public Table {
 public:
  explicit GapTable(Group& group) : group_(group), key_(group.prefix(kGapSpace).append(kGapKey)) {}

  EngineResult<void> load(const Database& database, std::uint32_t /*count*/) override {
    const EngineResult<bool> found = database.get(key_, &stored_);
    if (!found) return found.error();
    if (!*found) stored_.clear();
    publish();
    return {};
  }

  EngineResult<Answer> apply(Applying& entry) override {
    if (!entry.is_for(kGapSpace)) return entry.pass_on();
    const std::optional<RevisionGaps> gaps = closed_gaps_in(entry.command.record);
    if (!gaps) return refused_with(Errc::kBadRequest);
    toggle_word();
    stored_ = gaps->empty() ? std::string() : entry.command.record;
    toggle_word();
    stored_.empty() ? entry.changes.remove(key_) : entry.changes.put(key_, stored_);
    publish();
    // Count this as a change: scans read at `last_change`, which must not lie in a gap.
    group_.record.last_change = group_.record.last_revision;
    return entry.applied();
  }

  [[nodiscard]] std::uint32_t count() const override { return stored_.empty() ? 0 : 1; }

 private:
  void toggle_word() {
    if (!stored_.empty()) hash_whole_record({kGapSpace, kGapKey, stored_}, group_.hash);
  }
  void publish() { group_.published.has_gaps.store(!stored_.empty(), std::memory_order_relaxed); }

  Group& group_;
  const std::string key_;
  std::string stored_;  // the record's value, or empty if there is none
};

bool accepts_gaps(const TableRecord& record) {
  return record.key == kGapKey && closed_gaps_in(record.value).has_value();
}

}  // namespace

TableType gaps_table() {
  return {.first_space = kGapSpace,
          .last_space = kGapSpace,
          .since = kRevisionGapsLevel,
          .make = make_table<GapTable>,
          .accepts = accepts_gaps,
          .hash = hash_whole_record};
}

}  // namespace cairn::kv
