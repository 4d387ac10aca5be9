// Opens one session in several groups, for a client that knows only the initial partition map.
// Later handovers copy the session along with the keys. A group never opens a session implicitly on
// a write, since it could not distinguish a new session from an expired one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "kv/node/replica/routing/map_waits.h"

namespace cairn::kv {

/// Returns the groups that now own keys of `partition` of the initial map, which had `founded`
/// partitions.
[[nodiscard]] std::vector<raft::GroupId> heirs_of(std::uint32_t partition, std::uint32_t founded,
                                                  const PartitionMap& map);

class SessionOpening : public std::enable_shared_from_this<SessionOpening> {
 public:
  using Submit = std::function<void(raft::GroupId, Micros deadline, Callback<Answer>)>;

  SessionOpening(const Runtime& runtime, MapWaits& pauses, Submit submit, Callback<Answer> done)
      : runtime_(runtime), pauses_(pauses), submit_(std::move(submit)), done_(std::move(done)) {}

  /// Opens the session in `groups`. A group that stays unavailable is left out, so that it does not
  /// hold up writes to the others. If it later says that it lacks the session, the client opens a
  /// new session.
  void start(std::vector<raft::GroupId> groups, Micros deadline);

 private:
  void go_on();
  void open_in(raft::GroupId group, Micros until);
  void answered(raft::GroupId group, Micros until, Result<Answer> answer);

  const Runtime& runtime_;
  MapWaits& pauses_;
  const Submit submit_;
  Callback<Answer> done_;  // null once it was called
  std::vector<raft::GroupId> waiting_;
  std::size_t under_way_ = 0;
  bool starting_ = false;
  Micros timeout_{0};  // for each group
  std::optional<Answer> opened_;
};

}  // namespace cairn::kv
