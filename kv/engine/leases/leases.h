// How a put makes its key expire: with a lease, or by a ttl of its own.
//
// The lease, or the key's own timer, notes the revision of the put. On expiry it removes the key
// only if that revision is still the key's mod revision (hazard K7). So a plain put and a delete
// take a key off its lease without reading or writing anything more.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>

#include "cairn/kv/error.h"
#include "cairn/kv/item.h"
#include "kv/command/codec/lifetime_word.h"
#include "kv/engine/core/item_store.h"
#include "kv/engine/core/table.h"

namespace cairn::kv {

/// How a key expires. At most one of `lease` and `ttl_ms` is set; with neither, it never expires.
struct KeyLifetime {
  LeaseId lease = 0;
  std::uint64_t ttl_ms = 0;
  /// If set, `ttl_ms` is what remains of the key's ttl, and the stored deadline is kept. A
  /// recomputed deadline would drift with each write.
  bool keeps_deadline = false;
};

/// Returns why no key of this partition can be attached to the lease: kLeaseNotFound, or below
/// feature level 5 kCrossPartition. A command asks this for all its leases before it writes
/// anything.
[[nodiscard]] EngineResult<std::optional<Errc>> check_lease(Applying& entry, LeaseId lease);

/// Ties a key that this entry puts to its lease or ttl.
[[nodiscard]] EngineResult<void> attach_key(Applying& entry, std::string_view key,
                                            const KeyLifetime& lifetime);

/// Says whether an item that is put now records its ttl.
[[nodiscard]] inline bool items_keep_ttls(const Applying& entry) {
  return entry.group.record.level >= kItemTtlLevel;
}

/// Replaces the ttl of a stored item, if it has one, by the time that remains.
[[nodiscard]] EngineResult<void> count_down_ttl(Applying& entry, Item& item);

/// Puts an item. `known` is what ItemStore::look_up() returned, and check_lease() has passed.
[[nodiscard]] inline EngineResult<void> put_item(Applying& entry, std::string_view key,
                                                 std::string_view value,
                                                 const KeyLifetime& lifetime,
                                                 MetadataTable::Entry& known) {
  std::uint64_t word = lifetime.lease;
  if (lifetime.ttl_ms != 0 && word == 0 && items_keep_ttls(entry))
    word = ttl_word(std::chrono::milliseconds(lifetime.ttl_ms));
  entry.items.put(entry.group, entry.revision, key, value, known, word);
  if (lifetime.lease == 0 && lifetime.ttl_ms == 0) return {};
  return attach_key(entry, key, lifetime);
}

}  // namespace cairn::kv
