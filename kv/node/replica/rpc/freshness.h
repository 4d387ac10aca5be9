// How fresh a read must be, as a replica understands it. docs/consistency.md has the promises.
#pragma once

#include <algorithm>
#include <chrono>

#include "cairn/kv/item.h"

namespace cairn::kv {

/// A read's consistency requirement, linearizable by default. Each field allows a cheaper read
/// path; a read that cannot use that path waits for a read index.
struct Freshness {
  /// Allows reading any state that has reached `min_revision`.
  bool eventual = false;
  Revision min_revision = 0;
  /// Allows reading under the leader's lease, if it has one.
  bool lease = false;
  /// Allows reading a state that has reached `min_revision` and was confirmed within this time.
  std::chrono::milliseconds max_age{0};
  /// The past revision to read at, or 0 for the current state.
  Revision revision = 0;
  bool by_time = false;  // as in ReadOptions

  /// Returns the revision up to which the read must wait for prepared transactions, if the state is
  /// at revision `applied`. A transaction commits at a revision above those of its Prepares.
  [[nodiscard]] Revision awaits_prepared_upto(Revision applied) const {
    if (!eventual && revision == 0) return applied;
    return std::max<Revision>({min_revision, revision, 2}) - 1;
  }
  [[nodiscard]] bool is_linearizable() const {
    return !eventual && revision == 0 && max_age.count() == 0;
  }
  friend bool operator==(const Freshness&, const Freshness&) = default;
};

[[nodiscard]] inline Freshness freshness_of(const ReadOptions& options) {
  // The state at a revision never changes, so any replica that has reached it may answer.
  if (options.revision != 0)
    return {.eventual = true,
            .min_revision = options.revision,
            .revision = options.revision,
            .by_time = options.by_time};
  const Consistency level = options.consistency;
  constexpr std::chrono::milliseconds kNone{0};
  return {.eventual = level == Consistency::kEventual || level == Consistency::kCausal,
          .min_revision = options.min_revision,
          .lease = level == Consistency::kLease,
          .max_age = level == Consistency::kBounded ? std::max(options.max_age, kNone) : kNone};
}

}  // namespace cairn::kv
