#include "kv/node/limits/quota_service.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "kv/command/codec/limits.h"
#include "kv/node/limits/shares.h"

namespace cairn::kv {
namespace {

Quota quota_of(const std::string& prefix, const QuotaRecord& record) {
  const auto bound = [](std::uint64_t limit) {
    return limit == kUnlimited ? std::nullopt : std::optional(limit);
  };
  return {.prefix = prefix,
          .keys_max = bound(record.limit.keys),
          .bytes_max = bound(record.limit.bytes),
          .keys = record.used.keys,
          .bytes = record.used.bytes,
          .settled = record.state == QuotaRecord::State::kSettled};
}

}  // namespace

void QuotaService::answer(const QuotaRequest& asked, Micros deadline, Callback<Quotas> done) {
  using Action = QuotaRequest::Action;
  if (asked.prefix.size() > kCommandKeyBytesMax)
    return done(Error(Errc::kKeyTooLarge, "the prefix is longer than a key can be"));
  const Volume limit{asked.keys_max.value_or(kUnlimited), asked.bytes_max.value_or(kUnlimited)};
  if (asked.action == Action::kSet) {
    if (limit == kAnyVolume)
      return done(Error(Errc::kBadRequest, "a quota needs keys_max, bytes_max or both"));
    return change({QuotaCommand::Kind::kSet, asked.prefix, 0, limit}, deadline, std::move(done));
  }
  if (limit != kAnyVolume)
    return done(Error(Errc::kBadRequest, "keys_max and bytes_max are for setting a quota"));
  if (asked.action == Action::kList) return list(asked.prefix, deadline, std::move(done));
  if (asked.action != Action::kRemove)
    return done(Error(Errc::kBadRequest, "there is no such action on a quota"));
  change({QuotaCommand::Kind::kRemove, asked.prefix}, deadline, std::move(done));
}

void QuotaService::list(const std::string& prefix, Micros deadline, Callback<Quotas> done) {
  const std::vector<raft::GroupId> groups = partitions_.groups_of(prefix);
  const auto add_up = [this, groups,
                       done = std::move(done)](const Result<std::vector<QuotaRecords>>& parts) {
    if (!parts) return done(parts.error());
    QuotaRecords homes;
    for (std::size_t i = 0; i < groups.size(); ++i)
      for (const auto& [name, record] : (*parts)[i])
        if (partitions_.home_of(name) == groups[i] && record.state != QuotaRecord::State::kRemoving)
          homes.emplace(name, record).first->second.used = {};
    for (const QuotaRecords& part : *parts)
      for (const auto& [name, record] : part)
        if (const auto home = homes.find(name); home != homes.end())
          home->second.used = sum_of({home->second.used, record.used});
    Quotas all;
    for (const auto& [name, record] : homes) all.quotas.push_back(quota_of(name, record));
    done(std::move(all));
  };
  partitions_.read_each(groups, {.kind = QuotaAsk::Kind::kList, .prefix = prefix}, deadline,
                        add_up);
}

/// Sets or removes a quota. The change takes effect once the quota's owning partition has applied
/// it. That partition's leader propagates it to the others even if this node stops waiting.
void QuotaService::change(const QuotaCommand& command, Micros deadline, Callback<Quotas> done) {
  const raft::GroupId home = partitions_.home_of(command.prefix);
  const auto made = [=, this](const Result<Answer>& answer) {
    if (!answer && answer.error().code == Errc::kTooLarge)
      return done(Error(Errc::kTooLarge, "there are 4096 quotas in this prefix's partition"));
    if (!answer) return done(answer.error());
    const auto settled = [command, done, made_in = *answer](const Result<QuotaRecords>& total) {
      if (!total)
        return done(Error(Errc::kTimeout,
                          "the change is stored, and takes full effect once every partition has "
                          "been reached and has counted its keys",
                          Committed::kYes));
      Quotas result{.revision = made_in.revision};
      const std::optional<QuotaRecord> before = decode_quota_record(made_in.record);
      if (command.kind == QuotaCommand::Kind::kRemove && before)
        result.quotas.push_back(quota_of(command.prefix, {.limit = before->limit}));
      if (command.kind == QuotaCommand::Kind::kSet && !total->empty())
        result.quotas.push_back(quota_of(command.prefix, total->begin()->second));
      done(std::move(result));
    };
    manager_.settle(command.prefix, home, {}, deadline, settled);
  };
  QuotaCommand routed = command;
  routed.epoch = partitions_.epoch();
  partitions_.send(home, routed, deadline, made);
}

}  // namespace cairn::kv
