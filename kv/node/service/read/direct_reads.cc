#include "kv/node/service/read/direct_reads.h"

#include <algorithm>
#include <utility>

#include "kv/command/codec/list_cursor.h"
#include "kv/node/replica/read/read_routing.h"
#include "kv/node/replica/read/scans.h"
#include "kv/node/replica/rpc/freshness.h"
#include "kv/node/service/read/direct_reader.h"
#include "kv/node/service/read/queries.h"

namespace cairn::kv {
namespace {

/// A Walk iterator reads pages small enough to stay in the CPU cache while their items are visited.
constexpr std::size_t kWalkPageBytesMax = 256u << 10;
constexpr std::size_t kWalkPageBytesMin = 16u << 10;
constexpr std::size_t kWalkBytesOfAllPages = 8u << 20;
/// A Walk iterator doubles its page size after this many pages, because each page costs a seek.
constexpr unsigned kWalkPagesPerSize = 4;
constexpr std::uint64_t kWalkPageItemsMax = 1024;

std::size_t number_of_this_thread() {
  static std::atomic<std::size_t> threads{0};
  thread_local const std::size_t number = threads.fetch_add(1, std::memory_order_relaxed);
  return number;
}

bool is_plain_read(const ReadOptions& options) {
  const bool has_bound = options.consistency == Consistency::kBounded;
  return !options.explain && !options.fence && options.revision == 0 && !options.timeout.over() &&
         (options.max_age.count() == 0 || (has_bound && options.max_age.count() > 0));
}

/// Says whether a scan may bypass the event loop. A count or a list of folders may not: it takes
/// many steps, which the loop queues fairly.
bool is_plain_list(const ScanOptions& options) {
  return is_plain_read(options.read) && !options.count_only && options.delimiter.empty();
}

/// Returns the highest revision that all groups have reached, unless a group has a later change.
std::optional<Revision> closed_in_all(const EngineView& view,
                                      const std::vector<GroupGrant>& grants) {
  Revision changed = 0, reached = UINT64_MAX;
  for (const GroupGrant& one : grants) {
    const Revision revision = view.revision(one.group);
    changed = std::max(changed, view.last_change(one.group).value_or(revision));
    reached = std::min(reached, revision);
  }
  return changed <= reached ? std::optional(reached) : std::nullopt;
}

std::vector<raft::GroupId> granted_groups(const std::vector<GroupGrant>& grants) {
  std::vector<raft::GroupId> groups;
  groups.reserve(grants.size());
  for (const GroupGrant& one : grants) groups.push_back(one.group);
  return groups;
}

}  // namespace

std::optional<ScanResult> read_granted_page(const PartitionMap& map, const EngineView& view,
                                            const std::vector<GroupGrant>& grants,
                                            const ScanOptions& options) {
  const auto page_of = [&view](const GroupGrant& one,
                               const EngineView::Range& part) -> Result<PageReply> {
    auto page = view.scan(one.group, part);
    if (!page || page->interrupted) return Error(Errc::kIo);
    return PageReply{
        .page = std::move(*page), .revision = view.revision(one.group), .served = one.grant.served};
  };
  // For a short page of one group, scan_groups() would cost as much as the scan itself.
  if (grants.size() == 1 && options.delimiter.empty()) {
    const Result<EngineView::Range> range = range_of(options);
    Result<PageReply> reply = range ? page_of(grants.front(), *range) : range.error();
    if (!reply) return std::nullopt;
    std::vector<PageReply> pages;
    pages.push_back(std::move(*reply));
    return merge_pages(options, pages);
  }
  const auto read_page = [&](std::size_t index, raft::GroupId /*group*/,
                             const EngineView::Range& part, const Callback<PageReply>& done) {
    done(page_of(grants[index], part));
  };
  std::optional<ScanResult> result;
  const auto granted = [&grants](const PartitionMap& /*map*/) { return granted_groups(grants); };
  const auto take = [&result](Result<ScanResult> merged) {
    if (merged) result = std::move(*merged);
  };
  scan_groups(map, granted, options, read_page, take, {}, read_page);
  return result;
}

DirectReads::Slot* DirectReads::take_slot(std::unique_lock<std::mutex>& lock) {
  if (disabled_ || made_here_.elsewhere()) return nullptr;
  const std::size_t first = number_of_this_thread();
  Slot* slot = nullptr;
  for (std::size_t i = 0; i < kSlots && !lock; ++i) {
    slot = &slots_[(first + i) % kSlots];
    lock = std::unique_lock(slot->mutex, std::try_to_lock);
  }
  if (!lock) return nullptr;
  if (slot->version != version_) {
    const std::lock_guard source_lock(mutex_);
    slot->version = version_;
    slot->source = source_;
    slot->principal.reset();
  }
  return slot;
}

// --- the node's side ---------------------------------------------------------------------------

void DirectReads::publish(std::shared_ptr<const ReadSource> source) {
  const std::lock_guard lock(mutex_);
  source_.swap(source);
  ++version_;
}

void DirectReads::drain() {
  for (Slot& slot : slots_) {
    const std::lock_guard lock(slot.mutex);
    slot.source.reset();
  }
  const std::lock_guard lock(mutex_);
  for (std::unique_ptr<EngineView>& view : views_) view.reset();
}

void DirectReads::note_auth_revision(std::uint64_t revision) {
  if (revision > auth_revision_) auth_revision_ = revision;
}

std::uint64_t DirectReads::answered() const {
  std::uint64_t sum = 0;
  for (const Slot& slot : slots_) sum += slot.answered.load(std::memory_order_relaxed);
  return sum;
}

// --- gets, pages and views ---------------------------------------------------------------------

std::optional<ReadResult> DirectReads::get(std::string_view key, const ReadOptions& options,
                                           const Caller& who) {
  if (!is_plain_read(options)) return std::nullopt;
  const Reader reader(*this, who);
  const ReadSource* const source = reader.source();
  if (source == nullptr || !reader.may_get(key)) return std::nullopt;
  const raft::GroupId group = source->map.group_of(key);
  const ReadPermit* const permit = reader.permit(group);
  const auto grant = permit != nullptr ? permit->grant(freshness_of(options)) : std::nullopt;
  return grant ? reader.get(group, *grant, key, options) : std::nullopt;
}

/// Takes the ReadPermit's grant before the read index is requested. If the grant still holds after
/// the read, the replica that was read is the same replica that the read index confirmed.
std::optional<DirectReads::GetPlan> DirectReads::plan_get(std::string_view key,
                                                          const ReadOptions& options,
                                                          const Caller& who, KnownGuest& known) {
  if (!is_plain_read(options)) return std::nullopt;
  const Reader reader(*this, who, &known);
  if (reader.source() == nullptr || !reader.may_get(key)) return std::nullopt;
  const raft::GroupId group = reader.source()->map.group_of(key);
  const ReadPermit* const permit = reader.permit(group);
  if (permit == nullptr) return std::nullopt;
  if (const auto grant = permit->grant(freshness_of(options)))
    return GetPlan{reader.version(), group, *grant, reader.begun(), false};
  auto grant = permit->grant({.eventual = true});
  if (!grant || options.consistency != Consistency::kLinearizable) return std::nullopt;
  grant->served = {ReadPath::kReadIndex, std::chrono::milliseconds{0}};
  return GetPlan{reader.version(), group, *grant, reader.begun(), true};
}

std::optional<ReadResult> DirectReads::get(const GetPlan& plan, std::string_view key,
                                           const ReadOptions& options, const Caller& who,
                                           KnownGuest& known) {
  const Reader reader(*this, who, &known, plan.begun);
  if (reader.source() == nullptr || reader.version() != plan.source) return std::nullopt;
  return reader.get(plan.group, plan.grant, key, options);
}

Revision DirectReads::revision(raft::GroupId group) {
  std::unique_lock<std::mutex> lock;
  const Slot* const slot = take_slot(lock);
  return slot != nullptr && slot->source ? slot->source->engine->revision(group) : 0;
}

std::optional<ScanResult> DirectReads::scan(const ScanOptions& options, const Caller& who,
                                            std::uint64_t (*random)()) {
  if (!is_plain_list(options)) return std::nullopt;
  const Reader reader(*this, who);
  if (reader.source() == nullptr) return std::nullopt;
  const auto range = range_of(options);
  if (!range || !reader.may_list(options, {range->start, range->end})) return std::nullopt;
  return options.cursor.empty() ? first_page(reader, options, {range->start, range->end}, random)
                                : later_page(reader, options);
}

std::optional<ScanResult> DirectReads::first_page(const Reader& reader, const ScanOptions& options,
                                                  const KeyRange& range,
                                                  std::uint64_t (*random)()) {
  const ReadSource* const source = reader.source();
  const std::uint64_t begun_wall_ms = source->clock->wall_ms();
  std::vector<GroupGrant> grants = reader.grants(options);
  if (grants.empty()) return std::nullopt;

  struct Frozen {
    std::shared_ptr<const Engine> engine;  // outlives its view
    std::unique_ptr<EngineView> view;
  };
  const auto frozen = std::make_shared<Frozen>(Frozen{source->engine, source->engine->view()});
  if (!reader.is_settled(*frozen->view, grants, range)) return std::nullopt;
  const bool cut = grants.size() > 1 && freshness_of(options.read).is_linearizable() &&
                   frozen->view->last_change(grants.front().group);
  const std::optional<Revision> closed = cut ? closed_in_all(*frozen->view, grants) : 0;
  if (!closed) return std::nullopt;
  std::optional<ScanResult> result = read_granted_page(source->map, *frozen->view, grants, options);
  if (!result || !reader.all_hold(grants)) return std::nullopt;

  if (cut) result->revision = *closed;
  if (result->next) {
    ListMoment moment{.list = std::max<std::uint64_t>(random(), 1),
                      .revision = std::max(result->revision, cut ? 0 : options.read.min_revision),
                      .holders = std::vector<NodeNumber>(grants.size(), source->self),
                      .cut = cut};
    note_pinned_groups(options, source->map, moment);
    const std::shared_ptr<const EngineView> view(frozen, frozen->view.get());
    if (!source->pin({moment.list, view, grants, reader.begun()})) return std::nullopt;
    result->next = encode_list_cursor(moment, *result->next);
    const std::lock_guard lock(mutex_);
    lists_[moment.list % lists_.size()] = {moment.list, reader.version(), view,
                                           grants,      reader.begun(),   begun_wall_ms};
  }
  reader.count("list", grants.front().group, result->served.path);
  return result;
}

std::optional<ScanResult> DirectReads::later_page(const Reader& reader,
                                                  const ScanOptions& options) {
  const ReadSource& source = *reader.source();
  ListMoment moment = decode_list_cursor(options.cursor).value_or(ListCursor{}).moment;
  if (moment.list == 0 || moment.past || options.read.min_revision > moment.revision)
    return std::nullopt;
  std::unique_lock lock(mutex_);
  OpenList open = lists_[moment.list % lists_.size()];
  lock.unlock();
  if (open.list != moment.list || open.source != reader.version()) return std::nullopt;
  const std::shared_ptr<const EngineView> view = open.view.lock();
  const std::vector<raft::GroupId> groups = granted_groups(open.grants);
  if (!view || groups != groups_of_scan(options, source.map)) return std::nullopt;
  for (auto& [group, permit, grant] : open.grants) {
    grant.served.path = ReadPath::kPinned;
    if (auto& age = grant.served.age) *age += permit->time_since(open.begun, open.begun_wall_ms);
  }
  std::optional<ScanResult> result = read_granted_page(source.map, *view, open.grants, options);
  if (!result || !reader.all_hold(open.grants) ||
      !source.use_pins(moment.list, groups, !result->next))
    return std::nullopt;
  if (moment.cut) result->revision = moment.revision;
  moment.revision = std::max(moment.revision, result->revision);
  if (result->next) result->next = encode_list_cursor(moment, *result->next);
  reader.count("list", groups.front(), ReadPath::kPinned);
  return result;
}

/// Serves only the embedding program, and only with one partition. Several partitions need a common
/// revision, and an external caller's view must follow changes of that caller's rights.
void DirectReads::view(const ReadOptions& options, const Caller& who,
                       const std::function<void(std::shared_ptr<const PartitionsView>)>& lend) {
  if (!is_plain_read(options) || who.is_outsider()) return;
  const Reader reader(*this, who);
  const ReadSource* const source = reader.source();
  if (source == nullptr || source->map.size() != 1) return;
  const std::vector<GroupGrant> grants = reader.grants({.read = options});
  if (grants.empty() || grants.front().grant.served.path == ReadPath::kLease) return;
  std::shared_ptr<const EngineView> view = source->engine->view(EngineView::Life::kLasting);
  if (reader.is_settled(*view, grants, {}) && reader.all_hold(grants))
    lend(local_view(std::move(view), source->map));
}

// --- walks -------------------------------------------------------------------------------------

DirectReads::Walk::Walk(DirectReads& reads, const ScanOptions& options, const Caller& who)
    : reads_(reads), options_(options), who_(who) {}

DirectReads::Walk::~Walk() {
  if (!view_ || reads_.made_here_.elsewhere()) return;
  const std::lock_guard lock(reads_.mutex_);
  reads_.views_.erase(*view_);
}

bool DirectReads::Walk::begin() {
  if (!is_plain_list(options_) || !options_.cursor.empty()) return false;
  const Reader reader(reads_, who_);
  if (reader.source() == nullptr) return false;
  auto range = range_of(options_);
  if (!range) return false;
  range_ = {range->start, range->end};
  if (!reader.may_list(options_, range_)) return false;
  grants_ = reader.grants(options_);
  if (grants_.empty()) return false;
  std::unique_ptr<EngineView> made = reader.source()->engine->view();
  const EngineView& view = *made;
  if (!reader.is_settled(view, grants_, range_)) return false;
  {
    const std::lock_guard lock(reads_.mutex_);
    view_ = reads_.views_.insert(reads_.views_.end(), std::move(made));
  }
  range->bytes_max =
      std::clamp(kWalkBytesOfAllPages / grants_.size(), kWalkPageBytesMin, kWalkPageBytesMax);
  partitions_.reserve(grants_.size());
  for (const GroupGrant& one : grants_) {
    Partition& partition = partitions_.emplace_back(Partition{one.group, *range, {}});
    if (!read_page(partition, view)) return false;
    if (!partition.page.items.empty()) heap_.push_back(&partition);
  }
  std::make_heap(heap_.begin(), heap_.end(), std::bind_front(&Walk::comes_later, this));
  if (!reader.all_hold(grants_)) return false;
  reader.count("list", grants_.front().group, grants_.front().grant.served.path);
  return true;
}

/// Reads the partition's next page. A page that was cut short may be empty, so this reads on until
/// it has an item or the last page.
bool DirectReads::Walk::read_page(Partition& partition, const EngineView& view) {
  EngineView::Range& rest = partition.rest;
  do {
    auto page = view.scan(partition.group, rest);
    if (!page) return false;
    partition.page = std::move(*page);
    if (rest.reverse)
      rest.end = partition.page.last_key;
    else
      rest.start = key_after(partition.page.last_key);
  } while (partition.page.more && partition.page.items.empty());
  partition.position = 0;
  if (++partition.pages % kWalkPagesPerSize == 0 && rest.limit < kWalkPageItemsMax) rest.limit *= 2;
  return true;
}

bool DirectReads::Walk::advance(Partition& partition) {
  if (++partition.position < partition.page.items.size() || !partition.page.more) return true;
  const Reader reader(reads_, who_);
  if (reader.source() == nullptr || !reader.may_list(options_, range_)) return false;
  // An unchanged permit means that the node is the same, and drain() has not reset `view_` yet.
  const GroupGrant& own = grants_[static_cast<std::size_t>(&partition - partitions_.data())];
  if (!view_ || reader.permit(own.group) != own.permit.get()) return false;
  if (!read_page(partition, ***view_)) return false;
  if (!own.permit->unblocked_since(own.grant) || !reader.rights_hold(own.group)) return false;
  reader.count("list", own.group, ReadPath::kPinned);
  return true;
}

bool DirectReads::Walk::comes_later(const Partition* a, const Partition* b) const {
  const std::string_view left = a->page.items[a->position].key;
  const std::string_view right = b->page.items[b->position].key;
  return options_.reverse ? left < right : left > right;
}

const Item* DirectReads::Walk::next() {
  const auto later = std::bind_front(&Walk::comes_later, this);
  if (!std::exchange(begun_, true)) {
    broken_off_ = !begin();
  } else if (!broken_off_ && !heap_.empty()) {
    Partition& current = *heap_.back();
    broken_off_ = !advance(current);
    if (broken_off_) return nullptr;
    if (current.position >= current.page.items.size())
      heap_.pop_back();
    else if (heap_.size() > 1)
      std::push_heap(heap_.begin(), heap_.end(), later);
  }
  if (broken_off_ || heap_.empty()) return nullptr;
  std::pop_heap(heap_.begin(), heap_.end(), later);
  heap_.back()->page.items[heap_.back()->position].copy_to(item_);
  return &item_;
}

std::string DirectReads::Walk::cursor() const {
  return item_.key.empty() ? std::string(options_.cursor) : encode_cursor({0, item_.key});
}

}  // namespace cairn::kv
