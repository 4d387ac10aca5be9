#include "kv/limits/quota_manager.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>

#include "kv/command/moved.h"
#include "kv/limits/quota_round.h"
#include "kv/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kRoundWaitersMax = 16'384;

bool is_led_elsewhere(raft::GroupId group, const Leaders& leaders, const LocalReplicas& replicas) {
  const Replica* const here = replicas.find(group);
  return leaders.leader_of(group) != raft::kNobody && (here == nullptr || !here->leads());
}

}  // namespace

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
  const auto [queue, idle] = queues_.try_emplace(ask.prefix);
  if (queue->second.next.size() >= kRoundWaitersMax)
    return done(overloaded("too many requests wait for this quota"));
  queue->second.next.push_back({ask.group, ask.growth, deadline, std::move(done)});
  if (idle) run_round(ask.prefix);
}

void QuotaManager::run_round(const std::string& prefix) {
  Queue& queue = queues_.at(prefix);
  queue.served = std::exchange(queue.next, {});
  std::vector<ShareClaim> claims;
  const std::vector<raft::GroupId> groups = partitions_.groups_of(prefix);
  for (const Waiter& waiter : queue.served) {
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
  Queue& queue = queues_.at(prefix);
  // If a change of the quota or the partition map aborted the redistribution, requeue its waiters.
  const bool overtaken = !total && total.error().code == Errc::kTxnConflict;
  if (overtaken)
    queue.next.insert(queue.next.begin(), queue.served.begin(), queue.served.end());
  else
    for (const Waiter& waiter : std::exchange(queue.served, {})) waiter.done(total);
  // Leave the retry to the leader of the partition that owns the quota, since two nodes'
  // redistributions could abort each other for ever.
  const bool yields =
      overtaken && is_led_elsewhere(partitions_.home_of(prefix), leaders_, replicas_);
  if (!yields && !queue.next.empty()) return run_round(prefix);
  const auto left = queues_.extract(prefix);
  for (const Waiter& waiter : left.mapped().next)
    settle(left.key(), waiter.group, waiter.growth, waiter.deadline, waiter.done);
}

void QuotaManager::tick() {
  std::vector<Waiter> overdue;
  for (auto& [prefix, queue] : queues_) {
    for (std::vector<Waiter>* waiters : {&queue.served, &queue.next}) {
      std::erase_if(*waiters, [&](const Waiter& waiter) {
        if (waiter.deadline <= runtime_.now()) overdue.push_back(waiter);
        return waiter.deadline <= runtime_.now();
      });
    }
  }
  for (const Waiter& waiter : overdue)
    waiter.done(Error(Errc::kTimeout, "not all partitions have taken the quota over in time"));

  const std::shared_ptr<Engine> engine = data_.shared_engine();
  for (const auto& [group, replica] : replicas_.all())
    if (replica->serves() && engine->maintenance(group).quotas_pending) resume_changes(group);
}

void QuotaManager::resume_changes(raft::GroupId group) {
  const auto resume = [this](const Result<QuotaRecords>& records) {
    if (!records) return;
    for (const auto& [prefix, record] : *records)
      if (record.state != QuotaRecord::State::kSettled && queues_.try_emplace(prefix).second)
        run_round(prefix);
  };
  partitions_.read_applied(
      {.kind = QuotaAsk::Kind::kList, .group = group, .epoch = partitions_.epoch()}, resume);
}

void QuotaManager::end_all(const Error& error) {
  std::vector<Waiter> all;
  for (auto& [prefix, queue] : queues_)
    for (std::vector<Waiter>* waiters : {&queue.served, &queue.next})
      for (Waiter& waiter : std::exchange(*waiters, {})) all.push_back(std::move(waiter));
  for (const Waiter& waiter : all) waiter.done(error);
}

}  // namespace cairn::kv
