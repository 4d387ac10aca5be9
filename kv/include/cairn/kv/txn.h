// A declared transaction: conditions, and the operations to carry out if they hold or if not. All
// of it happens atomically, whatever partitions its keys are in.
//
//   auto result = store.txn({.conditions = {Compare::value_is("a", "x")},
//                            .then = {TxnOp::put("b", "1"), TxnOp::add("n", -1)},
//                            .otherwise = {TxnOp::get("a")}}).value();
#pragma once

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"

namespace cairn::kv {
namespace detail {

/// Returns the number in decimal if it does not fit std::int64_t, and else nothing. The functions
/// that make conditions and operations cannot fail, so they leave this in `value` to be refused.
[[nodiscard]] std::string digits_beyond_int64(std::uint64_t number);

}  // namespace detail

/// The longest result of a transaction, in bytes.
inline constexpr std::size_t kTxnResultBytesMax = 1u << 20;

/// One condition. An absent key has version and revisions 0, and no value: of the comparisons of
/// its bytes only kNotEqual holds. An operand that the field does not use must be left empty or 0
/// (kBadRequest otherwise).
struct Compare {
  /// With kPrefix and kRange, the condition must hold for every existing key in the range.
  enum class Scope : std::uint8_t { kKey, kPrefix, kRange };
  enum class Field : std::uint8_t {
    kCount,  // the number of matching keys, so 0 or 1 for a single key
    kValue,  // the bytes of the value, so "9" is greater than "10"
    kVersion,
    kModRevision,
    kCreateRevision,
    /// The value as TxnOp::add() reads it: an absent key is 0, and a value that is no decimal
    /// number fails the transaction with kNotANumber. `number` holds a signed number for it, which
    /// value_as_number() sets.
    kValueAsNumber,
  };
  enum class Relation : std::uint8_t {
    kEqual,
    kNotEqual,
    kLess,
    kLessOrEqual,
    kGreater,
    kGreaterOrEqual,
  };

  std::string key{};  // the key, the prefix, or the start of the range
  Field field = Field::kCount;
  Relation relation = Relation::kEqual;
  std::uint64_t number = 0;  // what every field but kValue is compared with
  std::string value{};       // what kValue is compared with, byte by byte
  Scope scope = Scope::kKey;
  std::string end{};  // the range ends before this key; empty means that it is open

  /// The key exists.
  [[nodiscard]] static Compare exists(StringArg key);
  /// The key does not exist.
  [[nodiscard]] static Compare absent(StringArg key);
  /// The key has this value.
  [[nodiscard]] static Compare value_is(StringArg key, StringArg value);
  /// The key's value, as a decimal number, is in this relation to `number`.
  [[nodiscard]] static Compare value_as_number(StringArg key, Relation relation,
                                               std::int64_t number);
  /// A number beyond std::int64_t fails the transaction with kOutOfRange.
  template <std::unsigned_integral Unsigned>
  [[nodiscard]] static Compare value_as_number(StringArg key, Relation relation, Unsigned number) {
    Compare compare = value_as_number(std::move(key), relation, static_cast<std::int64_t>(number));
    compare.value = detail::digits_beyond_int64(number);
    return compare;
  }
  /// Refuses floating-point numbers, whose fraction would be cut off.
  template <std::floating_point Fraction>
  static Compare value_as_number(StringArg key, Relation relation, Fraction number) = delete;
  /// The key has this mod revision; 0 means that it does not exist.
  [[nodiscard]] static Compare revision_is(StringArg key, Revision revision);
};

/// Which jobs TxnOp::claim() takes, and how long it holds them. It needs `ttl` or `lease`.
struct ClaimOptions {
  std::uint32_t limit = 1;  // the most jobs, up to 10,000
  Ttl ttl{};
  LeaseId lease = 0;
  std::string start{};  // as in KeyBounds
  std::string end{};    // as in KeyBounds
};

/// One operation. A branch writes each key at most once (kDuplicateKey), and its reads see the
/// writes before them. A field that its kind does not use must keep its default (kBadRequest).
struct TxnOp {
  enum class Kind : std::uint8_t { kPut, kRemove, kGet, kList, kAdd, kRemovePrefix, kClaim };

  Kind kind = Kind::kGet;
  std::string key{};             // the key or the prefix
  std::string value{};           // kPut
  std::int64_t by = 0;           // kAdd
  ListLimit limit{};             // kList and kClaim
  bool return_previous = false;  // kPut and kRemove
  LeaseId lease = 0;             // kPut, kAdd and kClaim, as in WriteOptions
  Ttl ttl{};                     // kPut, kAdd and kClaim, as in WriteOptions
  std::string start{};           // kList and kClaim, as in KeyBounds
  std::string end{};             // kList and kClaim, as in KeyBounds
  /// kPut and kAdd, as in WriteOptions. Only a put needs feature level 11 for it.
  bool keep_ttl = false;
  bool reverse = false;  // kList, as in KeyBounds
  std::string under{};   // kClaim: the prefix of the claims

