// Applies commands to a group of a stopped node, as if a leader had committed them. Using commands
// keeps the group's tables consistent, and the other replicas get the same entries later.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kv/cluster/placement/handover_command.h"
#include "kv/command/codec/commit_command.h"
#include "kv/engine/core/ownership.h"
#include "kv/offline/recover/survivor.h"
#include "kv/offline/restore/restored_txns.h"

namespace cairn::kv {

template <class T>
[[nodiscard]] Result<void> without_value(const Result<T>& result) {
  return result ? Result<void>() : result.error();
}

class ForcedGroup {
 public:
  enum class Logged : std::uint8_t { kNo, kYes };

  /// With Logged::kYes, the engine must have applied the whole log. All groups share `clock`, the
  /// highest revision so far.
  ForcedGroup(Survivor& home, const EngineGroup& state, Revision& clock, Logged logged)
      : home_(home),
        id_(state.group),
        index_(state.applied),
        term_(state.applied_term),
        clock_(clock),
        logged_(logged) {}

  [[nodiscard]] raft::GroupId id() const { return id_; }
  [[nodiscard]] Engine& engine() const { return *home_.engine; }
  [[nodiscard]] OwnershipPtr ownership() const { return engine().ownership(id_); }

  /// Applies the commands. A refusal of any of them is an error.
  [[nodiscard]] Result<std::vector<Answer>> submit(const std::vector<Command>& commands);
  /// Commits the prepared transactions that have an outcome, and aborts the others.
  [[nodiscard]] Result<void> finish_prepared(const DecidedOutcomes& outcomes);
  [[nodiscard]] Result<void> raise_level(FeatureLevel level);
  /// Cancels any key transfer (handover) in progress. A group that never had one then owns `owned`.
  [[nodiscard]] Result<void> settle_ownership(const HashedKeys& owned);

  /// give(), drop() and take() each run a handover of keys with this epoch. They require that
  /// settle_ownership() has run and no transaction is prepared. drop() discards the keys, and
  /// take() acquires the ranges empty.
  [[nodiscard]] Result<void> give(ForcedGroup& receiver, const HashRanges& ranges,
                                  std::uint32_t epoch);
  [[nodiscard]] Result<void> drop(const HashRanges& ranges, std::uint32_t epoch);
  [[nodiscard]] Result<void> take(const HashRanges& ranges, std::uint32_t epoch);

 private:
  Result<HandoverStatus> step(HandoverCommand command);
  Result<void> expect(const HashRanges& ranges, std::uint32_t epoch, raft::GroupId peer);
  Result<HandoverStatus> freeze(const HashRanges& ranges, std::uint32_t epoch, raft::GroupId peer);
  Result<void> branch_leases(const ForcedGroup& giver, const std::vector<CopiedRecord>& records);
  [[nodiscard]] Error failure(const std::string& why) const;

  Survivor& home_;
  const raft::GroupId id_;
  raft::Index index_;
  const raft::Term term_;
  Revision& clock_;
  const Logged logged_;
};

/// The survivor with the best log of each partition's group. Its engine has applied the whole log.
using GroupHomes = std::map<raft::GroupId, Survivor*>;

using ForcedGroups = std::map<raft::GroupId, ForcedGroup>;

}  // namespace cairn::kv
