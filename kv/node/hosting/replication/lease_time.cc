#include "kv/node/hosting/replication/lease_time.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <string>

#include "kv/cluster/identity/markers.h"
#include "kv/command/codec/feature_level.h"
#include "kv/node/replica/time/revision_clock.h"

namespace cairn::kv {
namespace {

/// 2026-01-01 UTC. An earlier date comes from a clock that was never set.
constexpr std::uint64_t kFirstTrueDateMs = 1'767'225'600'000;
/// An entry whose date is further behind the highest one was made under a wrong clock.
constexpr std::uint64_t kDateBehindMsMax = 60'000;

std::uint64_t date_ms_of(Revision revision) {
  return kRevisionEpochMs + (revision >> kRevisionCounterBits);
}

}  // namespace

/// A restore and a recovery give the cluster a new id, and older releases write no marker. So the
/// first start after any of them counts only from its own date.
void LeaseTime::recall(std::uint64_t cluster_id) {
  if (!counts_closed_time(runtime_.options())) return;
  wal::FileSystem& files = *runtime_.seams().files;
  const std::string& dir = runtime_.options().data_dir;
  std::uint64_t since_ms = runtime_.date_ms();
  // Entries under a reset clock may bear no date, so the next start would count their time again.
  if (since_ms < kFirstTrueDateMs) return (void)remove_marker(files, dir, Marker::kCountedSince);
  const std::string own = std::to_string(cluster_id) + " ";
  const auto stored = read_marker(files, dir, Marker::kCountedSince);
  if (const std::string text = stored ? stored->value_or("") : ""; text.starts_with(own))
    std::from_chars(text.data() + own.size(), text.data() + text.size(), since_ms);
  else if (!write_marker(files, dir, Marker::kCountedSince, own + std::to_string(since_ms)))
    return;  // Expiry pauses once more, and the next start tries again.
  counted_since_ms_ = since_ms;
}

std::uint64_t LeaseTime::now_ms(const Replica& leader, const Engine& engine) {
  const raft::GroupId group = leader.group();
  const Micros now = runtime_.now();
  Start& start = starts_[group];
  if (start.term != leader.core().term()) {
    if (engine.level(group) < kCoordinationLevel) return 0;
    start = {leader.core().term(), after_restart_ms(group, engine), now};
  }
  return start.lease_ms + lease_ms_in(now - start.at);
}

std::uint64_t LeaseTime::after_restart_ms(raft::GroupId group, const Engine& engine) const {
  const std::uint64_t applied_ms = engine.leases().timers(group).now_ms;
  if (!counted_since_ms_) return applied_ms;
  const std::uint64_t highest_ms = date_ms_of(engine.revision(group));
  const std::uint64_t last_ms = date_ms_of(engine.maintenance(group).time.date);
  const std::uint64_t from_ms = std::max(highest_ms, *counted_since_ms_);
  const std::uint64_t date_ms = runtime_.date_ms();
  if (last_ms < kFirstTrueDateMs || last_ms + kDateBehindMsMax < highest_ms || date_ms <= from_ms)
    return applied_ms;
  return applied_ms + lease_ms_in(std::chrono::milliseconds(date_ms - from_ms));
}

std::optional<std::string> LeaseTime::date_warning(Revision highest) const {
  const std::uint64_t from_ms = std::max(date_ms_of(highest), counted_since_ms_.value_or(0));
  const std::uint64_t date_ms = runtime_.date_ms();
  if (!counts_closed_time(runtime_.options()) || highest == 0 ||
      from_ms <= date_ms + kDateBehindMsMax)
    return std::nullopt;
  return "this store was once used under a date that is " +
         std::to_string((from_ms - date_ms) / 60'000) +
         " minutes ahead of the clock. Until the clock reaches that date, keys, leases and locks "
         "expire only while the store is open. If the clock is right, copy the keys to a new store";
}

}  // namespace cairn::kv
