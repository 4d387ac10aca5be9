// Reads and transactions over ranges of keys, by the rules of etcd's v3 API. They need a cluster of
// one partition (kCrossPartition otherwise). <cairn/kv/txn.h> has the transactions that work in any
// cluster.
//
//   auto oldest = store.ask(RangeRead{.keys = {"jobs/", "jobs0"},
//                                     .query = {.limit = 1, .order = ItemField::kCreateRevision}});
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/txn.h"

namespace cairn::kv {

/// The keys from `key` up to, and without, `end`. An empty `end` means `key` alone, and an `end` of
/// one zero byte means all keys from `key` on. `key` is never empty.
struct KeySpan {
  std::string key{};
  std::string end{};
};

enum class ItemField : std::uint8_t {
  kKey,
  kVersion,
  kCreateRevision,
  kModRevision,
  kValue,
  kLease
};

/// Which items of a span are wanted. Filters and order come before the limit.
struct RangeQuery {
  std::uint64_t limit = 0;  // 0 means no limit
  /// Read the state at this revision; 0 reads the present. It can fail the request with kCompacted
  /// or kFutureRevision.
  Revision revision = 0;
  ItemField order = ItemField::kKey;  // ties are ordered by ascending key
  bool descending = false;
  bool keys_only = false;
  bool count_only = false;
  /// Filters on the items' revisions. The bounds are inclusive, and 0 sets no bound.
  Revision min_mod_revision = 0;
  Revision max_mod_revision = 0;
  Revision min_create_revision = 0;
  Revision max_create_revision = 0;

  friend bool operator==(const RangeQuery&, const RangeQuery&) = default;
};

struct RangePage {
  std::vector<Item> items{};
  std::uint64_t count = 0;  // of all keys in the span, whatever the limit and the filters say
  bool more = false;        // further items pass the filters
  Revision revision = 0;    // the newest revision, even when reading a past revision
  TimingPtr timing{};
};

/// Reads a span from one snapshot. In key order a page ends after about 8 MiB, whatever its limit:
/// continue after its last key, at its revision. In any other order, an answer that large fails
/// with kTooLarge.
struct RangeRead {
  using Reply = RangePage;

  KeySpan keys{};
  RangeQuery query{};
  bool eventual = false;  // as Consistency::kEventual; otherwise the read is linearizable
  Timeout timeout{};
  bool explain = false;
};

/// A condition that must hold for every item in the span. A span without items is compared like one
/// item whose numbers are 0, and no comparison of its value holds.
struct RangeCondition {
  KeySpan keys{};
  ItemField field = ItemField::kVersion;  // any but kKey
  Compare::Relation relation = Compare::Relation::kEqual;
  std::int64_t number = 0;  // what every field but kValue is compared with; lease ids are signed
  std::string value{};
};

/// One operation. A field that its kind does not use must keep its default (kBadRequest).
struct RangeOp {
  enum class Kind : std::uint8_t { kRead, kPut, kRemove, kTxn };

  Kind kind = Kind::kRead;
  KeySpan keys{};       // a single key for kPut
  RangeQuery query{};   // kRead
  std::string value{};  // kPut
  LeaseId lease = 0;    // kPut
  /// kPut: keep the key's value or lease. An absent key fails the transaction with kKeyNotFound.
  bool keep_value = false;
  bool keep_lease = false;
  bool return_previous = false;  // kPut and kRemove
  /// kRemove: if the span is too large for one transaction, delete its first keys and set `more`.
  bool partial = false;
  std::vector<RangeCondition> conditions{};  // kTxn, as are `then` and `otherwise`
  std::vector<RangeOp> then{};
  std::vector<RangeOp> otherwise{};
};

struct RangeOpResult {
  RangeOp::Kind kind = RangeOp::Kind::kRead;
  std::vector<Item>
      items{};              // kRead; the previous items of kPut and kRemove if they were asked for
  std::uint64_t count = 0;  // kRead: as in RangePage; kRemove: the keys deleted
  bool more = false;        // kRead and kRemove
  bool succeeded = false;   // kTxn
  std::vector<RangeOpResult> results{};  // kTxn
};

struct RangeTxnResult {
  bool succeeded = false;  // the conditions held, so `results` are those of RangeTxn::then
  std::vector<RangeOpResult> results{};
  Revision revision = 0;
  TimingPtr timing{};
};

/// How deeply transactions may be nested, the outermost included.
inline constexpr std::size_t kRangeTxnDepthMax = 16;

/// All conditions, nested ones too, see the state before the first write, and reads see the writes
/// before them. Deletes may overlap each other, but no key may be put twice, or put and deleted
/// (kDuplicateKey). The limits of a Txn apply to all levels together (kTooLarge). But a read-only
/// RangeTxn may visit any number of keys, and one that writes may visit 100,000.
struct RangeTxn {
  using Reply = RangeTxnResult;

  std::vector<RangeCondition> conditions{};  // all must hold
  std::vector<RangeOp> then{};
  std::vector<RangeOp> otherwise{};
  Timeout timeout{};
  bool explain = false;
  bool eventual = false;  // as in RangeRead; only for a read-only transaction
};

}  // namespace cairn::kv