  /// Stores the value.
  [[nodiscard]] static TxnOp put(StringArg key, StringArg value);
  /// Deletes the key if it exists.
  [[nodiscard]] static TxnOp remove(StringArg key);
  /// Reads the key.
  [[nodiscard]] static TxnOp get(StringArg key);
  /// Reads the keys with this prefix: the first `limit`, or else all (kTooLarge if they are too
  /// many). A transaction that writes must give a limit (kBadRequest).
  [[nodiscard]] static TxnOp list(StringArg prefix, ListLimit limit = {}, KeyBounds bounds = {});
  /// Adds to a decimal 64-bit number; an absent key counts as 0. It can fail the transaction with
  /// kNotANumber or kOutOfRange. The key keeps its ttl or lease.
  [[nodiscard]] static TxnOp add(StringArg key, std::int64_t by);
  /// Adds to a number, and makes the key expire `ttl` from now.
  [[nodiscard]] static TxnOp add(StringArg key, std::int64_t by, Ttl ttl);
  /// A number beyond std::int64_t fails the transaction with kOutOfRange.
  template <std::unsigned_integral Unsigned>
  [[nodiscard]] static TxnOp add(StringArg key, Unsigned by, Ttl ttl = {}) {
    TxnOp operation = add(std::move(key), static_cast<std::int64_t>(by), ttl);
    operation.value = detail::digits_beyond_int64(by);
    return operation;
  }
  /// Refuses floating-point numbers, whose fraction would be cut off.
  template <std::floating_point Fraction>
  static TxnOp add(StringArg key, Fraction by) = delete;
  template <std::floating_point Fraction>
  static TxnOp add(StringArg key, Fraction by, Ttl ttl) = delete;
  /// Deletes all keys with this prefix, which must not be empty (kBadRequest).
  [[nodiscard]] static TxnOp remove_prefix(StringArg prefix);
  /// Returns the first keys below `jobs` that have no claim, and creates their claims. A claim is
  /// an empty item, whose key is `under` and the rest of the job's key. Its create revision is the
  /// transaction's revision, which serves as the worker's receipt.
  ///
  /// Both prefixes, and all other keys of the transaction, must have the same whole {tag}. Neither
  /// prefix may begin with the other. It passes over a job if the branch has written the job or its
  /// claim, and no later operation but another claim may write below `under`.
  [[nodiscard]] static TxnOp claim(StringArg jobs, StringArg under, ClaimOptions options);

  /// Returns this put or add with `keep_ttl`. `TxnOp::add("hits", 1, 60s).keeping_ttl()` counts
  /// within a minute that begins with the first hit.
  [[nodiscard]] TxnOp keeping_ttl() const;
};

/// The result of one operation. Each field's comment names the kinds of operation that fill it.
struct TxnOpResult {
  TxnOp::Kind kind = TxnOp::Kind::kGet;
  std::uint64_t version = 0;   // kPut and kAdd
  bool created = false;        // kPut and kAdd
  std::uint64_t deleted = 0;   // kRemove and kRemovePrefix
  std::int64_t number = 0;     // kAdd: the sum
  std::optional<Item> item{};  // kGet; the previous item of kPut and kRemove if it was asked for
  std::vector<Item> items{};   // kList; the jobs of kClaim
  bool more = false;           // kList: further keys have the prefix
  /// kClaim: it has stopped before its limit, after 10,000 keys or 4 MiB. Pass this as `start` to
  /// go on.
  std::optional<std::string> next{};
};

struct TxnResult {
  bool succeeded = false;  // the conditions held, so `results` are those of Txn::then
  Revision revision = 0;
  std::vector<TxnOpResult> results{};
  bool replayed = false;  // this is a retry, answered from the idempotency key
  TimingPtr timing{};
  std::string result{};  // Txn::result of the transaction that succeeded
};

/// A transaction has at most Options::batch_operations_max conditions and as many operations, and
/// its prefixes and lists visit at most 10,000 keys (kTooLarge).
struct Txn {
  using Reply = TxnResult;

  std::vector<Compare> conditions{};  // all must hold
  std::vector<TxnOp> then{};
  std::vector<TxnOp> otherwise{};
  /// As in WriteOptions, for the whole transaction.
  std::string idempotency_key{};
  Timeout timeout{};
  std::optional<Fence> fence{};
  /// Marks this as one of several, possibly different, attempts under `idempotency_key`. Only an
  /// answer whose conditions held is stored under the key, and every later attempt gets that
  /// answer.
  bool attempt = false;
  bool explain = false;
  Revision min_revision = 0;  // as in WriteOptions
  /// If the conditions hold, the answer has these bytes, and `idempotency_key` keeps them for later
  /// attempts.
  std::string result{};
};

}  // namespace cairn::kv
