// Ties the cursor of a prefix delete to the bounds of that delete.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "cairn/kv/item.h"
#include "kv/cluster/placement/hash.h"
#include "kv/command/codec/bounds.h"
#include "kv/command/codec/plain_form.h"
#include "kv/command/util/hex.h"
#include "kv/command/util/range.h"
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

/// The first byte of a cursor with bounds. No plain cursor starts with it, so a release that does
/// not support bounds refuses the cursor.
inline constexpr char kBoundedCursorLead = 'b';

/// Returns the prefix of every cursor of a delete with these bounds, or "" without bounds.
inline std::string bounds_mark_of(const RemovePrefixOptions& options) {
  if (!has_bounds(options)) return {};
  const std::uint64_t hash = hash_bytes(to_plain_form(KeyRange{options.start, options.end}), {});
  return kBoundedCursorLead + encode_hex(to_plain_form(hash));
}

inline Callback<RemovePrefixResult> marking_cursor(std::string mark,
                                                   Callback<RemovePrefixResult> done) {
  return [mark = std::move(mark), done = std::move(done)](Result<RemovePrefixResult> result) {
    if (result && result->next) result->next->insert(0, mark);
    done(std::move(result));
  };
}

}  // namespace cairn::kv
