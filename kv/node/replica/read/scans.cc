#include "kv/node/replica/read/scans.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cmath>
#include <memory>
#include <numeric>
#include <utility>

#include "kv/cluster/placement/scope.h"
#include "kv/command/codec/bounds.h"
#include "kv/command/codec/list_cursor.h"
#include "kv/command/util/hex.h"
#include "kv/command/util/range.h"
#include "kv/node/replica/read/folders.h"
#include "kv/node/replica/read/read_routing.h"

namespace cairn::kv {
namespace {

constexpr std::uint32_t kListMax = 10'000;
constexpr std::size_t kResultBytesMax = 8u << 20;  // per answer, whatever its item limit
constexpr std::size_t kPageBytesMin = 64u << 10;   // per partition's share of an answer
constexpr std::size_t kSmallListBytes = 256u << 10;
constexpr std::size_t kSmallPageBytesMin = 2u << 10;
constexpr std::size_t kCursorMax = 16u << 10;
constexpr std::uint32_t kCursorPartitionMax = 999'999;
constexpr char kCursorVersion = '1';

/// Takes `lead` and a decimal number off the front of the text.
bool take_cursor_number(std::string_view& text, char lead, auto& number) {
  if (!text.starts_with(lead)) return false;
  const auto [end, error] = std::from_chars(text.data() + 1, text.data() + text.size(), number);
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  return error == std::errc();
}

/// Returns the weakest read path and the highest age of the pages. A higher ReadPath is weaker.
Served weakest_of(const std::vector<PageReply>& pages) {
  Served all{ReadPath::kReadIndex, std::chrono::milliseconds{0}};
  for (const PageReply& reply : pages) {
    const Served& one = reply.served;
    all.path = std::max(all.path, one.path);
    all.age = all.age && one.age ? std::max(all.age, one.age) : std::nullopt;
  }
  return all;
}

/// Returns a key that is always in the same partition as all keys of the scan, if there is one.
std::optional<std::string_view> tagged_key_of(const ScanOptions& options) {
  if (prefix_in_one_partition(options.prefix, kPartitionsMax)) return options.prefix;
  if (range_in_one_partition(options.start, options.end, kPartitionsMax)) return options.start;
  return std::nullopt;
}

/// Appends `part` to `page`, and deducts it from `range`'s limits. Returns true if `page` is done.
bool extend_page(const EngineView::Page& part, EngineView::Range& range, EngineView::Page& page) {
  for (std::size_t i = 0; i < part.items.size(); ++i) {
    const PackedItems::View item = part.items[i];
    page.items.add(item);
    range.bytes_max -= std::min(range.bytes_max, item.key.size() + item.value.size());
  }
  page.more = part.more;
  page.last_key = part.last_key;
  if (!part.interrupted || range.bytes_max == 0) return true;
  if (range.limit == 0) return false;
  range.limit -= part.count;
  return range.limit == 0;
}

/// Returns the byte limit of each partition's page, which shrinks with `groups` to bound the total.
std::size_t page_bytes_max(std::size_t groups, ListSize size) {
  groups = std::max<std::size_t>(groups, 1);
  if (size == ListSize::kSmall) return std::max(kSmallListBytes / groups, kSmallPageBytesMin);
  return std::clamp(2 * kResultBytesMax / groups, kPageBytesMin, EngineView::Range().bytes_max);
}

Callback<ScanResult> refusing_cut_short(std::uint32_t limit, Callback<ScanResult> done) {
  return [limit, done = std::move(done)](Result<ScanResult> result) {
    const bool is_cut_short = result && result->next && entries_of(*result) < limit;
    is_cut_short ? done(Error(Errc::kTooLarge)) : done(std::move(result));
  };
}

/// Wraps `done` to fail with kTooLarge if a page exceeds twice `bytes_max`. That can happen because
/// a page includes the item that crosses its limit, however large that item is.
Callback<PageReply> dropping_large(std::size_t bytes_max, Callback<PageReply> done) {
  return [bytes_max, done = std::move(done)](Result<PageReply> reply) {
    std::size_t bytes = 0;
    for (std::size_t i = 0; reply && i < reply->page.items.size(); ++i)
      bytes += reply->page.items[i].key.size() + reply->page.items[i].value.size();
    bytes > 2 * bytes_max ? done(Error(Errc::kTooLarge)) : done(std::move(reply));
  };
}

auto order_of(const ScanOptions& options) {
  return [reverse = options.reverse](std::string_view a, std::string_view b) {
    return reverse ? b < a : a < b;
  };
}

/// Sorts the items of several groups, and keeps one for each folder.
void sort_entries(const ScanOptions& options, std::vector<PackedItems::View>& all) {
  std::ranges::sort(all, order_of(options), &PackedItems::View::key);
  if (options.delimiter.empty()) return;
  const auto share_folder = [&options](const PackedItems::View& a, const PackedItems::View& b) {
    const std::string_view folder = folder_of(a.key, options.prefix.size(), options.delimiter);
    return !folder.empty() && b.key.starts_with(folder);
  };
  all.erase(std::unique(all.begin(), all.end(), share_folder), all.end());
}

/// Moves the items that stand for folders to the page's prefixes.
void name_folders(const ScanOptions& options, ScanResult& page) {
  for (Item& item : std::exchange(page.items, {})) {
    const std::string_view folder = folder_of(item.key, options.prefix.size(), options.delimiter);
    if (folder.empty())
      page.items.push_back(std::move(item));
    else
      page.prefixes.emplace_back(folder);
  }
}

}  // namespace

std::size_t list_bytes_max(std::size_t groups, std::size_t item_bytes_max) {
  const std::size_t pages = groups * (page_bytes_max(groups, ListSize::kLarge) + item_bytes_max);
  return pages + 2 * std::min(pages, kResultBytesMax + item_bytes_max);
}

std::string encode_cursor(const ScanCursor& cursor) {
  std::string text(1, kCursorVersion);
  text += std::to_string(cursor.partition);
  if (const auto& [epoch, done] = cursor.pass; epoch != PartitionMap::kFoundingEpoch)
    text += '_' + std::to_string(epoch) + '_' + std::to_string(done);
  return text + '-' + encode_hex(cursor.key);
}

std::optional<ScanCursor> decode_cursor(std::string_view text) {
  ScanCursor cursor;
  if (text.size() > kCursorMax || !take_cursor_number(text, kCursorVersion, cursor.partition) ||
      cursor.partition > kCursorPartitionMax)
    return std::nullopt;
  if (text.starts_with('_') && !(take_cursor_number(text, '_', cursor.pass.epoch) &&
                                 take_cursor_number(text, '_', cursor.pass.positions_done)))
    return std::nullopt;
  if (!text.starts_with('-')) return std::nullopt;
  std::optional<std::string> key = decode_hex(text.substr(1));
  if (!key) return std::nullopt;
  cursor.key = std::move(*key);
  return cursor;
}

Result<EngineView::Range> range_of(const ScanOptions& options) {
  if (auto bad = check_sizes(options)) return std::move(*bad);
  if (options.limit < 1 || options.limit > kListMax)
    return Error(Errc::kBadRequest, "limit must be 1 to 10000");
  if (options.delimiter.size() > kDelimiterBytesMax)
    return Error(Errc::kBadRequest, "a delimiter has at most 256 bytes");
  if (options.count_only && !options.delimiter.empty())
    return Error(Errc::kBadRequest, "count_only counts keys, not folders: leave out the delimiter");
  if (!options.prefix.empty())
    if (auto bad = check_bounds(options.prefix, options)) return std::move(*bad);
  KeyRange keys = range_of_prefix(options.prefix, options.start, options.end);
  EngineView::Range range;
  range.start = std::move(keys.start);
  range.end = std::move(keys.end);
  range.limit = options.limit;
  range.reverse = options.reverse;
  range.keys_only = options.keys_only;
  range.count_only = options.count_only;
  range.delimiter = options.delimiter;
  range.prefix_bytes = options.prefix.size();
  if (options.cursor.empty()) return range;
  const auto whole = decode_list_cursor(options.cursor);
  const auto cursor = whole ? decode_cursor(whole->position) : std::nullopt;
  if (!cursor) return Error(Errc::kBadRequest, "cursor is not one of this store's");
  const bool inside = !cursor->key.empty() && cursor->key >= range.start &&
                      (range.end.empty() || cursor->key < range.end);
  if (!inside) return Error(Errc::kBadRequest, "cursor belongs to another range");
  const std::string_view folder = folder_of(cursor->key, range.prefix_bytes, range.delimiter);
  skip_past(cursor->key, cursor->partition == kAfterFolder ? folder : "", range);
  return range;
}

std::vector<raft::GroupId> groups_of_scan(const ScanOptions& options, const PartitionMap& map) {
  const Revision revision = options.read.revision;
  if (const auto key = tagged_key_of(options)) {
    const raft::GroupId owner = map.group_of(*key);
    if (revision == 0 || revision >= last_handover(map, owner).revision) return {owner};
  }
  return groups_with_keys(map, revision);
}

void note_pinned_groups(const ScanOptions& options, const PartitionMap& map, ListMoment& moment) {
  if (map.epoch() == PartitionMap::kFoundingEpoch) return;
  const std::vector<raft::GroupId> groups = groups_of_scan(options, map);
  if (groups.size() == 1 && tagged_key_of(options))
    moment.tag_group = groups.front();
  else
    moment.partitions = static_cast<std::uint32_t>(groups.size());
}

std::vector<raft::GroupId> pinned_groups(const ListMoment& moment, const ScanOptions& options,
                                         const PartitionMap& founding) {
  if (moment.partitions == 0 && moment.tag_group == 0) return groups_of_scan(options, founding);
  if (moment.tag_group != 0 && tagged_key_of(options)) return {moment.tag_group};
  std::vector<raft::GroupId> groups(moment.partitions);
  std::iota(groups.begin(), groups.end(), kMetadataGroup + 1);
  return groups;
}

boost::system::result<bool> scan_step(const EngineView& view, raft::GroupId group,
                                      EngineView::Range& range, EngineView::Page& page) {
  if (!range.delimiter.empty()) return fold_step(view, group, range, page);
  if (range.count_only) range.limit = kListMax;
  auto part = view.scan(group, range);
  if (!part) return {boost::system::in_place_error, part.error()};
  if (!range.count_only && !part->interrupted && page.count == 0) {
    page = std::move(*part);
    return true;
  }
  page.count += part->count;
  if (range.count_only ? !part->more : extend_page(*part, range, page)) return true;
  if (range.reverse)
    range.end = part->last_key;
  else
    range.start = key_after(part->last_key);
  return false;
}

boost::system::result<EngineView::Page> scan_fully(const EngineView& view, raft::GroupId group,
                                                   EngineView::Range range,
                                                   const std::atomic<bool>* given_up) {
  for (EngineView::Page page;;) {
    const auto done = scan_step(view, group, range, page);
    if (!done) return done.error();
    if (*done || (given_up != nullptr && *given_up)) return page;
  }
}

/// Inlines all callees, because the calls that construct an item's strings cost more than the copy.
[[gnu::flatten]] ScanResult merge_pages(const ScanOptions& options,
                                        const std::vector<PageReply>& pages) {
  ScanResult result{.served = weakest_of(pages)};
  const auto before = order_of(options);
  // The merged result must end at `horizon`, the earliest last key of any truncated page.
  std::optional<std::string> horizon;
  // A single page is in order already, so its items are read in place.
  const PackedItems* const only = pages.size() == 1 ? &pages.front().page.items : nullptr;
  std::vector<PackedItems::View> all;
  for (const PageReply& reply : pages) {
    result.revision = std::max(result.revision, reply.revision);
    result.count += reply.page.count;
    if (reply.page.more && (!horizon || before(reply.page.last_key, *horizon)))
      horizon = reply.page.last_key;
    if (only != nullptr) continue;
    for (std::size_t i = 0; i < reply.page.items.size(); ++i) all.push_back(reply.page.items[i]);
  }
  if (options.count_only) return result;
  sort_entries(options, all);
  const auto item_at = [&](std::size_t i) { return only != nullptr ? (*only)[i] : all[i]; };
  const std::size_t found = only != nullptr ? only->size() : all.size();
  std::size_t count = std::min<std::size_t>(found, options.limit);
  while (horizon && count > 0 && before(*horizon, item_at(count - 1).key)) --count;
  result.items.reserve(count);
  for (std::size_t i = 0, bytes = 0; i < count && bytes <= kResultBytesMax; ++i) {
    const PackedItems::View item = item_at(i);
    bytes += item.key.size() + item.value.size();
    result.items.push_back(item.item());
  }
  const bool more = horizon || result.items.size() < found;
  // A truncated page should have an item. If a peer sent an empty one, resume after its last key.
  if (more && !result.items.empty()) {
    const std::string& last = result.items.back().key;
    const bool is_folder = !folder_of(last, options.prefix.size(), options.delimiter).empty();
    result.next = encode_cursor({is_folder ? kAfterFolder : 0, last});
  } else if (horizon && !horizon->empty()) {
    result.next = encode_cursor({0, *horizon});
  }
  if (!options.delimiter.empty()) name_folders(options, result);
  result.count = result.items.size();
  return result;
}

namespace {

/// The state for reading one page of a scan: the groups to ask, the range, and their replies.
struct PageJob {
  ScanOptions options;
  EngineView::Range range;
  std::vector<raft::GroupId> groups{};
  std::vector<PageReply> pages{};
  std::vector<EngineView::Range> unread{};  // what follows each page, once it is folded
};

/// Returns how many items to ask of each group. Keys are spread by their hash, so a group seldom
/// has more of a page than its share and three standard deviations.
std::uint64_t items_of_each(std::uint32_t limit, std::size_t groups) {
  const double share = static_cast<double>(limit) / static_cast<double>(groups);
  return std::min<std::uint64_t>(limit,
                                 static_cast<std::uint64_t>(share + 3 * std::sqrt(share) + 2));
}

/// Returns how many more items of each group the page may need.
std::vector<std::uint64_t> items_lacking(const PageJob& job) {
  std::vector<std::uint64_t> lacking(job.pages.size());
  std::vector<std::string_view> keys;
  for (const PageReply& reply : job.pages)
    for (std::size_t i = 0; i < reply.page.items.size(); ++i)
      keys.push_back(reply.page.items[i].key);
  const auto before = order_of(job.options);
  const std::size_t limit = job.options.limit;
  if (keys.size() >= limit) std::ranges::nth_element(keys, keys.begin() + (limit - 1), before);
  for (std::size_t p = 0; p < lacking.size(); ++p) {
    const EngineView::Page& page = job.pages[p].page;
    if (!page.more || page.items.size() < job.range.limit) continue;  // no more items or bytes
    if (keys.size() >= limit && !before(page.last_key, keys[limit - 1])) continue;
    const auto is_known = [&](std::string_view key) { return !before(page.last_key, key); };
    lacking[p] = limit - std::min<std::size_t>(limit, std::ranges::count_if(keys, is_known));
  }
  return lacking;
}

void visit_groups(const PartitionMap& map, const std::shared_ptr<PageJob>& job, auto step,
                  const std::function<void()>& done) {
  visit_partitions(
      map, [job](const PartitionMap&) { return job->groups; }, std::move(step),
      [done](const Result<void>&) { done(); }, {.attempts_max = 1});
}

/// Reads more from groups with more of the page's items than expected. A failure shortens the page.
void fill_page(const PartitionMap& map, const std::shared_ptr<PageJob>& job,
               const PageSource& same_moment, const std::function<void()>& done) {
  auto read_on = [job, same_moment, lacking = items_lacking(*job)](
                     std::size_t index, raft::GroupId group, const Callback<void>& ended) {
    if (lacking[index] == 0) return ended({});
    const EngineView::Page& page = job->pages[index].page;
    EngineView::Range rest = job->range;
    rest.limit = lacking[index];
    for (std::size_t i = 0; i < page.items.size(); ++i)
      rest.bytes_max -=
          std::min(rest.bytes_max, page.items[i].key.size() + page.items[i].value.size());
    (rest.reverse ? rest.end : rest.start) =
        rest.reverse ? page.last_key : key_after(page.last_key);
    same_moment(index, group, rest, [job, index, rest, ended](Result<PageReply> more) mutable {
      if (more) extend_page(more->page, rest, job->pages[index].page);
      ended({});
    });
  };
  visit_groups(map, job, std::move(read_on), done);
}

/// Extends one group's folded page, on the node that was asked, until it is full.
struct GroupFold {
  /// After this many further reads, or a failed one, the page stays short.
  static constexpr int kReadsMax = 64;
  static constexpr std::uint64_t kItemsMin = 32;

