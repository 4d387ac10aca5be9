// Items, and the options and results of reading and writing them.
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

#include "cairn/kv/error.h"
#include "cairn/kv/string_arg.h"
#include "cairn/kv/timing.h"

namespace cairn::kv {

/// A hybrid logical clock: (milliseconds since 2024-01-01 UTC) << 13 | counter; below 2^53. Rises
/// strictly for each key. All writes of a transaction have one revision.
using Revision = std::uint64_t;

/// Returns the last revision of the millisecond of `time`, for reading the state as of that time.
[[nodiscard]] Revision revision_of(std::chrono::system_clock::time_point time);
/// Returns the timestamp that a revision contains.
[[nodiscard]] std::chrono::system_clock::time_point time_of(Revision revision);

/// Names a lease (<cairn/kv/lease.h>). 0 is no lease.
using LeaseId = std::uint64_t;

template <class T>
using Callback = std::function<void(Result<T>)>;

/// An option that tells a given number from none. It reads as `kUsual` while none is given.
template <class Number, Number kUsual>
class OptionalNumber {
 public:
  constexpr OptionalNumber() = default;
  constexpr OptionalNumber(Number number) : number_(number), given_(true) {}  // NOLINT: converts
  constexpr operator Number() const { return number_; }                       // NOLINT: converts
  [[nodiscard]] constexpr bool given() const { return given_; }

 private:
  Number number_ = kUsual;
  bool given_ = false;
};

/// An option that tells a given empty string from none.
class OptionalString : public std::string {
 public:
  OptionalString() = default;
  template <std::convertible_to<std::string> Text>
  OptionalString(Text text) : given_(true) {  // NOLINT: converts
    std::string converted = std::move(text);
    swap(converted);
  }
  OptionalString(std::string_view text) : std::string(text), given_(true) {}  // NOLINT: converts
  [[nodiscard]] bool given() const { return given_ || !empty(); }

 private:
  bool given_ = false;
};

/// The items of one page, 1 .. 10,000. A list without a limit and a cursor has all its items, up to
/// 10,000 and 8 MiB, or fails with kTooLarge. With only a cursor, even an empty one, a page has
/// 100.
using ListLimit = OptionalNumber<std::uint32_t, 100>;

/// What is left of an item's ttl, or 0 if it has none. A Ttl that is made from it says the same.
class RemainingTtl : public std::chrono::milliseconds {
 public:
  constexpr RemainingTtl() : duration(0) {}
  constexpr explicit RemainingTtl(rep milliseconds) : duration(milliseconds) {}
  template <class Rep, class Period>
  constexpr RemainingTtl(std::chrono::duration<Rep, Period> left)  // NOLINT: converts
      : duration(left) {}
};

/// How long a key or a token lasts: any duration, rounded up to milliseconds, or `{}` for none.
/// `deadline - now` may be passed directly, because 0 or less fails the call with kBadRequest.
class Ttl : public std::chrono::milliseconds {
 public:
  constexpr Ttl() : duration(0) {}
  constexpr Ttl(RemainingTtl of_item) : duration(of_item) {}  // NOLINT: converts
  constexpr explicit Ttl(rep milliseconds) : Ttl(duration(milliseconds)) {}
  template <class Rep, class Period>
  constexpr Ttl(std::chrono::duration<Rep, Period> time) : duration(kRefused) {  // NOLINT: converts
    const std::chrono::duration<double, std::milli> wide = time;                 // cannot overflow
    if (wide.count() > 0 && wide < std::chrono::years{1000})
      duration::operator=(std::chrono::ceil<duration>(time));
  }
  constexpr Ttl& operator-=(duration passed) { return *this = *this - passed; }

