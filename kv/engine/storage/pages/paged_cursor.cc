#include "kv/engine/storage/pages/paged_cursor.h"

#include <algorithm>
#include <new>
#include <utility>

namespace cairn::kv {
namespace {

constexpr std::size_t kRecordPageBytes = 32u << 10;
/// With this, a page's offsets fit 16 bits. A scan makes no more pages after a larger record.
constexpr std::size_t kPagedRecordBytesMax = 16u << 10;
/// A later scan has to seek in LevelDB at each gap between two pages, which costs as much as
/// reading dozens of records. So a scan of fewer records than this leaves a page only where that
/// joins the next one, and otherwise leaves its blocks in the cache.
constexpr std::size_t kPagedRecordsMin = 64;

class ReplacingBlocks {
 public:
  explicit ReplacingBlocks(bool replaces) { block_reads.replaces_blocks = replaces; }
  ~ReplacingBlocks() { block_reads.replaces_blocks = false; }
  ReplacingBlocks(const ReplacingBlocks&) = delete;
  ReplacingBlocks& operator=(const ReplacingBlocks&) = delete;
};

}  // namespace

void PagedCursor::use_pages(PageCache& cache, std::uint64_t era, const std::string& prefix) {
  if (era != cache.era()) return;
  cache_ = &cache;
  era_ = era;
  makes_pages_ = cache.admits_scan();
  prefix_bytes_ = prefix.size();
  whole_key_ = prefix;
  end_ = prefix_end(prefix);
}

void PagedCursor::seek(std::string_view key) {
  if (cache_ == nullptr) {
    open_tables().seek(key);
    return show_tables();
  }
  keep_passed();
  drop_copied();
  steps_ = 0;
  from_ = key;
  page_.reset();
  enter();
}

void PagedCursor::seek_below(std::string_view bound) {
  open_tables().seek_below(bound);
  show_tables();
}

void PagedCursor::next() {
  ++steps_;
  if (page_) {
    if (++place_ != &page_->places.back()) return show_place();
    from_ = page_->keys.end;
    return enter();
  }
  {
    const ReplacingBlocks scope(is_copying_ && steps_ >= kPagedRecordsMin);
    tables_->next();
  }
  if (cache_ == nullptr) return show_tables();
  if (!take_from_tables()) enter();
}

void PagedCursor::prev() {
  tables_->prev();
  show_tables();
}

TableCursor& PagedCursor::open_tables() {
  if (!tables_)
    tables_.emplace(std::unique_ptr<leveldb::Iterator>(db_.NewIterator(options_)), gaps_);
  return *tables_;
}

void PagedCursor::show_tables() {
  valid_ = tables_->valid();
  if (!valid_) return;
  key_ = tables_->key();
  value_ = tables_->value();
}

void PagedCursor::show_place() {
  const char* const record = page_->bytes.data() + place_->at;
  const std::size_t key_bytes = prefix_bytes_ + place_->key_size;
  if (whole_key_.size() < key_bytes) whole_key_.resize(key_bytes);
  std::copy_n(record, place_->key_size, whole_key_.data() + prefix_bytes_);
  key_ = {whole_key_.data(), key_bytes};
  value_ = {record + place_->key_size, page_->bytes.data() + place_[1].at};
  valid_ = true;
}

void PagedCursor::enter() {
  while (from_ < end_) {
    limit_ = end_;
    page_ = cache_->find(era_, from_, page_.get(), limit_);
    if (!page_) {
      open_tables().seek(from_);
      is_copying_ = wants_page();
      if (take_from_tables()) return;
      continue;
    }
    const auto is_passed = [&, from = std::string_view(from_).substr(prefix_bytes_)](auto place) {
      return std::string_view(page_->bytes).substr(place.at, place.key_size) < from;
    };
    place_ = page_->places.data();
    if (from_ != page_->keys.start)
      place_ = std::partition_point(place_, &page_->places.back(), is_passed);
    if (place_ != &page_->places.back()) return show_place();
    from_ = page_->keys.end;
  }
  valid_ = false;
}

/// A scan that does not fill the cache still turns cached blocks into pages, of about their size.
bool PagedCursor::wants_page() const {
  return makes_pages_ && (options_.fill_cache || block_reads.last_was_cached) &&
         era_ == cache_->era();
}

bool PagedCursor::take_from_tables() {
  show_tables();
  if (!valid_ || key_ >= limit_) {
    if (is_copying_) keep_page(limit_);
    from_ = limit_;
    return false;
  }
  if (key_.size() + value_.size() > kPagedRecordBytesMax) makes_pages_ = is_copying_ = false;
  if (is_copying_ && copied_.size() >= kRecordPageBytes) keep_page(key_);
  if (!std::exchange(is_copying_, false)) {  // It stays off if memory runs out below.
    if (!wants_page()) return true;
    from_ = key_;
  }
  if (copied_places_.empty()) {
    copied_.reserve(kRecordPageBytes + kPagedRecordBytesMax);
    copied_places_.reserve(2 * kPagedRecordsMin);
  }
  const std::string_view key = key_.substr(prefix_bytes_);
  copied_places_.push_back(
      {static_cast<std::uint16_t>(copied_.size()), static_cast<std::uint16_t>(key.size())});
  copied_.append(key).append(value_);
  is_copying_ = true;
  return true;
}

/// LevelDB goes on behind a block that it cannot read, so after an error the records are no page.
void PagedCursor::keep_page(std::string_view end) {
  is_copying_ = false;
  if (from_ < end && tables_->status().ok()) {
    copied_places_.push_back({static_cast<std::uint16_t>(copied_.size())});
    const auto page = std::make_shared<RecordPage>();
    page->keys = {from_, std::string(end)};
    page->bytes = copied_;
    page->places = copied_places_;
    page->era = era_;
    cache_->keep(page);
  }
  drop_copied();
}

void PagedCursor::drop_copied() {
  is_copying_ = false;
  copied_.clear();
  copied_places_.clear();
}

void PagedCursor::keep_passed() noexcept {
  if (!is_copying_ || copied_places_.empty() || steps_ < kPagedRecordsMin) return;
  try {
    const RecordPage::Place last = copied_places_.back();
    keep_page(
        key_after(whole_key_.substr(0, prefix_bytes_).append(copied_, last.at, last.key_size)));
  } catch (const std::bad_alloc&) {
    drop_copied();
  }
}

}  // namespace cairn::kv
