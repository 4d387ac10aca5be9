#include "kv/node/replica/time/revision_clock.h"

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
  // Keep the ceiling at the clock. The next leader's revisions start above the ceiling, so a higher
  // ceiling would misdate its writes for reads by time. No margin is needed as long as it takes a
  // log entry to close a revision, that is, to rule out new writes at or below it.
  stamp.ceiling = revision_at(date_ms);
  return stamp;
}

}  // namespace cairn::kv
