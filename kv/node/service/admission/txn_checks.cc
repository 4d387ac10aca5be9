#include "kv/node/service/admission/txn_checks.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "cairn/kv/lease.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/node/service/admission/claim_checks.h"

namespace cairn::kv {
namespace {

constexpr std::uint32_t kDefaultListLimit = 100;  // the default of TxnOp::limit

Error over_limit(Errc code, std::string_view what, std::size_t most, std::string_view unit) {
  return {code,
          std::string(what) + " has more than " + std::to_string(most) + " " + std::string(unit)};
}

std::optional<Error> check_lifetime(LeaseId lease, std::chrono::milliseconds ttl) {
  if (ttl.count() == 0) return std::nullopt;
  if (lease != 0) return Error(Errc::kBadRequest, "give either lease or ttl, not both");
  if (ttl >= kTtlMin && ttl <= kLeaseTtlMax) return std::nullopt;
  return Error(Errc::kBadRequest, "ttl must be from 1 second to 10 years");
}

/// Refuses an unsigned number that was too large for TxnOp::add() or Compare::value_as_number().
/// Those functions leave its digits in `value`.
std::optional<Error> check_fits_int64(std::uint64_t number, const std::string& value) {
  if (value.empty() || value != detail::digits_beyond_int64(number)) return std::nullopt;
  return Error(Errc::kOutOfRange, value +
                                      " does not fit a signed 64-bit number; if a negative number "
                                      "was meant, give it a signed type");
}

/// Refuses an operand that the compared field does not use: the caller meant another comparison.
std::optional<Error> check_operands(const Compare& compare) {
  if (compare.field == Compare::Field::kValueAsNumber)
    if (auto bad = check_fits_int64(compare.number, compare.value)) return bad;
  if (compare.field == Compare::Field::kValue && compare.number != 0)
    return Error(Errc::kBadRequest,
                 "the field kValue compares bytes with `value`: to compare with `number`, use "
                 "kValueAsNumber");
  if (compare.field != Compare::Field::kValue && !compare.value.empty())
    return Error(Errc::kBadRequest,
                 "this field is compared with `number`: to compare with `value`, use kValue");
  return std::nullopt;
}

/// Refuses an operation that sets fields which belong to other kinds of operation.
std::optional<Error> check_operands(const TxnOp& op) {
  using Kind = TxnOp::Kind;
  if (op.kind == Kind::kAdd)
    if (auto bad = check_fits_int64(static_cast<std::uint64_t>(op.by), op.value)) return bad;
  const bool puts = op.kind == Kind::kPut;
  if (!puts && !op.value.empty()) return Error(Errc::kBadRequest, "only a put takes a value");
  if (!puts && op.kind != Kind::kAdd && !is_claim(op) && (op.lease != 0 || op.ttl.count() != 0))
    return Error(Errc::kBadRequest, "only a put, an add or a claim takes a lease or a ttl");
  if (op.return_previous && !puts && op.kind != Kind::kRemove)
    return Error(Errc::kBadRequest, "only a put or a delete returns the previous item");
  if (op.by != 0 && op.kind != Kind::kAdd)
    return Error(Errc::kBadRequest, "only an add takes `by`");
  if (op.keep_ttl && !puts && op.kind != Kind::kAdd)
    return Error(Errc::kBadRequest, "only a put or an add takes `keep_ttl`");
  if (op.reverse && op.kind != Kind::kList)
    return Error(Errc::kBadRequest, "only a list takes `reverse`");
  if (!op.under.empty() && !is_claim(op))
    return Error(Errc::kBadRequest, "only a claim takes `under`");
  if (!returns_items(op.kind) && op.limit != 0 && op.limit != kDefaultListLimit)
    return Error(Errc::kBadRequest, "only a list or a claim takes a limit");
  if (!has_bounds(op)) return std::nullopt;
  if (!returns_items(op.kind))
    return Error(Errc::kBadRequest, "only a list or a claim takes a start or an end");
  return check_bounds(op.key, op);
}

/// The keys of one write: `key` alone, or with `prefix` every key that begins with `key`.
struct WrittenKeys {
  std::string_view key;
  bool prefix = false;
  std::size_t index = 0;

