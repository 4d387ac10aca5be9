// Errors of the store: values that say what the caller should do next.
#pragma once

#include <boost/assert/source_location.hpp>
#include <boost/system/error_code.hpp>
#include <boost/system/result.hpp>
#include <boost/version.hpp>
#include <cstdint>
#include <iosfwd>
#include <stdexcept>
#include <string>
#include <utility>

#include "cairn/kv/string_arg.h"
#include "cairn/kv/timing.h"

// An installed Cairn defines this for its users, through CMake and pkg-config.
#if defined(CAIRN_BUILT_WITH_BOOST) && CAIRN_BUILT_WITH_BOOST != BOOST_VERSION / 100
#error "Cairn was built with another version of Boost: use that one, or build Cairn with yours"
#endif

namespace cairn::kv {

/// What went wrong, named after the caller's next move. The HTTP API sends the same names.
enum class Errc {
  // The request is at fault: change it.
  kBadRequest = 1,  // a parameter is out of range or contradicts another
  kKeyEmpty,
  kKeyTooLarge,          // over Options::key_bytes_max
  kTooLarge,             // value or batch over its limit
  kCrossPartition,       // the request needs a single partition, or keys with a common {tag}
  kRevisionMismatch,     // the condition does not hold; Error::revision is the current one
  kIdempotencyMismatch,  // this idempotency key was used with another request
  // Try again, now or after Error::retry_after_ms.
  kOverloaded,    // a bound was met; nothing was done
  kNoLeader,      // no leader known, or no quorum: nothing was done
  kTimeout,       // a read did not get its answer in time; a write was given no time
  kShuttingDown,  // this node is stopping: ask another
  kFenced,        // this node's disk failed: ask another, look at the disk
  kDiskFull,      // free some space; heals by itself
  // The outcome is not known: the write may or may not take effect. Repeat it only with the same
  // idempotency key, or look first.
  kOutcomeUnknown,
  // Opening a store.
  kLocked,         // another process (or Store) has this directory open
  kAddressInUse,   // Error::detail names the address
  kConfiguration,  // Error::detail names the option
  kCorrupt,        // Error::detail names file and offset: restore, or re-seed from peers
  kNewerFormat,    // written by a newer version
  kForeign,        // the directory or the peers belong to another cluster or node
  kWiped,          // this node's directory was lost or rolled back: its peers refuse it
  kIo,             // Error::detail has what the system said
  kInternal,       // a broken invariant: please report; this node has stopped serving
  // Changing the members.
  kChangeUnderWay,  // wait until the change before is done
  kQuorumLost,      // the new members would have no majority that is alive: start or replace nodes
  kUnknownNode,     // no member has this id
  kMemberExists,    // a member has this id already
  kNotCaughtUp,     // wait until the node holds what is committed
  kUnchanged,       // it is so already
  // Upgrading.
  kUpgradePending,  // the request needs a feature level that some member does not offer yet
  // Transactions, the past, leases and locks.
  kTxnConflict,    // other writes were in the way for too long; nothing was done: try again
  kDuplicateKey,   // a transaction writes a key twice
  kNotANumber,     // `add` met a value that is no decimal 64-bit number
  kOutOfRange,     // the sum of an `add` does not fit 64 bits
  kCompacted,      // that past is no longer kept; Error::revision is the oldest there is
  kLeaseNotFound,  // the lease has ended, or never was: grant a new one
  kLockHeld,       // another holds the lock; Error::revision is the holder's token
  kLockLost,       // the token is not the holder's: stop the work, and acquire again
  kStaleToken,     // the lock has had a newer holder; Error::revision is its token
  kCancelled,      // the caller cancelled; Error::committed says what became of a write
  // Access and quotas.
  kUnauthenticated,  // the credentials are missing, unknown, expired or revoked: show others
  kForbidden,        // the user lacks a right that the request needs: ask an administrator
  kQuotaExceeded,    // a prefix would hold more than its quota: delete keys, or raise the quota
  // The requests of <cairn/kv/ranges.h>, compaction of history, and chosen lease ids.
  kFutureRevision,  // the cluster has not reached that revision
  kKeyNotFound,     // a put would keep the value or the lease of a key that is absent
  kLeaseExists,     // a lease has this id already: choose another
};
inline constexpr Errc kErrcLast = Errc::kLeaseExists;

[[nodiscard]] const boost::system::error_category& error_category() noexcept;
[[nodiscard]] boost::system::error_code make_error_code(Errc e) noexcept;
/// Stable lower-case name, e.g. "revision_mismatch".
[[nodiscard]] const char* name(Errc e) noexcept;
/// Writes that name.
std::ostream& operator<<(std::ostream& out, Errc e);
/// May the same request be sent again with a chance to succeed? Prefer Error::retryable(), which
/// also knows whether the store or client has stopped, or the store was removed from its cluster.
[[nodiscard]] bool retryable(Errc e) noexcept;

/// Did the write take effect? kNo is a promise: it never will.
enum class Committed {
  kNo,
  kYes,
  kUnknown,
  kPartial,  // of remove_prefix and remove_all: earlier steps yes, the last one unknown
};

/// Tells apart errors of one code that call for different handling. Nodes tell it to each other,
/// but not to remote clients. A release may add reasons.
enum class ErrorReason : std::uint8_t {
  kNone,
  kKeysMoved,       // kNoLeader: the keys are moving to another partition
  kPinGone,         // kTimeout: the state that a list was reading is no longer kept
  kUndecided,       // kNoLeader: a transaction holds a key, and waits for another partition
  kCompressedFile,  // the file may be a backup, but must be uncompressed first
  kMergeBacklog,    // kOverloaded: writes outrun compactions, the log or other background work
  kStopped,         // the store, client or snapshot that was called has ended, so no retry helps
  /// kNoLeader: this store was removed from its cluster, or was founded alone where another cluster
  /// has a member. No retry helps.
  kRemoved,
};

struct Error;

namespace detail {

/// An operand of the operators of Error. It costs a conversion, so the compiler prefers an operator
/// that a program has defined itself.
template <class T>
struct Operand {
  Operand(const T& given) : value(given) {}  // NOLINT: converts
  const T& value;
};

}  // namespace detail

/// An error with its circumstances. `error == Errc::kTimeout` compares its code, and
/// `std::cout << error` writes its message().
struct Error {
  Errc code = Errc::kInternal;
  std::string detail;                    // for people; no key or value stands in it
  Committed committed = Committed::kNo;  // meaningful for writes
  std::uint64_t revision = 0;  // kRevisionMismatch: the key's current mod revision, 0 if absent
  std::uint32_t retry_after_ms = 0;
  std::uint64_t applied = 0;  // newest revision applied in the key's partition; 0: not told
  bool replayed = false;      // the first answer to this idempotency key
  TimingPtr timing;
  ErrorReason reason = ErrorReason::kNone;

