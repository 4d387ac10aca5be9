#include "kv/key_value/pinned_reads.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <memory>
#include <string_view>
#include <utility>

#include "cairn/kv/stoppable_calls.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/key_value/attempt.h"
#include "kv/key_value/waiting.h"
#include "wal/port/mutex.h"

namespace cairn::kv::calls {
namespace {

void list_pinned(const KeyValue& kv, const TxnOp& list, const ReadOptions& options,
                 Callback<TxnOpResult> done) {
  const auto listed = std::make_shared<Result<TxnOpResult>>(TxnOpResult{.kind = list.kind});
  const auto take = [listed, limit = list.limit](const ScanResult& page) {
    if (page.filtered) *listed = Error(Errc::kCompacted, "rights hide a part of the list");
    if (!*listed) return false;
    TxnOpResult& result = **listed;
    const std::size_t taken = std::min(page.items.size(), limit - result.items.size());
    result.items.insert(result.items.end(), page.items.begin(),
                        page.items.begin() + static_cast<std::ptrdiff_t>(taken));
    result.more = page.next || taken < page.items.size();
    return result.items.size() < limit;
  };
  ScanOptions scan{.prefix = list.key, .limit = list.limit, .read = options};
  if (has_bounds(list)) {  // An older node refuses a prefix with bounds.
    const KeyRange range = range_of(list);
    scan = {.start = range.start, .end = range.end, .limit = list.limit, .read = options};
  }
  scan.reverse = list.reverse;
  kv.async_for_each_page(std::move(scan), take,
                         [listed, done = std::move(done)](const Result<std::uint64_t>& walked) {
                           walked ? done(std::move(*listed)) : done(walked.error());
                         });
}

void read_one_pinned(const KeyValue& kv, const TxnOp& read, const ReadOptions& options,
                     Callback<TxnOpResult> done) {
  if (read.kind == TxnOp::Kind::kList) return list_pinned(kv, read, options, std::move(done));
  kv.async_get(read.key, options, [done = std::move(done)](Result<ReadResult> got) {
    got ? done(TxnOpResult{.item = std::move(got->item)}) : done(got.error());
  });
}

/// Returns the items of these results that have a ttl, by their keys.
std::multimap<std::string_view, Item*> items_with_ttl(std::vector<TxnOpResult>& results) {
  std::multimap<std::string_view, Item*> found;
  for (TxnOpResult& result : results) {
    if (result.item && result.item->ttl.count() != 0)
      found.emplace(result.item->key, &*result.item);
    for (Item& item : result.items)
      if (item.ttl.count() != 0) found.emplace(item.key, &item);
  }
  return found;
}

/// Copies the remaining ttl of each unchanged item from `present`, because a read at a past
/// revision returns the full ttl.
void count_down_ttls(std::vector<TxnOpResult>& past, std::vector<TxnOpResult>& present) {
  const auto newest = items_with_ttl(present);
  for (const auto& [key, item] : items_with_ttl(past))
    if (const auto at = newest.find(key);
        at != newest.end() && at->second->mod_revision == item->mod_revision)
      item->ttl = at->second->ttl;
}

/// Collects the results of reads that are made at the same time.
class PinnedResults {
 public:
  PinnedResults(std::size_t reads, Callback<std::vector<TxnOpResult>> done)
      : results_(reads), missing_(reads), done_(std::move(done)) {}

  /// Records one read's result. With a callback executor, several threads may call this at once.
  void take(std::size_t index, Result<TxnOpResult> result) {
    std::unique_lock lock(mutex_);
    if (result)
      results_[index] = std::move(*result);
    else
      failure_ = result.error();
    if (--missing_ != 0) return;
    const std::optional<Error> failure = std::move(failure_);
    lock.unlock();
    if (failure) return done_(*failure);
    done_(std::move(results_));
  }

 private:
  port::Mutex mutex_;
  std::vector<TxnOpResult> results_;  // Each read fills its own element; the last one takes all.
  std::size_t missing_ CAIRN_GUARDED_BY(mutex_);
  std::optional<Error> failure_ CAIRN_GUARDED_BY(mutex_);
  const Callback<std::vector<TxnOpResult>> done_;
};

}  // namespace

void pin_present(const KeyValue& kv, const ReadOptions& options, Callback<Pin> done) {
  kv.async_scan({.limit = 1, .keys_only = true, .read = options},
                [done = std::move(done)](const Result<ScanResult>& page) {
                  if (!page) return done(page.error());
                  Pin pin{page->revision};
                  if (page->next && !page->items.empty())
                    pin.last_page = {.end = key_after(page->items.back().key),
                                     .keys_only = true,
                                     .cursor = *page->next};
                  done(std::move(pin));
                });
}

void release_pin(const KeyValue& kv, Pin pin) {
  if (pin.last_page) detail::stoppable(kv, {}).async_scan(std::move(*pin.last_page), nullptr);
}

void read_past(const KeyValue& kv, const std::vector<TxnOp>& reads, const ReadOptions& options,
               Callback<std::vector<TxnOpResult>> done) {
  const auto all = std::make_shared<PinnedResults>(reads.size(), std::move(done));
  // Read the size only once: the last callback may change `reads` before this loop has ended.
  for (std::size_t i = 0, count = reads.size(); i < count; ++i)
    read_one_pinned(kv, reads[i], options,
                    [all, i](Result<TxnOpResult> result) { all->take(i, std::move(result)); });
}

void read_pinned(const KeyValue& kv, const std::vector<TxnOp>& reads, const ReadOptions& options,
                 Callback<std::vector<TxnOpResult>> done) {
  auto was_read = [kv = kv, again = Txn{.then = reads, .timeout = options.timeout},
                   done = std::move(done)](Result<std::vector<TxnOpResult>> past) mutable {
    if (!past || items_with_ttl(*past).empty()) return done(std::move(past));
    kv.async_txn(std::move(again), [past = std::move(*past),
                                    done = std::move(done)](Result<TxnResult> present) mutable {
      if (!present) return done(present.error());
      count_down_ttls(past, present->results);
      done(std::move(past));
    });
  };
  read_past(kv, reads, options, std::move(was_read));
}

void read_unchanged(const KeyValue& kv, const std::vector<TxnOp>& reads, const ReadOptions& options,
                    Callback<std::vector<TxnOpResult>> done) {
  const Micros deadline = kv.now() + options.timeout.or_else(kv.driver()->timeout());
  auto compare = [kv, reads, past = options, deadline,
                  done = std::move(done)](Result<TxnResult> present) mutable {
    if (!present) return done(present.error());
    if (present->results.size() != reads.size())
      return done(Error(Errc::kInternal, "a read was answered without its result"));
    const auto is_old = [&past](const TxnOpResult& result) {
      return result.item && result.item->mod_revision <= past.revision;
    };
    if (std::ranges::all_of(present->results, is_old)) return done(std::move(present->results));
    // An absent key or a list does not show when it last changed, so read the past too.
    const auto seen = std::make_shared<Attempt>();
    seen->learn(reads, std::move(present->results));
    past.timeout = time_until(*kv.driver(), deadline);
    read_pinned(kv, reads, past, [seen, done](Result<std::vector<TxnOpResult>> pinned) {
      if (pinned && !seen->has_seen(*pinned)) return done(Error(Errc::kTxnConflict));
      done(std::move(pinned));
    });
  };
  KeyValue(kv).async_txn({.then = reads, .timeout = options.timeout, .fence = options.fence},
                         std::move(compare));
}

}  // namespace cairn::kv::calls
