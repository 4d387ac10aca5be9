#include "kv/node/service/write/log_window.h"

#include <algorithm>

namespace cairn::kv {

/// Returns the target commit latency. It rises if even small commits are slow, because a narrow
/// window would then only cost throughput.
LogWindow::Time LogWindow::target() const {
  return std::clamp(2 * unloaded_latency_, kTarget, 3 * kTarget) + round_trip_;
}

/// Returns the uncommitted bytes ahead of a new write of `group`. Skips other groups that much
/// later writes have overtaken: they wait for their own followers, not for the shared disk.
std::uint64_t LogWindow::bytes_ahead_of(raft::GroupId group) const {
  std::uint64_t bytes = 0;
  for (const auto& [id, one] : groups_)
    if (id == group || one.writes.front().at + kTarget / 2 > newest_committed_) bytes += one.bytes;
  return bytes;
}

bool LogWindow::has_room(raft::GroupId group, Time now, std::uint64_t bytes_max) const {
  const auto own = groups_.find(group);
  // Admit an idle group's write now and then, to probe whether it commits faster than the others.
  if (own == groups_.end() && now - last_proposed_at_ >= kTarget / 2) return true;
  const bool is_overdue = own != groups_.end() && now - own->second.writes.front().at > target();
  return bytes_ahead_of(group) < (is_overdue ? kBytesMin : std::min(window_, bytes_max));
}

void LogWindow::proposed(raft::GroupId group, raft::Index index, std::uint64_t bytes, Time now) {
  const std::uint64_t ahead = bytes_ahead_of(group);
  Uncommitted& own = groups_[group];
  own.writes.push_back({index, bytes, ahead + bytes, now});
  own.bytes += bytes;
  last_proposed_at_ = now;
}

/// Resizes the window by the measured latency. A commit within the target gives only a lower bound
/// on the log's speed, so it never shrinks the window.
void LogWindow::committed(raft::GroupId group, raft::Index index, Time now) {
  const auto own = groups_.find(group);
  if (own == groups_.end() || own->second.writes.front().index > index) return;
  auto& [writes, bytes] = own->second;
  Write last;
  for (; !writes.empty() && writes.front().index <= index; writes.pop_front()) {
    last = writes.front();
    bytes -= last.bytes;
  }
  if (writes.empty()) groups_.erase(own);
  const Time took = std::max(now - last.at, Time{1});
  if (took < unloaded_latency_ || (took > target() && last.queued_bytes <= 2 * kBytesMin))
    unloaded_latency_ = took;
  const std::uint64_t fitting = last.queued_bytes * static_cast<std::uint64_t>(target().count()) /
                                static_cast<std::uint64_t>(took.count());
  window_ =
      std::clamp(took > target() ? fitting : std::max(fitting, window_), kBytesMin, kBytesMax);
  latency_ = std::max(took, latency_ - latency_ / 8);
  newest_committed_ = std::max(newest_committed_, last.at);
}

std::vector<raft::GroupId> LogWindow::groups() const {
  std::vector<raft::GroupId> all;
  all.reserve(groups_.size());
  for (const auto& [id, one] : groups_) all.push_back(id);
  return all;
}

}  // namespace cairn::kv
