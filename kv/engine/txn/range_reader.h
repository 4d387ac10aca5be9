// Answers a RangeRead, or a RangeTxn that only reads, from one view. The work is done in bounded
// steps, on any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "cairn/kv/ranges.h"
#include "kv/command/util/range.h"
#include "kv/engine/engine.h"
#include "kv/engine/txn/range_selection.h"

namespace cairn::kv {

/// The number of keys that a range had at a revision. That number never changes.
struct CountedRange {
  KeyRange range{};
  Revision revision = 0;
  std::uint64_t count = 0;
};

inline constexpr std::size_t kRangePageBytes = 8u << 20;

class RangeReader {
 public:
  /// `wider` is a range already counted at the query's revision, which contains the span and shares
  /// one of its ends. If it is given, only the keys between the other two ends are counted.
  RangeReader(raft::GroupId group, const RangeRead& asked, std::optional<CountedRange> wider,
              std::size_t page_bytes = kRangePageBytes);

  /// Does one bounded step of the read. Returns nullopt while more steps remain.
  [[nodiscard]] std::optional<Result<void>> step(const EngineView& view);

  [[nodiscard]] RangePage& page() { return page_; }
  /// Returns the counted range after the page, if a scan in key order can continue there.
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
  std::uint64_t passed_ = 0;  // the number of keys in the span up to the page's last item
};

class RangeTxnReader {
 public:
  /// The transaction must have passed check_range_txn(), and must not write.
  RangeTxnReader(raft::GroupId group, RangeTxn&& txn);
  RangeTxnReader(const RangeTxnReader&) = delete;
  RangeTxnReader& operator=(const RangeTxnReader&) = delete;

  /// Does one bounded step of the read. Returns nullopt while more steps remain.
  [[nodiscard]] std::optional<Result<void>> step(const EngineView& view);
  [[nodiscard]] RangeTxnResult take_result();

 private:
  /// A transaction that has begun: the outermost, or one that is nested in the previous level.
  struct Level {
    const RangeOp* txn = nullptr;
    RangeOpResult* result = nullptr;
    std::size_t conditions_held = 0;
  };

  /// advance(), compare() and read() each do one bounded step of the transaction in `level`.
  [[nodiscard]] Result<void> advance(const EngineView& view, Level& level);
  [[nodiscard]] Result<void> compare(const EngineView& view, Level& level);
  [[nodiscard]] Result<void> read(const EngineView& view, const RangeOp& op, Level& level);

  const raft::GroupId group_;
  const RangeOp txn_;
  RangeOpResult result_{.succeeded = true};
  Revision revision_ = 0;
  std::vector<Level> levels_;
  std::optional<KeyRange> uncompared_;  // what is left to check of the current condition
  std::optional<RangeReader> reader_;
  std::uint64_t visited_ = 0;  // keys visited in this step
  std::size_t answer_bytes_ = 0;
};

}  // namespace cairn::kv
