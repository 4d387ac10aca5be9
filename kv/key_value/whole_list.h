// Gathers a list that was given neither a limit nor a cursor. Its pages can be short, since nodes
// also end them by their bytes and by the user's rights.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/lease.h"

namespace cairn::kv::calls {

inline constexpr std::uint32_t kWholeListItemsMax = 10'000;
inline constexpr std::size_t kWholeListBytesMax = 8u << 20;

[[nodiscard]] bool asks_for_all(const auto& options) {
  return !options.limit.given() && !options.cursor.given();
}

template <class Asked, class List>
class WholeList {
 public:
  explicit WholeList(Asked asked) : asked_(std::move(asked)) { asked_.limit = kWholeListItemsMax; }

  [[nodiscard]] const Asked& next_request() const { return asked_; }

  /// Returns the call's result, or nothing if it needs the answer to next_request() too.
  [[nodiscard]] std::optional<Result<List>> take(Result<List> page) {
    if (!page) return page;
    const bool is_first = asked_.cursor.empty();
    count(*page);
    if (items_ > kWholeListItemsMax || bytes_ > kWholeListBytesMax)
      return Result<List>(Error(Errc::kTooLarge,
                                "the list has more than 10,000 items or 8 MiB: give a limit and "
                                "follow the cursor, or visit keys with for_each()"));
    const std::optional<std::string> next = std::exchange(page->next, std::nullopt);
    if (is_first)
      all_ = std::move(*page);
    else
      append(*page, all_);
    if (!next) return Result<List>(std::move(all_));
    asked_.cursor = *next;
    asked_.limit = std::min(kWholeListItemsMax + 1 - items_, kWholeListItemsMax);
    return std::nullopt;
  }

  /// Takes the pages that `read` returns for each request, until the list has ended.
  [[nodiscard]] Result<List> gather(const auto& read) {
    for (;;)
      if (auto whole = take(read(asked_))) return std::move(*whole);
  }

 private:
  void count(const ScanResult& page) {
    items_ += static_cast<std::uint32_t>(page.items.size() + page.prefixes.size());
    for (const Item& item : page.items) bytes_ += item.key.size() + item.value.size();
    for (const std::string& folder : page.prefixes) bytes_ += folder.size();
  }
  void count(const LeaseList& page) { items_ += static_cast<std::uint32_t>(page.leases.size()); }
  void count(const LockList& page) {
    items_ += static_cast<std::uint32_t>(page.locks.size());
    for (const LockState& lock : page.locks) bytes_ += lock.name.size() + lock.value.size();
  }

  static void append(ScanResult& page, ScanResult& all) {
    std::ranges::move(page.items, std::back_inserter(all.items));
    std::ranges::move(page.prefixes, std::back_inserter(all.prefixes));
    all.count += page.count;
    all.revision = std::max(all.revision, page.revision);
  }
  static void append(LeaseList& page, LeaseList& all) {
    std::ranges::move(page.leases, std::back_inserter(all.leases));
  }
  static void append(LockList& page, LockList& all) {
    std::ranges::move(page.locks, std::back_inserter(all.locks));
  }

  Asked asked_;
  List all_;
  std::uint32_t items_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace cairn::kv::calls