  Error() = default;
  Error(Errc c, std::string d = {}, Committed k = Committed::kNo)
      : code(c), detail(std::move(d)), committed(k) {}
  /// Refuses to compile a number as the detail, which would be taken for a null pointer.
  template <detail::NumberOrNull Number>
  Error(Errc c, Number d, Committed k = Committed::kNo)
      : Error(c, std::string(StringViewArg(d)), k) {}
  /// Returns this error with a reason.
  [[nodiscard]] Error because(ErrorReason why) && {
    reason = why;
    return std::move(*this);
  }
  [[nodiscard]] std::string message() const;  // name and detail
  /// Says whether the same request may succeed if it is sent again after `retry_after_ms`.
  [[nodiscard]] bool retryable() const noexcept {
    return kv::retryable(code) && reason != ErrorReason::kStopped &&
           reason != ErrorReason::kRemoved;
  }

  friend bool operator==(detail::Operand<Error> error, detail::Operand<Errc> other) noexcept {
    return error.value.code == other.value;
  }
  friend std::ostream& operator<<(std::ostream& out, detail::Operand<Error> error);
};

/// Thrown only by Result<T>::value() on an error.
class Exception : public std::runtime_error {
 public:
  explicit Exception(Error e) : std::runtime_error(e.message()), error_(std::move(e)) {}
  [[nodiscard]] const Error& error() const noexcept { return error_; }

 private:
  Error error_;
};

[[noreturn]] void throw_exception_from_error(const Error& e, const boost::source_location& where);

template <class T>
using Result = boost::system::result<T, Error>;

}  // namespace cairn::kv

template <>
struct boost::system::is_error_code_enum<cairn::kv::Errc> : std::true_type {};