 private:
  /// A count of 0 stands for no ttl, so a given 0 becomes one that nodes of every release refuse.
  static constexpr rep kRefused = -1;
};

struct Item {
  std::string key{};
  std::string value{};
  Revision create_revision = 0;
  Revision mod_revision = 0;
  std::uint64_t version = 0;  // 1 when created, +1 with each put
  LeaseId lease = 0;          // the lease that the key is attached to, or 0
  /// The remaining ttl, at least 1 ms; 0 if the item has no ttl. An item in an event or from a past
  /// revision shows the full ttl that it was put with.
  RemainingTtl ttl{};
};

enum class Consistency {
  kLinearizable,  // sees every write answered before the read began; one quorum round
  kLease,         // like kLinearizable while clock drift is within Options::lease_drift_ppm;
                  // the quorum round is skipped only at a leader that holds a lease
  kEventual,      // sees what the answering replica has applied, without waiting
  kCausal,        // like kEventual, but never older than ReadOptions::min_revision; a Client sets
                  // that to the newest revision that it has seen
  kBounded,       // sees every write answered more than ReadOptions::max_age before the read began
};

/// How a read was answered.
enum class ReadPath : std::uint8_t {
  kReadIndex,  // after a quorum had confirmed the leader
  kLease,      // by the leader, while its lease held
  kLocal,      // from a replica's state, without asking anybody
  kPinned,     // from the snapshot that an earlier page of the scan was read from
  kHistory,    // from the history of past revisions
};

/// Returns the name that the HTTP API uses, such as "read-index".
[[nodiscard]] const char* name_of(ReadPath path);

/// Which path served a read, and how old the answer may be.
struct Served {
  ReadPath path = ReadPath::kReadIndex;
  /// The answer has every write that was answered this long before the read began. Empty: no bound
  /// is known.
  std::optional<std::chrono::milliseconds> age{};
};

/// The fencing token of a lock's holder. A request that carries it fails with kStaleToken if it
/// begins after the lock has got a new holder, wherever its keys lie.
struct Fence {
  std::string name{};
  Revision token = 0;
};

/// How long a call may wait for its answer: any duration, up to 24 h, rounded up to milliseconds.
/// `deadline - now` may be passed directly: 0 or less fails the call at once with kTimeout, and
/// nothing is done. Without a timeout, as in `{}`, Options::timeout applies.
class Timeout {
 public:
  constexpr Timeout() = default;
  template <class Rep, class Period>
  constexpr Timeout(std::chrono::duration<Rep, Period> left) {    // NOLINT: converts
    const std::chrono::duration<double, std::milli> wide = left;  // cannot overflow
    over_ = !(wide.count() > 0);                                  // also true for NaN
    if (!over_) time_ = wide < kMost ? std::chrono::ceil<std::chrono::milliseconds>(left) : kMost;
  }
  /// Says whether the deadline had already passed when this timeout was made.
  [[nodiscard]] constexpr bool over() const { return over_; }
  [[nodiscard]] constexpr std::chrono::milliseconds or_else(std::chrono::milliseconds usual) const {
    return over_ || time_.count() > 0 ? time_ : usual;
  }
  /// Returns the timeout in milliseconds, or 0 if none was given.
  constexpr operator std::chrono::milliseconds() const { return time_; }  // NOLINT: converts

 private:
  static constexpr std::chrono::milliseconds kMost = std::chrono::hours{24};
  std::chrono::milliseconds time_{0};
  bool over_ = false;
};

struct ReadOptions {
  Consistency consistency = Consistency::kLinearizable;
  /// See at least this revision (from an earlier answer). 0: any.
  Revision min_revision = 0;
  Timeout timeout{};
  /// How old the answer to a kBounded read may be. kEventual and kCausal refuse it.
  std::chrono::milliseconds max_age{0};
  /// Read the state as it was at this revision; 0 reads the present. It fails with kCompacted
  /// beyond the history that is kept, and with kBadRequest for a revision of the future. That state
  /// never changes, so `consistency`, `min_revision` and `max_age` do not apply to it.
  Revision revision = 0;
  /// A read with a fence is linearizable, whatever `consistency` says.
  std::optional<Fence> fence{};
  /// Return a breakdown of the request's latency in the result's `timing`.
  bool explain = false;
  /// Set this if `revision` comes from revision_of(). The read then fails with kBadRequest if the
  /// revisions of that time got their timestamps from a wrong clock.
  bool by_time = false;
};

/// A set of mod revisions, in which 0 stands for a key that does not exist.
struct RevisionSet {
  std::vector<Revision> revisions{};  // at most 1,024
  /// Inverts the set: `{.revisions = {0}, .all_but = true}` is "the key exists".
  bool all_but = false;

