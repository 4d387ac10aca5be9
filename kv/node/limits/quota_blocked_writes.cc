#include "kv/node/limits/quota_blocked_writes.h"

#include <chrono>
#include <optional>

namespace cairn::kv {
namespace {

constexpr std::size_t kShortWriteBytesMax = 64u << 20;
constexpr Micros kShareTimeout = std::chrono::seconds{5};

/// Returns the write to its caller, who may take it to any leader again, since it had no effect.
void give_back(BlockedWrite& write) {
  write.done({ProposeResult::Kind::kNotProposed, {}, raft::kNobody, std::move(write.command)});
}

}  // namespace

void QuotaBlockedWrites::Waiting::done(const Error& error) {
  owner.bytes_ -= write.command.size();
  if (error != Errc::kOverloaded) return give_back(write);
  write.done({ProposeResult::Kind::kOverloaded, {}, raft::kNobody, {}});
}

void QuotaBlockedWrites::hold(BlockedWrite&& write) {
  std::optional<Shortfall> shortfall = shortfall_of(write.answer);
  if (!shortfall || bytes_ > kShortWriteBytesMax)
    return write.done({ProposeResult::Kind::kOverloaded, {}, raft::kNobody, {}});
  bytes_ += write.command.size();
  const LineName name{write.group, std::move(shortfall->prefix)};
  const Micros deadline = write.deadline;
  writes_.add(deadline, {*this, name, std::move(write), shortfall->growth});
  if (!asking_.contains(name)) ask(name);
}

/// Requests quota for the first waiting write only, since there may be no room for all of them.
void QuotaBlockedWrites::ask(const LineName& name) {
  std::optional<Volume> growth;
  for (auto& [id, one] : writes_) {
    if (one.line != name) continue;
    one.is_asked_for = true;
    if (!growth) growth = one.growth;
  }
  if (!growth) return;
  asking_.insert(name);
  manager_.settle(name.second, name.first, *growth, runtime_.now() + kShareTimeout,
                  [this, name](const Result<QuotaRecords>& total) { answered(name, total); });
}

void QuotaBlockedWrites::answered(const LineName& name, const Result<QuotaRecords>& total) {
  const QuotaRecord* const quota = total && !total->empty() ? &total->begin()->second : nullptr;
  const auto is_answered = [&](const Waiting& one) { return one.is_asked_for && one.line == name; };
  writes_.take_each(is_answered, [&](Waiting& one) {
    BlockedWrite& write = one.write;
    bytes_ -= write.command.size();
    const char* const bound =
        quota != nullptr ? bound_passed(quota->used, one.growth, quota->limit) : nullptr;
    Replica* const leader = replicas_.find(write.group);
    if (bound != nullptr) {
      Answer refusal = quota_exceeded_answer(bound, name.second, quota->limit);
      refusal.set_applied(write.answer.applied());
      write.done({ProposeResult::Kind::kAnswer, std::move(refusal), raft::kNobody, {}});
    } else if (total && leader != nullptr) {
      leader->propose(write.command, write.deadline, std::move(write.done));
    } else {
      give_back(write);
    }
  });
  asking_.erase(name);
  ask(name);
}

}  // namespace cairn::kv
