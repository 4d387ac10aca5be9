// The interface to which the engine reports item changes. The event log of kv/node/watch implements
// it.
#pragma once

#include <cstdint>
#include <string_view>

#include "cairn/kv/item.h"
#include "raft/types.h"

namespace cairn::kv {

/// What an entry did to one item. It owns none of its bytes.
struct ChangeView {
  std::string_view key{};
  std::string_view value{};  // empty if the item was removed
  Revision revision = 0;
  Revision replaced = 0;  // the key's mod revision before; 0 if it was absent
  /// `create_revision` and `version` are those of the item that was put or removed.
  Revision create_revision = 0;
  std::uint64_t version = 0;
  LeaseId lease = 0;  // of the item that was put
  bool removed = false;
  bool expired = false;
  /// The previous value and lease (those at `replaced`) are set only if they were asked for.
  bool has_previous = false;
  std::string_view previous_value{};
  LeaseId previous_lease = 0;
  /// The revision of the entry that made a late write, or 0 for other changes. A write is late if
  /// another partition decided its transaction, so that the entry's revision is above `revision`.
  Revision late_at = 0;

  /// Returns the revision of the entry that made the change. These rise along a group's log.
  [[nodiscard]] Revision position() const { return late_at != 0 ? late_at : revision; }
};

/// Receives the changes. The apply thread makes all calls except make_durable().
class ChangeSink {
 public:
  virtual ~ChangeSink() = default;

  /// Says whether a change of this key should carry the item that it replaces, which may cost a
  /// read of the database.
  [[nodiscard]] virtual bool wants_previous(raft::GroupId group, std::string_view key) = 0;
  virtual void changed(raft::GroupId group, const ChangeView& change) = 0;
  /// Reports that the changes since the last call are all the group's changes after revision
  /// `after` and up to `upto`. It is called before any of them can be read or flushed. After a
  /// crash the same revisions may be reported again, and a snapshot skips revisions.
  /// `undecided_from` is the revision of the oldest transaction that is still prepared, or 0.
  virtual void settled(raft::GroupId group, Revision after, Revision upto,
                       Revision undecided_from) = 0;
  /// Makes all changes reported by settled() durable. It is called in the background before the
  /// database flushes, because flushed entries are never applied again.
  virtual void make_durable() = 0;
};

}  // namespace cairn::kv
