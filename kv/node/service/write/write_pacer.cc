#include "kv/node/service/write/write_pacer.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "kv/command/codec/commit_command.h"
#include "kv/command/requests/range_rules.h"
#include "kv/command/types/invariant.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kPacedWritesMax = 65'536;
/// The writes that wait may take a quarter of the memory, within these bounds.
constexpr std::uint64_t kPacedBytesMin = 16u << 20, kPacedBytesMax = 64u << 20;
/// Extra queue space for bursts, unless compactions lag. It equals a replica's proposal buffer.
constexpr std::uint64_t kPacedBurstBytes = 32u << 20;
/// The longest Wait::kBrief. A node or a client resends a write after a second without an answer.
constexpr Micros kBriefWaitMax = std::chrono::milliseconds{500};
/// A write stops waiting this long before its deadline. If it entered the log later, it might end
/// with an unknown outcome.
constexpr Micros kLeftForCommit = std::chrono::milliseconds{500};
/// With a slow log, the margin before the deadline is three commit latencies, up to this bound.
constexpr Micros kLeftForSlowCommitMax = std::chrono::seconds{3};
/// Waits shorter than this cause no warning, because every burst waits a little for the log.
constexpr Micros kNoticeableWait = std::chrono::milliseconds{250};
constexpr const char* kLogIsSlow = "the disks or links of the log cannot take writes any faster";
constexpr const char* kApplyIsSlow = "the leader cannot apply writes any faster";
/// Only writes of this size wait for the apply, because the check visits every proposal.
constexpr std::uint64_t kLargeWriteBytes = 64u << 10;
/// A step of a prefix delete counts as this many records.
constexpr std::uint64_t kRecordsOfPrefixDelete = 1000;
/// The burst that the rate limit allows, in seconds of writing. It must be longer than a tick.
constexpr double kBurstSeconds = 0.04;
/// An item takes about this much of the write buffer besides its key and its value.
constexpr std::uint64_t kRecordOverheadBytes = 128;
/// A larger command is never treated as acquiring or releasing a lock.
constexpr std::uint64_t kLockStepBytesMax = 2048;
/// Limits the rate of lock writes that skip the queue to one write buffer in this time.
constexpr Micros kLockStepsFillBufferIn = std::chrono::seconds{100};
constexpr Micros kLockStepsBurst = std::chrono::seconds{1};

bool changes_items(const Command& command) {
  if (command.kind == CommandKind::kTable)
    return is_range_txn(command) || (is_commit_command(command) && !ends_transactions(command));
  return command.kind == CommandKind::kWrite || command.kind == CommandKind::kTxn ||
         command.kind == CommandKind::kRemovePrefix;
}

/// Estimates the command's bytes in the write buffer. An estimate is enough, since the limit
/// follows what the buffer really takes.
WriteCost cost_of(const Command& command) {
  std::uint64_t bytes = command.record.size() + command.txn.bytes();
  for (const Operation& op : command.operations) bytes += op.key.size() + op.value.size();
  const std::size_t records =
      std::max<std::size_t>(command.operations.size() + command.txn.members(), 1) +
      (command.idempotency_key.empty() ? 0 : 2);
  // The keys in `command.record` are still encoded, so estimate their number from its size.
  const std::uint64_t unseen =
      command.kind == CommandKind::kRemovePrefix
          ? kRecordsOfPrefixDelete
          : std::min<std::uint64_t>(command.record.size() / kRecordOverheadBytes,
                                    kRecordsOfPrefixDelete);
  return {bytes + records * kRecordOverheadBytes, records + unseen};
}

struct LockSteps {
  int steps = 0, other_writes = 0;

  void add(bool is_step, bool writes) {
    if (is_step)
      ++steps;
    else if (writes)
      ++other_writes;
  }
  void add(const Operation& op) { add(op.kind == Operation::Kind::kRemove || op.lease != 0, true); }
  void add(const TxnOp& op) {
    using enum TxnOp::Kind;
    add(op.kind == kRemove || (op.kind == kPut && op.lease != 0),
        op.kind != kGet && op.kind != kList);
  }
  void add(const RangeOp& op) {
    using enum RangeOp::Kind;
    add((op.kind == kRemove && op.keys.end.empty()) || (op.kind == kPut && op.lease != 0),
        op.kind != kRead);
  }
  template <class Op>
  void add(const std::vector<Op>& operations) {
    for (const Op& op : operations) add(op);
  }
};

