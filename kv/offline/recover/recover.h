// A quorum is lost for good: a cluster goes on with the members whose directories survived. What
// only the others had is lost, and this says how much that may be before anything is changed.
//
// For each group the survivor with the best log is given one more entry, a configuration of
// survivors alone, in a term far above all it knows: with it, it can lead. The survivors are a new
// cluster, with an id of its own, that knows which one it was: members of that one that come back
// are told so, and neither lead nor serve any more (Admission::superseded).
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/cluster/placement/partition_map.h"
#include "wal/file_system.h"

namespace cairn::kv {

struct RecoveredPart {
  raft::GroupId group = 0;
  NodeNumber survivor = 0;  // whose log is taken
  std::uint64_t last = 0, last_term = 0;
  /// Known by it to be committed: what follows may never have been, and is kept.
  std::uint64_t commit = 0;
  std::vector<std::string> last_keys;  // written last, the newest first; a few
  /// A majority had found that its state is not what this log makes of it. No sound one has as
  /// much: it is taken as it is.
  bool odd = false;
  std::uint32_t partition = kNoPartition;  // the metadata group has none
  std::uint64_t revision = 0;              // of its last entry, which dates it
  bool left_behind = false;  // The group has been moved off this survivor, and may have gone on.
  bool outdated = false;     // The backup is newer, and is taken instead.
};

/// What the survivors lack beyond the ends of their logs.
struct RecoveryLosses {
  struct Partition {
    std::uint32_t number = 0;
    bool has_replica = false;  // Without one, its leases and locks are lost too.
    double lost_share = 0;     // of its keys, which no survivor has
    /// The partitions that have some of its keys, as they were before or after a move.
    std::vector<std::uint32_t> taken_from{};
  };
  std::vector<Partition> partitions;
  /// These are held in surviving partitions, and were decided or granted in lost ones.
  std::uint64_t transactions = 0, leases = 0;

  [[nodiscard]] bool has_lost_keys() const {
    return std::ranges::any_of(partitions, [](const Partition& one) { return one.lost_share > 0; });
  }
};

/// What becomes of keys that no survivor has. Without either, the recovery is refused. The backup
/// also replaces each partition of which it has a newer state than any survivor.
struct RecoveryOptions {
  bool gives_up = false;
  std::string backup{};  // the file that they are taken from
  /// If the users come from the backup and it has live access tokens, one of these must be set.
  bool keep_tokens = false, without_tokens = false;
};

struct Recovery {
  std::uint64_t cluster = 0;  // that goes on
  std::uint64_t former = 0;   // in this one's place
  std::vector<NodeNumber> survivors, dead;
  std::uint64_t epoch = 0;           // of the cluster record that leaves the dead out
  std::vector<RecoveredPart> parts;  // by group
  RecoveryLosses losses;
  std::uint64_t backup_ms = 0;  // when the backup was taken, if one is needed
  /// The survivors whose logs were damaged. Their entries behind the damage are lost.
  std::vector<NodeNumber> damaged_logs{};
  bool makes_tokens_stale = false;  // There are fencing tokens, and writes may be lost.
};

/// The directory that recover() has refused, if the fault lies with one.
struct RefusedDirectory {
  std::string dir;
  /// In this group another survivor has replaced its committed writes after a rollback.
  std::optional<raft::GroupId> contradicted_in{};
};

/// `carry_out` false: nothing is changed. The directories are those of stopped nodes; all their
/// locks are held meanwhile. kForeign (of several clusters, or no member's), kConfiguration (some
/// keys are in none of them), kLocked, kCorrupt, kIo. May be repeated after a crash.
[[nodiscard]] Result<Recovery> recover(wal::FileSystem& files, const std::vector<std::string>& dirs,
                                       bool carry_out, const RecoveryOptions& options = {},
                                       RefusedDirectory* refused = nullptr);

}  // namespace cairn::kv