  /// Says whether `revision` is in the set.
  [[nodiscard]] bool contains(Revision revision) const noexcept;
};

/// The longest idempotency key, in bytes.
inline constexpr std::size_t kIdempotencyKeyBytesMax = 256;

/// Conditions are checked when the write is applied. Unless all hold, the write fails with
/// kRevisionMismatch and nothing is written. A batch of several keys refuses them (kBadRequest),
/// and takes its conditions by WriteBatch::require().
struct WriteOptions {
  /// Write only if the key does not exist.
  bool if_absent = false;
  /// Write only if the key has this mod revision, where 0 means that the key does not exist.
  /// Error::revision has the same form. Use it for a read-modify-write, and retry if another writer
  /// was faster:
  ///
  ///   auto item = store.get("n").value();
  ///   auto put = store.put("n", next(item), {.if_revision = item ? item->mod_revision : 0});
  OptionalNumber<Revision, 0> if_revision{};
  /// Return the item as it was before. A batch refuses this option.
  bool return_previous = false;
  /// A retry with the same key within Options::idempotency_window gets the first answer. At most
  /// 256 bytes. Empty: none.
  std::string idempotency_key{};
  Timeout timeout{};
  /// The same as `if_revision`.
  std::optional<Revision> require_revision{};
  /// Write only if the key's mod revision is in this set.
  std::optional<RevisionSet> require_revision_in{};
  /// Attaches the written keys to this lease. A put without `lease` and `ttl` detaches the key from
  /// its lease. A write that puts nothing refuses both options.
  LeaseId lease = 0;
  /// The written keys expire after this time, from 1 s to 10 years. Not with `lease`.
  Ttl ttl{};
  std::optional<Fence> fence{};
  /// Return a breakdown of the request's latency in the result's `timing`.
  bool explain = false;
  /// The write gets a higher revision than this one, which comes from an earlier answer. A Store
  /// and a Client do this automatically for their own answers. A revision that the cluster has not
  /// given may fail with kFutureRevision.
  Revision min_revision = 0;
  /// A key that has a ttl or a lease keeps its deadline or lease, and `ttl` and `lease` apply only
  /// to other keys. It is for a put of one key, and needs feature level 11.
  bool keep_ttl = false;
};

struct PutResult {
  Revision revision = 0;
  std::uint64_t version = 0;
  bool created = false;
  std::optional<Item> previous{};  // the replaced item, if requested and it existed
  bool replayed = false;           // this is a retry, answered from the idempotency key
  TimingPtr timing{};
};

struct RemoveResult {
  bool deleted = false;
  Revision revision = 0;
  std::optional<Item> previous{};
  bool replayed = false;
  TimingPtr timing{};
};

/// Operations applied together or not at all. Their keys may be in any partitions; a common {tag}
/// keeps them in one, which is faster.
class WriteBatch {
 public:
  WriteBatch& put(StringViewArg key, StringViewArg value);
  WriteBatch& remove(StringViewArg key);
  /// Makes the batch fail with kRevisionMismatch unless this is the key's mod revision; 0 means
  /// that the key must not exist. Conditions see the state before the batch.
  WriteBatch& require(StringViewArg key, Revision revision);
  /// Makes the batch fail with kRevisionMismatch if the key exists.
  WriteBatch& require_absent(StringViewArg key);

  struct Requirement {
    std::string key;
    Revision revision = 0;
  };
  /// Returns the conditions in the order in which they were added.
  [[nodiscard]] const std::vector<Requirement>& requirements() const { return requirements_; }

  struct Operation {
    bool remove = false;
    std::string key;
    std::string value;
  };
  [[nodiscard]] const std::vector<Operation>& operations() const { return operations_; }
  /// Moves the operations out of the batch, which keeps only its conditions.
  [[nodiscard]] std::vector<Operation> take_operations();

