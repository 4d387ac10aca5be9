// Works out what a transaction answers and what it writes, without changing anything. The writes
// are made only if all of the planning succeeds, so a failed `add` or a limit leaves no trace.
//
// Every limit is counted in keys and bytes of the state, never in what a cache happened to hold:
// all replicas refuse the same transactions (hazard Z2).
#pragma once

#include <boost/system/result.hpp>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/command/codec/command.h"
#include "kv/command/util/range.h"

namespace cairn::kv {

/// What is known of a key without its value. All of it is 0 if the key is absent.
struct KeyStamps {
  Revision create_revision = 0;
  Revision mod_revision = 0;
  std::uint64_t version = 0;
};

[[nodiscard]] bool satisfies(std::strong_ordering order, Compare::Relation relation);
/// Evaluates a condition against a key's metadata. The condition must not be about the value.
[[nodiscard]] bool holds_of(const Compare& compare, const KeyStamps& stamps);

/// A partition's items as they are before the transaction. Keys that are passed in stay valid for
/// as long as the plan lives.
class TxnSource {
 public:
  /// Returns false to end the walk.
  using Visitor = std::function<bool(Item&&)>;
  using KeyVisitor = std::function<bool(std::string_view)>;

  virtual ~TxnSource() = default;
  /// Sets the condition or operation that the next calls are for. Positions count the conditions
  /// first, then `then`, then `otherwise`.
  virtual void begin_member(std::size_t /*position*/) {}
  virtual boost::system::result<KeyStamps> stamps(std::string_view key) = 0;
  virtual boost::system::result<std::optional<Item>> item(std::string_view key) = 0;
  /// Visits the items of the range in the order of their keys, or in reverse.
  virtual boost::system::result<void> walk(const KeyRange& range, bool reverse,
                                           const Visitor& visit) = 0;
  /// Visits only the keys, in order. Just a claim needs this, which stays in its partition's log.
  virtual boost::system::result<void> walk_keys(const KeyRange& /*range*/,
                                                const KeyVisitor& /*visit*/) {
    return make_error_code(boost::system::errc::not_supported);
  }
  /// Says whether an item that the transaction puts will show its ttl.
  [[nodiscard]] virtual bool keeps_ttls() const { return false; }
};

struct PlannedWrite {
  std::string_view key;
  std::string_view value{};
  KeyStamps after{};  // the version is 0 for a removal
  LeaseId lease = 0;
  std::uint64_t ttl_ms = 0;
  std::size_t operation = 0;  // its index in the branch
  /// Set if the key keeps its current `lease` or `ttl_ms`, so that its expiry does not change.
  bool keeps_lifetime = false;
};

/// A transaction's answer and writes. The views point into the transaction's body.
struct TxnPlan {
  Answer answer;
  std::vector<PlannedWrite> writes;      // in order; none if the answer is a refusal
  std::forward_list<std::string> texts;  // owns the keys and sums that are not in the body
};

/// Plans `txn`. Its writes and its answer get `revision`. Errors come only from `source`.
[[nodiscard]] boost::system::result<TxnPlan> plan_txn(const TxnBody& txn, Revision revision,
                                                      TxnSource& source);

}  // namespace cairn::kv
