#include "kv/node/replica/member/read_permit.h"

#include <algorithm>

namespace cairn::kv {

void ReadPermit::enable(const net::Clock& clock, std::uint32_t drift_ppm, bool alone) {
  clock_ = &clock;
  drift_ppm_ = drift_ppm;
  alone_ = alone;
}

// Stores only the atomics that have changed, so that they stay in the readers' CPU caches.
void ReadPermit::update(const Facts& facts, const std::function<Micros()>& replica_clock) {
  if (facts_.readable && !facts.readable) block();
  if (facts.sole_voter != facts_.sole_voter) sole_voter_ = facts.sole_voter;
  if (facts.lacks_answered != facts_.lacks_answered) lacks_answered_ = facts.lacks_answered;
  if (facts.lease_end != facts_.lease_end) set(lease_end_, facts.lease_end, replica_clock);
  if (facts.confirmed_at != facts_.confirmed_at)
    set(confirmed_at_, facts.confirmed_at, replica_clock);
  if (!facts_.readable && facts.readable) unblock();
  facts_ = facts;
}

// Converts a time on the replica's clock to monotonic and wall time. The replica's clock is read
// last, so the result errs early, which is safe both for a lease's end and for an age. Each of the
// two atomics is a valid bound by itself.
void ReadPermit::set(Instant& instant, std::optional<Micros> time,
                     const std::function<Micros()>& replica_clock) const {
  if (!time) {
    instant.monotonic_us = Instant::kNone;
    return;
  }
  const Micros monotonic = clock_->monotonic();
  const auto wall_ms = static_cast<std::int64_t>(clock_->wall_ms());
  const Micros ahead = *time - replica_clock();
  instant.wall_ms = wall_ms + std::chrono::floor<std::chrono::milliseconds>(ahead).count();
  instant.monotonic_us = (monotonic + ahead).count();
}

bool ReadPermit::lease_holds() const {
  const std::int64_t end_us = lease_end_.monotonic_us;
  const std::int64_t end_ms = lease_end_.wall_ms;
  return end_us != Instant::kNone && clock_->monotonic().count() < end_us &&
         static_cast<std::int64_t>(clock_->wall_ms()) < end_ms;
}

std::optional<std::chrono::milliseconds> ReadPermit::age() const {
  const std::int64_t then_us = confirmed_at_.monotonic_us;
  if (then_us == Instant::kNone) return std::nullopt;
  return time_since(Micros(then_us), static_cast<std::uint64_t>(confirmed_at_.wall_ms));
}

std::chrono::milliseconds ReadPermit::time_since(Micros monotonic, std::uint64_t wall_ms) const {
  using std::chrono::milliseconds;
  constexpr std::int64_t kWallRoundingMs = 2;
  const std::int64_t then_ms = static_cast<std::int64_t>(wall_ms) + kWallRoundingMs;
  const milliseconds by_wall(static_cast<std::int64_t>(clock_->wall_ms()) - then_ms);
  const std::chrono::duration<double, std::micro> passed =
      std::max<Micros>(clock_->monotonic() - monotonic, by_wall);
  return std::chrono::ceil<milliseconds>(passed / (1 - drift_ppm_ / 1e6));
}

std::optional<ReadPermit::Grant> ReadPermit::grant(const Freshness& fresh) const {
  constexpr std::chrono::milliseconds kNoAge{0};
  const std::uint64_t state = state_;
  if (state % kOneChange != 0 || fresh.revision != 0 || lacks_answered_) return std::nullopt;
  if (fresh.lease && lease_holds()) return Grant{state, {ReadPath::kLease, kNoAge}};
  const bool may_be_old = fresh.eventual || fresh.max_age.count() > 0;
  if (sole_voter_)
    return Grant{state, {may_be_old ? ReadPath::kLocal : ReadPath::kReadIndex, kNoAge}};
  if (!may_be_old) return std::nullopt;
  const auto known_age = age();
  // Past half of `max_age`, send the read to the event loop, which has the state confirmed again.
  if (!fresh.eventual && (!known_age || *known_age > fresh.max_age / 2)) return std::nullopt;
  return Grant{state, {ReadPath::kLocal, known_age}};
}

}  // namespace cairn::kv
