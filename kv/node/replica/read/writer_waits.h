// The reads that wait for undecided transactions which may write their keys. Event loop only.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>

#include "kv/command/util/range.h"
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

class WriterWaits {
 public:
  using Done = std::function<void(std::optional<Error>)>;

  WriterWaits(Runtime& runtime, const Leaders& leaders, const LocalReplicas& replicas,
              const LocalData& data);

  /// Calls `done`, perhaps at once, when no transaction that was prepared up to the revision `upto`
  /// may still write in the range. Later transactions do not count, so no reader starves.
  void await(raft::GroupId group, KeyRange range, Revision upto, Micros deadline, Done done);
  /// Checks the waits of one group again, or of all. Call this after entries have been applied.
  void look(std::optional<raft::GroupId> group);
  [[nodiscard]] std::size_t size() const { return waits_.size(); }

 private:
  struct Wait {
    raft::GroupId group = 0;
    KeyRange range;
    Revision upto = 0;
    Done done;
  };

  /// Says whether the wait is over, and sets `error` if it has failed.
  [[nodiscard]] bool is_over(const Wait& wait, Micros deadline, std::optional<Error>& error) const;

  const Runtime& runtime_;
  const Leaders& leaders_;
  const LocalReplicas& replicas_;
  const LocalData& data_;
  Waiters<Wait> waits_;
};

}  // namespace cairn::kv
