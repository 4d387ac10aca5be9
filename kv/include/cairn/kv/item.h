// Items, and the options and results of reading and writing them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/string_arg.h"
#include "cairn/kv/timing.h"

namespace cairn::kv {

/// A hybrid logical clock: (milliseconds since 2024-01-01 UTC) << 13 | counter; below 2^53. Rises
/// strictly for each key. All writes of a transaction have one revision.
using Revision = std::uint64_t;

/// Returns the last revision of that millisecond, for reading the past by the clock.
[[nodiscard]] Revision revision_of(std::chrono::system_clock::time_point time);
/// Returns the time that a revision was stamped with.
[[nodiscard]] std::chrono::system_clock::time_point time_of(Revision revision);

/// Names a lease (<cairn/kv/lease.h>). 0 is no lease.
using LeaseId = std::uint64_t;

template <class T>
using Callback = std::function<void(Result<T>)>;

struct Item {
  std::string key{};
  std::string value{};
  Revision create_revision = 0;
  Revision mod_revision = 0;
  std::uint64_t version = 0;  // 1 when created, +1 with each put
  LeaseId lease = 0;          // the lease that it ends with
  /// The time that is left of its ttl, at least 1 ms; 0 if it has none. An item of an event or of
  /// the past has the whole ttl that it was put with.
  std::chrono::milliseconds ttl{0};
};

enum class Consistency {
  kLinearizable,  // sees every write answered before the read began; one quorum round
  kLease,         // likewise while clocks keep Options::lease_drift_ppm; at the leader, at once
                  // while it holds a lease, else (also with leases off) by a quorum round
  kEventual,      // what this node has applied, at once; a replica elsewhere answers likewise
  kCausal,        // like kEventual, but never older than ReadOptions::min_revision; a Client sets
                  // that to the newest revision that it has seen
  kBounded,       // sees every write answered more than ReadOptions::max_age before the read began
};

/// How a read was answered.
enum class ReadPath : std::uint8_t {
  kReadIndex,  // after a quorum had confirmed the leader
  kLease,      // by the leader, while its lease held
  kLocal,      // from a replica's state, without asking anybody
  kPinned,     // from the moment that an earlier page of the list was read at
  kHistory,    // from the past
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

/// The fencing token of a lock's holder. A request that carries it fails with kStaleToken once the
/// key's partition has heard of a newer token of that lock.
struct Fence {
  std::string name{};
  Revision token = 0;
};

/// How long a call may wait for its answer: any duration, up to 24 h, rounded up to milliseconds.
/// What is left until a deadline may be given as it is (`deadline - now`): when it has passed the
/// call fails at once with kTimeout, and nothing was done. 0, or not given: Options::timeout.
class Timeout {
 public:
  constexpr Timeout() = default;
  template <class Rep, class Period>
  constexpr Timeout(std::chrono::duration<Rep, Period> left) {    // NOLINT: converts
    const std::chrono::duration<double, std::milli> wide = left;  // holds every duration
    over_ = !(wide.count() >= 0);                                 // or it is no number
    if (!over_) time_ = wide < kMost ? std::chrono::ceil<std::chrono::milliseconds>(left) : kMost;
  }
  /// The deadline has passed.
  [[nodiscard]] constexpr bool over() const { return over_; }
  [[nodiscard]] constexpr std::chrono::milliseconds or_else(std::chrono::milliseconds usual) const {
    return over_ || time_.count() > 0 ? time_ : usual;
  }
  /// As a number of milliseconds, 0 where none was given.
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
  /// Return with the answer where its time went.
  bool explain = false;
  /// `revision` comes from revision_of(). The read then fails with kBadRequest if a wrong clock has
  /// dated the revisions of that time.
  bool by_time = false;
};

/// A set of mod revisions, in which 0 stands for a key that does not exist.
struct RevisionSet {
  std::vector<Revision> revisions{};  // at most 1,024
  /// The set is every revision but those: `{.revisions = {0}, .all_but = true}` is "the key
  /// exists".
  bool all_but = false;

