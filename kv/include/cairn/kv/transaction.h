// A transaction written as a function. KeyValue::try_transact() runs it, and runs it again if
// another write changed what it had read. If the function returns an error, nothing is written.
//
//   auto left = store.try_transact([](Transaction& t) -> Result<std::int64_t> {
//     const auto a = t.number("alice"), b = t.number("bob");
//     if (a < 10) return Error(Errc::kOutOfRange, "not enough money");
//     t.put("alice", a - 10).put("bob", b + 10);
//     return a - 10;
//   });
//
// If a repeated call, such as one after a restart, must get the first call's value, use
// KeyValue::transact() with an idempotency key. Return the value through result(), and not through
// a captured variable. The repeat runs the function on the present keys, but commits nothing, so
// captured variables mean nothing once TransactResult::replayed is set.
//
//   auto taken = store.transact([](Transaction& t) {
//     const auto head = t.list("queue/", 1);
//     if (head.empty()) return t.abort();
//     t.remove(head[0].key).result(head[0].value);
//   }, {.idempotency_key = "take-1"}).value();
//   if (taken.committed) work_on(taken.result);
#pragma once

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"

namespace cairn::kv {
namespace detail {

/// The type that a value has in arithmetic. Enums and types such as std::atomic<int> have one too.
template <class T>
using Promoted = decltype(+std::declval<const T&>());

template <class T>
concept UnicodeUnit = std::same_as<T, wchar_t> || std::same_as<T, char8_t> ||
    std::same_as<T, char16_t> || std::same_as<T, char32_t>;

template <class T>
concept Whole =
    std::integral<Promoted<T>> && !UnicodeUnit<T> && (sizeof(Promoted<T>) <= sizeof(std::int64_t));

template <class T>
concept Arithmetic = Whole<T> || std::floating_point<Promoted<T>>;

/// Says whether a function may report a failure by returning this type.
template <class T>
inline constexpr bool kTellsFailure =
    std::same_as<T, bool> || std::same_as<T, Error> || std::same_as<T, Errc>;
template <class T>
inline constexpr bool kTellsFailure<Result<T>> = true;
template <class T>
inline constexpr bool kTellsFailure<std::optional<T>> = kTellsFailure<T>;

}  // namespace detail

/// When a key that a transaction writes expires, as in WriteOptions. By default a put makes the
/// key permanent, and an add leaves its lifetime alone.
struct Lifetime {
  LeaseId lease = 0;
  Ttl ttl{};
  bool keep_ttl = false;
};

/// All reads of one run see the same snapshot, and the run's own writes. Nothing is written before
/// the function has returned.
///
/// An operation that cannot go on leaves the function by an exception of a private type, so the
/// function must not be noexcept. Catching it changes nothing: the call still ends with the
/// operation's error, or runs the function again.
class Transaction {
 public:
  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;

  /// Returns the item, if the key exists. An item that this run wrote has only its key, value and
  /// lease.
  [[nodiscard]] std::optional<Item> get(StringViewArg key);
  /// Returns the items of several keys, in the order of `keys`, for the cost of one round trip.
  /// Later calls of get() and number() for these keys cost none.
  [[nodiscard]] std::vector<std::optional<Item>> get_many(const std::vector<std::string>& keys);
  /// Returns the value as a decimal 64-bit number, or 0 if the key does not exist. Any other value
  /// ends the call with kNotANumber.
  [[nodiscard]] std::int64_t number(StringViewArg key);
  /// Returns the items with this prefix in key order: all of them, or the first `limit`. The run
  /// commits only if no key was added, changed or removed among them. The lists of one run can have
  /// up to 5,000 items together (kTooLarge). Keys outside of `bounds` are not listed and cause no
  /// conflict: `t.list("log/", 100, {.end = "log/2025"})`. With `{.reverse = true}` it lists
  /// backward.
  [[nodiscard]] std::vector<Item> list(StringViewArg prefix,
                                       std::optional<std::uint32_t> limit = {},
                                       const KeyBounds& bounds = {});

