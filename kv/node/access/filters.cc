#include "kv/node/access/filters.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "kv/command/codec/limits.h"
#include "kv/command/codec/list_cursor.h"
#include "kv/command/requests/data_requests.h"
#include "kv/node/replica/read/scans.h"

namespace cairn::kv {
namespace {

/// A page reads no further sub-range once it holds this many bytes.
constexpr std::size_t kPartedPageBytesMax = 1u << 20;

/// Builds one page of a scan from the sub-ranges ("parts") that the user may read.
class PartedList : public std::enable_shared_from_this<PartedList> {
 public:
  PartedList(ScanOptions&& options, std::vector<KeyRange> parts, ScanFunction scan,
             Callback<ScanResult>&& done)
      : options_(std::move(options)),
        parts_(std::move(parts)),
        scan_(std::move(scan)),
        done_(std::move(done)) {}

  /// Starts reading. `left` is what remains of the range beyond the cursor.
  void start(const KeyRange& left) {
    std::erase_if(parts_, [&](const KeyRange& part) { return intersection(part, left).empty(); });
    // If no part remains, scan an empty range to get the revision from which a watch can continue.
    if (parts_.empty()) parts_.push_back({key_after(left.start), key_after(left.start)});
    if (!options_.reverse) std::reverse(parts_.begin(), parts_.end());
    if (!options_.cursor.empty()) {
      const ListCursor cursor = decode_list_cursor(options_.cursor).value_or(ListCursor());
      if (cursor.moment.past) options_.read.revision = cursor.moment.revision;
      const bool inside =
          parts_.back().contains(decode_cursor(cursor.position).value_or(ScanCursor()).key);
      position_ = cursor.position;
      if (!inside) options_.cursor.clear();
      // The cursor's folder may reach into the next part.
      if (!inside && !parts_.back().empty()) parts_.back() = intersection(parts_.back(), left);
    }
    read_parts();
  }

 private:
  /// Scans the next parts. A scan may call back synchronously, so this loops instead of recursing.
  void read_parts() {
    again_ = true;
    if (std::exchange(looping_, true)) return;
    while (std::exchange(again_, false)) {
      ScanOptions part = options_;
      part.start = parts_.back().start;
      part.end = parts_.back().end;
      if (part.delimiter.empty()) part.prefix.clear();
      part.limit = options_.limit - static_cast<std::uint32_t>(entries_of(page_));
      scan_(std::move(part), [self = shared_from_this()](Result<ScanResult> read) {
        self->part_read(std::move(read));
      });
    }
    looping_ = false;
  }

  void part_read(Result<ScanResult>&& read) {
    // Retry without the cursor's snapshot: after rights change, it may be of other partitions.
    const bool has_moment = !options_.cursor.empty() && options_.cursor != position_;
    if (!read && read.error().code == Errc::kBadRequest && has_moment) {
      options_.cursor = position_;
      return read_parts();
    }
    if (!read) return done_(std::move(read));
    add(*read);
    options_.cursor.clear();
    const KeyRange finished = std::move(parts_.back());
    parts_.pop_back();
    if (ends_with_folder()) skip_folder(page_.prefixes.back());
    if (page_.next || parts_.empty()) return done_(std::move(page_));
    if (entries_of(page_) < options_.limit && bytes_ <= kPartedPageBytesMax) return read_parts();
    page_.next =
        ends_with_folder()
            ? encode_cursor({kAfterFolder, std::max(page_.prefixes.back(), finished.start)})
            : encode_cursor({0, page_.items.back().key});
    if (const Revision past = options_.read.revision; past != 0)
      page_.next = encode_list_cursor({.revision = past, .past = true}, *page_.next);
    done_(std::move(page_));
  }

  [[nodiscard]] bool ends_with_folder() const {
    if (page_.prefixes.empty() || page_.items.empty()) return !page_.prefixes.empty();
    return (page_.prefixes.back() < page_.items.back().key) == options_.reverse;
  }

  /// Takes a folder out of the remaining parts, so that it is listed only once.
  void skip_folder(const std::string& folder) {
    const KeyRange beyond =
        options_.reverse ? KeyRange{"", folder} : KeyRange{prefix_end(folder), ""};
    if (beyond == KeyRange()) parts_.clear();  // No key follows a folder of 0xFF bytes.
    for (; !parts_.empty(); parts_.pop_back()) {
      parts_.back() = intersection(parts_.back(), beyond);
      if (!parts_.back().empty()) break;
    }
  }

  void add(ScanResult& part) {
    for (const std::string& folder : part.prefixes) bytes_ += folder.size();
    std::ranges::move(part.prefixes, std::back_inserter(page_.prefixes));
    for (const Item& item : part.items) bytes_ += item.key.size() + item.value.size();
    std::move(part.items.begin(), part.items.end(), std::back_inserter(page_.items));
    page_.count += part.count;
    page_.next = std::move(part.next);
    page_.revision = std::max(page_.revision, part.revision);
    Served& served = page_.served;
    served.path = std::max(served.path, part.served.path);
    served.age =
        served.age && part.served.age ? std::max(served.age, part.served.age) : std::nullopt;
  }

