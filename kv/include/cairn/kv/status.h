// The status that a node reports to operators and monitoring programs: Store::status().
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"

namespace cairn::kv {

/// Another node of the cluster, as this one sees it.
struct PeerStatus {
  std::uint64_t node = 0;
  std::string address{};  // "host:port" that is dialled
  bool up = false;
  std::string trouble{};  // why the peer is down: "connection refused"; empty if up or unknown
  std::chrono::microseconds round_trip{0};  // the shortest of the last half minute; 0: not known
  /// The peer is down because it belongs to another cluster. A Client is not told this.
  bool foreign = false;
};

/// A replica as its partition's leader sees it.
struct ReplicaStatus {
  std::uint64_t node = 0;
  bool votes = true;
  bool up = false;
  std::uint64_t behind = 0;                 // log entries that the replica lacks
  std::chrono::milliseconds behind_for{0};  // how long the replica has been lagging
};

/// A partition that this node leads.
struct LedPartition {
  std::uint32_t partition = 0;
  bool metadata = false;  // the metadata group, which is no partition
  std::uint64_t term = 0;
  /// How many more nodes may fail before the partition stops taking writes; -1: it has no majority
  /// now. A voter that is silent, cannot write or is far behind counts as failed.
  std::int64_t failures_tolerated = 0;
  std::vector<ReplicaStatus> replicas{};
};

struct DiskStatus {
  std::uint64_t free_bytes = 0, total_bytes = 0;  // of the data directory's file system; 0: unknown
  bool full = false;                              // writes are refused, deletes are not
  std::uint64_t database_bytes = 0, log_bytes = 0;
};

/// The size of the database on one node, before and after Store::compact().
struct CompactResult {
  std::uint64_t bytes_before = 0, bytes_after = 0;
  Revision revision = 0;  // always 0; every reply has this member
  TimingPtr timing{};
  /// About how much was not freed or moved, because of open snapshots and backups, writes that came
  /// meanwhile, or a nearly full disk.
  std::uint64_t bytes_left = 0;
};

/// Compacts one node's database, as KeyValue::compact() describes.
struct CompactRequest {
  using Reply = CompactResult;
  /// A Client sends the request to this node, and any other node refuses it with kUnknownNode. 0
  /// means the node that gets the request; a Client picks any node.
  std::uint64_t node = 0;
  Timeout timeout{};  // a Client's wait, one day by default; the compaction outlasts it
  bool explain = false;
};

struct DrainResult {
  std::uint64_t node = 0;
  Revision revision = 0;  // always 0; every reply has this member
  TimingPtr timing{};
};

/// Starts or stops draining a node, as in Store::drain(). The answer does not wait for new leaders.
struct DrainRequest {
  using Reply = DrainResult;
  std::uint64_t node = 0;  // the target node, as in CompactRequest
  bool on = true;
  Timeout timeout{};
  bool explain = false;
};

/// Something that will shut users or peers out unless an operator acts.
struct NodeWarning {
  std::string text{};   // the problem, and what to do about it
  bool urgent = false;  // Users or peers are already shut out.
};

/// The cluster's last good backup on a schedule (docs/backups.md).
struct BackupStatus {
  std::uint64_t taken_ms = 0;  // start time, since 1970; 0 if there is no backup
  std::uint64_t node = 0;      // the node whose disk has the file
  std::string file{};
  std::uint64_t bytes = 0;
  std::uint64_t writer = 0;   // the node that is writing the next backup, or 0
  std::uint64_t version = 0;  // rises with each change, and every few seconds while a node writes
  std::uint64_t first_due_ms = 0;  // when the first backup became due; 0 if no node has tried

  // The following fields are 0 in a record that 0.7.0 or earlier has stored.

  std::uint64_t written_ms = 0;     // the start time of the last verified backup, shipped or not
  std::uint64_t auth_revision = 0;  // The last good backup has the users and rights up to this.
  std::uint64_t auth_ms = 0;        // when a change of those last caused a backup
};

/// The state of automatic replacement (Options::replace_after) for a node that is down, or whose
/// replicas were rebuilt.
struct HealingStatus {
  std::uint64_t node = 0;
  std::string state{};                  // "off" "blocked" "waiting" "moving" "vacated" "returning"
  std::chrono::milliseconds due_in{0};  // until its replicas move away or back, at the earliest
  std::string text{};                   // what will happen and when, or why not
};

struct NodeStatus {
  std::uint64_t node = 0;
  std::string version{};                 // of the program, "0.1.0"
  std::vector<std::string> not_ready{};  // the reasons, one short line each; empty if ready
  bool draining = false;                 // Store::drain()
  std::chrono::milliseconds running_for{0};
  /// Own clock minus the median of all nodes'; positive: ahead.
  std::chrono::milliseconds clock_offset{0};
  DiskStatus disk{};
  std::vector<PeerStatus> peers{};
  std::vector<LedPartition> leads{};
  std::vector<std::uint32_t> leaderless{};  // partitions with a replica here that know no leader
  std::vector<std::string> under_way{};     // "sends a snapshot of partition 3 to node 2"
  /// Counts of what the node holds for clients, by name: {"sessions", 12}.
  std::vector<std::pair<std::string, std::uint64_t>> counts{};
  /// The feature level that this node's data have reached, and the highest that it supports.
  std::uint32_t feature_level = 0, feature_level_offered = 0;
  /// Problems that make the node refuse requests now or soon, such as expiring certificates.
  std::vector<NodeWarning> warnings{};
  Revision revision = 0;  // always 0; every reply has this member
  TimingPtr timing{};
  BackupStatus backup{};
  std::chrono::milliseconds backup_age{0};
  bool serves_etcd = false;  // a replica here has the mark of HistoryRequest::serves_etcd
  std::vector<HealingStatus> healing{};
  bool saves_changes = false;  // This node has continuous backup turned on.
  /// The age of the oldest write that is not shipped yet. The largest value of all nodes counts.
  std::chrono::milliseconds backup_lag{0};
};

/// Asks a node for what Store::status() returns.
struct StatusRequest {
  using Reply = NodeStatus;
  std::uint64_t node = 0;  // the target node, as in CompactRequest
  Timeout timeout{};
  bool explain = false;
};

struct LogLevelResult {
  std::uint64_t node = 0;
  std::string level{};    // the log level now in force
  Revision revision = 0;  // always 0; every reply has this member
  TimingPtr timing{};
};

/// Reads a node's log level, or sets it as Store::set_log_level() does.
struct LogLevelRequest {
  using Reply = LogLevelResult;
  std::uint64_t node = 0;  // the target node, as in CompactRequest
  std::string level{};     // "debug", "info", "warning" or "error"; empty changes nothing
  Timeout timeout{};
  bool explain = false;
};

}  // namespace cairn::kv
