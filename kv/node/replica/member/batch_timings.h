// When each batch of a leader's proposals was logged, acknowledged and committed. The times are
// kept by the batch, so a single write pays nothing for them.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <deque>
#include <optional>

#include "kv/node/replica/rpc/trace_context.h"
#include "raft/ready.h"
#include "raft/types.h"

namespace cairn::kv {

class BatchTimings {
 public:
  using Time = std::chrono::microseconds;

  [[nodiscard]] bool empty() const { return batches_.empty(); }

  /// Notes that the entries from `first` to `last` left the queue at `taken`, and are now in the
  /// core's log.
  void proposed(raft::Index first, raft::Index last, raft::Term term, Time taken, Time now);
  void persisting(const raft::Persist& persist);
  void persisted(raft::PersistToken token, Time now);
  void acknowledged(raft::NodeId node, raft::Index index, Time now);
  void committed(raft::Index index, Time now);
  /// Forgets the batches that end at `index` or before.
  void applied(raft::Index index);

  /// Returns the spans so far of the entry that was proposed at this index and term.
  [[nodiscard]] PhaseSpans spans_of(raft::Index index, raft::Term term, Time now) const;

 private:
  struct Ack {
    raft::NodeId node = raft::kNobody;
    Time at{0};
  };
  /// A batch that travels in several messages has the times of its first entry.
  struct TimedBatch {
    raft::Index first = 0, last = 0;
    raft::Term term = 0;
    Time taken{0}, proposed{0};
    std::optional<raft::PersistToken> token{};
    std::optional<Time> logged{}, committed{};
    std::array<Ack, 6> acks{};  // the earliest acknowledgements
  };

  std::deque<TimedBatch> batches_;  // ordered by index
};

}  // namespace cairn::kv
