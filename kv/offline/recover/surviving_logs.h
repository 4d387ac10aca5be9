// Finds each group's log and state on a cluster's surviving nodes, and reads the logs' tails.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kv/offline/recover/recover.h"
#include "kv/offline/recover/survivor.h"

namespace cairn::kv {

/// One group's log and applied state on one surviving node.
struct SurvivingLog {
  Survivor* survivor = nullptr;
  wal::RecoveredGroup log;
  EngineGroup state;
};

/// What a group's state and log tail contain. The first three fields are for the metadata group.
struct LogTail {
  std::vector<std::uint64_t> predecessors;
  std::optional<net::FoundingRecord> founding;
  std::optional<ClusterRecord> record;
  Revision revision = 0, ceiling = 0;
  std::vector<std::string> keys;  // recently written keys, newest last
  bool has_handover = false;
  /// The applied configuration, if any, and all later ones.
  std::vector<raft::Configuration> configs;
};

using SurvivingLogs = std::map<raft::GroupId, std::vector<SurvivingLog>>;

/// Returns each group's surviving logs, most up to date first. On a tie, diverged states come last.
[[nodiscard]] Result<SurvivingLogs> find_surviving_logs(
    const std::vector<std::unique_ptr<Survivor>>& survivors, RefusedDirectory& refused);
/// Reads the unapplied entries, and collects the keys last written for the operator's report.
[[nodiscard]] Result<LogTail> read_tail(const SurvivingLog& part);

}  // namespace cairn::kv
