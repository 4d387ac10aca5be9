// What the survivors of a cluster have of each group, and what the ends of their logs say.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kv/offline/recover.h"
#include "kv/offline/survivor.h"

namespace cairn::kv {

/// What a survivor has of a group.
struct SurvivingLog {
  Survivor* survivor = nullptr;
  wal::RecoveredGroup log;
  EngineGroup state;
};

/// What the log's end adds to the state of the metadata group.
struct LogTail {
  std::vector<std::uint64_t> predecessors;
  std::optional<net::FoundingRecord> founding;
  std::optional<ClusterRecord> record;
  Revision revision = 0, ceiling = 0;
  std::vector<std::string> keys;  // newest last
  bool has_handover = false;
  std::vector<raft::Configuration> configs;  // the state's, if it has one, and all later ones
};

using SurvivingLogs = std::map<raft::GroupId, std::vector<SurvivingLog>>;

/// Of each group, all that survivors have; the best log first, a sound state before an odd one.
[[nodiscard]] Result<SurvivingLogs> find_surviving_logs(
    const std::vector<std::unique_ptr<Survivor>>& survivors, RefusedDirectory& refused);
/// The entries that the state lacks, and, for people, what they wrote.
[[nodiscard]] Result<LogTail> read_tail(const SurvivingLog& part);

}  // namespace cairn::kv