 private:
  std::vector<Operation> operations_{};
  std::vector<Requirement> requirements_{};
};

struct BatchResult {
  Revision revision = 0;
  std::uint64_t deleted = 0;
  bool replayed = false;
  TimingPtr timing{};
};

struct ReadResult {
  std::optional<Item> item{};
  Revision revision = 0;  // the newest revision applied in the key's partition
  Served served{};
  TimingPtr timing{};
};

/// A half-open range of keys, by byte order. An empty `end` means to the last key. Together with a
/// `prefix`, `start` and `end` are whole keys that begin with it (kBadRequest otherwise).
struct ScanOptions {
  std::string prefix{};
  std::string start{};
  std::string end{};
  ListLimit limit{};
  bool reverse = false;
  bool keys_only = false;
  bool count_only = false;  // only count the keys of the whole range, ignoring `limit`
  OptionalString cursor{};  // from ScanResult::next; same range, direction and revision
  ReadOptions read{};
  /// A later page of a linearizable or lease scan fails with kCompacted if the snapshot of the page
  /// before is lost, as in a restart. This lets it continue on a newer snapshot instead.
  bool allow_changes = false;
  /// Lists one level, like a directory. Keys that contain the delimiter after `prefix` are left
  /// out, and their folders are returned in ScanResult::prefixes. A folder counts towards `limit`
  /// like an item. At most 256 bytes. `count_only` and for_each() refuse it.
  std::string delimiter{};
};

struct ScanResult {
  std::vector<Item> items{};          // ordered by key across partitions
  std::optional<std::string> next{};  // pass as `cursor` to go on; none: the range is done
  std::uint64_t count = 0;            // the number of keys, for count_only
  Revision revision = 0;              // of the snapshot; in a weaker scan, the highest read
  Served served{};
  TimingPtr timing{};
  /// The user may not read all of the range, so the items and the count may lack keys.
  bool filtered = false;
  /// The folders of a scan with a delimiter, in the scan's order. Each ends with the delimiter,
  /// holds a key of the range that the user may read, and appears on only one page.
  std::vector<std::string> prefixes{};
};

/// Narrows a prefix to its keys from `start` on and before `end`. Both are whole keys, which begin
/// with the prefix (kBadRequest otherwise), and an empty one sets no bound.
struct KeyBounds {
  std::string start{};
  std::string end{};
  bool reverse = false;  // a list begins with the last of these keys
};

/// With a limit or a cursor, even an empty one, the call makes one step. Otherwise it makes all.
struct RemovePrefixOptions {
  OptionalNumber<std::uint32_t, 1000> limit{};  // keys deleted in this step, 1 .. 10,000
  OptionalString cursor{};                      // RemovePrefixResult::next of the previous call
  Timeout timeout{};                            // of each step
  /// As in WriteOptions, kept by each partition: see RemovePrefixResult::replayed.
  std::string idempotency_key{};
  /// Return a breakdown of the last step's latency in the result's `timing`.
  bool explain = false;
  /// A fencing token. A step is refused if it begins after the lock has got a new holder.
  std::optional<Fence> fence{};
  Revision min_revision = 0;  // as in WriteOptions
  /// As in RemoveAllOptions. Pass both again with each `cursor`.
  OptionalString start{};
  OptionalString end{};
  std::stop_token stop{};  // as in RemoveAllOptions
};

/// What a prefix delete has done. Each of its steps is atomic in each partition that it reaches.
struct RemovePrefixResult {
  std::uint64_t deleted = 0;
  Revision revision = 0;
  std::optional<std::string> next{};  // set if keys may remain: pass it as `cursor`
  /// Set if an earlier request with this idempotency key had done all of these steps. A retry may
  /// also get further than the first request did, but repeats none of its deletes.
  bool replayed = false;
  TimingPtr timing{};
};

struct RemoveAllOptions {
  /// Narrow the prefix to a range, as in KeyBounds. A bound that is given must not be empty
  /// (kBadRequest), so that an unset variable cannot widen the delete.
  OptionalString start{};
  OptionalString end{};
  /// Allows an empty prefix without bounds, which deletes every key.
  bool all_keys = false;
  /// The timeout of each step. The whole call takes as long as its keys need.
  Timeout timeout{};
  std::optional<Fence> fence{};  // as in RemovePrefixOptions
  /// A stop request ends the call with kCancelled, and no further step begins.
  std::stop_token stop{};
};

struct RemoveAllResult {
  std::uint64_t deleted = 0;
  Revision revision = 0;  // the highest of all steps
};

struct TxnResult;
struct TransactResult;

/// The Result of a call that can succeed and answer "no". `if (store.get(key))` would be true for
/// an absent key, so only a named one can be tested, which tells whether the call succeeded.
template <class T>
class StrictResult : public Result<T> {
 public:
  StrictResult() = default;
  template <std::convertible_to<Result<T>> From>
  StrictResult(From&& from) : Result<T>(std::forward<From>(from)) {}  // NOLINT: converts

  explicit operator bool() const& noexcept { return this->has_value(); }
  explicit operator bool() const&& noexcept {
    static_assert(!std::same_as<T, std::optional<Item>>,
                  "this is true for an absent key too: test get(key).value(), or has_error()");
    static_assert(!std::same_as<T, ReadResult>,
                  "this is true for an absent key too: test .value().item, or has_error()");
    static_assert(!std::same_as<T, TxnResult>,
                  "this is true after a failed condition too: test .value().succeeded, or "
                  "has_error()");
    static_assert(!std::same_as<T, TransactResult>,
                  "this is true after abort() too: test .value().committed, or has_error()");
    return this->has_value();
  }
};

namespace detail {

/// What a generic call returns for the answer `T`.
template <class T>
using ResultFor = std::conditional_t<std::same_as<T, ReadResult> || std::same_as<T, TxnResult> ||
                                         std::same_as<T, TransactResult>,
                                     StrictResult<T>, Result<T>>;

}  // namespace detail

}  // namespace cairn::kv
