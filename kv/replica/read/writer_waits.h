// The reads that wait for undecided transactions which may write their keys. Event loop only.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "kv/replica/member/roles.h"
#include "kv/util/range.h"

namespace cairn::kv {

class WriterWaits {
 public:
  using Done = std::function<void(std::optional<Error>)>;

  WriterWaits(const Runtime& runtime, const Leaders& leaders, const LocalReplicas& replicas,
              const LocalData& data)
      : runtime_(runtime), leaders_(leaders), replicas_(replicas), data_(data) {}

  /// Calls `done`, perhaps at once, when no transaction that was prepared up to the revision `upto`
  /// may still write in the range. Later transactions do not count, so no reader starves.
  void await(raft::GroupId group, KeyRange range, Revision upto, Micros deadline, Done done);
  /// Checks the group's waits again. Call this after entries of the group have been applied.
  void look(raft::GroupId group);
  void tick();
  void end_all(const Error& error);
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  struct Wait {
    KeyRange range;
    Revision upto = 0;
    Micros deadline{0};
    Done done;
  };

  /// Says whether the wait is over, and sets `error` if it has failed.
  [[nodiscard]] bool is_over(raft::GroupId group, const Wait& wait,
                             std::optional<Error>& error) const;

  const Runtime& runtime_;
  const Leaders& leaders_;
  const LocalReplicas& replicas_;
  const LocalData& data_;
  std::map<raft::GroupId, std::vector<Wait>> waits_;
  std::size_t size_ = 0;
};

}  // namespace cairn::kv
