#include "kv/node/hosting/replication/catch_up.h"

#include <algorithm>

namespace cairn::kv {
namespace {

/// Writers are throttled when a follower's catch-up rate stays below kCatchUpGainMin times their
/// write rate for kCatchUpPeriodsLostMax periods in a row.
constexpr double kCatchUpGainMin = 1.25;
constexpr int kCatchUpPeriodsLostMax = 3;
/// Writers are not throttled for a follower that would leave them less than this fraction of their
/// rate. Such a follower counts as broken: one bad disk or link must not stop a cluster.
constexpr double kWritersShareMin = 0.05;
/// Writes during a snapshot transfer may use this share of the free space. They use it twice: in
/// the log, and in the database, where the snapshot's view keeps the values that they replace.
constexpr double kRoomShareOfWrites = 0.2;
constexpr double kPacerScaleMin = 0.25, kPacerScaleMax = 4;

}  // namespace

void CatchUp::see(const Look& look) {
  const Look before = last_.value_or(look);
  last_ = look;
  // Count as progress in the log neither a snapshot's entries nor entries already counted.
  const raft::Index floor = before.reached == 0 || before.by_snapshot ? look.match : before.reached;
  const raft::Index reached = last_->reached =
      look.reached == 0 ? 0 : std::max(look.reached, floor);
  if (look.match > before.match || look.snapshot_bytes > before.snapshot_bytes ||
      look.reached > before.reached)
    advanced_at_ = look.at;
  if (!look.may_slow_writers) {
    periods_lost_ = 0;
    slowdown_.reset();
  }
  if (before.at == look.at || before.by_snapshot != look.by_snapshot) return begin_period(look);
  if (!look.answers) return skip_time_away(look, look.at - before.at);
  written_ += (look.last - std::min(look.last, before.last)) * look.entry_bytes;
  if (look.by_snapshot)
    taken_ += look.snapshot_bytes - std::min(look.snapshot_bytes, before.snapshot_bytes);
  else if (before.reached != 0 && reached != 0)
    taken_ += (reached - before.reached) * look.entry_bytes;
  if (look.at - period_began_ < kPeriod) return;
  const double seconds = std::chrono::duration<double>(look.at - period_began_).count();
  rates_ = {static_cast<std::uint64_t>(static_cast<double>(written_) / seconds),
            static_cast<std::uint64_t>(static_cast<double>(taken_) / seconds), look.by_snapshot};
  if (look.may_slow_writers) adjust_slowdown(look);
  begin_period(look);
}

/// A follower loses no ground while it is away. A short silence, as on a thin link, only pauses the
/// period. After a longer one the follower is measured anew.
void CatchUp::skip_time_away(const Look& look, Time away) {
  period_began_ += away;
  if (advanced_at_ && look.at - *advanced_at_ <= kPeriod) return;
  periods_lost_ = 0;
  slowdown_.reset();
  rates_ = {};
  begin_period(look);
}

void CatchUp::begin_period(const Look& look) {
  period_began_ = look.at;
  written_ = taken_ = 0;
}

/// Assumes that at least a tenth of a snapshot remains, since the partition's size is an estimate.
double CatchUp::allowed_rate(const Look& look) const {
  const auto taken = static_cast<double>(rates_.taken);
  if (!look.by_snapshot) return taken / 2;
  const std::uint64_t total = std::max(look.partition_bytes, look.snapshot_bytes);
  const std::uint64_t left = std::max(total - look.snapshot_bytes, total / 10 + 1);
  return static_cast<double>(look.room) * kRoomShareOfWrites * taken / static_cast<double>(left);
}

void CatchUp::adjust_slowdown(const Look& look) {
  const auto written = static_cast<double>(rates_.written);
  const double allowed = allowed_rate(look);
  if (slowdown_) {
    slowdown_->scale = std::clamp(slowdown_->scale * slowdown_->allowed / (written + 1),
                                  kPacerScaleMin, kPacerScaleMax);
    slowdown_->allowed = (slowdown_->allowed + allowed) / 2;
  } else {
    const bool loses = look.by_snapshot
                           ? written > allowed
                           : static_cast<double>(rates_.taken) < written * kCatchUpGainMin;
    periods_lost_ = loses ? std::min(periods_lost_ + 1, kCatchUpPeriodsLostMax) : 0;
    if (periods_lost_ < (look.by_snapshot ? 1 : kCatchUpPeriodsLostMax)) return;
    slowdown_ = Slowdown{written, allowed};
  }
  if (slowdown_->allowed < slowdown_->unslowed * kWritersShareMin ||
      slowdown_->allowed > slowdown_->unslowed)
    slowdown_.reset();
}

std::optional<std::uint64_t> CatchUp::write_limit(Time now) const {
  if (!slowdown_ || !advanced_at_ || now - *advanced_at_ > kPeriod) return std::nullopt;
  return static_cast<std::uint64_t>(slowdown_->allowed * slowdown_->scale);
}

}  // namespace cairn::kv
