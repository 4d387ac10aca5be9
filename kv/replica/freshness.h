// How fresh a read must be, as a replica understands it. docs/consistency.md has the promises.
#pragma once

#include <algorithm>
#include <chrono>

#include "cairn/kv/item.h"

namespace cairn::kv {

/// The default is linearizable. Each field allows a cheaper way, and a read that cannot take it
/// waits for a read index.
struct Freshness {
  /// Any state will do that has reached `min_revision`.
  bool eventual = false;
  Revision min_revision = 0;
  /// A leader lease is enough, where there is one.
  bool lease = false;
  /// A state will do that has reached `min_revision` and was confirmed no longer ago than this.
  std::chrono::milliseconds max_age{0};
  /// The read is of the past at this revision; 0 reads the present.
  Revision revision = 0;
  bool by_time = false;  // as in ReadOptions

  /// Returns the newest Prepare that the read must wait for, if it finds the state `applied`. A
  /// transaction's revision is above those of its Prepares.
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
