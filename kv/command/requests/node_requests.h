// Describes the requests for a node's status, its log level and a backup.
#pragma once

#include "kv/command/requests/description.h"

namespace cairn::kv {

template <>
struct FieldList<PeerStatus> : FieldListOf<PeerStatus> {
  static constexpr std::string_view kName = "PeerStatus";
  static constexpr std::size_t kLocalMembers = 1;  // foreign
  static void list(auto& f, auto& x) {
    f(1, "node", x.node);
    f(2, "address", x.address);
    f(3, "up", x.up);
    f(4, "trouble", x.trouble);
    f(5, x.round_trip);
    f.json("round_trip_ms", x.round_trip, style::only_if(x.round_trip.count() != 0));
  }
};

template <>
struct FieldList<ReplicaStatus> : FieldListOf<ReplicaStatus> {
  static constexpr std::string_view kName = "ReplicaStatus";
  static void list(auto& f, auto& x) {
    f(1, "node", x.node);
    f(2, "votes", x.votes);
    f(3, "up", x.up);
    f(4, "behind", x.behind, style::kQuoted);
    f(5, x.behind_for);
    f.json("behind_ms", x.behind_for.count());
  }
};

template <>
struct FieldList<LedPartition> : FieldListOf<LedPartition> {
  static constexpr std::string_view kName = "LedPartition";
  static void list(auto& f, auto& x) {
    f(1, x.partition);
    f(2, x.metadata);
    f.json("id", PartitionName{x.metadata, x.partition});
    f(3, "term", x.term, style::kQuoted);
    f(4, "failures_tolerated", x.failures_tolerated);
    f(5, "replicas", x.replicas);
  }
};

template <>
struct FieldList<NodeWarning> : FieldListOf<NodeWarning> {
  static constexpr std::string_view kName = "NodeWarning";
  static void list(auto& f, auto& x) {
    f(1, "text", x.text);
    f(2, "urgent", x.urgent);
  }
};

template <>
struct FieldList<DiskStatus> : FieldListOf<DiskStatus> {
  static constexpr std::string_view kName = "DiskStatus";
  static void list(auto& f, auto& x) {
    f(1, "free_bytes", x.free_bytes, style::kQuoted);
    f(2, "total_bytes", x.total_bytes, style::kQuoted);
    f(3, "full", x.full);
    f(4, "database_bytes", x.database_bytes, style::kQuoted);
    f(5, "log_bytes", x.log_bytes, style::kQuoted);
  }
};

template <>
struct FieldList<BackupStatus> : FieldListOf<BackupStatus> {
  static constexpr std::string_view kName = "BackupStatus";
  static void list(auto& f, auto& x) {
    f(1, "taken", x.taken_ms, style::kUnixTime);
    f(2, "node", x.node);
    f(3, "file", x.file, style::kBytes);
    f(4, "bytes", x.bytes, style::kQuoted);
    f(5, x.writer);
    f(6, x.version);
    f(7, x.first_due_ms);
    f(8, x.written_ms);
    f(9, x.auth_revision);
    f(10, x.auth_ms);
  }
};

template <>
struct FieldList<HealingStatus> : FieldListOf<HealingStatus> {
  static constexpr std::string_view kName = "HealingStatus";
  static void list(auto& f, auto& x) {
    f(1, "node", x.node);
    f(2, "state", x.state);
    f(3, x.due_in);
    f.json("due_in_ms", x.due_in.count());
    f(4, "text", x.text);
  }
};

template <>
struct FieldList<NodeStatus> : FieldListOf<NodeStatus> {
  static constexpr std::string_view kName = "NodeStatus";
  static void list(auto& f, auto& x) {
    f(1, "node", x.node);
    f(2, "version", x.version);
    f.json("ready", x.not_ready.empty());
    f(3, "reasons", x.not_ready);
    f(4, "draining", x.draining);
    f(5, x.running_for);
    f.json("running_ms", x.running_for.count());
    f(6, x.clock_offset);
    f.json("clock_offset_ms", x.clock_offset.count());
    f(7, "disk", x.disk);
    f(8, "peers", x.peers);
    f(9, "leads", x.leads);
    f(10, "leaderless", x.leaderless);
    f(11, "under_way", x.under_way);
    f(12, "counts", x.counts);
    f(13, "feature_level", x.feature_level);
    f(14, "feature_level_offered", x.feature_level_offered);
    f(15, "warnings", x.warnings, style::kIfSet);
    f(16, x.revision);
    f(17, x.timing);
    f(18, x.backup);
    f(19, x.backup_age);
    f.json("backup", x.backup, style::only_if(x.backup.taken_ms != 0));
    f.json("backup_age_ms", x.backup_age.count(), style::only_if(x.backup.taken_ms != 0));
    f(20, "serves_etcd", x.serves_etcd, style::kIfSet);
    f(21, "healing", x.healing, style::kIfSet);
    f(22, "saves_changes", x.saves_changes, style::kIfSet);
    f(23, x.backup_lag);
    f.json("backup_lag_ms", x.backup_lag.count(), style::only_if(x.saves_changes));
  }
};

using NamedCount = decltype(NodeStatus::counts)::value_type;

template <>
struct FieldList<NamedCount> : FieldListOf<NamedCount> {
  static void list(auto& f, auto& x) {
    f(1, x.first);
    f(2, x.second);
  }
};

template <>
struct FieldList<StatusRequest> : FieldListOf<StatusRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.node);
    f(2, x.timeout);
    f(3, x.explain);
  }
};

