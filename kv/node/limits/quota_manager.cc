#include "kv/node/limits/quota_manager.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "kv/command/codec/moved.h"
#include "kv/node/limits/quota_round.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

bool is_led_elsewhere(raft::GroupId group, const Leaders& leaders, const LocalReplicas& replicas) {
  const Replica* const here = replicas.find(group);
  return leaders.leader_of(group) != raft::kNobody && (here == nullptr || !here->leads());
}

}  // namespace

QuotaManager::QuotaManager(const QuotaPartitions& partitions, Runtime& runtime,
                           const LocalReplicas& replicas, const Leaders& leaders, LocalData& data,
                           MapWaits& map_waits)
    : partitions_(partitions),
      runtime_(runtime),
      replicas_(replicas),
      leaders_(leaders),
      data_(data),
      map_waits_(map_waits),
      waiters_(runtime.waits(), WaitStage::kQuotaRound,
               {65'536, "too many requests wait for quotas"}, AtStall::kWaits, [](const Waiter&) {
                 return Error(Errc::kTimeout,
                              "not all partitions have taken the quota over in time");
               }) {}

void QuotaManager::settle(const std::string& prefix, raft::GroupId group, const Volume& growth,
                          Micros deadline, Callback<QuotaRecords> done) {
  const QuotaAsk ask{QuotaAsk::Kind::kSettle, group, prefix, growth};
  const raft::GroupId home = partitions_.home_of(prefix);
  // Redistribute the quota here, unless another node leads the partition that owns it. Any node can
  // do so correctly, so there is no need to wait for an election.
  if (!is_led_elsewhere(home, leaders_, replicas_))
    return settle_here(ask, deadline, std::move(done));
  partitions_.ask_peer(
      home, ask, deadline, [=, this, done = std::move(done)](Result<QuotaRecords> settled) {
        const Replica* const now_here = replicas_.find(home);
        const bool took_over = !settled && settled.error().code == Errc::kNoLeader &&
                               now_here != nullptr && now_here->serves() &&
                               runtime_.now() < deadline;
        took_over ? settle_here(ask, deadline, done) : done(std::move(settled));
      });
}

void QuotaManager::serve_peer(const QuotaAsk& ask, Micros deadline, Callback<QuotaRecords> done) {
  if (ask.kind == QuotaAsk::Kind::kSettle) return settle_here(ask, deadline, std::move(done));
  if (replicas_.find(ask.group) == nullptr) return done(no_leader());
  partitions_.read_here(ask, deadline, std::move(done));
}

void QuotaManager::settle_here(const QuotaAsk& ask, Micros deadline, Callback<QuotaRecords> done) {
  if (waiters_.add(deadline, {ask.prefix, ask.group, ask.growth, std::move(done)}) == 0) return;
  if (in_round_.insert(ask.prefix).second) run_round(ask.prefix);
}

void QuotaManager::run_round(const std::string& prefix) {
  std::vector<ShareClaim> claims;
  const std::vector<raft::GroupId> groups = partitions_.groups_of(prefix);
  for (auto& [id, waiter] : waiters_) {
    if (waiter.prefix != prefix) continue;
    waiter.is_served = true;
    const auto place =
        static_cast<std::size_t>(std::ranges::find(groups, waiter.group) - groups.begin());
    if (waiter.growth != Volume() && place < groups.size())
      claims.push_back({place, waiter.growth});
  }
  const auto ended = [this, prefix](const Result<QuotaRecords>& total, bool wrote) {
    if (wrote) ++rounds_;
    if (!is_moved(total)) return round_ended(prefix, total);
    map_waits_.wait(
        [this, prefix](bool /*again*/) { round_ended(prefix, Error(Errc::kTxnConflict)); });
  };
  std::make_shared<QuotaRound>(partitions_, runtime_, prefix, std::move(claims), ended)->start();
}

void QuotaManager::round_ended(const std::string& prefix, const Result<QuotaRecords>& total) {
  // If a change of the quota or the partition map aborted the redistribution, its waiters stay.
  const bool overtaken = !total && total.error().code == Errc::kTxnConflict;
  const auto waits = [&prefix](const Waiter& one) { return one.prefix == prefix; };
  if (!overtaken)
    waiters_.answer_each([&](const Waiter& one) { return one.is_served && waits(one); }, total);
  // Leave the retry to the leader of the partition that owns the quota, since two nodes'
  // redistributions could abort each other for ever.
  const bool yields =
      overtaken && is_led_elsewhere(partitions_.home_of(prefix), leaders_, replicas_);
  if (!yields && std::ranges::any_of(waiters_, [&](const auto& one) { return waits(one.second); }))
    return run_round(prefix);
  in_round_.erase(prefix);
  waiters_.take_each(waits, [this](const auto& one) {
    settle(one.prefix, one.group, one.growth, one.deadline, one.done);
  });
}

void QuotaManager::tick() {
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  for (const auto& [group, replica] : replicas_.all())
    if (replica->serves() && engine->maintenance(group).quotas_pending) resume_changes(group);
}

void QuotaManager::resume_changes(raft::GroupId group) {
  const auto resume = [this](const Result<QuotaRecords>& records) {
    if (!records) return;
    for (const auto& [prefix, record] : *records)
      if (record.state != QuotaRecord::State::kSettled && in_round_.insert(prefix).second)
        run_round(prefix);
  };
  partitions_.read_applied(
      {.kind = QuotaAsk::Kind::kList, .group = group, .epoch = partitions_.epoch()}, resume);
}

}  // namespace cairn::kv
