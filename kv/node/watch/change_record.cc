#include "kv/node/watch/change_record.h"

#include <cstddef>
#include <cstdint>

#include "kv/command/util/bytes.h"
#include "kv/command/util/little_endian.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kChangeRemoved = 1;
constexpr std::uint8_t kChangeExpired = 2;
constexpr std::uint8_t kChangeHasLease = 4;
constexpr std::uint8_t kChangeHasPrevious = 8;
constexpr std::uint8_t kChangeIsLate = 16;
constexpr std::uint8_t kChangeFlags = 31;
constexpr std::size_t kChangeHeadBytes = 39;

std::uint8_t flags_of(const ChangeView& change) {
  return static_cast<std::uint8_t>(
      (change.removed ? kChangeRemoved : 0) | (change.expired ? kChangeExpired : 0) |
      (change.lease != 0 ? kChangeHasLease : 0) | (change.has_previous ? kChangeHasPrevious : 0) |
      (change.late_at != 0 ? kChangeIsLate : 0));
}

}  // namespace

void append_change(std::string& out, const ChangeView& change) {
  // Build the header on the stack and append it once, because this runs for every put.
  char head[kChangeHeadBytes];
  store_le(flags_of(change), head);
  store_le(static_cast<std::uint16_t>(change.key.size()), head + 1);
  store_le(static_cast<std::uint32_t>(change.value.size()), head + 3);
  store_le(change.revision, head + 7);
  store_le(change.replaced, head + 15);
  store_le(change.create_revision, head + 23);
  store_le(change.version, head + 31);
  out.append(head, sizeof head);
  out.append(change.key);
  out.append(change.value);
  if (change.lease != 0) append_le(out, change.lease);
  if (change.late_at != 0) append_le(out, change.late_at);
  if (!change.has_previous) return;
  append_le(out, change.previous_lease);
  append_sized(out, change.previous_value);
}

bool take_change(std::string_view& bytes, ChangeView& change) {
  ByteReader in(bytes);
  const auto flags = in.le<std::uint8_t>();
  const auto key_size = in.le<std::uint16_t>();
  const auto value_size = in.le<std::uint32_t>();
  change.revision = in.le<std::uint64_t>();
  change.replaced = in.le<std::uint64_t>();
  change.create_revision = in.le<std::uint64_t>();
  change.version = in.le<std::uint64_t>();
  change.key = in.take(key_size);
  change.value = in.take(value_size);
  change.removed = (flags & kChangeRemoved) != 0;
  change.expired = (flags & kChangeExpired) != 0;
  change.lease = (flags & kChangeHasLease) != 0 ? in.le<std::uint64_t>() : 0;
  change.late_at = (flags & kChangeIsLate) != 0 ? in.le<std::uint64_t>() : 0;
  change.has_previous = (flags & kChangeHasPrevious) != 0;
  change.previous_lease = change.has_previous ? in.le<std::uint64_t>() : 0;
  change.previous_value = change.has_previous ? in.sized() : std::string_view();
  if (!in.ok() || flags > kChangeFlags) return false;
  bytes = in.rest();
  return true;
}

}  // namespace cairn::kv
