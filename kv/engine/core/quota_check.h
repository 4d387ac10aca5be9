// The interface through which the items table checks quotas before it writes.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "kv/command/codec/command.h"
#include "kv/command/codec/commit_command.h"
#include "kv/command/util/key_set.h"
#include "kv/engine/core/table.h"

namespace cairn::kv {

/// A put or a removal that a command is about to make.
struct IntendedWrite {
  std::string_view key;
  std::size_t value_bytes = 0;
  bool removes = false;
};

[[nodiscard]] inline std::vector<IntendedWrite> intended_writes(
    const std::vector<Operation>& operations) {
  std::vector<IntendedWrite> writes;
  writes.reserve(operations.size());
  for (const Operation& op : operations)
    writes.push_back({op.key, op.value_bytes().size(), op.kind != Operation::Kind::kPut});
  return writes;
}

/// Group::quota_check points to an implementation while the group has quotas.
class QuotaCheck {
 public:
  /// Returns the refusal of a command whose writes, taken together, would grow a prefix beyond its
  /// quota or this partition's share of it. Of several writes of a key the last one counts.
  virtual EngineResult<std::optional<Answer>> refusal(Applying& entry,
                                                      const std::vector<IntendedWrite>& writes) = 0;
  /// Returns the quotas on any of these keys. What prepared transactions may add counts as used.
  [[nodiscard]] virtual std::vector<ReportedQuota> quotas_on(const KeySet& keys) = 0;
  virtual void forfeit(const ForfeitedShare& share) = 0;

 protected:
  ~QuotaCheck() = default;
};

}  // namespace cairn::kv
