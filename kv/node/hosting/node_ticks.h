// A node's periodic tasks that involve several of its components. kv/node/service/tick_schedule.cc
// says when each task runs.
#pragma once

#include "kv/node/hosting/node_parts.h"

namespace cairn::kv {

/// Runs once, when the node is both started and a member of a cluster.
void start_running(NodeParts& parts);

void tick_raft(NodeParts& parts);
/// Sends one heartbeat for all idle Raft groups, and notifies them of unresponsive peers.
void send_heartbeats(NodeParts& parts);
/// Ends or repeats the proposals, reads and peer requests that have waited too long.
void expire_replica_calls(NodeParts& parts);
/// Logs changes of the node's health, ignoring brief ones.
void check_health(NodeParts& parts);
/// Measures the links, and advances snapshots, backups and comparisons of states.
void maintain_replicas(NodeParts& parts);
/// Tells the peers how well this node could lead, and transfers leaderships to better nodes.
void maintain_placement(NodeParts& parts);
/// Trims the logs, and proposes the first entry of the metadata group.
void maintain_logs(NodeParts& parts);
/// Brings the replicas and the leaders of this node into line with the cluster record.
void follow_cluster_record(NodeParts& parts);

}  // namespace cairn::kv
