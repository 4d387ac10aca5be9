// A feature level is a version of the log entries' format and effects. A group begins at level 1
// and rises by a log entry (kv/node/hosting/peers/feature_levels.h). What a released level means
// never changes.
#pragma once

#include <cstdint>

namespace cairn::kv {

using FeatureLevel = std::uint16_t;

inline constexpr FeatureLevel kFirstLevel = 1;
/// Adds conditions on sets of revisions, and commands that are addressed to a table.
inline constexpr FeatureLevel kRevisionSetsLevel = 2;
/// Adds transactions, history, leases, locks and fences.
inline constexpr FeatureLevel kCoordinationLevel = 3;
/// Adds users, roles, tokens and quotas.
inline constexpr FeatureLevel kAccessLevel = 4;
/// kv/FORMAT.md lists what levels 5 to 12 add. Code uses an alias for each feature, defined below
/// or beside the feature.
inline constexpr FeatureLevel kFifthLevel = 5;
inline constexpr FeatureLevel kSixthLevel = 6;
inline constexpr FeatureLevel kSeventhLevel = 7;
inline constexpr FeatureLevel kEighthLevel = 8;
inline constexpr FeatureLevel kNinthLevel = 9;
inline constexpr FeatureLevel kTenthLevel = 10;
inline constexpr FeatureLevel kEleventhLevel = 11;
inline constexpr FeatureLevel kTwelfthLevel = 12;

/// A node may compress its tables and its event log.
inline constexpr FeatureLevel kCompressionLevel = kFifthLevel;
/// Transactions, scans and backups see all partitions at one revision.
inline constexpr FeatureLevel kSpanningLevel = kFifthLevel;
/// Transactions have conditions on numbers, and `add` with a ttl or a lease.
inline constexpr FeatureLevel kTxnExtensionsLevel = kFifthLevel;
/// RangeRead and RangeTxn serve etcd's API.
inline constexpr FeatureLevel kRangeTxnLevel = kFifthLevel;
/// A lease may have keys in any partition, each of which keeps a branch record of the lease.
inline constexpr FeatureLevel kLeaseBranchesLevel = kFifthLevel;
/// A client may choose a lease's id.
inline constexpr FeatureLevel kChosenLeaseIdLevel = kFifthLevel;
/// An item records its ttl.
inline constexpr FeatureLevel kItemTtlLevel = kFifthLevel;
/// A partition records which fencing tokens it has forgotten.
inline constexpr FeatureLevel kForgottenTokensLevel = kFifthLevel;
/// A command can compact the history.
inline constexpr FeatureLevel kCompactionLevel = kFifthLevel;
/// A partition records the gaps in its revisions.
inline constexpr FeatureLevel kRevisionGapsLevel = kFifthLevel;
/// Leases, locks and similar records name their user, and count against per-user limits.
inline constexpr FeatureLevel kHoldingsLevel = kFifthLevel;
/// Users can be added before access control is on.
inline constexpr FeatureLevel kEarlyUsersLevel = kFifthLevel;
/// A role may have the right to take backups.
inline constexpr FeatureLevel kBackupRightLevel = kFifthLevel;
/// The cluster stores settings for all its nodes.
inline constexpr FeatureLevel kClusterConfigLevel = kFifthLevel;
/// The number of partitions can change.
inline constexpr FeatureLevel kReshardingLevel = kFifthLevel;
/// The cluster's record names the zone of each node.
inline constexpr FeatureLevel kZonesLevel = kFifthLevel;
/// A prefix delete and a transaction's list may have a `start` and an `end`.
inline constexpr FeatureLevel kPrefixBoundsLevel = kSeventhLevel;
/// A transaction may carry a result, which is stored under its idempotency key.
inline constexpr FeatureLevel kTxnResultLevel = kSeventhLevel;
/// A database may keep large values in files beside its tables.
inline constexpr FeatureLevel kValueFilesLevel = kSeventhLevel;
/// An `add` may keep the expiry of its key.
inline constexpr FeatureLevel kKeepTtlLevel = kEighthLevel;
/// A lease may last longer than 30 days.
inline constexpr FeatureLevel kLongLeasesLevel = kEighthLevel;
/// A put may keep the expiry of its key.
inline constexpr FeatureLevel kPutKeepsTtlLevel = kEleventhLevel;
/// A transaction may claim jobs.
inline constexpr FeatureLevel kClaimLevel = kTwelfthLevel;
/// A list in the log may go backward.
inline constexpr FeatureLevel kReverseListLevel = kTwelfthLevel;
/// A key's ttl may be longer than 30 days.
inline constexpr FeatureLevel kLongTtlLevel = kTwelfthLevel;

/// The lowest level that a peer must offer, and at which a group serves.
inline constexpr FeatureLevel kOldestPeerLevel = kTenthLevel;
/// The highest level that this build can apply.
inline constexpr FeatureLevel kNewestLevel = kTwelfthLevel;

}  // namespace cairn::kv
