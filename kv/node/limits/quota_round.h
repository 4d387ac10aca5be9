// One redistribution (round) of a quota. It sends the current limit, or the quota's removal, to all
// partitions of the prefix and divides the unused part among them. README.md says why rounds that
// overlap or abort never give out more than the limit.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kv/node/limits/quota_partitions.h"
#include "kv/node/limits/shares.h"

namespace cairn::kv {

/// Adds up the partitions' usage of a quota. `parts` begins with the authoritative partition's
/// records. The result omits the quota if that partition lacks it or is removing it.
[[nodiscard]] QuotaRecords total_of(const std::string& prefix,
                                    const std::vector<QuotaRecords>& parts);

class QuotaRound : public std::enable_shared_from_this<QuotaRound> {
 public:
  /// A claim names its partition by the position in QuotaPartitions::groups_of(). `done` gets the
  /// result of total_of(), and whether the round wrote anything.
  QuotaRound(const QuotaPartitions& partitions, const Runtime& runtime, std::string prefix,
             std::vector<ShareClaim> claims, std::function<void(Result<QuotaRecords>, bool)> done);

  void start();

 private:
  [[nodiscard]] bool is_needed(const std::vector<QuotaRecords>& parts) const;
  /// Builds a command with `epoch_`. All steps must use one partition map, because a handover moves
  /// keys between the partitions' counts.
  [[nodiscard]] QuotaCommand step(QuotaCommand::Kind kind, Volume volume = {},
                                  bool at_home = false) const {
    return {kind, prefix_, ballot_, volume, at_home, epoch_};
  }
  void begin();
  void count(QuotaCommand::Kind kind);
  void grant(const std::vector<Volume>& used);
  /// Sends each partition its final command. The authoritative partition comes last, so that the
  /// quota stays unsettled until all others have applied theirs.
  void finish(const std::function<QuotaCommand(raft::GroupId)>& command_for,
              const QuotaRecords& total);
  /// Wraps a step's callback so that it keeps this object alive, and aborts after an error.
  template <class T, class Next>
  Callback<T> then(Next next);
  [[nodiscard]] Micros step_deadline() const;

  const QuotaPartitions& partitions_;
  const Runtime& runtime_;
  const std::string prefix_;
  const std::vector<raft::GroupId> groups_;
  const std::vector<ShareClaim> claims_;
  const std::function<void(Result<QuotaRecords>, bool)> done_;
  const std::uint32_t epoch_ = partitions_.epoch();
  bool wrote_ = false;
  Revision ballot_ = 0;
  Volume limit_;
};

}  // namespace cairn::kv