/// Says whether the command only puts one key with a lease, or deletes one key. That is how etcd's
/// clients take and give up a lock or a leadership, and nothing else marks those writes. The
/// embedding program's calls never count, so that none overtakes an earlier call for the same key.
bool looks_like_lock_step(const Command& command) {
  if (command.auth_revision == 0 && command.session.client == 0) return false;
  LockSteps found;
  found.add(command.operations);
  found.add(command.txn.then);
  found.add(command.txn.otherwise);
  if (const auto txn = is_range_txn(command) ? range_txn_of(command) : std::nullopt) {
    found.add(txn->then);
    found.add(txn->otherwise);
  }
  return found.steps == 1 && found.other_writes == 0;
}

bool has_credit(double debt, double bytes_per_second) {
  return debt < bytes_per_second * kBurstSeconds;
}

Micros left_for_commit(const LogWindow& log) {
  return std::min(3 * log.latency(), kLeftForSlowCommitMax);
}

std::string merges_are_behind(NodeNumber node) {
  return (node != 0 ? "node " + std::to_string(node) : "a node") +
         " cannot compact its tables as fast as they are written";
}

Error write_more_slowly(const std::string& why) {
  return overloaded(why + ": write more slowly").because(ErrorReason::kMergeBacklog);
}

/// With little memory, this bounds both the uncommitted writes and a burst that waits behind them.
std::uint64_t memory_for_writes(const Options& options) {
  return std::max<std::uint64_t>(options.memory_bytes / 8, 4u << 20);
}

}  // namespace

double WritePacer::share_of(const WriteLimit& limit) const {
  return static_cast<double>(limit.bytes_per_second) / static_cast<double>(queues_.size());
}

bool WritePacer::passes_as_lock(const Command& command, std::uint64_t cost) {
  const Micros now = runtime_.now();
  if (cost > kLockStepBytesMax || locks_paid_at_ > now + kLockStepsBurst ||
      !looks_like_lock_step(command))
    return false;
  const auto buffer = static_cast<std::int64_t>(write_buffer_bytes(runtime_.options()));
  locks_paid_at_ = std::max(locks_paid_at_, now) +
                   kLockStepsFillBufferIn * static_cast<std::int64_t>(cost) / buffer;
  return true;
}

std::shared_ptr<WriteAllowance> WritePacer::make_allowance(raft::GroupId group, const char* why) {
  auto allowance = std::make_shared<WriteAllowance>(why);
  allowances_.emplace(group, allowance);
  return allowance;
}

void WritePacer::grant(WriteAllowance& allowance, WriteCost amount) {
  if (size_ != 0 && allowance.is_used_up()) tick_soon();
  allowance.grant(amount, runtime_.now());
}

void WritePacer::tick_soon() {
  if (std::exchange(ticks_soon_, true)) return;
  runtime_.after(Micros{0}, [this] {
    ticks_soon_ = false;
    tick();
  });
}

const char* WritePacer::obstacle_to(const Replica& leader, WriteCost cost, raft::Index index) {
  for (auto [at, end] = allowances_.equal_range(leader.group()); at != end; ++at) {
    const std::shared_ptr<WriteAllowance> allowance = at->second.lock();
    if (!allowance) continue;
    // Expire the write budget only if all entries are applied: its job's next step may be one.
    if (leader.applied() == leader.commit()) allowance->lift_if_stale(runtime_.now());
    if (allowance->is_used_up()) return allowance->why();
  }
  // A proposal stays in memory until it is applied, and the log can be faster than that.
  if (cost.bytes >= kLargeWriteBytes &&
      leader.committed_proposal_bytes() > 2 * memory_for_writes(runtime_.options()))
    return kApplyIsSlow;
  if (LogWindow::is_negligible(cost.bytes, index - leader.commit())) return nullptr;
  const Micros now = runtime_.now();
  log_.committed(leader.group(), leader.commit(), now);
  if (log_.has_room(leader.group(), now, memory_for_writes(runtime_.options()))) return nullptr;
  return kLogIsSlow;
}

void WritePacer::admit(const Replica& leader, WriteCost cost, raft::Index index) {
  for (auto [at, end] = allowances_.equal_range(leader.group()); at != end; ++at)
    if (const std::shared_ptr<WriteAllowance> allowance = at->second.lock()) allowance->spend(cost);
  if (LogWindow::is_negligible(cost.bytes, index - leader.commit())) return;
  if (log_.empty()) ticker_.wake_after(1);
  log_.proposed(leader.group(), index, cost.bytes, runtime_.now());
}

void WritePacer::follow_log() {
  log_.set_round_trip(round_trips_.to_quorum());
  for (const raft::GroupId group : log_.groups()) {
    const Replica* const leader = replicas_.find(group);
    const bool leads = leader != nullptr && leader->leads();
    if (leads) log_.committed(group, leader->commit(), runtime_.now());
    // Forget the writes that cannot commit here: an admitted write may never have reached the log.
    if (!leads || leader->commit() == leader->last_proposed()) log_.forget(group);
  }
}

