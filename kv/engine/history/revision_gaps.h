// Revisions that a restore or a recovery has cut out of a partition's history. The former cluster
// may have used them for writes that this cluster never had, so watches and reads must not treat
// them as revisions of this cluster.
//
// Restore and recovery note a gap in each directory that they make, outside the replicated state,
// so a gap needs no feature level. The next command closes the gap, alike on every replica. From
// level 5 on, a partition also keeps its gaps in a table (gaps_table.cc), which snapshots and
// backups carry. Without history, the table keeps a gap only until the first change after it.
#pragma once

#include <atomic>
#include <compare>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command/codec/command.h"
#include "kv/engine/core/changes.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/storage/database.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

struct RevisionGap {
  /// The partition has every write of the former cluster up to this revision.
  Revision known = 0;
  /// The partition's revision before its first command in the new cluster. Clients get this
  /// revision in answers, so it is not part of the gap.
  Revision resumed = 0;
  /// The revision of the first command in the new cluster, or 0 while the gap is open.
  Revision until = 0;

  /// Says whether `revision` is in the gap. `last` is the partition's present revision. If a
  /// snapshot has moved `last` past an open gap, this node has not seen the gap's end.
  [[nodiscard]] bool contains(Revision revision, Revision last) const {
    if (revision <= known || revision == resumed) return false;
    if (until != 0) return revision < until;
    return last <= resumed || revision < resumed;
  }
  friend auto operator<=>(const RevisionGap&, const RevisionGap&) = default;
};
using RevisionGaps = std::vector<RevisionGap>;

[[nodiscard]] std::string encode_gaps(const RevisionGaps& gaps);
[[nodiscard]] std::optional<RevisionGaps> decode_gaps(std::string_view bytes);
/// Returns the gaps of both lists, in order and each once. If there are too many, the oldest are
/// merged into one gap, which also covers the revisions between them.
[[nodiscard]] RevisionGaps merge_gaps(RevisionGaps gaps, const RevisionGaps& more);

/// The key space and key of the gaps table's only record, which is absent while there are no gaps.
inline constexpr Space kGapSpace{31};
inline constexpr std::string_view kGapKey = "g";
[[nodiscard]] EngineResult<RevisionGaps> read_shared_gaps(const Database& database,
                                                          const Moment& moment, raft::GroupId group,
                                                          std::uint64_t generation);

struct Group;
/// Implements Engine::gap_task() for a group with these local gaps. Any thread may call it.
[[nodiscard]] std::optional<Command> gap_task_of(const Database& database, const Group& group,
                                                 const RevisionGaps& local);

/// The gaps that were noted in this node's database. The apply thread changes them, and any thread
/// may read them.
class LocalGaps {
 public:
  [[nodiscard]] EngineResult<void> load(const Database& database);
  [[nodiscard]] EngineResult<void> open(Database& database, raft::GroupId group,
                                        const RevisionGap& gap);
  /// Closes the group's open gaps. Runs before each command, which moves the group's revision from
  /// `last` to `next`.
  void pass(raft::GroupId group, Revision last, Revision next, Changes& changes) {
    if (any_open_) close(group, last, next, changes);
  }

  [[nodiscard]] bool any() const { return any_; }
  [[nodiscard]] RevisionGaps of(raft::GroupId group) const;
  [[nodiscard]] bool contain(raft::GroupId group, Revision revision, Revision last) const;

 private:
  void close(raft::GroupId group, Revision last, Revision next, Changes& changes);
  void keep(raft::GroupId group, RevisionGaps gaps);

  bool any_open_ = false;         // only the apply thread uses it
  std::atomic<bool> any_{false};  // spares readers the lock; most nodes have no gaps
  mutable port::Mutex mutex_;
  std::map<raft::GroupId, RevisionGaps> gaps_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
