// Where things stand in LevelDB and what their bytes mean. kv/FORMAT.md says it in words; the two
// change together.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/item.h"
#include "kv/command/codec/feature_level.h"
#include "kv/engine/core/timeline.h"
#include "kv/engine/storage/common/hash.h"
#include "kv/engine/storage/values/value_format.h"
#include "raft/types.h"

namespace cairn::kv {

/// Key spaces of a group's generation. The numbers are part of the format; spaces marked reserved
/// are empty in this format version.
enum class Space : std::uint8_t {
  kCurrent = 1,
  kOldItem = 2,
  kOldItemIndex = 3,
  kSession = 4,
  kSessionAnswer = 5,
  kIdempotency = 6,
  kIdempotencyExpiry = 7,
  kPrepared = 8,
  kDecision = 9,
  kAttempt = 10,
  kUsage = 11,
  kTimer = 12,
  kLease = 13,
  kLeaseKey = 14,
  kKeyLife = 15,
  kLock = 16,
  kLockWaiter = 17,
  kPolicy = 19,
  kQuota = 22,
};

// --- keys
// -----------------------------------------------------------------------------------------

[[nodiscard]] std::string identity_key();
[[nodiscard]] std::string group_key(raft::GroupId group);
[[nodiscard]] std::optional<raft::GroupId> parse_group_key(std::string_view key);
/// Beside the group's record: the rolling hash of its items.
[[nodiscard]] std::string state_hash_key(raft::GroupId group);
/// Prefix of all group keys.
[[nodiscard]] std::string groups_prefix();
/// Says that a generation is not (or no longer) anybody's and is to be removed.
[[nodiscard]] std::string garbage_key(raft::GroupId group, std::uint64_t generation);
[[nodiscard]] std::string garbage_prefix();
struct Garbage {
  raft::GroupId group = 0;
  std::uint64_t generation = 0;
};
[[nodiscard]] std::optional<Garbage> parse_garbage_key(std::string_view key);

/// Prefix of everything a generation of a group consists of.
[[nodiscard]] std::string generation_prefix(raft::GroupId group, std::uint64_t generation);
/// generation_prefix and the space.
[[nodiscard]] std::string space_prefix(raft::GroupId group, std::uint64_t generation, Space space);
/// Writes the same bytes to `out`, without an allocation.
inline constexpr std::size_t kSpacePrefixBytes = kGenerationPrefixBytes + 1;
void store_space_prefix(raft::GroupId group, std::uint64_t generation, Space space, char* out);

// --- values
// ---------------------------------------------------------------------------------------

struct EngineIdentity {
  FeatureLevel format = kFirstLevel;
  std::uint64_t cluster = 0;
  std::uint64_t node = 0;
  friend bool operator==(const EngineIdentity&, const EngineIdentity&) = default;
};
[[nodiscard]] std::string encode_identity(const EngineIdentity& identity);
[[nodiscard]] std::optional<EngineIdentity> decode_identity(std::string_view bytes);

/// The number of records that each table counts, by the table's first space.
class TableCounts {
 public:
  [[nodiscard]] std::uint32_t of(Space space) const {
    const auto found = nonzero_.find(space);
    return found == nonzero_.end() ? 0 : found->second;
  }
  void set(Space space, std::uint32_t count) {
    if (count != 0)
      nonzero_[space] = count;
    else if (of(space) != 0)
      nonzero_.erase(space);
  }
  [[nodiscard]] const std::map<Space, std::uint32_t>& nonzero() const { return nonzero_; }
  friend bool operator==(const TableCounts&, const TableCounts&) = default;

 private:
  std::map<Space, std::uint32_t> nonzero_;
};

/// A group's head. Its replicated part stands in snapshots and digests; the rest is this node's.
struct GroupRecord {
  // Replicated: a pure function of the log up to `applied`.
  raft::Index applied = 0;
  raft::Term applied_term = 0;
  raft::Configuration config;
  raft::Index config_index = 0;
  Revision last_revision = 0;
  Revision ceiling = 0;
  std::uint64_t lease_elapsed = 0;
  std::uint32_t epoch = 0;
  FeatureLevel level = kFirstLevel;
  TableCounts counts;
  /// No item has changed after it. Below level 3 it is not stored, and read as `last_revision`.
  Revision last_change = 0;
  /// The rise to level 5 sets it. Items that were put up to here do not record their ttl.
  Revision ttls_unknown_until = 0;
  /// From level 5 on, the highest fencing token that this group or a giver of keys has forgotten.
  Revision forgotten_token = 0;
  Timeline timeline;  // It begins with the first command at kTimelineLevel.
  // Local.
  std::uint64_t generation = 0;
  raft::Index installed_index = 0;
  raft::Term installed_term = 0;

  /// Returns a revision after which no item has changed, at any level.
  [[nodiscard]] Revision change_bound() const {
    return level < kCoordinationLevel ? last_revision : last_change;
  }
  /// Returns the log time of the last entry. Every window is measured in it.
  [[nodiscard]] std::uint64_t log_time_ms() const;
  /// Returns a log time by which the revision had been made.
  [[nodiscard]] std::uint64_t log_time_of(Revision revision) const;
  /// Returns a revision up to which every entry is at least `ms` older than the last one.
  [[nodiscard]] Revision revision_ago(std::uint64_t ms) const;
};
[[nodiscard]] std::string encode_replicated(const GroupRecord& record);
[[nodiscard]] std::optional<GroupRecord> decode_replicated(std::string_view bytes);
[[nodiscard]] std::string encode_group(const GroupRecord& record);
void encode_group(const GroupRecord& record, std::string& into);
[[nodiscard]] std::optional<GroupRecord> decode_group(std::string_view bytes);

/// What is known of a key without its value.
struct ItemMeta {
  Revision create_revision = 0;
  Revision mod_revision = 0;
  std::uint64_t version = 0;
  std::uint64_t lease = 0;  // a lifetime word (kv/command/codec/lifetime_word.h)
  std::uint32_t value_size = 0;
  Hash128 value_hash;
};
/// The trailer follows the value in a record of Space::kCurrent.
void append_item_trailer(std::string& out, const ItemMeta& meta);
/// nullopt if this is no such record. The hash is not compared with the value.
[[nodiscard]] std::optional<ItemMeta> parse_item_trailer(std::string_view record);
/// Also takes a placed record, so it is only for what this node's database gives.
[[nodiscard]] std::optional<ItemMeta> parse_stored_item(std::string_view record);
/// Cuts the trailer off; nullopt if the record is damaged, value hash included.
[[nodiscard]] std::optional<Item> to_item(std::string_view key, std::string&& record);

}  // namespace cairn::kv
