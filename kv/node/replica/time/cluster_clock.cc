#include "kv/node/replica/time/cluster_clock.h"

#include "kv/command/codec/limits.h"
#include "kv/node/replica/time/revision_clock.h"

namespace cairn::kv {
namespace {

using std::chrono::abs;
using std::chrono::milliseconds;
using Micros = ClusterClock::Micros;

constexpr Micros kHeardFor = std::chrono::seconds{10};
/// The local clock is used while it is this close to the cluster's time, and smaller clock jumps
/// are accepted at once. A peer's clock is only known to within a message's delay.
constexpr Micros kNear = milliseconds{250};
constexpr Micros kAgreement = std::chrono::seconds{1};
constexpr std::size_t kAgreed = SIZE_MAX;
/// The last date that a revision can express.
constexpr std::uint64_t kLastDateMs = kRevisionEpochMs + (std::uint64_t{1} << 40);

}  // namespace

ClusterClock::ClusterClock(const net::Clock& clock) : clock_(clock), ahead_(own_lead()) {}

std::uint64_t ClusterClock::to_ms(Micros ahead) const {
  const Micros date = std::max(clock_.monotonic() + ahead, Micros{0});
  return static_cast<std::uint64_t>(date / milliseconds{1});
}

std::uint64_t ClusterClock::earliest_date_ms() const {
  const Micros ahead = ahead_.load(kRelaxed);
  const bool goes_back = step_ && step_->ahead < ahead && abs(step_->ahead - own_lead()) <= kNear;
  return to_ms(goes_back ? step_->ahead : ahead);
}

std::uint64_t ClusterClock::agreed_date_ms() const {
  return weight_ == kAgreed && !step_ ? date_ms() : 0;
}

std::uint64_t ClusterClock::token_date_ms() const {
  const std::uint64_t floor_ms = token_floor_ms_.load(kRelaxed);
  if (floor_ms == 0) return date_ms();
  return std::max({date_ms(), floor_ms, to_ms(token_ahead_.load(kRelaxed))});
}

void ClusterClock::set_token_floor(std::uint64_t running_ms, std::uint64_t fixed_ms) {
  token_ahead_.store(milliseconds(std::min(running_ms, kLastDateMs)) - clock_.monotonic(),
                     kRelaxed);
  token_floor_ms_.store(fixed_ms, kRelaxed);
}

void ClusterClock::note(Readings& readings, raft::NodeId peer, std::uint64_t ms) const {
  const Micros now = clock_.monotonic();
  readings[peer] = {milliseconds(std::min(ms, kLastDateMs)) - now, now};
}

void ClusterClock::heard_vote(raft::NodeId peer, std::uint64_t wall_ms) {
  if (wall_ms != 0) note(votes_, peer, wall_ms);
}

void ClusterClock::heard_agreed(raft::NodeId peer, std::uint64_t date_ms) {
  if (date_ms != 0) return note(agreed_, peer, date_ms);
  agreed_.erase(peer);
}

std::vector<Micros> ClusterClock::recent(const Readings& readings) const {
  std::vector<Micros> leads;
  const Micros now = clock_.monotonic();
  for (const auto& [peer, reading] : readings)
    if (now - reading.at <= kHeardFor) leads.push_back(reading.ahead);
  return leads;
}

std::optional<Micros> ClusterClock::agreed_within(const Range& range) const {
  for (const Micros ahead : recent(agreed_))
    if (range.low - kAgreement <= ahead && ahead <= range.high + kAgreement) return ahead;
  return std::nullopt;
}

/// Of two clocks that disagree, picks the one nearer to the newest revision's timestamp, which came
/// from a time that the cluster had agreed on.
Micros ClusterClock::first_guess(const Range& range) const {
  const Micros stamped =
      milliseconds(kRevisionEpochMs + (newest_ >> kRevisionCounterBits)) - clock_.monotonic();
  return abs(range.low - stamped) <= abs(range.high - stamped) ? range.low : range.high;
}

void ClusterClock::adjust(std::size_t members) {
  const Micros own = own_lead(), present = ahead_.load(kRelaxed);
  std::vector<Micros> clocks = recent(votes_);
  clocks.push_back(own);
  std::ranges::sort(clocks);
  const std::size_t heard = clocks.size();
  hears_majority_ = members != 0 && 2 * heard > members;
  const std::size_t quorum = (hears_majority_ ? std::max(members, heard) : heard) / 2 + 1;
  const Range range{clocks[heard - quorum], clocks[quorum - 1]};
  const auto or_own = [own](Micros ahead) { return abs(ahead - own) <= kNear ? own : ahead; };
  const Micros nearest = std::clamp(present, range.low, range.high);

  // If already known clocks now agree on a distant date, they have jumped: do not accept it yet.
  const bool agree = hears_majority_ && range.high - range.low <= kAgreement &&
                     (heard > weight_ || abs(nearest - present) <= kStepLasts / 2);
  const std::optional<Micros> vouched = agreed_within(range);
  const std::size_t weight = agree || vouched ? kAgreed : heard;
  if (weight > weight_) {
    weight_ = weight;
    step_.reset();
    const Micros guess = first_guess({clocks[(heard - 1) / 2], clocks[heard / 2]});
    return ahead_.store(or_own(agree ? nearest : vouched.value_or(guess)), kRelaxed);
  }
  // Keep the current time unless a majority reports, or at least as many clocks as last set it.
  move_towards(or_own(hears_majority_ || heard >= weight_ ? nearest : present), own);
}

void ClusterClock::move_towards(Micros ahead, Micros own) {
  const Micros now = clock_.monotonic(), size = abs(ahead - ahead_.load(kRelaxed));
  if (!step_ || abs(ahead - step_->ahead) > size / 2) step_ = {ahead, now};
  step_->ahead = ahead;
  // Accept the clock jump at once if a peer has already accepted it, or if this machine was paused
  // and its clock then corrected.
  const bool confirmed = ahead == own && size > 2 * kAgreement && agreed_within({own, own});
  if (size > kNear && !confirmed && now - step_->since < kStepLasts) return;
  ahead_.store(ahead, kRelaxed);
  step_.reset();
}

milliseconds ClusterClock::offset() const {
  const Micros own = own_lead();
  std::vector<Micros> clocks = recent(votes_);
  if (clocks.size() != 1) clocks.push_back(clocks.empty() ? ahead_.load(kRelaxed) : own);
  std::ranges::sort(clocks);
  return std::chrono::duration_cast<milliseconds>(own - clocks[(clocks.size() - 1) / 2]);
}

}  // namespace cairn::kv
