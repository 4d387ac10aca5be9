#include "cairn/kv/error.h"

#include <cstddef>
#include <iterator>
#include <ostream>
#include <utility>

#include "cairn/kv/asio_checks.h"
#include "cairn/kv/build_checks.h"
#include "kv/command/types/private_boost.h"

namespace cairn::kv {
namespace {

constexpr std::pair<Errc, const char*> kErrcNames[] = {
    {Errc::kBadRequest, "bad_request"},
    {Errc::kKeyEmpty, "key_empty"},
    {Errc::kKeyTooLarge, "key_too_large"},
    {Errc::kTooLarge, "too_large"},
    {Errc::kCrossPartition, "cross_partition"},
    {Errc::kRevisionMismatch, "revision_mismatch"},
    {Errc::kIdempotencyMismatch, "idempotency_mismatch"},
    {Errc::kOverloaded, "overloaded"},
    {Errc::kNoLeader, "no_leader"},
    {Errc::kTimeout, "timeout"},
    {Errc::kShuttingDown, "shutting_down"},
    {Errc::kFenced, "fenced"},
    {Errc::kDiskFull, "disk_full"},
    {Errc::kOutcomeUnknown, "outcome_unknown"},
    {Errc::kLocked, "locked"},
    {Errc::kAddressInUse, "address_in_use"},
    {Errc::kConfiguration, "configuration"},
    {Errc::kCorrupt, "corrupt"},
    {Errc::kNewerFormat, "newer_format"},
    {Errc::kForeign, "foreign"},
    {Errc::kWiped, "wiped"},
    {Errc::kIo, "io"},
    {Errc::kInternal, "internal"},
    {Errc::kChangeUnderWay, "change_under_way"},
    {Errc::kQuorumLost, "quorum_lost"},
    {Errc::kUnknownNode, "unknown_node"},
    {Errc::kMemberExists, "member_exists"},
    {Errc::kNotCaughtUp, "not_caught_up"},
    {Errc::kUnchanged, "unchanged"},
    {Errc::kUpgradePending, "upgrade_pending"},
    {Errc::kTxnConflict, "txn_conflict"},
    {Errc::kDuplicateKey, "duplicate_key"},
    {Errc::kNotANumber, "not_a_number"},
    {Errc::kOutOfRange, "out_of_range"},
    {Errc::kCompacted, "compacted"},
    {Errc::kLeaseNotFound, "lease_not_found"},
    {Errc::kLockHeld, "lock_held"},
    {Errc::kLockLost, "lock_lost"},
    {Errc::kStaleToken, "stale_token"},
    {Errc::kCancelled, "cancelled"},
    {Errc::kUnauthenticated, "unauthenticated"},
    {Errc::kForbidden, "forbidden"},
    {Errc::kQuotaExceeded, "quota_exceeded"},
    {Errc::kFutureRevision, "future_revision"},
    {Errc::kKeyNotFound, "key_not_found"},
    {Errc::kLeaseExists, "lease_exists"},
};
static_assert(std::size(kErrcNames) == static_cast<std::size_t>(kErrcLast), "name each Errc");

class StoreCategory final : public boost::system::error_category {
 public:
  const char* name() const noexcept override { return "cairn.kv"; }
  std::string message(int value) const override { return kv::name(static_cast<Errc>(value)); }
};

}  // namespace

const boost::system::error_category& error_category() noexcept {
  static const StoreCategory category;
  return category;
}

boost::system::error_code make_error_code(Errc e) noexcept {
  return {static_cast<int>(e), error_category()};
}

const char* name(Errc e) noexcept {
  for (const auto& [code, text] : kErrcNames)
    if (code == e) return text;
  return "unknown";
}

std::ostream& operator<<(std::ostream& out, Errc e) {
  return out << name(e);
}

bool retryable(Errc e) noexcept {
  switch (e) {
    case Errc::kOverloaded:
    case Errc::kNoLeader:
    case Errc::kTimeout:
    case Errc::kShuttingDown:
    case Errc::kFenced:
    case Errc::kDiskFull:
    case Errc::kChangeUnderWay:
    case Errc::kUpgradePending:
    case Errc::kNotCaughtUp:
    case Errc::kTxnConflict:
    case Errc::kLockHeld:
      return true;
    default:
      // kOutcomeUnknown among them: only with the same idempotency key, which the code alone
      // cannot tell.
      return false;
  }
}

std::string Error::message() const {
  std::string text = name(code);
  if (!detail.empty()) text.append(": ").append(detail);
  return text;
}

std::ostream& operator<<(std::ostream& out, detail::Operand<Error> error) {
  return out << error.value.message();
}

void throw_exception_from_error(const Error& e, const boost::source_location& /*where*/) {
  throw Exception(e);
}

#if defined(CAIRN_MATCHING_ASIO) && !defined(BOOST_ASIO_DISABLE_THREADS)
bool detail::CAIRN_MATCHING_ASIO() noexcept {
  return true;
}
#endif

bool detail::CAIRN_MATCHING_BUILD() noexcept {
  return true;
}

}  // namespace cairn::kv
