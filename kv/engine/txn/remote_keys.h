// The keys of other partitions, as the entry that decides a transaction sees them. Their items come
// with the command or were staged before it, and cannot change because their partitions have locked
// them. What the transaction writes to them is set aside for its decision.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command/codec/commit_command.h"
#include "kv/command/util/key_set.h"
#include "kv/engine/txn/txn_plan.h"

namespace cairn::kv {

/// A TxnSource over local and remote items. Reading a remote item that has not arrived fails, and
/// missing() then names the item.
class RemoteKeys final : public TxnSource {
 public:
  /// `own` has the items of the deciding partition.
  RemoteKeys(const Command& command, const Decide& decide, std::span<const Gathered* const> staged,
             Revision revision, TxnSource& own);

  void begin_member(std::size_t position) override;
  boost::system::result<KeyStamps> stamps(std::string_view key) override;
  boost::system::result<std::optional<Item>> item(std::string_view key) override;
  boost::system::result<void> walk(const KeyRange& range, bool reverse,
                                   const Visitor& visit) override;
  [[nodiscard]] bool keeps_ttls() const override { return true; }

  /// Returns the key's remote item, or null for a key of the deciding partition.
  [[nodiscard]] const RemoteItem* find(std::string_view key) const;
  [[nodiscard]] const std::optional<MissingItems>& missing() const { return missing_; }
  [[nodiscard]] bool has_ended(const RemoteItem& of, LeaseId lease) const;

  void add_write(const RemoteItem& of, Operation write);
  /// Adds the share to the outcomes that write below its prefix.
  void add_forfeit(const ForfeitedShare& share);
  /// Records the prefix instead of the single removals below it, whose keys may not fit one record.
  void remove_by_prefix(const std::string& prefix);
  [[nodiscard]] Decision take_decision() { return std::move(decision_); }

 private:
  using Items = std::vector<const RemoteItem*>;

  struct Member {
    std::optional<std::string_view> key{};  // unset if the condition or operation uses a range
    std::uint32_t read_bytes = 0;
    bool is_own = false;
    bool reverse = false;
  };

  [[nodiscard]] Items::const_iterator first_from(std::string_view key) const;
  /// Says how far a walk of the range comes before items may be missing. The result has no items.
  [[nodiscard]] RemoteRange reach_in(const KeyRange& range, bool reverse) const;
  /// Says whether enough of the value has arrived for the current condition or operation, and no
  /// item is missing. A value that is too short is recorded as missing.
  bool require_value(const RemoteItem& remote);
  void miss(std::string_view key);

  const Gathered& gathered_;
  TxnSource& own_;
  std::vector<Member> members_;
  std::uint32_t position_ = 0;
  Items items_;   // in key order; of two copies, the one with the longer value
  KeySet whole_;  // `items_` has all items of other partitions in these ranges
  std::optional<MissingItems> missing_;
  Decision decision_;
};

}  // namespace cairn::kv