  bool operator<(const WrittenKeys& other) const {
    return std::tie(key, index) < std::tie(other.key, other.index);
  }
};

/// Refuses a branch that writes a key twice. It is enough to compare neighbours in sorted order,
/// because a write that covers any later write also covers the next one.
std::optional<Error> check_written_once(std::string_view part, std::span<const TxnOp> branch) {
  if (branch.size() < 2) return std::nullopt;
  boost::container::small_vector<WrittenKeys, 8> writes;
  for (std::size_t i = 0; i < branch.size(); ++i)
    if (!only_reads(branch[i]) && !is_claim(branch[i]))
      writes.push_back({branch[i].key, has_prefix(branch[i]), i});
  std::sort(writes.begin(), writes.end());
  const auto overlap = std::ranges::adjacent_find(writes, [](const auto& a, const auto& b) {
    return a.prefix ? b.key.starts_with(a.key) : b.key == a.key;
  });
  if (overlap == writes.end()) return std::nullopt;
  const auto [first, second] = std::minmax(overlap[0].index, overlap[1].index);
  return at_member(part, second,
                   {Errc::kDuplicateKey, "it writes a key that " + member_name(part, first) +
                                             " writes too; a branch writes each key at most once"});
}

/// Checks a transaction's members one by one, and sums their bytes.
class MemberChecks {
 public:
  explicit MemberChecks(const Options& limits) : limits_(limits) {}

  std::optional<Error> key(std::string_view key) {
    if (key.empty()) return Error(Errc::kKeyEmpty, "the key is empty");
    return prefix(key);
  }

  std::optional<Error> condition(const Compare& compare) {
    if (compare.scope > Compare::Scope::kRange || compare.field > Compare::Field::kValueAsNumber ||
        compare.relation > Compare::Relation::kGreaterOrEqual)
      return Error(Errc::kBadRequest, "the scope, field or relation is unknown");
    if (auto bad = check_operands(compare)) return bad;
    if (auto bad = value(compare.value)) return bad;
    if (compare.scope != Compare::Scope::kRange && !compare.end.empty())
      return Error(Errc::kBadRequest, "only a range has an end");
    if (compare.scope == Compare::Scope::kKey) return key(compare.key);
    if (compare.scope == Compare::Scope::kPrefix) return prefix(compare.key);
    if (compare.end.size() > kTxnEndBytesMax)
      return over_limit(Errc::kKeyTooLarge, "the end", kTxnEndBytesMax, "bytes");
    bytes_ += compare.end.size();
    return prefix(compare.key);
  }

  std::optional<Error> branch(std::string_view part, std::span<const TxnOp> operations) {
    for (std::size_t i = 0; i < operations.size(); ++i)
      if (auto bad = operation(operations[i])) return at_member(part, i, std::move(*bad));
    return check_written_once(part, operations);
  }

  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  std::optional<Error> operation(const TxnOp& op) {
    using Kind = TxnOp::Kind;
    if (op.kind > Kind::kClaim) return Error(Errc::kBadRequest, "the kind is unknown");
    if (auto bad = check_operands(op)) return bad;
    if (returns_items(op.kind) && (op.limit < 1 || op.limit > kTxnVisitsMax))
      return Error(Errc::kBadRequest, "limit must be from 1 to 10000");
    if (auto bad = check_lifetime(op.lease, op.ttl)) return bad;
    if (auto bad = value(op.value)) return bad;
    if (auto bad = prefix(op.under)) return bad;
    bytes_ += op.start.size() + op.end.size();
    return has_prefix(op) ? prefix(op.key) : key(op.key);
  }

  std::optional<Error> value(std::string_view value) {
    bytes_ += value.size();
    if (value.size() <= limits_.value_bytes_max) return std::nullopt;
    return over_limit(Errc::kTooLarge, "the value", limits_.value_bytes_max, "bytes");
  }

  std::optional<Error> prefix(std::string_view prefix) {
    bytes_ += prefix.size();
    if (prefix.size() <= limits_.key_bytes_max) return std::nullopt;
    return over_limit(Errc::kKeyTooLarge, "the key", limits_.key_bytes_max, "bytes");
  }