template <>
struct RequestTraits<StatusRequest> : AdminTraits<StatusRequest> {
  static constexpr const char* kName = "status";
  static constexpr Subject kSubject = Subject::kReport;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& /*x*/) { return Effect::kNone; }
  static RoutingKey routing_key(const Asked& x) { return RoutingKey::of_node(x.node); }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kNone; }
  static bool needs(const Asked& /*x*/, NeedList& /*list*/) { return true; }
  static void audit(const Asked& /*x*/, AuditRecord& record) { record.read("inspect"); }
};

template <>
struct FieldList<LogLevelRequest> : FieldListOf<LogLevelRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.node);
    f(2, x.level);
    f(3, x.timeout);
    f(4, x.explain);
  }
};

template <>
struct FieldList<LogLevelResult> : FieldListOf<LogLevelResult> {
  static void list(auto& f, auto& x) {
    f(1, x.node);
    f(2, x.level);
    f(3, x.revision);
    f(4, x.timing);
  }
};

template <>
struct RequestTraits<LogLevelRequest> : AdminTraits<LogLevelRequest> {
  static constexpr const char* kName = "log-level";
  static constexpr Subject kSubject = Subject::kOperation;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& x) {
    if (x.level.empty()) return Effect::kNone;
    return x.node != 0 ? Effect::kOnce : Effect::kEachTime;
  }
  static RoutingKey routing_key(const Asked& x) { return RoutingKey::of_node(x.node); }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kNone; }
  static bool needs(const Asked& /*x*/, NeedList& list) { return list.administrator(); }
  static void audit(const Asked& x, AuditRecord& record) {
    record.act_or_read("log_level", x.level.empty()).text_if_any("level", x.level);
  }
};

template <>
struct FieldList<BeginBackupRequest> : FieldListOf<BeginBackupRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.node);
    f(2, x.timeout);
    f(3, x.explain);
    f(4, x.by_schedule);
  }
};

template <>
struct FieldList<BackupHandle> : FieldListOf<BackupHandle> {
  static constexpr std::string_view kName = "ScheduledBackup";
  static void list(auto& f, auto& x) {
    f(1, "node", x.node);
    f(2, x.handle);
    f(3, x.revision);
    f(4, x.timing);
    f(5, "file", x.file, style::kBytes);
    f(6, "bytes", x.bytes, style::kQuoted);
  }
};

template <>
struct RequestTraits<BeginBackupRequest> : AdminTraits<BeginBackupRequest> {
  static constexpr const char* kName = "backup";
  static constexpr Subject kSubject = Subject::kBackup;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& /*x*/) { return Effect::kNone; }
  static RoutingKey routing_key(const Asked& x) { return RoutingKey::of_node(x.node); }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kBefore; }
  static bool needs(const Asked& /*x*/, NeedList& list) { return list.backup(); }
  static void audit(const Asked& /*x*/, AuditRecord& record) { record.act("backup"); }
};

template <>
struct FieldList<BackupPieceRequest> : FieldListOf<BackupPieceRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.node);
    f(2, x.handle);
    f(3, x.abandon);
    f(4, x.timeout);
    f(5, x.explain);
  }
};

template <>
struct FieldList<BackupPiece> : FieldListOf<BackupPiece> {
  static void list(auto& f, auto& x) {
    f(1, x.bytes);
    f(2, x.revision);
    f(3, x.timing);
  }
};

template <>
struct RequestTraits<BackupPieceRequest> : AdminTraits<BackupPieceRequest> {
  static constexpr const char* kName = "backup-piece";
  static constexpr Subject kSubject = Subject::kBackupPiece;
  static constexpr std::chrono::milliseconds kJobTimeout = std::chrono::minutes{2};
  static Effect effect(const Asked& /*x*/) { return Effect::kNone; }
  static RoutingKey routing_key(const Asked& x) { return RoutingKey::of_node(x.node); }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kRead; }
  static bool needs(const Asked& /*x*/, NeedList& list) { return list.backup(); }
  static std::uint64_t reply_bytes(const Asked::Reply& reply) {
    return reply.bytes ? reply.bytes->size() : 0;
  }
  static void audit(const Asked& /*x*/, AuditRecord& record) { record.act("backup"); }
};

}  // namespace cairn::kv
