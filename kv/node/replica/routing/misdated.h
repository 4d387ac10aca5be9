// Refuses a read at a past time if the revisions of that time were timestamped by a wrong clock.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "cairn/kv/error.h"
#include "kv/engine/core/timeline.h"
#include "kv/engine/engine.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/time/revision_clock.h"

namespace cairn::kv {

[[nodiscard]] inline std::optional<Error> refuse_misdated(const Engine& engine, raft::GroupId group,
                                                          Revision revision,
                                                          std::uint64_t date_ms) {
  constexpr std::uint64_t kAheadMs = 2000;
  const Revision newest = engine.revision(group);
  const GroupTime time = engine.maintenance(group).time;
  // Refuse every timestamp while revisions are ahead of the date and the group's timeline has not
  // recorded that, since it is not yet known when the clock went wrong.
  const bool is_unnoted =
      newest > revision_at(date_ms + kAheadMs) &&
      (newest > time.misdated_until || time.date > revision_at(date_ms + kAheadMs));
  if (!is_unnoted && !Misdated{time.misdated_from, time.misdated_until}.contains(revision))
    return std::nullopt;
  return Error(Errc::kBadRequest,
               "the revisions of that time do not tell when they were made, because the cluster's "
               "clock was wrong: name a revision, or an earlier time");
}

/// Wraps `done` so that the check runs after the read, when the replica has reached the revision.
template <class T>
void refuse_if_misdated(const LocalData& data, const Runtime& runtime, raft::GroupId group,
                        Revision revision, Callback<T>& done) {
  done = [&data, &runtime, group, revision, done = std::move(done)](Result<T> result) {
    const std::shared_ptr<Engine> engine = data.shared_engine();
    if (!engine || (!result && result.error().code != Errc::kCompacted))
      return done(std::move(result));
    if (auto refused = refuse_misdated(*engine, group, revision, runtime.earliest_date_ms()))
      return done(std::move(*refused));
    done(std::move(result));
  };
}

}  // namespace cairn::kv
