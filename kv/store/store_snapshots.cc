// Snapshots and their iterator. A forward walk over one partition takes its items straight from an
// ItemCursor of the storage engine. Any other walk reads pages of items from each partition, and
// merges them in key order. So does a forward walk once the engine can give it no cursor, as after
// a flush.
#include <algorithm>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/iterator.h"
#include "cairn/kv/store.h"
#include "kv/command/util/range.h"
#include "kv/key_value/whole_list.h"
#include "kv/node/replica/read/scans.h"
#include "kv/store/host/store_impl.h"

namespace cairn::kv {
namespace {

Error snapshot_moved_from() {
  return {Errc::kBadRequest, "this Snapshot was moved from: use the one that it was moved to"};
}

}  // namespace

// --- snapshots ---------------------------------------------------------------------------------

struct Snapshot::Impl {
  std::shared_ptr<RevocableView> view;
};

Snapshot::Snapshot(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Snapshot::~Snapshot() = default;
Snapshot::Snapshot(Snapshot&&) noexcept = default;
Snapshot& Snapshot::operator=(Snapshot&&) noexcept = default;

StrictResult<std::optional<Item>> Snapshot::get(StringViewArg key) const {
  if (!impl_) return snapshot_moved_from();
  return impl_->view->get(key);
}

Result<ScanResult> Snapshot::scan(const ScanOptions& options) const {
  if (!impl_) return snapshot_moved_from();
  if (!calls::asks_for_all(options)) return impl_->view->scan(options);
  return calls::WholeList<ScanOptions, ScanResult>(options).gather(
      [this](const ScanOptions& page) { return impl_->view->scan(page); });
}

Result<Snapshot> Store::snapshot(ReadOptions options) const {
  if (auto view = impl_->try_view(options))
    return Snapshot(std::make_unique<Snapshot::Impl>(Snapshot::Impl{std::move(view)}));
  // A Snapshot may outlive its store, so lend() registers its read view with the host, which
  // revokes it in stop(). Call lend() on the loop, so that a view that is made during stop() is
  // revoked too.
  auto lent = impl_->wait<std::shared_ptr<RevocableView>>(
      Committed::kNo, [this, h = impl_->host.get(), options](
                          Node& node, Callback<std::shared_ptr<RevocableView>> done) {
        node.view(
            options,
            [h, done](Result<std::shared_ptr<const PartitionsView>> view) {
              if (!view) return done(view.error());
              done(h->lend(std::move(*view)));
            },
            impl_->who);
      });
  if (!lent) return lent.error();
  auto impl = std::make_unique<Snapshot::Impl>();
  impl->view = std::move(*lent);
  return Snapshot(std::move(impl));
}

// --- iterators ---------------------------------------------------------------------------------

class Iterator::Impl {
 public:
  Impl(std::shared_ptr<RevocableView> view, IteratorOptions options)
      : view_(std::move(view)),
        whole_{.prefix = std::move(options.prefix),
               .start = std::move(options.start),
               .end = std::move(options.end),
               .keys_only = options.keys_only} {
    const Result<EngineView::Range> range = view_ ? range_of(whole_) : snapshot_moved_from();
    if (!range) {
      fail(range.error());
      return;
    }
    bounds_ = *range;
    bounds_.bytes_max =
        std::clamp(kBytesOfAllPages / view_->partitions(), kPageBytesMin, kPageBytesMax);
  }

  /// Returns this iterator, which stands at the first item unless it has been moved. A new iterator
  /// reads nothing until it is used, because a seek would discard that first page.
  Impl& positioned() {
    if (!has_position_) go_forward_from({});
    return *this;
  }

  [[nodiscard]] bool valid() const { return cursor_ || !heap_.empty(); }
  [[nodiscard]] const Result<void>& status() const { return status_; }
  [[nodiscard]] const PackedItems::View& current() const { return current_; }

  void go_forward_from(std::string_view key) {
    EngineView::Range rest = bounds_;
    if (key > rest.start) rest.start = key;
    if (!open_cursor(rest)) load(rest);
  }

  /// Seeks to the last key below `key`, or to the last key of the range if `key` is empty.
  void go_back_from_below(std::string_view key) {
    EngineView::Range rest = bounds_;
    rest.reverse = true;
    if (!key.empty()) rest.end = key;
    load(rest);
  }

  void step(bool reverse) {
    if (!valid()) return;
    if (reverse != reverse_)
      return reverse ? go_back_from_below(current_.key) : go_forward_from(key_after(current_.key));
    if (cursor_) {
      const ItemCursor::Step step = cursor_->next(current_);
      if (step == ItemCursor::Step::kGivenUp) go_forward_from(key_after(current_.key));
      if (step == ItemCursor::Step::kEnd) leave_item();
      return;
    }
    Lane& lane = *heap_.back();
    if (heap_.size() == 1 && lane.position + 1 < lane.page.items.size()) {
      current_ = lane.page.items[++lane.position];
      return;
    }
    if (lane.position + 1 < lane.page.items.size() || !lane.page.more)
      ++lane.position;
    else if (!read_page(lane))
      return;
    if (lane.position == lane.page.items.size())
      heap_.pop_back();
    else if (heap_.size() > 1)
      std::ranges::push_heap(heap_, ComesLater{reverse_});
    take_first();
  }

 private:
  static constexpr std::size_t kBytesOfAllPages = 8u << 20;
  static constexpr std::size_t kPageBytesMin = 16u << 10, kPageBytesMax = 256u << 10;
  /// The items in a page: few after a seek, in case only one is wanted, and doubling as the walk
  /// goes on.
  static constexpr std::uint64_t kPageItemsFirst = 8, kPageItemsMax = 1024;

  /// Where the iterator stands in one partition.
  struct Lane {
    EngineView::Range rest;
    EngineView::Page page;
    std::size_t position = 0;
    [[nodiscard]] PackedItems::View item() const { return page.items[position]; }
  };
  struct ComesLater {
    bool reverse;
    bool operator()(const Lane* a, const Lane* b) const {
      return reverse ? a->item().key < b->item().key : a->item().key > b->item().key;
    }
  };

  void leave_item() {
    has_position_ = true;
    cursor_.reset();
    heap_.clear();
    current_ = {};
  }

  /// Goes to the first item of `rest` with a new cursor. Returns false if the storage engine gives
  /// no working cursor. The caller then reads the range in pages, with load().
  bool open_cursor(const EngineView::Range& rest) {
    leave_item();
    reverse_ = false;
    if (!status_ || KeyRange{rest.start, rest.end}.empty()) return true;
    std::unique_ptr<ItemCursor> cursor = view_->cursor(rest);
    const ItemCursor::Step step = cursor ? cursor->next(current_) : ItemCursor::Step::kGivenUp;
    if (step == ItemCursor::Step::kItem) cursor_ = std::move(cursor);
    return step != ItemCursor::Step::kGivenUp;
  }

  void load(const EngineView::Range& rest) {
    leave_item();
    reverse_ = rest.reverse;
    if (!status_ || KeyRange{rest.start, rest.end}.empty()) return;
    lanes_.resize(view_->partitions());
    for (Lane& lane : lanes_) {
      lane.rest = rest;
      lane.rest.limit = kPageItemsFirst;
      if (!read_page(lane)) return;
      if (!lane.page.items.empty()) heap_.push_back(&lane);
    }
    std::ranges::make_heap(heap_, ComesLater{reverse_});
    take_first();
  }

  /// Reads pages until one has an item or the partition is exhausted. Returns false after an error.
  bool read_page(Lane& lane) {
    const auto partition = static_cast<std::size_t>(&lane - lanes_.data());
    do {
      Result<EngineView::Page> page = view_->page(partition, whole_, lane.rest);
      if (!page) {
        fail(page.error());
        return false;
      }
      lane.page = std::move(*page);
      if (reverse_)
        lane.rest.end = lane.page.last_key;
      else
        lane.rest.start = key_after(lane.page.last_key);
      lane.rest.limit = std::min(2 * lane.rest.limit, kPageItemsMax);
    } while (lane.page.more && lane.page.items.empty());
    lane.position = 0;
    return true;
  }

  void take_first() {
    if (heap_.size() > 1) std::ranges::pop_heap(heap_, ComesLater{reverse_});
    current_ = valid() ? heap_.back()->item() : PackedItems::View();
  }

  void fail(const Error& error) {
    status_ = error;
    leave_item();
  }

  const std::shared_ptr<RevocableView> view_;
  const ScanOptions whole_;
  EngineView::Range bounds_;
  std::unique_ptr<ItemCursor> cursor_;  // It has the current item, unless it is null.
  std::vector<Lane> lanes_;
  std::vector<Lane*> heap_;  // the lanes with items left; the last has the current item
  PackedItems::View current_;
  bool has_position_ = false;
  bool reverse_ = false;
  Result<void> status_;
};

Iterator Snapshot::iterator(IteratorOptions options) const {
  return Iterator(
      std::make_unique<Iterator::Impl>(impl_ ? impl_->view : nullptr, std::move(options)));
}

Iterator::Iterator(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Iterator::~Iterator() = default;
Iterator::Iterator(Iterator&&) noexcept = default;
Iterator& Iterator::operator=(Iterator&&) noexcept = default;

bool Iterator::valid() const {
  return impl_ && impl_->positioned().valid();
}

Result<void> Iterator::status() const {
  if (impl_) return impl_->positioned().status();
  return Error(Errc::kBadRequest, "this Iterator was moved from: use the one that it was moved to");
}

void Iterator::seek(StringViewArg key) {
  if (impl_) impl_->go_forward_from(key);
}

void Iterator::seek_first() {
  seek({});
}

void Iterator::seek_last() {
  if (impl_) impl_->go_back_from_below({});
}

void Iterator::next() {
  if (impl_) impl_->positioned().step(false);
}

void Iterator::prev() {
  if (impl_) impl_->positioned().step(true);
}

std::string_view Iterator::key() const {
  return impl_ ? impl_->positioned().current().key : std::string_view();
}

std::string_view Iterator::value() const {
  return impl_ ? impl_->positioned().current().value : std::string_view();
}

Item Iterator::item() const {
  return valid() ? impl_->positioned().current().item() : Item();
}

}  // namespace cairn::kv
