#include "kv/node/service/write/session_opening.h"

#include <algorithm>
#include <chrono>

#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kOpeningsAtOnce = 256;
/// The longest wait for one group. A client leaves a node that is silent for a second.
constexpr Micros kOpeningTimeout = std::chrono::milliseconds{750};

}  // namespace

std::vector<raft::GroupId> heirs_of(std::uint32_t partition, std::uint32_t founded,
                                    const PartitionMap& map) {
  const auto overlaps = [=](const HashInterval& owned) {
    return partition_at(owned.first, founded) <= partition &&
           partition <= partition_at(owned.last, founded);
  };
  std::vector<raft::GroupId> heirs;
  for (const PartitionMap::Partition& one : map.partitions())
    if (std::ranges::any_of(one.intervals, overlaps)) heirs.push_back(one.group);
  return heirs;
}

void SessionOpening::start(std::vector<raft::GroupId> groups, Micros deadline) {
  waiting_ = std::move(groups);
  const auto rounds = static_cast<int>(waiting_.size() / kOpeningsAtOnce + 1);
  timeout_ = std::min(kOpeningTimeout, (deadline - runtime_.now()) / (2 * rounds));
  go_on();
}

void SessionOpening::go_on() {
  if (std::exchange(starting_, true)) return;
  while (done_ && !waiting_.empty() && under_way_ < kOpeningsAtOnce) {
    const raft::GroupId group = waiting_.back();
    waiting_.pop_back();
    ++under_way_;
    open_in(group, runtime_.now() + timeout_);
  }
  starting_ = false;
  if (!done_ || under_way_ > 0) return;
  std::exchange(done_, nullptr)(opened_ ? Result<Answer>(*opened_) : no_leader());
}

void SessionOpening::open_in(raft::GroupId group, Micros until) {
  submit_(group, until,
          std::bind_front(&SessionOpening::answered, shared_from_this(), group, until));
}

void SessionOpening::answered(raft::GroupId group, Micros until, Result<Answer> answer) {
  if (!done_) return;
  if (answer ? answer->error.has_value() : answer.error().code == Errc::kShuttingDown)
    return std::exchange(done_, nullptr)(std::move(answer));
  const auto next = [self = shared_from_this(), group, until](bool again) {
    if (again && self->done_) return self->open_in(group, until);
    --self->under_way_;
    self->go_on();
  };
  if (!answer) return pauses_.wait(UINT32_MAX, until, next);
  opened_ = std::move(*answer);
  next(false);
}

}  // namespace cairn::kv
