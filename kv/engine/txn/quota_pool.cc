#include "kv/engine/txn/quota_pool.h"

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "kv/command/codec/footprint.h"
#include "kv/command/codec/quota_command.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/item_store.h"

namespace cairn::kv {
namespace {

struct VolumeChange {
  Volume before{}, after{};
  bool remote = false;
};
using VolumeChanges = std::map<std::string_view, VolumeChange>;

struct PooledQuota {
  QuotaRecord record{};  // the deciding partition's record if `held_here`
  bool held_here = false;
  Revision highest_ballot = 0;
};

EngineResult<VolumeChanges> volume_changes(Applying& entry,
                                           const std::vector<IntendedWrite>& writes,
                                           const RemoteKeys& remote) {
  VolumeChanges changes;
  for (const IntendedWrite& write : writes) {
    const auto volume = [&write](bool present, std::size_t value_bytes) {
      return present ? Volume{1, write.key.size() + value_bytes} : Volume();
    };
    const Volume after = volume(!write.removes, write.value_bytes);
    if (const RemoteItem* const of = remote.find(write.key)) {
      changes[write.key] = {volume(of->item.version != 0, of->value_bytes), after, true};
      continue;
    }
    const auto known = entry.items.look_up(entry.group, write.key);
    if (!known) return known.error();
    changes[write.key] = {volume((*known)->present(), (*known)->value_size), after};
  }
  return changes;
}

VolumeChange change_below(std::string_view prefix, const VolumeChanges& changes) {
  VolumeChange sum;
  for (auto at = changes.lower_bound(prefix); at != changes.end() && at->first.starts_with(prefix);
       ++at) {
    sum.remote = sum.remote || at->second.remote;
    for (const auto measure : kMeasures) {
      sum.before.*measure += at->second.before.*measure;
      sum.after.*measure += at->second.after.*measure;
    }
  }
  return sum;
}

std::map<std::string, PooledQuota> quotas_concerned(const Applying& entry,
                                                    const Gathered& gathered) {
  std::map<std::string, PooledQuota> quotas;
  const auto learn = [&quotas](const std::vector<ReportedQuota>& reports, bool held_here) {
    for (const auto& [prefix, bytes] : reports) {
      const QuotaRecord record = decode_quota_record(bytes).value_or(QuotaRecord());
      PooledQuota& quota = quotas[prefix];
      quota = {record, held_here, std::max(quota.highest_ballot, record.ballot)};
    }
  };
  learn(gathered.quotas, false);
  if (QuotaCheck* const own = entry.group.quota_check)
    learn(own->quotas_on(footprint_of(entry.command).written), true);
  return quotas;
}

}  // namespace

Answer again_on(AttemptTerms terms, Applying& entry) {
  entry.may_repeat = true;
  return conflict_answer({.kind = Conflict::Kind::kAborted, .terms = std::move(terms)});
}

Answer answer_claim(Applying& entry, AttemptTerms terms) {
  const auto claim = shortfall_of(std::exchange(terms.claim, {}).value_or(Answer()));
  if (!claim) return refused_with(Errc::kBadRequest);
  // A quota that has been removed meanwhile yields a default record, which sets no limit.
  const QuotaRecord record = quotas_concerned(entry, {})[claim->prefix].record;
  if (bound_passed(record.used, claim->growth, record.share) == nullptr)
    return again_on(std::move(terms), entry);
  entry.may_repeat = true;
  return shortfall_answer(*claim);
}

EngineResult<std::optional<Answer>> pool_quotas(Applying& entry, const Decide& decide,
                                                const std::vector<IntendedWrite>& writes,
                                                RemoteKeys& remote) {
  const auto changes = volume_changes(entry, writes, remote);
  if (!changes) return changes.error();
  AttemptTerms terms = decide.terms;
  std::vector<ForfeitedShare> forfeits;
  for (const auto& [prefix, quota] : quotas_concerned(entry, decide.gathered)) {
    const VolumeChange change = change_below(prefix, *changes);
    Volume growth = change.after;
    for (const auto measure : kMeasures)
      growth.*measure -= std::min(change.before.*measure, growth.*measure);
    const QuotaRecord& record = quota.record;
    if (const char* bound = bound_passed(record.used, growth, record.limit)) {
      entry.may_repeat = true;
      return std::optional(quota_exceeded_answer(bound, prefix, record.limit));
    }
    // Skip a quota that this partition has no record of. Either its prefix has a {tag}, and so lies
    // wholly in one participant, or the quota is not in force.
    if (!quota.held_here) continue;
    if (bound_passed(record.used, growth, record.share) != nullptr)
      terms.claim = shortfall_answer({prefix, growth});
    if (change.remote) forfeits.push_back({prefix, quota.highest_ballot + 1});
  }
  // If this partition's allotment is too small, restart the attempt instead of waiting: a
  // redistribution of the quota would count what the attempt's own Prepares have reserved.
  if (terms.claim) return std::optional(again_on(std::move(terms), entry));
  for (const ForfeitedShare& share : forfeits) {
    entry.group.quota_check->forfeit(share);
    remote.add_forfeit(share);
  }
  entry.fits_quotas = true;
  return std::optional<Answer>();
}

}  // namespace cairn::kv
