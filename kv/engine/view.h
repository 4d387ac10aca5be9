// A frozen moment of all groups. Everything it says comes from one Moment, the groups'
// heads included, so applied index and content agree without any lock.
#pragma once

#include <array>
#include <chrono>
#include <map>
#include <memory>
#include <mutex>

#include "kv/engine/core/groups.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/core/ownership.h"
#include "kv/engine/engine.h"
#include "kv/engine/history/revision_gaps.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {

class SnapshotView final : public EngineView {
  struct Heads;

 public:
  /// Views of the same state share the heads that they have read. The engine keeps the newest.
  class NewestHeads {
    friend class SnapshotView;
    std::shared_ptr<Heads> of(const FrozenDatabase& state);

    std::mutex mutex_;
    Memtable::Sequence at_ = 0;
    std::shared_ptr<Heads> heads_;
  };

  SnapshotView(const Database& database, const Groups& groups, const LocalGaps& gaps,
               NewestHeads& newest, Life life)
      : database_(database),
        groups_(groups),
        made_at_ms_(groups.clock_ms()),
        hides_expired_(groups.hides_expired()),
        gaps_(gaps),
        brief_(life == Life::kBrief ? database.moment() : nullptr),
        lasting_(life == Life::kLasting ? database.lasting_moment() : nullptr),
        heads_(newest.of(*moment())) {}

  boost::system::result<std::optional<Item>> get(raft::GroupId group,
                                                 std::string_view key) const override;
  boost::system::result<std::optional<Item>> get_at(raft::GroupId group, std::string_view key,
                                                    Revision revision) const override;
  boost::system::result<std::optional<Item>> get_before(raft::GroupId group, std::string_view key,
                                                        Revision revision) const override;
  boost::system::result<Page> scan(raft::GroupId group, const Range& range) const override;
  std::unique_ptr<ItemCursor> cursor(raft::GroupId group, const Range& range) const override;
  boost::system::result<bool> usage_step(raft::GroupId group, const UsageRequest& asked,
                                         UsageProgress& so_far) const override;
  Revision revision(raft::GroupId group) const override;
  std::optional<Revision> last_change(raft::GroupId group) const override;
  std::uint32_t epoch(raft::GroupId group) const override;
  raft::Index applied(raft::GroupId group) const override;
  Revision oldest_revision(raft::GroupId group) const override;
  std::array<Buffer, 2> buffers() const override;

 private:
  struct Head : GroupRecord {
    OwnershipPtr ownership;
  };
  struct Heads {
    std::mutex mutex;
    std::map<raft::GroupId, Head> read;
  };
  /// The keys that a scan shows. Without a value it shows all that the group stores.
  using Shown = std::optional<HashedKeys>;

  Moment moment() const { return lasting_ ? lasting_->get() : brief_; }
  /// The head lives as long as the view.
  EngineResult<const Head*> head(raft::GroupId group) const;
  const Head* head_or_null(raft::GroupId group) const {
    const auto known = head(group);
    return known ? *known : nullptr;
  }
  /// Returns a cursor at the range's first key: the one that the page before has left, or a new
  /// one.
  ParkedCursor cursor_for(const std::string& prefix, const Range& range,
                          const Moment& frozen) const;
  static EngineResult<Shown> shown_by(const Head& record, const Range& range);
  EngineResult<Revision> oldest(raft::GroupId group, const Head& record) const;
  /// Fails with kCompacted if a restore or a recovery has cut the revision out of the past.
  EngineResult<void> check_gaps(raft::GroupId group, const GroupRecord& record,
                                Revision revision) const;
  /// Succeeds if the group can be read at `revision`.
  EngineResult<void> check_kept(raft::GroupId group, const Head& record, Revision revision) const;
  EngineResult<std::optional<Item>> get_past(raft::GroupId group, const GroupRecord& record,
                                             std::string_view key, Revision revision) const;
  EngineResult<Page> scan_past(raft::GroupId group, const GroupRecord& record, const Range& range,
                               const Shown& shown) const;
  EngineResult<Page> scan_present(raft::GroupId group, const GroupRecord& record,
                                  const Range& range, const Shown& shown) const;

  const Database& database_;
  const Groups& groups_;
  const std::uint64_t made_at_ms_;
  const bool hides_expired_;  // It is decided before the moment is taken, since expiry goes on.
  const LocalGaps& gaps_;
  const Moment brief_;  // One of these two is null.
  const std::shared_ptr<const LastingMoment> lasting_;
  const std::shared_ptr<Heads> heads_;
};

/// Tells what is left of the ttls of a group's present items at the lease time `now_ms`.
struct TtlCountdown {
  const Database& database;
  const Groups& groups;
  const Moment& moment;  // null reads the newest state
  raft::GroupId group = 0;
  std::uint64_t generation = 0;
  std::uint64_t now_ms = 0;

  [[nodiscard]] EngineResult<std::chrono::milliseconds> left_of(
      std::string_view key, std::chrono::milliseconds ttl) const;
  /// These two replace each ttl by what is left of it.
  [[nodiscard]] EngineResult<void> apply_to(Item& item) const;
  [[nodiscard]] EngineResult<void> apply_to(PackedItems& items) const;
  /// Says whether the ttl or the lease in an item's lifetime word has run out.
  [[nodiscard]] EngineResult<bool> has_expired(std::string_view key, std::uint64_t lifetime) const;
  [[nodiscard]] EngineResult<void> hide_if_expired(std::optional<Item>& item) const;
};

/// An item by its full key, as of `moment` or now.
EngineResult<std::optional<Item>> read_item_at(const Database& database, const Moment& moment,
                                               raft::GroupId group, std::uint64_t generation,
                                               std::string_view key);

}  // namespace cairn::kv
