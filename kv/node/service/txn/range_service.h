// Answers the requests of <cairn/kv/ranges.h>. It serves only a cluster of one partition, so it
// never meets a transaction that is prepared and undecided. Event loop only.
#pragma once

#include <deque>
#include <optional>

#include "cairn/kv/ranges.h"
#include "kv/engine/txn/range_reader.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/write/answer_memory.h"
#include "kv/node/service/write/write_router.h"

namespace cairn::kv {

class RangeService {
 public:
  RangeService(const Routes& routes, Reads& reads, WriteRouter& writes, AnswerMemory& memory)
      : routes_(routes), reads_(reads), writes_(writes), memory_(memory) {}

  void answer(RangeRead&& asked, Micros deadline, Callback<RangePage> done);
  void answer(RangeTxn&& txn, AuthStamp auth_stamp, Micros deadline, Callback<RangeTxnResult> done);
  /// Both overloads read the local replica, for this node or for a peer that has no replica.
  void read_here(const RangeRead& asked, Micros deadline, Callback<RangePage> done);
  void read_here(RangeTxn&& txn, Micros deadline, Callback<RangeTxnResult> done);

 private:
  [[nodiscard]] raft::GroupId group() const { return routes_.map().group_of_partition(0); }
  [[nodiscard]] std::optional<Error> refuse_cluster() const;
  template <class Asked>
  void read_somewhere(Asked asked, const Freshness& fresh, Micros deadline,
                      Callback<typename Asked::Reply> done);
  void run_steps(const Freshness& fresh, Micros deadline, Reads::ViewStep step,
                 Callback<void> done);
  [[nodiscard]] std::optional<CountedRange> counted_around(const RangeRead& asked) const;

  const Routes& routes_;
  Reads& reads_;
  WriteRouter& writes_;
  AnswerMemory& memory_;
  /// Caches how many keys remained after recent pages of paginated scans. A later page counts only
  /// the keys passed since then, perhaps at other nodes, so a whole scan takes linear time.
  std::deque<CountedRange> rests_;
};

}  // namespace cairn::kv
