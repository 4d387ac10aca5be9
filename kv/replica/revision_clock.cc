#include "kv/replica/revision_clock.h"

#include <algorithm>

namespace cairn::kv {

Revision revision_at(std::uint64_t wall_ms) {
  if (wall_ms <= kRevisionEpochMs) return 0;
  return (wall_ms - kRevisionEpochMs) << kRevisionCounterBits;
}

void RevisionClock::start_from(Revision last, Revision ceiling) {
  last_ = std::max({last_, last, ceiling});
}

Stamp RevisionClock::next(std::uint64_t date_ms, const StampRequest& request) {
  last_ = std::max({last_ + 1, revision_at(date_ms), request.at_least});
  if (request.modulus != 0) last_ += (request.remainder - last_) & (request.modulus - 1);
  Stamp stamp;
  stamp.revision = last_;
  // The next leader stamps above the ceiling, so any lead over the clock would misdate its writes
  // for reads by time. None is needed while a revision is closed by an entry of its own.
  stamp.ceiling = revision_at(date_ms);
  return stamp;
}

}  // namespace cairn::kv
