#include "kv/node/service/leases/keep_alives.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <utility>

#include "kv/command/types/invariant.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kKeepAlivesGatheredMax = 131'072;
/// The pause between two batches grows by this much for each keep-alive in the last batch, because
/// a log entry's overhead equals the cost of a hundred keep-alives. A lone keep-alive is sent at
/// once.
constexpr Micros kPausePerKeepAlive{500};
constexpr Micros kKeepAlivePauseMax = std::chrono::milliseconds{100};

}  // namespace

void KeepAlives::renew(raft::GroupId group, const Renewal& renewal, Micros deadline,
                       Callback<Renewed> done) {
  Queue& queue = queues_[group];
  if (queue.gathered.size() >= kKeepAlivesGatheredMax) {
    ++counters_.refused;
    return done(overloaded("too many keep-alives wait for this partition"));
  }
  queue.gathered.push_back({renewal, deadline, std::move(done)});
  if (pause_ends_ && deadline < *pause_ends_ + kKeepAlivePauseMax) queue.hurried = true;
  if (!queue.busy) go_on(group);
}

void KeepAlives::begin_round() {
  std::size_t calls = 0;
  for (const auto& [group, queue] : queues_)
    if (!queue.busy) calls += queue.gathered.size();
  if (calls > 1) {
    const Micros pause =
        std::min(kPausePerKeepAlive * static_cast<std::int64_t>(calls), kKeepAlivePauseMax);
    pause_ends_ = runtime_.now() + pause;
    if (const auto& hold = runtime_.seams().hold_keep_alives) hold(pause);
    runtime_.after(pause, [this] {
      pause_ends_.reset();
      begin_round();
    });
  }
  for (const auto& [group, queue] : queues_)
    if (!queue.busy && !queue.gathered.empty()) send(group);
}

void KeepAlives::send(raft::GroupId group) {
  Queue& queue = queues_[group];
  CAIRN_INVARIANT(queue.sent.empty(), "a partition has one entry of keep-alives in flight");
  LeaseCommand command{.kind = LeaseCommand::Kind::kKeepAlive};
  queue.sent_deadline = Micros{0};
  queue.hurried = false;
  for (; !queue.gathered.empty() && queue.sent.size() < kRenewalsMax; queue.gathered.pop_front()) {
    Call& call = queue.gathered.front();
    if (!call.done) continue;
    command.renewals.push_back(call.renewal);
    queue.sent_deadline = std::max(queue.sent_deadline, call.deadline);
    queue.sent.push_back(std::move(call));
  }
  queue.busy = !queue.sent.empty();
  if (!queue.busy) return;
  calls_.send(group, command, queue.sent_deadline,
              [this, group](const Result<LeaseReport>& report) { answered(group, report); });
}

void KeepAlives::answered(raft::GroupId group, const Result<LeaseReport>& report) {
  Queue& queue = queues_[group];
  std::vector<Call> calls = std::exchange(queue.sent, {});
  if (!report && report.error().code == Errc::kOverloaded &&
      runtime_.now() + kKeepAlivePauseMax < queue.sent_deadline) {
    // Retry after an overload: other traffic must not make leases expire (hazard O7).
    queue.gathered.insert(queue.gathered.begin(), std::make_move_iterator(calls.begin()),
                          std::make_move_iterator(calls.end()));
    queue.hurried = true;
    return go_on_after(kPausePerKeepAlive * 10, group);
  }
  if (report) {
    ++counters_.entries;
    counters_.renewals += calls.size();
  }
  for (std::size_t i = 0; i < calls.size(); ++i) {
    if (!calls[i].done) continue;
    if (!report)
      calls[i].done(report.error());
    else if (report->leases[i].ended())
      calls[i].done(lease_not_found());
    else
      calls[i].done(Renewed{report->leases[i], report->revision});
  }
  report ? go_on(group) : go_on_after(kPausePerKeepAlive, group);
}

void KeepAlives::go_on(raft::GroupId group) {
  Queue& queue = queues_[group];
  queue.busy = false;
  if (queue.gathered.empty()) return;
  if (!pause_ends_) return begin_round();
  if (queue.hurried || queue.gathered.size() >= kRenewalsMax) send(group);
}

void KeepAlives::go_on_after(Micros time, raft::GroupId group) {
  runtime_.after(time, [this, group] { go_on(group); });
}

void KeepAlives::tick() {
  const Micros now = runtime_.now();
  std::vector<Callback<Renewed>> unsent, unanswered;
  for (auto& [group, queue] : queues_) {
    for (Call& call : queue.gathered)
      if (call.done && call.deadline <= now) unsent.push_back(std::exchange(call.done, {}));
    // Time out only the calls whose deadline is before the log entry's. The others wait for the
    // entry's result, which says whether it was proposed.
    for (Call& call : queue.sent)
      if (call.done && call.deadline <= now && call.deadline < queue.sent_deadline)
        unanswered.push_back(std::exchange(call.done, {}));
  }
  const auto fail = [this](const Callback<Renewed>& done, Error error) {
    leaders_.name_local_cause(error);
    done(std::move(error));
  };
  for (const auto& done : unsent) fail(done, no_leader());
  for (const auto& done : unanswered)
    fail(done, Error(Errc::kOutcomeUnknown, "no quorum answered in time", Committed::kUnknown));
}

void KeepAlives::end_all(const Error& error) {
  for (auto& [group, queue] : queues_)
    for (const Call& call : std::exchange(queue.gathered, {}))
      if (call.done) call.done(error);
}

}  // namespace cairn::kv