  /// Stores a value. A later write of the same key replaces this one.
  Transaction& put(StringViewArg key, StringViewArg value, Lifetime lifetime = {});
  /// Stores a number in decimal, with the digits that it takes to read the same number back and
  /// without an exponent. A `char` is stored as that character, and a `bool` as 1 or 0. Infinity
  /// and NaN end the call with kNotANumber.
  template <detail::Arithmetic Number>
  Transaction& put(StringViewArg key, const Number& number, Lifetime lifetime = {}) {
    if constexpr (std::same_as<Number, char>) {
      return put(key, std::string_view(&number, 1), lifetime);
    } else if constexpr (detail::Whole<Number>) {
      return put(key, std::to_string(+number), lifetime);
    } else {
      return put(key, decimal(+number), lifetime);
    }
  }
  /// Deletes the key if it exists.
  Transaction& remove(StringViewArg key);
  /// Adds to a number without reading it, so that other writers of the key cause no conflict.
  Transaction& add(StringViewArg key, std::int64_t by);
  /// Adds to a number and gives the key a lifetime, which restarts with each such add. It replaces
  /// the lifetime that this run gave the key before. With `keep_ttl`, a key that has a lifetime
  /// keeps it.
  Transaction& add(StringViewArg key, std::int64_t by, Lifetime lifetime);
  /// Adds a number of any other arithmetic type. A fraction ends the call with kNotANumber, and a
  /// number beyond std::int64_t with kOutOfRange.
  template <detail::Arithmetic Number>
  Transaction& add(StringViewArg key, const Number& by, Lifetime lifetime = {}) {
    const auto number = +by;
    if constexpr (detail::Whole<Number>) {
      if (std::in_range<std::int64_t>(number))
        return add(key, static_cast<std::int64_t>(number), lifetime);
    }
    return add(key, exactly(static_cast<long double>(number)), lifetime);
  }
  /// Sets TransactResult::result, to at most 1 MiB (kTooLarge). An idempotency key keeps the bytes
  /// with the commit, even if the run writes nothing. try_transact() has no TransactResult, so this
  /// ends it with kBadRequest.
  Transaction& result(StringViewArg bytes);
  /// Drops all writes of this run, later ones too. transact() then succeeds with `committed`
  /// false, and try_transact() returns what the function returns.
  void abort();

  class Run;

 private:
  explicit Transaction(Run& run) : run_(run) {}
  std::string decimal(float number);
  std::string decimal(double number);
  std::string decimal(long double number);
  std::int64_t exactly(long double number);

  Run& run_;
};

/// The body of KeyValue::transact(). It may run several times, so it should have no other side
/// effects. A function that returns a Result, an Error or a bool belongs to try_transact().
class TransactFunction : public std::function<void(Transaction&)> {
 public:
  TransactFunction() = default;
  TransactFunction(std::nullptr_t) {}  // NOLINT: converts
  template <std::invocable<Transaction&> Function>
  TransactFunction(Function body)  // NOLINT: converts
      : std::function<void(Transaction&)>(std::move(body)) {
    static_assert(
        !detail::kTellsFailure<std::remove_cvref_t<std::invoke_result_t<Function&, Transaction&>>>,
        "transact would commit even if this function reports a failure: return a Result to "
        "try_transact, or call abort() and return nothing");
  }
};

struct TransactOptions {
  /// A repeat of the call with the same key writes nothing and gets the first result, whatever its
  /// function does. With a key, a commit whose outcome is unknown is sent again until the timeout.
  /// The partition of the first key or prefix that the function reads stores the idempotency key,
  /// so every run must first read the same key or prefix, or use the same {tag}.
  std::string idempotency_key{};
  /// The timeout of the whole call, including all attempts.
  Timeout timeout{};
  /// After this many conflicts, or at the timeout, the call fails with kTxnConflict.
  std::uint32_t attempts_max = 100;
  /// The fence applies to every read and to the commit.
  std::optional<Fence> fence{};
  /// A stop request ends the call with kCancelled. Error::committed is kUnknown if a commit was in
  /// flight.
  std::stop_token stop{};
};

struct TransactResult {
  bool committed = false;      // false: the function aborted
  Revision revision = 0;       // of the commit; without writes, of the snapshot that was read
  std::uint32_t attempts = 0;  // one more than the conflicts
  bool replayed = false;       // this idempotency key had committed before
  /// What the run that committed gave to Transaction::result(), also if that was in an earlier
  /// call. After an abort it is what the last run gave, which is not stored under the idempotency
  /// key.
  std::string result{};
};

/// The Result that a function of KeyValue::try_transact() returns.
template <class Function>
using ResultOf = std::invoke_result_t<Function&, Transaction&>;

namespace detail {

/// Which call runs a transaction's function.
enum class TransactKind { kTransact, kTry, kTryWithValue };

template <class Returned>
class LatestRun {
  static_assert(!std::same_as<Returned, Returned>,
                "the function of try_transact must return a Result: give it `-> Result<void>`");
};

/// Keeps what a function of try_transact() returned in its latest run, which is the one that
/// counts.
template <class T>
class LatestRun<Result<T>> {
 public:
  static constexpr auto kKind =
      std::is_void_v<T> ? TransactKind::kTry : TransactKind::kTryWithValue;

  template <class Function>
  void run(Function& function, Transaction& t) {
    if (returned_.emplace(function(t)).has_error()) t.abort();
  }

  Result<T> result_of_call(const Result<TransactResult>& ended) {
    if (!ended) return ended.error();
    // An earlier call with the caller's idempotency key may have committed. The latest run then saw
    // that call's writes, so its error means nothing.
    if constexpr (std::is_void_v<T>)
      if (ended->committed) return {};
    return std::move(*returned_);
  }

 private:
  std::optional<Result<T>> returned_;
};

}  // namespace detail

/// Returns the next value of a key from its item, which is null if the key does not exist. It
/// returns nothing to leave the key as it is. It may run several times.
using UpdateFunction = std::function<std::optional<std::string>(const Item* was)>;

struct UpdateResult {
  std::optional<std::string> value{};  // the value written; for a retry, by the first call
  Revision revision = 0;
  std::uint32_t attempts = 0;
  bool replayed = false;
};

}  // namespace cairn::kv
