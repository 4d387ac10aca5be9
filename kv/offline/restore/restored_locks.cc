#include "kv/offline/restore/restored_locks.h"

#include <algorithm>
#include <cstddef>

#include "kv/command/util/count_text.h"
#include "kv/engine/core/holding_records.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/snapshot/snapshot_chunk.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kLockNamesTold = 3;

bool lies_in(Space space, std::string_view key) {
  return key.starts_with(static_cast<char>(space));
}

bool is_waiter_timer(std::string_view key) {
  const auto timer = lies_in(Space::kTimer, key) ? parse_timer_key(key.substr(1)) : std::nullopt;
  return timer && timer->space == Space::kLockWaiter;
}

}  // namespace

bool LockCensus::partition_begin(std::uint32_t partition, const StreamHead& head) {
  const std::optional<GroupRecord> record = decode_replicated(head.replicated);
  if (!record) return true;
  last_changes_[partition] = record->last_change;
  voters_max_ = std::max(voters_max_, record->config.voters.size());
  for (const raft::NodeId voter : record->config.voters) voting_nodes_.insert(node_of(voter));
  return true;
}

bool LockCensus::entry(std::uint32_t partition, std::string_view key, std::string_view value) {
  transactions_.note(partition, key, value);
  if (lies_in(Space::kPolicy, key)) note_policy_record(partition, key.substr(1), value);
  if (is_waiter_timer(key)) ++waiter_timers_[partition];
  if (!lies_in(Space::kLock, key)) return true;
  if (LockRecord lock; decode_record(value, lock) && lock.holder) {
    ++held_;
    if (names_.size() < kLockNamesTold) names_.emplace_back(key.substr(1));
  }
  return true;
}

/// The head record is the first of a partition's copy. The storage engine refuses malformed ones.
void LockCensus::note_policy_record(std::uint32_t partition, std::string_view key,
                                    std::string_view value) {
  if (key != kPolicyHeadKey) {
    if (partition == policy_partition_) (void)add_policy_record(key, value, policy_);
  } else if (Policy head; add_policy_record(key, value, head) && head.revision > policy_.revision) {
    policy_ = head;
    policy_partition_ = partition;
  }
}

Result<void> LockCensus::refuse_live_tokens(std::uint64_t date_ms,
                                            std::string_view further_choice) const {
  const auto tokens = static_cast<std::size_t>(std::ranges::count_if(
      policy_.tokens, [date_ms](const auto& token) { return token.second.is_live(date_ms); }));
  if (tokens == 0) return {};
  return Error(Errc::kConfiguration,
               "the backup has " + count_text(tokens, "live access token") +
                   ", and any that you have revoked since would work again: add --keep-tokens and "
                   "revoke those again, or keep only users and roles with --without-tokens" +
                   std::string(further_choice));
}

void LockCensus::uncount_waiters(std::uint32_t partition, TableCounts& counts) const {
  if (const auto found = waiter_timers_.find(partition); found != waiter_timers_.end())
    counts.set(Space::kTimer, counts.of(Space::kTimer) - found->second);
}

std::optional<std::string_view> with_holdings_uncounted(std::string_view key,
                                                        std::string_view value,
                                                        std::string& scratch) {
  if (key.substr(1) != kHoldingsHeadKey) return std::nullopt;
  std::optional<HoldingsHead> head = decode_holdings_head(value);
  if (!head) return value;
  head->count_from_the_start();
  scratch = encode_holdings_head(*head);
  return scratch;
}

std::optional<std::string_view> with_tokens_stale(std::string_view key, std::string_view value,
                                                  const LockReset& reset, std::string& scratch) {
  if (lies_in(Space::kLockWaiter, key) || is_waiter_timer(key)) return std::nullopt;
  if (lies_in(kHoldingsSpace, key)) return with_holdings_uncounted(key, value, scratch);
  if (!lies_in(Space::kLock, key)) return value;
  LockRecord lock;
  // Pass a record that cannot be decoded on unchanged. The storage engine will refuse it.
  if (!decode_record(value, lock)) return value;
  if (lock.holder && reset.taken_from_ms) {
    // With another ticket, not even a retry of the holder's request is granted the lock.
    lock.holder->ticket = reset.token;
    // The deadline must not fall below the time of the record's timer.
    lock.deadline_ms =
        std::max(lock.deadline_ms, *reset.taken_from_ms + lock.holder->ttl_ms + kLifeGraceMs);
  } else {
    lock.holder.reset();
  }
  lock.queue.clear();
  lock.token = reset.token;
  scratch = encode_record(lock);
  return scratch;
}

}  // namespace cairn::kv