  const Options& limits_;
  std::size_t bytes_ = 0;
};

/// A write is applied whole, so one of too many parts would get a small node killed for lack of
/// memory, and again when it replays its log. From 96 MiB on, the other limits come first.
std::optional<Error> check_memory(std::size_t parts, const Options& limits) {
  constexpr std::uint64_t kBytesPerPart = 512;
  const auto most = std::max<std::size_t>(limits.memory_bytes / kBytesPerPart, 65'536);
  if (parts <= most) return std::nullopt;
  return Error(Errc::kTooLarge, "the write has more than " + std::to_string(most) +
                                    " operations, conditions and ttls or leases together: split "
                                    "it, or give the node more memory");
}

std::size_t parts_of(std::span<const TxnOp> branch) {
  const auto expires = [](const TxnOp& op) {
    return op.lease != 0 || op.ttl.count() != 0 || op.keep_ttl;
  };
  std::size_t parts = 0;
  for (const TxnOp& op : branch)
    parts += (is_claim(op) ? std::uint32_t{op.limit} : 1U) * (expires(op) ? 2U : 1U);
  return parts;
}

}  // namespace

Error at_member(std::string_view part, std::size_t index, Error error) {
  error.detail = member_name(part, index) + ": " + error.detail;
  return error;
}

std::optional<Error> check_txn(const TxnMembers& txn, const Options& limits) {
  const std::size_t most = limits.batch_operations_max;
  const std::size_t operations = txn.then.size() + txn.otherwise.size();
  if (txn.conditions.size() > most)
    return at_member("if", most,
                     over_limit(Errc::kTooLarge, "the transaction", most, "conditions"));
  if (operations > most) {
    Error many = over_limit(Errc::kTooLarge, "the transaction", most, "operations");
    return txn.then.size() > most ? at_member("then", most, std::move(many))
                                  : at_member("else", most - txn.then.size(), std::move(many));
  }
  if (txn.result.size() > kTxnResultBytesMax)
    return over_limit(Errc::kTooLarge, "the result", kTxnResultBytesMax, "bytes");
  MemberChecks checks(limits);
  for (std::size_t i = 0; i < txn.conditions.size(); ++i)
    if (auto bad = checks.condition(txn.conditions[i])) return at_member("if", i, std::move(*bad));
  if (auto bad = checks.branch("then", txn.then)) return bad;
  if (auto bad = checks.branch("else", txn.otherwise)) return bad;
  if (has_operation(txn, is_claim))
    if (auto bad = check_claims(txn)) return bad;
  if (txn.conditions.size() + operations > 1 && checks.bytes() > limits.batch_bytes_max)
    return over_limit(Errc::kTooLarge, "the transaction", limits.batch_bytes_max, "bytes");
  return check_memory(txn.conditions.size() + parts_of(txn.then) + parts_of(txn.otherwise), limits);
}

std::uint64_t bytes_stored_by(const TxnMembers& txn) {
  const auto bytes_of = [](std::span<const TxnOp> branch) {
    std::uint64_t bytes = 0;
    for (const TxnOp& op : branch)
      if (op.kind == TxnOp::Kind::kPut || op.kind == TxnOp::Kind::kAdd)
        bytes += op.key.size() + op.value.size();
    return bytes;
  };
  return std::max(bytes_of(txn.then) + txn.result.size(), bytes_of(txn.otherwise));
}

std::optional<Error> check_write_extensions(const Command& write, const Options& limits) {
  std::size_t bytes = 0, parts = write.requirements.size();
  for (const Operation& op : write.operations) {
    parts += op.lease != 0 || op.ttl_ms != 0 ? 2 : 1;
    if (auto bad = check_lifetime(op.lease, std::chrono::milliseconds(op.ttl_ms))) return bad;
    bytes += op.key.size() + op.value.size();
  }
  if (auto refused = check_memory(parts, limits)) return refused;
  if (write.requirements.empty()) return std::nullopt;
  if (write.requirements.size() > limits.batch_operations_max)
    return over_limit(Errc::kTooLarge, "the batch", limits.batch_operations_max, "requirements");
  MemberChecks checks(limits);
  if (auto bad = checks.key(write.operations.front().key)) return bad;
  bytes -= checks.bytes();  // the first key is in both sums
  for (std::size_t i = 0; i < write.requirements.size(); ++i)
    if (auto bad = checks.key(write.requirements[i].key))
      return at_member("require", i, std::move(*bad));
  if (bytes + checks.bytes() > limits.batch_bytes_max)
    return over_limit(Errc::kTooLarge, "the batch", limits.batch_bytes_max, "bytes");
  return std::nullopt;
}

}  // namespace cairn::kv
