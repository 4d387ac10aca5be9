#include "kv/limits/quota_blocked_writes.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>

namespace cairn::kv {
namespace {

constexpr std::size_t kShortWritesMax = 65'536;
constexpr std::size_t kShortWriteBytesMax = 64u << 20;
constexpr Micros kShareTimeout = std::chrono::seconds{5};

/// Returns the write to its caller, who may take it to any leader again, since it had no effect.
void give_back(BlockedWrite& write) {
  write.done({ProposeResult::Kind::kNotProposed, {}, raft::kNobody, std::move(write.command)});
}

}  // namespace

void QuotaBlockedWrites::hold(BlockedWrite&& write) {
  std::optional<Shortfall> shortfall = shortfall_of(write.answer);
  if (!shortfall || size_ >= kShortWritesMax || bytes_ > kShortWriteBytesMax)
    return write.done({ProposeResult::Kind::kOverloaded, {}, raft::kNobody, {}});
  ++size_;
  bytes_ += write.command.size();
  const LineName name{write.group, std::move(shortfall->prefix)};
  const auto [line, idle] = lines_.try_emplace(name);
  line->second.next.push_back({std::move(write), shortfall->growth});
  if (idle) ask(name);
}

/// Requests quota for the first waiting write only, since there may be no room for all of them.
void QuotaBlockedWrites::ask(const LineName& name) {
  Line& line = lines_.at(name);
  line.asked_for = std::exchange(line.next, {});
  const Volume growth = line.asked_for.front().growth;
  manager_.settle(name.second, name.first, growth, runtime_.now() + kShareTimeout,
                  [this, name](const Result<QuotaRecords>& total) { answered(name, total); });
}

void QuotaBlockedWrites::answered(const LineName& name, const Result<QuotaRecords>& total) {
  Line& line = lines_.at(name);
  std::vector<Waiting> writes = std::exchange(line.asked_for, {});
  released(writes);
  const QuotaRecord* const quota = total && !total->empty() ? &total->begin()->second : nullptr;
  for (auto& [write, growth] : writes) {
    const char* const bound =
        quota != nullptr ? bound_passed(quota->used, growth, quota->limit) : nullptr;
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
  }
  if (line.next.empty())
    lines_.erase(name);
  else
    ask(name);
}

void QuotaBlockedWrites::give_back_upto(Micros deadline) {
  std::vector<Waiting> overdue;
  for (auto& [name, line] : lines_) {
    for (std::vector<Waiting>* writes : {&line.asked_for, &line.next}) {
      const auto late = std::stable_partition(writes->begin(), writes->end(), [&](const auto& one) {
        return one.write.deadline > deadline;
      });
      std::move(late, writes->end(), std::back_inserter(overdue));
      writes->erase(late, writes->end());
    }
  }
  released(overdue);
  for (Waiting& waiting : overdue) give_back(waiting.write);
}

void QuotaBlockedWrites::released(const std::vector<Waiting>& writes) {
  size_ -= writes.size();
  for (const Waiting& waiting : writes) bytes_ -= waiting.write.command.size();
}

}  // namespace cairn::kv
