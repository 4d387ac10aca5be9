#include "kv/engine/storage/pages/page_cache.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "kv/command/util/bytes.h"

namespace cairn::kv {
namespace {

constexpr int kLeadOfGetsMax = 16;
/// So many hits of a page save as much time as it takes to read its blocks again after a flush.
constexpr std::uint64_t kHitsToPayOff = 4;
constexpr std::uint64_t kScansWithoutPagesMax = 100'000;
/// What a page takes in the index, the block cache and the allocator, beside its own bytes.
constexpr std::size_t kPageOverheadBytes = 512;

}  // namespace

PageCache::~PageCache() {
  blocks_.close(era_);
  blocks_.drop_closed();
}

/// Blocks outlive a flush. So if the last pages have not paid off, scans cache blocks until an era
/// has had several times as many scans.
void PageCache::begin_era() {
  const std::uint64_t next = blocks_.open();
  Index ended;  // freed without the lock
  const std::lock_guard lock(mutex_);
  ended.swap(pages_);
  blocks_.close(era_.exchange(next));
  const std::uint64_t scans = scans_in_era_.exchange(0), all_made = made_;
  const std::uint64_t hits = hits_ - std::exchange(hits_before_era_, hits_);
  const std::uint64_t made = all_made - std::exchange(made_before_era_, all_made);
  scans_without_pages_ = hits < kHitsToPayOff * made
                             ? std::min(kHitsToPayOff * scans, kScansWithoutPagesMax)
                             : scans_without_pages_ * 7 / 8;
}

std::shared_ptr<const RecordPage> PageCache::find(std::uint64_t era, std::string_view key,
                                                  const RecordPage* before, std::string& limit) {
  std::shared_ptr<const RecordPage> page;
  {
    const std::lock_guard lock(mutex_);
    if (era != era_) return nullptr;
    if (before != nullptr) page = before->next_.lock();
    if (!page) {
      const auto above = pages_.upper_bound(key);
      if (above == pages_.begin() || key >= std::prev(above)->second->keys.end) {
        if (above != pages_.end() && above->first < limit) limit = above->first;
        return nullptr;
      }
      page = std::prev(above)->second;
      if (before != nullptr) before->next_ = page;
    }
    ++hits_;
  }
  blocks_.touch(page->name_);
  return page;
}

/// The page enters the block cache first, so that the index never has a page that is not counted.
void PageCache::keep(const std::shared_ptr<RecordPage>& page) {
  const KeyRange& keys = page->keys;
  page->cache_ = this;
  append_le(page->name_, page->era, ++made_);
  const std::size_t bytes = page->bytes.size() + page->places.size() * sizeof(RecordPage::Place) +
                            keys.start.size() + keys.end.size() + kPageOverheadBytes;
  const auto release = [this](BlockCache::Handle* handle) { blocks_.Release(handle); };
  const std::unique_ptr<BlockCache::Handle, decltype(release)> held(
      blocks_.Insert(page->name_, page.get(), bytes, &evict), release);
  page->self_ = page;
  {
    const std::lock_guard lock(mutex_);
    const auto above = pages_.lower_bound(keys.end);
    if (page->era == era_ &&
        (above == pages_.begin() || std::prev(above)->second->keys.end <= keys.start)) {
      pages_.emplace_hint(above, keys.start, page);
      return;
    }
  }
  blocks_.Erase(page->name_);
}

void PageCache::evict(const leveldb::Slice& /*name*/, void* entry) {
  const std::shared_ptr<RecordPage> page = std::move(static_cast<RecordPage*>(entry)->self_);
  PageCache& cache = *page->cache_;
  const std::lock_guard lock(cache.mutex_);
  const auto listed = cache.pages_.find(page->keys.start);
  if (listed != cache.pages_.end() && listed->second == page) cache.pages_.erase(listed);
}

void PageCache::count_get() {
  if (lead_of_gets_ < kLeadOfGetsMax) ++lead_of_gets_;
}

bool PageCache::admits_scan() {
  if (scans_in_era_++ < scans_without_pages_) return false;
  if (lead_of_gets_ <= 0) return true;
  --lead_of_gets_;
  return blocks_.has_room();
}

}  // namespace cairn::kv
