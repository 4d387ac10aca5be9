// Stamps revisions: hybrid logical clocks of one partition's leader (docs in kv/FORMAT.md).
//
//   revision = max(last + 1, the node's newest + 1, the cluster's date)
//
// cluster_clock.h has the last two. Order never rests on clocks agreeing.
#pragma once

#include <cstdint>

#include "cairn/kv/item.h"
#include "kv/command/codec/command.h"
#include "kv/command/codec/commit_command.h"
#include "kv/command/codec/limits.h"

namespace cairn::kv {

/// 2024-01-01 00:00:00 UTC in milliseconds since 1970.
inline constexpr std::uint64_t kRevisionEpochMs = 1'704'067'200'000;
/// A revision that is asked to be closed may be so far ahead of the leader's date.
inline constexpr std::uint64_t kClockLeadMsMax = 10'000;
/// A read's min_revision that is further ahead may be a mistake.
inline constexpr std::uint64_t kMinRevisionLeadMs = 20'000;

/// The revision that begins the given millisecond; times before the epoch are 0.
[[nodiscard]] Revision revision_at(std::uint64_t wall_ms);

/// One partition's stamps. `last` starts from the applied state, which a leader has brought up to
/// its own no-op before it proposes: so every stamp is above all of snapshot and log.
class RevisionClock {
 public:
  void start_from(Revision last, Revision ceiling);
  [[nodiscard]] Stamp next(std::uint64_t date_ms, const StampRequest& request = {});
  [[nodiscard]] Revision last() const { return last_; }

 private:
  Revision last_ = 0;
};

}  // namespace cairn::kv
