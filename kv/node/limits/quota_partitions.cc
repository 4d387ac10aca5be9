#include "kv/node/limits/quota_partitions.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "kv/cluster/placement/scope.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/plain_form.h"
#include "kv/engine/core/ownership.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/replica/rpc/fan_out.h"

namespace cairn::kv {
namespace {

/// Runs `step` in each of `groups`. Fails if the partition map changes, because a quota is divided
/// among one set of groups; the next redistribution chooses the groups again.
template <class T>
void for_each_group(const PartitionMap& map, const std::vector<raft::GroupId>& groups,
                    PartitionStep<T> step, Callback<std::vector<T>> done) {
  gather_partitions<T>(map, [groups](const PartitionMap&) { return groups; }, std::move(step),
                       std::move(done), {.awaits_all = true, .attempts_max = 1});
}

Result<QuotaRecords> stored_quotas(const Engine& engine, const QuotaAsk& ask) {
  const auto stored = engine.records(ask.group, kQuotaTable, kQuotaKeyLead + ask.prefix);
  if (!stored) return Error(Errc::kIo, "the engine could not read: " + stored.error().message());
  if (const OwnershipPtr ownership = engine.ownership(ask.group);
      ownership && ownership->epoch > ask.epoch)
    return keys_moved();
  QuotaRecords records;
  for (const auto& [key, bytes] : *stored) {
    const std::string prefix = key.substr(1);
    if (ask.kind == QuotaAsk::Kind::kRead && prefix != ask.prefix) break;
    std::optional<QuotaRecord> record = decode_quota_record(bytes);
    if (!record) return Error(Errc::kIo, "the record of a quota is damaged");
    records.emplace(prefix, std::move(*record));
  }
  return records;
}

PeerQuery<QuotaRecords> query_of(const QuotaAsk& ask) {
  return {RequestKind::kQuota, encode_quota_ask(ask), decode_quota_records};
}

}  // namespace

void plain_fields(auto& f, OfType<QuotaAsk> auto& x) {
  f(x.kind, x.group, x.growth.keys, x.growth.bytes, x.prefix);
  if (f.goes_on(x.epoch != PartitionMap::kFoundingEpoch)) f(x.epoch);
}

std::string encode_quota_ask(const QuotaAsk& ask) {
  return to_plain_form(ask);
}

std::optional<QuotaAsk> decode_quota_ask(std::string_view bytes) {
  QuotaAsk ask;
  if (!read_plain_form(bytes, ask) || ask.kind > QuotaAsk::Kind::kSettle ||
      ask.prefix.size() > kCommandKeyBytesMax)
    return std::nullopt;
  return ask;
}

std::vector<raft::GroupId> QuotaPartitions::groups_of(std::string_view prefix) const {
  if (prefix_in_one_partition(prefix, needs_.routes.partitions())) return {home_of(prefix)};
  std::vector<raft::GroupId> groups = needs_.routes.map().groups();
  std::swap(groups.front(), groups[needs_.routes.map().partition_of(prefix)]);
  return groups;
}

void QuotaPartitions::send(raft::GroupId group, const QuotaCommand& command, Micros deadline,
                           Callback<Answer> done) const {
  needs_.submit(group, quota_command(command), deadline,
                [done = std::move(done)](Result<Answer> answer) {
                  if (answer && answer->error) return done(refusal_of(*answer));
                  done(std::move(answer));
                });
}

void QuotaPartitions::send_each(const std::vector<raft::GroupId>& groups,
                                const std::function<QuotaCommand(raft::GroupId)>& command_for,
                                Micros deadline, Each<Answer> done) const {
  std::vector<QuotaCommand> commands(groups.size());
  std::transform(groups.begin(), groups.end(), commands.begin(), command_for);
  auto step = [this, commands = std::move(commands), deadline](std::size_t i, raft::GroupId group,
                                                               Callback<Answer> one) {
    send(group, commands[i], deadline, std::move(one));
  };
  for_each_group<Answer>(needs_.routes.map(), groups, std::move(step), std::move(done));
}

void QuotaPartitions::read_each(const std::vector<raft::GroupId>& groups, QuotaAsk ask,
                                Micros deadline, Each<QuotaRecords> done) const {
  ask.epoch = epoch();
  auto read = [this, ask = std::move(ask), deadline](std::size_t, raft::GroupId group,
                                                     Callback<QuotaRecords> one) mutable {
    ask.group = group;
    const auto here = [=, this](const auto& /*query*/, Callback<QuotaRecords> answer) {
      read_here(ask, deadline, std::move(answer));
    };
    needs_.reads.ask_partition({group, deadline}, query_of(ask), here, std::move(one));
  };
  for_each_group<QuotaRecords>(needs_.routes.map(), groups, std::move(read), std::move(done));
}

void QuotaPartitions::read_here(const QuotaAsk& ask, Micros deadline,
                                Callback<QuotaRecords> done) const {
  needs_.reads.await(ask.group, Freshness(), deadline,
                     [this, ask, done = std::move(done)](std::optional<Error> error) {
                       error ? done(std::move(*error)) : read_applied(ask, done);
                     });
}

void QuotaPartitions::read_applied(const QuotaAsk& ask, Callback<QuotaRecords> done) const {
  const auto found = std::make_shared<Result<QuotaRecords>>();
  constexpr Micros kQuotasReadWithin = std::chrono::seconds{5};
  needs_.reads.run_aside(
      ask.group, needs_.runtime.now() + kQuotasReadWithin,
      [engine = needs_.data.shared_engine(), ask, found] {
        *found = stored_quotas(*engine, ask);
        return Result<void>();
      },
      [found, done = std::move(done)](const Result<void>& read) {
        read ? done(std::move(*found)) : done(read.error());
      });
}

void QuotaPartitions::ask_peer(raft::GroupId group, const QuotaAsk& ask, Micros deadline,
                               Callback<QuotaRecords> done) const {
  needs_.reads.remote().ask({group, deadline}, query_of(ask), std::move(done));
}

}  // namespace cairn::kv
