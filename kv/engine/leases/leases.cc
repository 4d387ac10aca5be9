#include "kv/engine/leases/leases.h"

#include <string>

#include "kv/engine/core/lease_records.h"
#include "kv/engine/leases/timed_records.h"

namespace cairn::kv {

EngineResult<std::optional<Errc>> check_lease(Applying& entry, LeaseId lease) {
  const auto record = TimedRecords(entry).read<LeaseRecord>(numbered_key(lease));
  if (!record) return record.error();
  if (!record->alive()) return std::optional(Errc::kLeaseNotFound);
  if (record->state == LeaseState::kElsewhere && entry.group.record.level < kLeaseBranchesLevel)
    return std::optional(Errc::kCrossPartition);
  return std::optional<Errc>();
}

EngineResult<void> count_down_ttl(Applying& entry, Item& item) {
  if (item.ttl.count() == 0) return {};
  const TimedRecords records(entry);
  const auto life = records.read<KeyLifeRecord>(item.key);
  if (!life) return life.error();
  item.ttl = life->left_of(item.ttl, records.now_ms());
  return {};
}

EngineResult<void> attach_key(Applying& entry, std::string_view key, const KeyLifetime& lifetime) {
  TimedRecords records(entry);
  if (lifetime.lease == 0) {
    auto life = records.read<KeyLifeRecord>(key);
    if (!life) return life.error();
    if (!lifetime.keeps_deadline || !life->stored())
      life->deadline_ms = records.deadline_after(lifetime.ttl_ms);
    life->mod_revision = entry.revision;
    records.write(key, *life);
    return {};
  }
  const std::string attached = numbered_key(lifetime.lease, key);
  const EngineResult<Revision> before = records.read_revision(Space::kLeaseKey, attached);
  if (!before) return before.error();
  records.replace_revision(Space::kLeaseKey, attached, *before, entry.revision);
  if (*before != 0) return {};
  const std::string id = numbered_key(lifetime.lease);
  auto lease = records.read<LeaseRecord>(id);
  if (!lease) return lease.error();
  // A transaction that was prepared in time may attach its key to a lease that has ended since.
  if (lease->state == LeaseState::kUnbound) lease->state = LeaseState::kHere;
  ++lease->keys;
  const bool ring_now = lease->needs_sweep() && lease->timer_ms > records.now_ms();
  records.write(id, *lease, ring_now ? records.now_ms() : lease->timer_ms);
  return {};
}

}  // namespace cairn::kv
