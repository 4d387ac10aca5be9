// Finds the records of leases in a key space whose keys begin with a lease's id. Leases that end
// together were often granted together, and next() is much cheaper than a seek.
#pragma once

#include <optional>
#include <string_view>

#include "kv/command/codec/lease_id.h"
#include "kv/command/util/bytes.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/table.h"

namespace cairn::kv {

/// The cursor sees the database as it was at its first use, and serves one log entry.
class LeaseCursor {
 public:
  LeaseCursor(Applying& entry, Space space) : entry_(entry), space_(space) {}

  /// Says whether the lease of `key` was granted shortly after the lease that was last looked up.
  [[nodiscard]] bool is_near(std::string_view key) const {
    const LeaseId id = id_in(key);
    return id > last_ && id - last_ <= kNear;
  }
  /// Notes a lease that was found without the cursor.
  void skip(std::string_view key) {
    last_ = id_in(key);
    placed_ = false;
  }
  /// Moves to the first record from `key` on. The caller may step up to the next lease's records.
  Cursor& seek(std::string_view key) {
    if (!cursor_)
      cursor_.emplace(entry_.database, entry_.group.prefix(space_), nullptr, false,
                      Cursor::Begin::kNowhere);
    if (!placed_ || !is_near(key) || !steps_to(key)) cursor_->seek(key);
    last_ = id_in(key);
    placed_ = true;
    return *cursor_;
  }

 private:
  /// The greatest distance of ids that counts as near. It is small because a step passes the
  /// tombstones of all leases in between.
  static constexpr LeaseId kNear = LeaseId{64} << kLeaseHomeBits;
  static constexpr int kStepsMax = 4;

  static LeaseId id_in(std::string_view key) { return ByteReader(key).be<LeaseId>(); }

  bool steps_to(std::string_view key) {
    for (int steps = 0; cursor_->valid() && cursor_->key() < key; cursor_->next())
      if (steps++ == kStepsMax) return false;
    return true;
  }

  Applying& entry_;
  const Space space_;
  std::optional<Cursor> cursor_;
  LeaseId last_ = 0;
  bool placed_ = false;  // the cursor has not passed any lease after `last_`
};

}  // namespace cairn::kv
