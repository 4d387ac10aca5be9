// One attempt of a transaction function: what it has read, the conditions under which that still
// holds, and what it wants to write. It sends nothing itself.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "cairn/kv/txn.h"

namespace cairn::kv::calls {

class Attempt {
 public:
  /// Either the answer, or the reads that must be made and passed to learn() first.
  template <class T>
  using Lookup = Result<std::variant<T, std::vector<TxnOp>>>;

  [[nodiscard]] Lookup<std::optional<Item>> get(std::string_view key) const;
  [[nodiscard]] Lookup<std::vector<std::optional<Item>>> get_many(
      const std::vector<std::string>& keys) const;
  [[nodiscard]] Lookup<std::vector<Item>> list(std::string_view prefix,
                                               std::optional<std::uint32_t> limit,
                                               const KeyBounds& bounds) const;
  /// Records the results of reads, and adds guards for them. They must have seen the same state as
  /// the earlier reads.
  void learn(std::vector<TxnOp> reads, std::vector<TxnOpResult> results);
  /// Returns all reads that were passed to learn(), in order.
  [[nodiscard]] const std::vector<TxnOp>& reads() const { return reads_; }
  /// Returns the lease that the key had when it was read, or 0.
  [[nodiscard]] LeaseId lease_read(std::string_view key) const;
  /// Says whether `results`, from repeating reads(), hold the same items as the first time.
  [[nodiscard]] bool has_seen(std::vector<TxnOpResult> results) const;

  /// Notes a put, a remove or an add. All writes of a key are merged into one.
  [[nodiscard]] Result<void> write(TxnOp operation);
  /// Drops the writes, for a function that starts over with the same reads.
  void forget_writes() {
    writes_.clear();
    written_bytes_ = 0;
  }

  /// Returns conditions that hold exactly while everything that was read is unchanged.
  [[nodiscard]] const std::vector<Compare>& guards() const { return guards_; }
  /// Says whether the guards can fail and later hold again, as when a key is created and removed.
  [[nodiscard]] bool guards_can_recover() const;
  [[nodiscard]] std::vector<TxnOp> writes() const;
  [[nodiscard]] bool has_writes() const { return !writes_.empty(); }
  /// Names what two concurrent attempts cannot both change, or returns "". That is the first key
  /// that the attempt both reads and writes. If it removes a listed key, it is that list's start,
  /// because the head of a queue is another key each time.
  [[nodiscard]] std::string contested_name() const;
  /// Frees the reads and writes of a large attempt whose commit has copied them, since applying
  /// that takes memory too. Only what judges a failed commit stays.
  void shed();
  /// Returns how many items the lists of this attempt have read.
  [[nodiscard]] std::size_t listed() const { return listed_; }

 private:
  struct Listing {
    std::vector<Item> items;
    bool more = false;
  };

  void learn_one(const TxnOp& read, TxnOpResult&& result);

  std::vector<TxnOp> reads_;
  std::map<std::string, std::optional<Item>, std::less<>> items_;
  // The results of list reads, by the range's start and end, the limit and the direction.
  std::map<std::tuple<std::string, std::string, std::uint32_t, bool>, Listing> listings_;
  std::size_t listed_ = 0;
  std::vector<Compare> guards_;
  std::map<std::string, TxnOp, std::less<>> writes_;
  std::size_t written_bytes_ = 0;  // of the keys and values in `writes_`
  // What contested_name() and guards_can_recover() said before shed().
  std::string shed_name_;
  bool shed_guards_can_recover_ = false;
};

/// Returns the number that an item holds, as `add` reads it; an absent item holds 0.
[[nodiscard]] Result<std::int64_t> number_of(const std::optional<Item>& item);

}  // namespace cairn::kv::calls
