// Answers a RangeRead, or a RangeTxn that only reads, from one view. The steps are bounded, and any
// thread may take one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "cairn/kv/ranges.h"
#include "kv/command/range.h"
#include "kv/engine/engine.h"
#include "kv/engine/txn/range_selection.h"

namespace cairn::kv {

/// How many keys a range had at a revision, which never changes.
struct CountedRange {
  KeyRange range{};
  Revision revision = 0;
  std::uint64_t count = 0;
};

inline constexpr std::size_t kRangePageBytes = 8u << 20;

class RangeReader {
 public:
  /// `wider` is of the query's revision, contains the span and shares one of its ends. With it only
  /// the keys between the other two ends are counted.
  RangeReader(raft::GroupId group, const RangeRead& asked, std::optional<CountedRange> wider,
              std::size_t page_bytes = kRangePageBytes);

  /// Returns nothing while there are further steps to take.
  [[nodiscard]] std::optional<Result<void>> step(const EngineView& view);

  [[nodiscard]] RangePage& page() { return page_; }
  /// Returns what lies behind the page, if a list in the order of keys can go on there.
  [[nodiscard]] std::optional<CountedRange> rest() const;

 private:
  /// Returns false at the first item that the page has no room for.
  bool take_in_key_order(const PackedItems& items);
  void begin_count();

  const raft::GroupId group_;
  const KeyRange span_;
  const RangeQuery query_;
  const std::optional<CountedRange> wider_;
  const std::size_t page_bytes_;
  EngineView::Range next_;
  RangeSelection selection_;
  RangePage page_;
  std::size_t bytes_ = 0;
  std::uint64_t visited_ = 0;
  std::uint64_t passed_ = 0;  // the keys of the span up to the page's last item
};

class RangeTxnReader {
 public:
  /// The transaction must have passed check_range_txn(), and must not write.
  RangeTxnReader(raft::GroupId group, RangeTxn&& txn);
  RangeTxnReader(const RangeTxnReader&) = delete;
  RangeTxnReader& operator=(const RangeTxnReader&) = delete;

  /// Returns nothing while there are further steps to take.
  [[nodiscard]] std::optional<Result<void>> step(const EngineView& view);
  [[nodiscard]] RangeTxnResult take_result();

 private:
  /// A transaction that has begun: the outermost, or one that is nested in the level before.
  struct Level {
    const RangeOp* txn = nullptr;
    RangeOpResult* result = nullptr;
    std::size_t conditions_held = 0;
  };

  /// Each of these three takes one bounded part of the level's work.
  [[nodiscard]] Result<void> advance(const EngineView& view, Level& level);
  [[nodiscard]] Result<void> compare(const EngineView& view, Level& level);
  [[nodiscard]] Result<void> read(const EngineView& view, const RangeOp& op, Level& level);

  const raft::GroupId group_;
  const RangeOp txn_;
  RangeOpResult result_{.succeeded = true};
  Revision revision_ = 0;
  std::vector<Level> levels_;
  std::optional<KeyRange> uncompared_;  // the rest of a condition that holds so far
  std::optional<RangeReader> reader_;
  std::uint64_t visited_ = 0;  // keys, in this step
  std::size_t answer_bytes_ = 0;
};

}  // namespace cairn::kv
