#include "kv/engine/usage/quota_records.h"

#include <algorithm>

namespace cairn::kv {

EngineResult<void> count_items(const Database& database, const Group& group,
                               const std::string& prefix, const HashedKeys* keys,
                               std::optional<std::string>& uncounted, Volume& sum,
                               Volume& visited) {
  const auto may_go_on = [&visited] {
    return visited.keys < kQuotaCountStep.keys && visited.bytes < kQuotaCountStep.bytes;
  };
  if (!uncounted || !may_go_on()) return {};
  Cursor cursor(database, group.current_prefix + prefix, nullptr, false, Cursor::Begin::kNowhere);
  cursor.leave_values_in_files();
  for (cursor.seek(*uncounted); cursor.valid() && may_go_on(); cursor.next()) {
    if (cursor.value().size() < kItemTrailerBytes) return database.corrupt();
    const Volume item{
        1, prefix.size() + cursor.key().size() + cursor.record_bytes() - kItemTrailerBytes};
    const bool counts = keys == nullptr || keys->contains(prefix + std::string(cursor.key()));
    for (const auto measure : kMeasures) {
      visited.*measure += item.*measure;
      if (counts) sum.*measure += item.*measure;
    }
  }
  uncounted = cursor.valid() ? std::optional<std::string>(cursor.key()) : std::nullopt;
  return cursor.status();
}

/// Keys that are handed over take along as much of the partition's allotment as they use, so the
/// allotments still add up to the quota's limit.
void follow_phase(QuotaRecord& record, HandoverPhase before, HandoverPhase now) {
  if (!record.leaving) return;
  QuotaRecord::Leaving& leaving = *record.leaving;
  for (const auto measure : kMeasures) {
    std::uint64_t& share = record.share.*measure;
    if (now == HandoverPhase::kFrozen) {
      record.used.*measure -= leaving.used.*measure;
      leaving.share.*measure = share == kUnlimited ? 0 : std::min(share, leaving.used.*measure);
      share -= leaving.share.*measure;
    } else if (before == HandoverPhase::kFrozen && now != HandoverPhase::kDone) {
      record.used.*measure += leaving.used.*measure;
    }
  }
  if (now == HandoverPhase::kIdle || now >= HandoverPhase::kDone) record.leaving.reset();
}

void add_given(QuotaRecord& record, const QuotaRecord* given, bool becomes_home) {
  if (given == nullptr || !given->leaving || record.uncounted) {
    record.used = {};
    record.uncounted.emplace();
  } else {
    for (const auto measure : kMeasures) {
      record.used.*measure += given->leaving->used.*measure;
      if (record.share.*measure != kUnlimited)
        record.share.*measure += given->leaving->share.*measure;
    }
  }
  if (given == nullptr) return;
  record.ballot = std::max(record.ballot, given->ballot);
  if (!becomes_home) return;
  record.state = given->state;
  record.limit = given->limit;
}

}  // namespace cairn::kv