  /// Says whether `revision` is in the set.
  [[nodiscard]] bool contains(Revision revision) const noexcept;
};

/// The longest idempotency key, in bytes.
inline constexpr std::size_t kIdempotencyKeyBytesMax = 256;

/// Conditions are looked at when the write is applied; all that are given must hold, or it fails
/// with kRevisionMismatch and nothing is written. Of a batch they ask the first key only;
/// WriteBatch::require() asks any key.
struct WriteOptions {
  /// Only if the key does not exist.
  bool if_absent = false;
  /// Only if the key's mod revision is this one. 0 is no condition: where the key may be absent use
  /// `require_revision`.
  Revision if_revision = 0;
  /// Return the item as it was before. A batch refuses it.
  bool return_previous = false;
  /// A retry with the same key within Options::idempotency_window gets the first answer. At most
  /// 256 bytes. Empty: none.
  std::string idempotency_key{};
  Timeout timeout{};
  /// Only if the key is as it was read: its mod revision is this one, and 0 means that it does not
  /// exist. Error::revision has the same form. Read, decide, write, and again if somebody was
  /// faster:
  ///
  ///   auto item = store.get("n").value();
  ///   auto put = store.put("n", next(item), {.require_revision = item ? item->mod_revision : 0});
  std::optional<Revision> require_revision{};
  /// Only if the key's mod revision is in this set.
  std::optional<RevisionSet> require_revision_in{};
  /// What is put ends with this lease. A put without `lease` and `ttl` takes the key off its lease.
  /// A write that puts nothing refuses both.
  LeaseId lease = 0;
  /// What is put ends after this time, from 1 s to 30 days. It excludes `lease`; 0 means never.
  std::chrono::milliseconds ttl{0};
  std::optional<Fence> fence{};
  /// Return with the answer where its time went.
  bool explain = false;
  /// The write gets a higher revision than this one, which comes from an earlier answer. A Store
  /// and a Client see to that for their own answers. A revision that the cluster has not given may
  /// fail with kFutureRevision.
  Revision min_revision = 0;
};

struct PutResult {
  Revision revision = 0;
  std::uint64_t version = 0;
  bool created = false;
  std::optional<Item> previous{};  // if asked for and there was one
  bool replayed = false;           // the first answer to this idempotency key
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
  Revision revision = 0;  // newest applied in the key's partition
  Served served{};
  TimingPtr timing{};
};

/// A half-open range of keys, by byte order. An empty `end` means to the last key. Together with a
/// `prefix`, `start` and `end` are whole keys that begin with it (kBadRequest otherwise).
struct ScanOptions {
  std::string prefix{};
  std::string start{};
  std::string end{};
  std::uint32_t limit = 100;  // 1 .. 10,000
  bool reverse = false;
  bool keys_only = false;
  bool count_only = false;  // whole range, whatever the limit
  std::string cursor{};     // from ScanResult::next; same range, direction and revision
  ReadOptions read{};
  /// Lets for_each() go on at a newer moment where it would fail with kCompacted. A scan() and a
  /// walk by pages always do, since each page tells its revision.
  bool allow_changes = false;
};

struct ScanResult {
  std::vector<Item> items{};          // ordered by key across partitions
  std::optional<std::string> next{};  // pass as `cursor` to go on; none: the range is done
  std::uint64_t count = 0;            // count_only
  Revision revision = 0;              // its moment; in a weaker list the highest that was read
  Served served{};
  TimingPtr timing{};
  /// The user may not read all of the range, so the items and the count may lack keys.
  bool filtered = false;
};

/// Narrows a prefix to its keys from `start` on and before `end`. Both are whole keys, which begin
/// with the prefix (kBadRequest otherwise), and an empty one sets no bound.
struct KeyBounds {
  std::string start{};
  std::string end{};
};

struct RemovePrefixOptions {
  std::uint32_t limit = 1000;  // keys deleted in this step, 1 .. 10,000
  std::string cursor{};        // from the call before
  Timeout timeout{};
  /// As in WriteOptions, kept by each partition: see RemovePrefixResult::replayed.
  std::string idempotency_key{};
  /// Return with the answer where the time of its last step went.
  bool explain = false;
  /// Each step is refused if its partition has heard of a newer token.
  std::optional<Fence> fence{};
  Revision min_revision = 0;  // as in WriteOptions
  /// As in KeyBounds. Give them again with each `cursor`.
  std::string start{};
  std::string end{};
};

/// A part of a prefix delete: one atomic step in each partition that was reached.
struct RemovePrefixResult {
  std::uint64_t deleted = 0;
  Revision revision = 0;
  std::optional<std::string> next{};  // more may remain: go on with it
  /// All of it was done before, under this idempotency key. A retry may also get further than the
  /// first request did; where that one was, nothing is deleted twice.
  bool replayed = false;
  TimingPtr timing{};
};

}  // namespace cairn::kv