  std::shared_ptr<PageJob> job;
  PageSource same_moment;
  std::size_t index;
  Callback<void> ended;
  int reads = 0;

  void take(const EngineView::Page& part) {
    EngineView::Page& page = job->pages[index].page;
    EngineView::Range& rest = job->unread[index];
    if (fold_into(part, rest, page) || page.count == rest.limit || !same_moment ||
        ++reads > kReadsMax)
      return ended({});
    read(next_part(rest, page, kItemsMin));
  }
  void read(EngineView::Range range) const {
    same_moment(index, job->groups[index], std::move(range),
                [next = *this](const Result<PageReply>& more) mutable {
                  more ? next.take(more->page) : next.ended({});
                });
  }
};

/// Returns how many more entries to ask of each group. A group has few of the small folders, and
/// every large one. So an estimate goes by its share of the entries so far.
std::vector<std::uint64_t> entries_lacking(const PageJob& job, bool estimates) {
  std::vector<std::uint64_t> lacking(job.pages.size());
  std::vector<PackedItems::View> all;
  for (const PageReply& reply : job.pages)
    for (std::size_t i = 0; i < reply.page.items.size(); ++i) all.push_back(reply.page.items[i]);
  sort_entries(job.options, all);
  for (std::size_t p = 0; p < lacking.size(); ++p) {
    const EngineView::Page& page = job.pages[p].page;
    if (!page.more || page.count < job.unread[p].limit || job.unread[p].bytes_max == 0) continue;
    const auto known = static_cast<std::uint32_t>(
        std::ranges::upper_bound(all, page.last_key, order_of(job.options),
                                 &PackedItems::View::key) -
        all.begin());
    if (known >= job.options.limit) continue;
    const std::size_t one_in = estimates ? std::max<std::size_t>(known / page.count, 1) : 1;
    lacking[p] = items_of_each(job.options.limit - known, one_in);
  }
  return lacking;
}

/// Reads on in the groups that may have more of the page: by an estimate, and then all it may need.
void fill_folded_page(const PartitionMap& map, const std::shared_ptr<PageJob>& job,
                      const PageSource& same_moment, bool estimates,
                      const std::function<void()>& done) {
  if (job->range.limit == job->options.limit) return done();
  const std::vector<std::uint64_t> lacking = entries_lacking(*job, estimates);
  if (std::reduce(lacking.begin(), lacking.end()) == 0) return done();
  auto read_on = [=](std::size_t index, raft::GroupId, const Callback<void>& ended) {
    if (lacking[index] == 0) return ended({});
    EngineView::Range range = job->unread[index];
    range.limit = lacking[index];
    job->unread[index].limit += lacking[index];
    GroupFold{job, same_moment, index, ended}.read(std::move(range));
  };
  visit_groups(map, job, std::move(read_on), [=, &map] {
    estimates ? fill_folded_page(map, job, same_moment, false, done) : done();
  });
}

void fold_pages(const PartitionMap& map, const std::shared_ptr<PageJob>& job,
                const PageSource& same_moment, const std::function<void()>& done) {
  job->unread.assign(job->pages.size(), job->range);
  auto fold = [job, same_moment](std::size_t index, raft::GroupId, const Callback<void>& ended) {
    GroupFold{job, same_moment, index, ended}.take(std::exchange(job->pages[index].page, {}));
  };
  visit_groups(map, job, std::move(fold),
               [=, &map] { fill_folded_page(map, job, same_moment, true, done); });
}

}  // namespace

void scan_groups(const PartitionMap& map, SelectGroups select, ScanOptions options,
                 PageSource source, Callback<ScanResult> done, SecondRound second_round,
                 PageSource same_moment, ListSize size) {
  auto whole = range_of(options);
  if (!whole) return done(whole.error());
  const bool shares = same_moment && !options.count_only;
  const auto job = std::make_shared<PageJob>(PageJob{std::move(options), std::move(*whole)});
  if (size == ListSize::kSmall) done = refusing_cut_short(job->options.limit, std::move(done));
  auto select_and_share = [job, shares, size,
                           select = std::move(select)](const PartitionMap& current) {
    job->groups = select(current);
    const std::size_t groups = std::max<std::size_t>(job->groups.size(), 1);
    job->range.bytes_max = page_bytes_max(groups, size);
    if (shares) job->range.limit = items_of_each(job->options.limit, groups);
    return job->groups;
  };
  auto read = [job, size, source = std::move(source)](std::size_t index, raft::GroupId group,
                                                      Callback<PageReply> page) {
    if (size == ListSize::kSmall) page = dropping_large(job->range.bytes_max, std::move(page));
    source(index, group, job->range, std::move(page));
  };
  auto merge = [&map, job, same_moment = std::move(same_moment),
                done = std::move(done)](Result<std::vector<PageReply>> pages) {
    if (!pages) return done(pages.error());
    const bool folds = !job->options.delimiter.empty();
    if (!folds && job->range.limit == job->options.limit)
      return done(merge_pages(job->options, *pages));
    job->pages = std::move(*pages);
    const auto complete = folds ? fold_pages : fill_page;
    complete(map, job, same_moment, [job, done] { done(merge_pages(job->options, job->pages)); });
  };
  auto gathered = [job, second_round = std::move(second_round),
                   merge = std::move(merge)](Result<std::vector<PageReply>> pages) {
    if (!pages || !second_round) return merge(std::move(pages));
    second_round(job->range, std::move(*pages), merge);
  };
  gather_partitions<PageReply>(map, std::move(select_and_share), std::move(read),
                               std::move(gathered));
}

}  // namespace cairn::kv