std::optional<WriteCost> WritePacer::must_wait(const Replica& leader, const Command& command) {
  if (!changes_items(command)) return std::nullopt;
  const WriteCost cost = cost_of(command);
  merges_.count(cost.bytes);
  const std::optional<WriteLimit> limit = merges_.limit_of(leader);
  const raft::Index index = leader.last_proposed() + 1;
  const char* const obstacle = obstacle_to(leader, cost, index);
  if (limit || obstacle != nullptr || queues_.contains(leader.group())) {
    if (queues_.empty()) ticked_at_ = runtime_.now();
    ticker_.wake_after(1);
    Queue& queue = queues_[leader.group()];
    if (queue.empty()) queue.obstacle = obstacle;
    const bool is_held = obstacle != nullptr || !queue.empty() ||
                         (limit && !has_credit(queue.debt, share_of(*limit)));
    if (is_held && !passes_as_lock(command, cost.bytes)) return cost;
    queue.debt += static_cast<double>(cost.bytes);
  }
  admit(leader, cost, index);
  return std::nullopt;
}

void WritePacer::hold(raft::GroupId group, WriteCost cost, Wait wait, Micros deadline,
                      Resume resume) {
  const Micros now = runtime_.now();
  Queue& queue = queues_[group];
  const bool for_rate = queue.obstacle == nullptr;
  const std::uint64_t memory = runtime_.options().memory_bytes;
  const std::uint64_t bytes_max =
      std::clamp(memory / 4, kPacedBytesMin, kPacedBytesMax) +
      (for_rate ? 0 : std::min(memory_for_writes(runtime_.options()), kPacedBurstBytes));
  if (wait != Wait::kEvenIfFull && (size_ >= kPacedWritesMax || bytes_ >= bytes_max)) {
    ++refused_;
    refused_at_ = now;
    last_obstacle_ = queue.obstacle;
    return resume(
        write_more_slowly(for_rate ? "too many writes wait for compactions" : queue.obstacle));
  }
  Micros until = deadline - std::min(kLeftForCommit, (deadline - now) / 2);
  if (wait == Wait::kBrief) until = std::min(until, now + kBriefWaitMax);
  // Check again at once: the writes that fill the window may have committed since the last tick.
  if (queue.empty() && queue.obstacle == kLogIsSlow) tick_soon();
  queue.held[wait == Wait::kBrief ? 1 : 0].push_back(
      {cost, now, until, deadline, std::move(resume)});
  ++size_;
  ++(for_rate ? delayed_ : paced_);
  bytes_ += cost.bytes;
}

void WritePacer::release(raft::GroupId group, Queue& queue, double seconds,
                         std::vector<Held>& released) {
  const Replica* const leader = replicas_.find(group);
  const bool leads = leader != nullptr && leader->leads();
  const auto limit = leads ? merges_.limit_of(*leader) : std::nullopt;
  const double rate = limit ? share_of(*limit) : 0;
  queue.debt = limit ? std::max(queue.debt - rate * seconds, 0.0) : 0;
  if (limit && !has_credit(queue.debt, rate)) queue.obstacle = nullptr;
  if (!queue.empty()) last_obstacle_ = queue.obstacle;
  if (limit && !queue.empty() && queue.obstacle == nullptr) {
    last_limit_ = *limit;
    waited_at_ = runtime_.now();
  }
  raft::Index index = leads ? leader->last_proposed() + 1 : 0;
  for (; !queue.empty() && (!limit || has_credit(queue.debt, rate)); ++queue.served) {
    std::deque<Held>& next = queue.held[queue.served % queue.held.size()];
    if (next.empty()) continue;
    Held& write = next.front();
    if (leads && queue.obstacle != nullptr)
      write.until = std::min(write.until, write.deadline - left_for_commit(log_));
    if (leads && write.until > ticked_at_) {
      if (const char* const obstacle = obstacle_to(*leader, write.cost, index)) {
        queue.obstacle = obstacle;
        if (ticked_at_ - write.since > kNoticeableWait) waited_at_ = ticked_at_;
        return;
      }
      if (limit) queue.debt += static_cast<double>(write.cost.bytes);
      admit(*leader, write.cost, index++);
      served_last_ = group;
    }
    released.push_back(std::move(write));
    next.pop_front();
  }
}

