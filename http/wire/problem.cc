#include "http/wire/problem.h"

#include <algorithm>
#include <iterator>
#include <string_view>

#include "cairn/kv/auth.h"
#include "http/text/encodings.h"
#include "http/text/json_text.h"

namespace cairn::http {
namespace {

using enum Code;

constexpr ProblemRow kTable[] = {
    {kBadRequest, "bad_request", 400, "The request is malformed", Retry::kNo, false},
    {kKeyTooLarge, "key_too_large", 400, "The key is too large", Retry::kNo, false},
    {kKeyEmpty, "key_empty", 400, "The key is empty", Retry::kNo, false},
    {kUnauthenticated, "unauthenticated", 401, "Credentials are missing or wrong", Retry::kNo,
     false},
    {kForbidden, "forbidden", 403, "Not permitted", Retry::kNo, false},
    {kOriginRefused, "origin_refused", 403, "The origin is not allowed", Retry::kNo, false},
    {kNotFound, "not_found", 404, "No such route", Retry::kNo, false},
    {kKeyNotFound, "key_not_found", 404, "No such key", Retry::kNo, false},
    {kMethodNotAllowed, "method_not_allowed", 405, "The method is not allowed here", Retry::kNo,
     false},
    {kTimeout, "timeout", 408, "The request was not complete in time", Retry::kYes, false},
    {kUnknownNode, "unknown_node", 404, "No member has this id", Retry::kNo, false},
    {kTxnConflict, "txn_conflict", 409, "Another transaction was faster", Retry::kYes, false},
    {kChangeUnderWay, "change_under_way", 409, "Another change is not done yet", Retry::kYes, true},
    {kQuorumLost, "quorum_lost", 409, "No majority of the voters would be alive", Retry::kNo,
     false},
    {kMemberExists, "member_exists", 409, "A member has this id already", Retry::kNo, false},
    {kNotCaughtUp, "not_caught_up", 409, "The node does not hold everything yet", Retry::kYes,
     true},
    {kUnchanged, "unchanged", 409, "It is so already", Retry::kNo, false},
    {kCompacted, "compacted", 410, "That revision is no longer kept", Retry::kNo, false},
    {kRevisionMismatch, "revision_mismatch", 412, "The condition does not hold", Retry::kNo, false},
    {kTooLarge, "too_large", 413, "The value or body is too large", Retry::kNo, false},
    {kUriTooLong, "uri_too_long", 414, "The request target is too long", Retry::kNo, false},
    {kMisdirected, "misdirected", 421, "This server does not serve that host", Retry::kNo, false},
    {kIdempotencyMismatch, "idempotency_mismatch", 422,
     "The idempotency key belongs to another request", Retry::kNo, false},
    {kOverloaded, "overloaded", 429, "The node is overloaded", Retry::kYes, true},
    {kHeaderTooLarge, "header_too_large", 431, "The header fields are too large", Retry::kNo,
     false},
    {kInternal, "internal", 500, "Internal error", Retry::kNo, false},
    {kNoLeader, "no_leader", 503, "No leader or no quorum", Retry::kYes, true},
    {kFenced, "fenced", 503, "This node's disk has failed", Retry::kYes, true},
    {kShuttingDown, "shutting_down", 503, "This node is stopping", Retry::kYes, true},
    {kUpgradePending, "upgrade_pending", 503, "Not every member offers this feature yet",
     Retry::kYes, true},
    {kCrossPartition, "cross_partition", 400, "The keys are in different partitions", Retry::kNo,
     false},
    {kDuplicateKey, "duplicate_key", 400, "The transaction writes a key twice", Retry::kNo, false},
    {kNotANumber, "not_a_number", 422, "The value is not a decimal number", Retry::kNo, false},
    {kOutOfRange, "out_of_range", 422, "The sum does not fit 64 bits", Retry::kNo, false},
    {kLeaseNotFound, "lease_not_found", 404, "No such lease", Retry::kNo, false},
    {kLockHeld, "lock_held", 409, "Another client holds the lock", Retry::kYes, false},
    {kLockLost, "lock_lost", 409, "The token is not the holder's", Retry::kNo, false},
    {kStaleToken, "stale_token", 412, "The lock has had a newer holder", Retry::kNo, false},
    {kQuotaExceeded, "quota_exceeded", 507, "The prefix has reached its quota", Retry::kNo, false},
    {kFutureRevision, "future_revision", 400, "That revision is of the future", Retry::kNo, false},
    {kLeaseExists, "lease_exists", 409, "A lease has this id already", Retry::kNo, false},
    {kOutcomeUnknown, "outcome_unknown", 504, "Whether the write took effect is not known",
     Retry::kSameIdempotencyKey, false},
    {kDiskFull, "disk_full", 507, "The disk is full", Retry::kYes, false},
    {kReadTimeout, "timeout", 503, "The read took too long", Retry::kYes, true},
};

constexpr bool in_order() {
  for (std::size_t i = 0; i < std::size(kTable); ++i) {
    if (static_cast<std::size_t>(kTable[i].code) != i) return false;
  }
  return std::size(kTable) == static_cast<std::size_t>(kReadTimeout) + 1;
}
static_assert(in_order(), "the table is indexed by Code");

const char* text(kv::Committed c) {
  switch (c) {
    case kv::Committed::kNo:
      return "no";
    case kv::Committed::kYes:
      return "yes";
    case kv::Committed::kPartial:
      return "partial";
    case kv::Committed::kUnknown:
      break;
  }
  return "unknown";
}

std::uint32_t seconds_up(std::uint32_t ms) {
  return std::max(1u, ms / 1000 + (ms % 1000 != 0));
}

/// A detail may quote a name from the request, and a client may have put its token there.
std::string without_tokens(std::string text) {
  constexpr std::size_t kDigitsMin = 16;
  for (std::size_t at = 0; (at = text.find(kv::kTokenPrefix, at)) != std::string::npos; ++at) {
    const std::size_t digits = at + kv::kTokenPrefix.size();
    const std::size_t end = text.find_first_not_of(kHexDigits, digits);
    if (std::min(end, text.size()) >= digits + kDigitsMin) text.replace(at, end - at, "[secret]");
  }
  return text;
}

}  // namespace

std::span<const ProblemRow> problem_table() noexcept {
  return kTable;
}

const ProblemRow& problem_row(Code code) noexcept {
  return kTable[static_cast<std::size_t>(code)];
}

// An error of the store has the row of its own name, with two exceptions.
Code code_of(kv::Errc e) noexcept {
  // A read that got no quorum in time is, to a client, a node without a leader; 408 would blame
  // the client's slowness.
  if (e == kv::Errc::kTimeout) return kNoLeader;
  // A client that is still there sees a cancelled wait only when the server winds down.
  if (e == kv::Errc::kCancelled) return kShuttingDown;
  const std::string_view name = kv::name(e);
  for (const ProblemRow& row : kTable)
    if (row.name == name) return row.code;
  return kInternal;
}

Problem problem_of(const kv::Error& error, bool is_write, bool has_idempotency_key) {
  Problem p;
  p.code = code_of(error.code);
  // A timeout that says when to try again is that of a read which a healthy node was too slow for.
  if (error.code == kv::Errc::kTimeout && error.retry_after_ms != 0) p.code = kReadTimeout;
  p.detail = error.detail;
  if (is_write) p.committed = error.committed;
  if (error.code == kv::Errc::kRevisionMismatch) p.revision = error.revision;
  if (p.code == kCompacted || p.code == kLockHeld || p.code == kStaleToken) {
    p.members = p.code == kCompacted ? ",\"oldest_revision\":" : ",\"token\":";
    append_number_or_null(p.members, error.revision);
  }
  p.timing = error.timing;
  p.retry_after_ms = error.retry_after_ms;
  p.applied = error.applied;
  p.replayed = error.replayed;
  p.has_idempotency_key = has_idempotency_key;
  return p;
}

Response problem_response(const Problem& problem) {
  const ProblemRow& row = problem_row(problem.code);
  const bool retryable = row.retry == Retry::kYes ||
                         (row.retry == Retry::kSameIdempotencyKey && problem.has_idempotency_key);
  Response r;
  r.status = row.status;
  r.type = ContentType::kProblem;
  r.revision = problem.applied;
  r.replayed = problem.replayed;
  r.timing = problem.timing;
  if (row.retry_after) r.retry_after = seconds_up(problem.retry_after_ms);

  std::string& b = r.body;
  b += "{\"type\":\"urn:cairn:problem:";
  b += row.name;
  b += "\",\"title\":";
  append_json_string(b, row.title);
  b += ",\"status\":";
  append_number(b, static_cast<std::uint64_t>(row.status));
  b += ",\"detail\":";
  append_json_string(
      b, problem.detail.empty() ? std::string(row.title) : without_tokens(problem.detail));
  b += ",\"code\":\"";
  b += row.name;
  b += retryable ? "\",\"retryable\":true" : "\",\"retryable\":false";
  if (problem.committed) {
    b += ",\"committed\":\"";
    b += text(*problem.committed);
    b += '"';
  }
  if (problem.revision) {
    b += ",\"revision\":";
    append_number_or_null(b, *problem.revision);
  }
  b += problem.members;
  b += "}\n";
  return r;
}

}  // namespace cairn::http
