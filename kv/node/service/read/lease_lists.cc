#include "kv/node/service/read/lease_lists.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <utility>

#include "kv/command/codec/limits.h"
#include "kv/command/util/bytes.h"

namespace cairn::kv {
namespace {

constexpr std::uint32_t kListedEntriesMax = 10'000;
constexpr std::size_t kListedBytesMax = 4u << 20;

std::optional<Error> check_page(std::uint32_t limit, bool cursor_fits) {
  if (limit < 1 || limit > kListedEntriesMax)
    return Error(Errc::kBadRequest, "limit must be 1 to 10000");
  if (!cursor_fits) return Error(Errc::kBadRequest, "the cursor is not one that this list gave");
  return std::nullopt;
}

std::string cursor_behind(const ListedLease& lease) {
  return lease_cursor_after(lease.id);
}
std::string cursor_behind(const LockState& lock) {
  return lock.name;
}

std::size_t listed_bytes(const ListedLease& lease) {
  return sizeof lease;
}
std::size_t listed_bytes(const LockState& lock) {
  std::size_t bytes = lock.name.size() + lock.value.size();
  for (const ListedWaiter& waiter : lock.waiters) bytes += waiter.value.size();
  return bytes;
}

template <class List, class Entry>
List merge_entries(std::vector<List>& parts, std::uint32_t limit,
                   std::vector<Entry> List::*entries) {
  List all;
  std::map<std::string, Entry*> ordered;
  for (List& part : parts) {
    all.revision = std::max(all.revision, part.revision);
    // End at the lowest cursor of any truncated part, since that part's later entries are unknown.
    if (part.next && (!all.next || *part.next < *all.next)) all.next = part.next;
    for (Entry& entry : part.*entries) ordered.emplace(cursor_behind(entry), &entry);
  }
  std::vector<Entry>& page = all.*entries;
  std::size_t bytes = 0;
  for (const auto& [cursor, entry] : ordered) {
    if (all.next && cursor > *all.next) break;
    if (page.size() == limit || bytes > kListedBytesMax) {
      all.next = cursor_behind(page.back());
      break;
    }
    bytes += listed_bytes(*entry);
    page.push_back(std::move(*entry));
  }
  return all;
}

}  // namespace

std::optional<Error> check_list_request(const LeaseListRequest& asked) {
  return check_page(asked.limit, asked.cursor.empty() || asked.cursor.size() == sizeof(LeaseId));
}

std::optional<Error> check_list_request(const LockListRequest& asked) {
  if (asked.prefix.size() > kCommandKeyBytesMax)
    return Error(Errc::kKeyTooLarge, "the prefix is over 4096 bytes, so no lock's name has it");
  const bool is_name =
      asked.cursor.size() <= kTxnEndBytesMax && asked.cursor.starts_with(asked.prefix);
  return check_page(asked.limit, asked.cursor.empty() || is_name);
}

std::string lease_cursor_after(LeaseId id) {
  std::string cursor;
  append_be(cursor, id);
  return cursor;
}

LeaseList merge_lists(std::vector<LeaseList> parts, std::uint32_t limit) {
  return merge_entries(parts, limit, &LeaseList::leases);
}

LockList merge_lists(std::vector<LockList> parts, std::uint32_t limit) {
  return merge_entries(parts, limit, &LockList::locks);
}

}  // namespace cairn::kv