/// Releases or times out the queued writes. Their callbacks run last, as they may submit writes.
void WritePacer::tick() {
  CAIRN_INVARIANT(!queues_.empty() || (size_ == 0 && bytes_ == 0),
                  "only writes that wait count against the bounds of the pacer");
  const Micros now = runtime_.now();
  const double seconds =
      std::chrono::duration<double>(now - std::exchange(ticked_at_, now)).count();
  const auto is_late = [now](const Held& write) { return write.until <= now; };
  std::vector<Held> ended;
  follow_log();
  std::erase_if(allowances_, [](const auto& one) { return one.second.expired(); });
  auto next = queues_.upper_bound(served_last_);
  for (std::size_t left = queues_.size(); left > 0; --left, ++next) {
    if (next == queues_.end()) next = queues_.begin();
    auto& [group, queue] = *next;
    release(group, queue, seconds, ended);
    for (std::deque<Held>& held : queue.held) {
      for (Held& write : held)
        if (is_late(write))
          ended.push_back({.cost = write.cost,
                           .until = write.until,
                           .deadline = write.deadline,
                           .resume = std::move(write.resume)});
      std::erase_if(held, is_late);
    }
  }
  std::erase_if(queues_,
                [](const auto& one) { return one.second.empty() && one.second.debt == 0; });
  size_ -= ended.size();
  for (const Held& write : ended) {
    bytes_ -= write.cost.bytes;
    if (!is_late(write)) continue;
    ++refused_;
    refused_at_ = now;
  }
  log_changes(now);
  for (const Held& write : ended) {
    if (!is_late(write)) {
      write.resume(std::nullopt);
      continue;
    }
    Error refusal = write_more_slowly(why_slowed());
    // Clear the reason near the deadline, since it makes the forwarding node retry. With a slow
    // log, even the next refusal could come after the deadline and leave the outcome unknown.
    if (last_obstacle_ == kLogIsSlow &&
        write.deadline - now < left_for_commit(log_) + kBriefWaitMax)
      refusal.reason = ErrorReason::kNone;
    write.resume(std::move(refusal));
  }
}

void WritePacer::end_all(const Error& error) {
  size_ = bytes_ = 0;
  log_ = {};
  for (const auto& [group, queue] : std::exchange(queues_, {}))
    for (const std::deque<Held>& held : queue.held)
      for (const Held& write : held) write.resume(error);
}

bool WritePacer::is_recent(const std::optional<Micros>& time) const {
  return time && runtime_.now() - *time < std::chrono::seconds{2};
}

std::string WritePacer::why_slowed() const {
  return last_obstacle_ != nullptr ? last_obstacle_ : merges_are_behind(last_limit_.node);
}

void WritePacer::log_changes(Micros now) {
  if (!slowed_.look(is_recent(waited_at_), now)) return;
  if (slowed_.value())
    runtime_.write({LogLine::Level::kWarning, "writes are slowed down, because " + why_slowed(),
                    "writes_slowed"});
  else
    runtime_.write({LogLine::Level::kInfo, "writes are no longer slowed down", "writes_resumed"});
}

void WritePacer::add_warnings(std::vector<NodeWarning>& warnings) const {
  constexpr const char* kAdvice = ": write less, or give that node a faster disk or more memory";
  const auto backlog = [this] {
    return " (the compaction backlog here is " + std::to_string(merges_.backlog_bytes() >> 20) +
           " MiB)";
  };
  const bool refuses = is_recent(refused_at_);
  const bool slows = refuses || (slowed_.value() && is_recent(waited_at_));
  if (slows && last_obstacle_ != nullptr)
    warnings.push_back({std::string("writes are slowed down") +
                            (refuses ? " and some are refused" : "") + ", because " +
                            last_obstacle_,
                        refuses});
  else if (slows)
    warnings.push_back({"writes are slowed down to " +
                            std::to_string(last_limit_.bytes_per_second >> 10) + " KiB/s" +
                            (refuses ? " and some are refused" : "") + ", because " +
                            merges_are_behind(last_limit_.node) + backlog() + kAdvice,
                        refuses});
  else if (merges_.is_outrun() && merges_.backlog_bytes() != 0)
    warnings.push_back({merges_are_behind(runtime_.self()) + backlog() + kAdvice});
}

void WritePacer::add_metrics(Samples& out) const {
  out.gauge("cairn_merge_writes_waiting", "throttled writes that wait here",
            static_cast<double>(size_));
  out.counter("cairn_merge_writes_delayed_total", "writes that had to wait for compactions",
              delayed_);
  out.counter("cairn_paced_writes_total",
              "writes that had to wait for the log, for expiry or for a handover", paced_);
}

}  // namespace cairn::kv
