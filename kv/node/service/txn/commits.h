// Drives a two-phase-commit Coordinator for each cross-partition command at this node: sends its
// requests, and feeds it the answers and the time. Only the event loop uses this class.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/samples.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/leases/prerequisites.h"
#include "kv/node/service/revisions/closed_revisions.h"
#include "kv/node/service/settings/history_manager.h"
#include "kv/node/service/write/writes.h"
#include "kv/node/two_phase/coordinator.h"

namespace cairn::kv {

class Commits {
 public:
  Commits(const Lifecycle& life, NodeRuntime& runtime, const Routes& routes, const Leaders& leaders,
          const HistoryManager& history, Writes& writes, Prerequisites& prerequisites,
          ClosedRevisions& closed_revisions, std::size_t page_bytes)
      : life_(life),
        runtime_(runtime),
        routes_(routes),
        leaders_(leaders),
        history_(history),
        writes_(writes),
        prerequisites_(prerequisites),
        closed_revisions_(closed_revisions),
        page_bytes_(page_bytes) {}

  /// Commits a write or a transaction that spans partitions. The answer is the same as if one
  /// partition held all its keys.
  void submit(Command&& command, Micros deadline, Callback<Answer> done);

  void end_all(const Error& error);
  void add_metrics(Samples& out) const;

 private:
  struct Run;
  using RunPtr = std::shared_ptr<Run>;

  void begin_attempt(const RunPtr& run);
  void prepare_once_led(const RunPtr& run, std::vector<raft::GroupId> groups);
  void carry_out(const RunPtr& run, Coordinator::Actions&& actions);
  void take(const RunPtr& run, Coordinator::Send&& send);
  void take(const RunPtr& run, Coordinator::Release&& release);
  void take(const RunPtr& run, Coordinator::Pause&& pause);
  void take(const RunPtr& run, Coordinator::End&& end);
  void take(const RunPtr& run, Coordinator::GiveUp&& give_up);
  void close_tags(const RunPtr& run, Answer answer);
  void end(const RunPtr& run, Result<Answer> answer);

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const Routes& routes_;
  const Leaders& leaders_;
  const HistoryManager& history_;
  Writes& writes_;
  Prerequisites& prerequisites_;
  ClosedRevisions& closed_revisions_;
  const std::size_t page_bytes_;

  std::map<std::uint64_t, RunPtr> pausing_;
  std::uint64_t last_run_ = 0;
  std::size_t running_ = 0, bytes_ = 0;
  std::uint64_t attempts_ = 0, refused_ = 0, staged_bytes_ = 0;
};

}  // namespace cairn::kv