  ScanOptions options_;
  std::vector<KeyRange> parts_;  // in reverse order of reading
  const ScanFunction scan_;
  const Callback<ScanResult> done_;
  std::string position_;  // the cursor without its snapshot
  ScanResult page_{.served = {ReadPath::kReadIndex, std::chrono::milliseconds{0}},
                   .filtered = true};
  std::size_t bytes_ = 0;
  bool looping_ = false, again_ = false;
};

void filter_events(const KeySet& readable, std::vector<Event>& events) {
  // Move each revision's cursor to the last of its events that is kept.
  Event* kept = nullptr;
  for (Event& event : events) {
    const Revision revision = event.item.mod_revision;
    const bool ends_revision =
        &event == &events.back() || (&event)[1].item.mod_revision != revision;
    if (readable.contains(event.item.key))
      kept = &event;
    else if (ends_revision && kept != nullptr && kept->item.mod_revision == revision)
      kept->cursor = std::move(event.cursor);
  }
  std::erase_if(events, [&](const Event& event) { return !readable.contains(event.item.key); });
}

/// Returns the highest possible name that is below `name`, which must not be empty.
std::string name_before(std::string name) {
  const auto last = static_cast<unsigned char>(name.back());
  name.pop_back();
  if (last == 0) return name;
  name.push_back(static_cast<char>(last - 1));
  name.resize(std::max<std::size_t>(name.size(), kCommandKeyBytesMax), '\xff');
  return name;
}

void filter_locks(const KeySet& readable, const std::string& prefix, LockList& list) {
  const KeyRange asked = range_of_prefix(prefix);
  list.filtered = !readable.covers(asked);
  std::erase_if(list.locks, [&](const LockState& lock) { return !readable.contains(lock.name); });
  if (!list.next || readable.contains(*list.next)) return;
  // The cursor names a hidden lock. Replace it by the end of the readable range before the lock,
  // from which skip_hidden_locks() finds the next readable range.
  const std::string hidden = *std::exchange(list.next, std::nullopt);
  if (readable.within({hidden, asked.end}).empty()) return;
  const std::vector<KeyRange> before = readable.within({asked.start, hidden});
  list.next = before.empty() ? asked.start : before.back().end;
}

bool may_see_quota(const Principal& user, const Quota& quota) {
  return user.readable.covers(range_of_prefix(quota.prefix)) ||
         std::any_of(user.administered.begin(), user.administered.end(),
                     [&quota](const std::string& own) { return quota.prefix.starts_with(own); });
}

KeyRange listed_range(const ScanOptions& options) {
  return range_of_prefix(options.prefix, options.start, options.end);
}

}  // namespace

bool has_gaps(const KeySet& readable, const ScanOptions& options) {
  return readable.within(listed_range(options)).size() > 1;
}

void scan_readable(const KeySet& readable, ScanOptions&& options, ScanFunction scan,
                   Callback<ScanResult>&& done) {
  const KeyRange asked = listed_range(options);
  if (readable.covers(asked)) return scan(std::move(options), std::move(done));
  const Result<EngineView::Range> left = range_of(options);
  if (!left) return done(left.error());
  std::make_shared<PartedList>(std::move(options), readable.within(asked), std::move(scan),
                               std::move(done))
      ->start({left->start, left->end});
}

void filter_reply(const Principal& user, const Request& asked, Reply& reply) {
  if (auto* const batch = std::get_if<EventBatch>(&reply)) {
    filter_events(user.readable, batch->events);
    batch->filtered = !user.readable.covers(range_of_watch(std::get<EventsRequest>(asked).watch));
  } else if (auto* const lease = std::get_if<Lease>(&reply)) {
    const auto hidden = [&user](const std::string& key) { return !user.readable.contains(key); };
    lease->filtered = std::erase_if(lease->keys, hidden) > 0;
    if (lease->filtered) lease->more = false;
  } else if (auto* const leases = std::get_if<LeaseList>(&reply)) {
    leases->filtered = !user.leasable.covers({});
    if (leases->filtered)
      std::erase_if(leases->leases,
                    [&user](const ListedLease& one) { return one.granted_by != user.id; });
  } else if (auto* const locks = std::get_if<LockList>(&reply)) {
    filter_locks(user.readable, std::get<LockListRequest>(asked).prefix, *locks);
  } else if (auto* const list = std::get_if<Quotas>(&reply)) {
    std::erase_if(list->quotas,
                  [&user](const Quota& quota) { return !may_see_quota(user, quota); });
    const auto& wanted = std::get<QuotaRequest>(asked);
    list->filtered = wanted.action == QuotaRequest::Action::kList &&
                     !may_see_quota(user, {.prefix = wanted.prefix});
  }
}

std::optional<Error> refuse_filtered(const Principal& user, const Reply& reply) {
  const auto* const batch = std::get_if<EventBatch>(&reply);
  const auto* const lease = std::get_if<Lease>(&reply);
  if (!(batch != nullptr ? batch->filtered : lease != nullptr && lease->filtered))
    return std::nullopt;
  return Error(Errc::kForbidden,
               "the user " + user.name + " lacks the right `read` on some of the keys");
}

std::optional<Error> narrow_to_own_leases(const Principal& user, LeaseListRequest& asked) {
  if (user.leasable.covers({})) return std::nullopt;
  if (asked.granted_by != 0 && asked.granted_by != user.id)
    return Error(Errc::kForbidden, "the user " + user.name +
                                       " lacks the right `lease` on all keys, and so may list only "
                                       "its own leases");
  asked.granted_by = user.id;
  return std::nullopt;
}

void skip_hidden_locks(const Principal& user, LockListRequest& asked) {
  KeyRange left = range_of_prefix(asked.prefix);
  if (!asked.cursor.empty()) {
    if (!left.contains(asked.cursor)) return;  // The lock listing refuses this cursor later.
    left.start = key_after(asked.cursor);
  }
  const std::vector<KeyRange> parts = user.readable.within(left);
  if (!parts.empty() && parts.front().start > left.start)
    asked.cursor = name_before(parts.front().start);
}

void hide_last_key(RemovePrefixResult& result) {
  if (const auto cursor = result.next ? decode_cursor(*result.next) : std::nullopt)
    result.next = encode_cursor({cursor->partition, {}, cursor->pass});
}

}  // namespace cairn::kv
