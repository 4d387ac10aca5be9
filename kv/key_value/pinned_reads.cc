#include "kv/key_value/pinned_reads.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>

#include "kv/command/txn_codec.h"

namespace cairn::kv::calls {
namespace {

void list_pinned(KeyValue& kv, const TxnOp& list, const ReadOptions& options,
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
  if (has_bounds(list)) {
    const KeyRange range = range_of(list);
    scan = {.start = range.start, .end = range.end, .limit = list.limit, .read = options};
  }
  kv.async_for_each_page(std::move(scan), take,
                         [listed, done = std::move(done)](const Result<std::uint64_t>& walked) {
                           walked ? done(std::move(*listed)) : done(walked.error());
                         });
}

}  // namespace

void pin_revision(KeyValue& kv, const ReadOptions& options, Callback<Revision> done) {
  kv.async_scan({.limit = 1, .keys_only = true, .read = options},
                [done = std::move(done)](const Result<ScanResult>& page) {
                  page ? done(page->revision) : done(page.error());
                });
}

void read_pinned(KeyValue& kv, const TxnOp& read, const ReadOptions& options,
                 Callback<TxnOpResult> done) {
  if (read.kind == TxnOp::Kind::kList) return list_pinned(kv, read, options, std::move(done));
  kv.async_get(read.key, options, [done = std::move(done)](Result<ReadResult> got) {
    got ? done(TxnOpResult{.item = std::move(got->item)}) : done(got.error());
  });
}

}  // namespace cairn::kv::calls
