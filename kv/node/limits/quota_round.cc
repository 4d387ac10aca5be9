#include "kv/node/limits/quota_round.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <utility>

#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr Micros kRoundStepTimeout = std::chrono::seconds{5};

}  // namespace

QuotaRecords total_of(const std::string& prefix, const std::vector<QuotaRecords>& parts) {
  const auto home = parts.front().find(prefix);
  if (home == parts.front().end() || home->second.state == QuotaRecord::State::kRemoving) return {};
  std::vector<Volume> used;
  for (const QuotaRecords& part : parts)
    if (const auto found = part.find(prefix); found != part.end())
      used.push_back(found->second.used);
  QuotaRecord total = home->second;
  total.used = sum_of(used);
  return {{prefix, total}};
}

QuotaRound::QuotaRound(const QuotaPartitions& partitions, const Runtime& runtime,
                       std::string prefix, std::vector<ShareClaim> claims,
                       std::function<void(Result<QuotaRecords>, bool)> done)
    : partitions_(partitions),
      runtime_(runtime),
      prefix_(std::move(prefix)),
      groups_(partitions.groups_of(prefix_)),
      claims_(std::move(claims)),
      done_(std::move(done)) {}

template <class T, class Next>
Callback<T> QuotaRound::then(Next next) {
  return [self = shared_from_this(), next = std::move(next)](const Result<T>& result) {
    if (!result) return self->done_(result.error(), self->wrote_);
    next(*result);
  };
}

Micros QuotaRound::step_deadline() const {
  return runtime_.now() + kRoundStepTimeout;
}

/// Begins by reading all partitions. So a full quota costs no log entries, and no allotment is
/// revoked while some partition cannot be reached.
void QuotaRound::start() {
  using Parts = std::vector<QuotaRecords>;
  partitions_.read_each(groups_, {.prefix = prefix_}, step_deadline(),
                        then<Parts>([this](const Parts& parts) {
                          is_needed(parts) ? begin() : done_(total_of(prefix_, parts), false);
                        }));
}

bool QuotaRound::is_needed(const std::vector<QuotaRecords>& parts) const {
  const auto lacks_it = [](const QuotaRecords& part) { return part.empty(); };
  const QuotaRecords total = total_of(prefix_, parts);
  if (total.empty()) return !std::all_of(parts.begin(), parts.end(), lacks_it);
  const QuotaRecord& quota = total.begin()->second;
  if (quota.state != QuotaRecord::State::kSettled) return true;
  const auto differs = [&](const QuotaRecords& part) {
    return lacks_it(part) || part.begin()->second.uncounted ||
           part.begin()->second.limit != quota.limit;
  };
  if (std::any_of(parts.begin(), parts.end(), differs)) return true;
  return std::any_of(claims_.begin(), claims_.end(), [&](const ShareClaim& claim) {
    const QuotaRecord& there = parts[claim.partition].begin()->second;
    return bound_passed(quota.used, claim.growth, quota.limit) == nullptr &&
           bound_passed(there.used, claim.growth, there.share) != nullptr;
  });
}

void QuotaRound::begin() {
  using Kind = QuotaCommand::Kind;
  wrote_ = true;
  const auto begun = [this](const Answer& answer) {
    ballot_ = answer.revision;
    const std::optional<QuotaRecord> home = decode_quota_record(answer.record);
    if (!home || home->state == QuotaRecord::State::kRemoving)
      return finish([this](raft::GroupId) { return step(Kind::kDrop); }, {});
    limit_ = home->limit;
    // Count a changed quota's usage before revoking allotments, so that writes go on meanwhile.
    count(home->state == QuotaRecord::State::kChanging ? Kind::kCount : Kind::kFreeze);
  };
  partitions_.send(groups_.front(), step(Kind::kBegin), step_deadline(), then<Answer>(begun));
}

void QuotaRound::count(QuotaCommand::Kind kind) {
  const auto counted = [this, kind](const std::vector<Answer>& answers) {
    std::vector<Volume> used;
    for (const Answer& answer : answers) {
      const std::optional<QuotaRecord> record = decode_quota_record(answer.record);
      if (!record) return done_(no_leader("a partition gave an answer of another kind"), wrote_);
      if (record->uncounted) return count(kind);
      used.push_back(record->used);
    }
    kind == QuotaCommand::Kind::kFreeze ? grant(used) : count(QuotaCommand::Kind::kFreeze);
  };
  const auto command_for = [this, kind](raft::GroupId group) {
    return step(kind, limit_, group == groups_.front());
  };
  partitions_.send_each(groups_, command_for, step_deadline(), then<std::vector<Answer>>(counted));
}

void QuotaRound::grant(const std::vector<Volume>& used) {
  // A partition that holds the whole prefix is allotted the whole limit, even while it uses more.
  const std::vector<Volume> shares =
      groups_.size() == 1 ? std::vector{limit_} : divide_quota(limit_, used, claims_);
  std::map<raft::GroupId, Volume> share_of;
  for (std::size_t i = 0; i < groups_.size(); ++i) share_of[groups_[i]] = shares[i];
  const auto command_for = [&](raft::GroupId group) {
    return step(QuotaCommand::Kind::kGrant, share_of.at(group));
  };
  finish(command_for, {{prefix_, {.ballot = ballot_, .limit = limit_, .used = sum_of(used)}}});
}

void QuotaRound::finish(const std::function<QuotaCommand(raft::GroupId)>& command_for,
                        const QuotaRecords& total) {
  const auto tell_home = [this, last = command_for(groups_.front()),
                          total](const std::vector<Answer>&) {
    partitions_.send(groups_.front(), last, step_deadline(),
                     then<Answer>([this, total](const Answer&) { done_(total, wrote_); }));
  };
  partitions_.send_each({groups_.begin() + 1, groups_.end()}, command_for, step_deadline(),
                        then<std::vector<Answer>>(tell_home));
}

}  // namespace cairn::kv
