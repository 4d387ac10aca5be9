#include "cairn/kv/txn.h"

#include <cstdint>
#include <string>
#include <utility>

namespace cairn::kv {

std::string detail::digits_beyond_int64(std::uint64_t number) {
  return std::in_range<std::int64_t>(number) ? std::string() : std::to_string(number);
}

Compare Compare::exists(StringArg key) {
  return {.key = std::move(key), .number = 1};
}

Compare Compare::absent(StringArg key) {
  return {.key = std::move(key)};
}

Compare Compare::value_is(StringArg key, StringArg value) {
  return {.key = std::move(key), .field = Field::kValue, .value = std::move(value)};
}

Compare Compare::value_as_number(StringArg key, Relation relation, std::int64_t number) {
  return {.key = std::move(key),
          .field = Field::kValueAsNumber,
          .relation = relation,
          .number = static_cast<std::uint64_t>(number)};
}

Compare Compare::revision_is(StringArg key, Revision revision) {
  return {.key = std::move(key), .field = Field::kModRevision, .number = revision};
}

TxnOp TxnOp::put(StringArg key, StringArg value) {
  return {.kind = Kind::kPut, .key = std::move(key), .value = std::move(value)};
}

TxnOp TxnOp::remove(StringArg key) {
  return {.kind = Kind::kRemove, .key = std::move(key)};
}

TxnOp TxnOp::get(StringArg key) {
  return {.kind = Kind::kGet, .key = std::move(key)};
}

TxnOp TxnOp::list(StringArg prefix, ListLimit limit, KeyBounds bounds) {
  return {.kind = Kind::kList,
          .key = std::move(prefix),
          .limit = limit,
          .start = std::move(bounds.start),
          .end = std::move(bounds.end),
          .reverse = bounds.reverse};
}

TxnOp TxnOp::claim(StringArg jobs, StringArg under, ClaimOptions options) {
  return {.kind = Kind::kClaim,
          .key = std::move(jobs),
          .limit = options.limit,
          .lease = options.lease,
          .ttl = options.ttl,
          .start = std::move(options.start),
          .end = std::move(options.end),
          .under = std::move(under)};
}

TxnOp TxnOp::add(StringArg key, std::int64_t by) {
  return {.kind = Kind::kAdd, .key = std::move(key), .by = by};
}

TxnOp TxnOp::add(StringArg key, std::int64_t by, Ttl ttl) {
  return {.kind = Kind::kAdd, .key = std::move(key), .by = by, .ttl = ttl};
}

TxnOp TxnOp::keeping_ttl() const {
  TxnOp operation = *this;
  operation.keep_ttl = true;
  return operation;
}

TxnOp TxnOp::remove_prefix(StringArg prefix) {
  return {.kind = Kind::kRemovePrefix, .key = std::move(prefix)};
}

}  // namespace cairn::kv
