#include "kv/command/codec/txn_codec.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>
#include <vector>

#include "kv/command/codec/lifetime_word.h"
#include "kv/command/codec/limits.h"
#include "kv/command/util/bytes.h"

namespace cairn::kv {
namespace {

/// The flags in the first byte of a body. The other bits are free for the phases of a commit.
constexpr std::uint8_t kAttemptFlag = 1;
constexpr std::uint8_t kResultFlag = 2;
/// The flags of an operation.
constexpr std::uint8_t kPreviousFlag = 1;
constexpr std::uint8_t kAddLifetimeFlag = 2;
constexpr std::uint8_t kBoundsFlag = 4;
constexpr std::uint8_t kKeepTtlFlag = 8;
constexpr std::uint8_t kReverseFlag = 16;
constexpr std::size_t kCompareBytesMin = 15;
constexpr std::size_t kTxnOpBytesMin = 6;
constexpr std::size_t kResultItemBytesMin = 40;
constexpr std::size_t kPutResultBytes = 10;
constexpr std::size_t kResultsReservedMax = 4;

template <class T>
void append_byte(std::string& out, T value) {
  out.push_back(static_cast<char>(value));
}

template <class T>
T read_byte(ByteReader& in) {
  return static_cast<T>(in.le<std::uint8_t>());
}

bool compare_fits(const Compare& compare) {
  return compare.scope <= Compare::Scope::kRange &&
         compare.field <= Compare::Field::kValueAsNumber &&
         compare.relation <= Compare::Relation::kGreaterOrEqual &&
         (compare.scope != Compare::Scope::kKey || !compare.key.empty()) &&
         compare.key.size() <= kCommandKeyBytesMax && compare.end.size() <= kTxnEndBytesMax &&
         compare.value.size() <= kCommandValueBytesMax;
}

bool txn_op_fits(const TxnOp& op) {
  using Kind = TxnOp::Kind;
  if (op.kind > Kind::kClaim || std::max(op.key.size(), op.under.size()) > kCommandKeyBytesMax)
    return false;
  if ((op.reverse && op.kind != Kind::kList) || op.under.empty() == is_claim(op)) return false;
  if (op.keep_ttl && op.kind != Kind::kAdd && op.kind != Kind::kPut) return false;
  if (returns_items(op.kind)) return op.limit >= 1 && op.limit <= kTxnVisitsMax && bounds_fit(op);
  if (has_bounds(op)) return false;
  if (op.kind == Kind::kRemovePrefix) return true;
  return !op.key.empty() && op.value.size() <= kCommandValueBytesMax;
}

bool branch_fits(const std::vector<TxnOp>& branch) {
  return std::ranges::all_of(branch, txn_op_fits) &&
         std::cmp_less_equal(std::ranges::count_if(branch, is_claim), kBranchClaimsMax);
}

template <class Out>
void write_compare(Out& out, const Compare& compare) {
  out.le(static_cast<std::uint8_t>(compare.scope));
  out.le(static_cast<std::uint8_t>(compare.field));
  out.le(static_cast<std::uint8_t>(compare.relation));
  out.sized(compare.key);
  if (compare.scope == Compare::Scope::kRange) out.sized(compare.end);
  const bool of_value = compare.field == Compare::Field::kValue;
  out.le(std::uint64_t{of_value ? compare.value.size() : compare.number});
  if (of_value) out.bytes(compare.value);
}

void read_compare(ByteReader& in, Compare& compare) {
  compare.scope = read_byte<Compare::Scope>(in);
  compare.field = read_byte<Compare::Field>(in);
  compare.relation = read_byte<Compare::Relation>(in);
  compare.key = in.sized();
  compare.end.clear();
  if (compare.scope == Compare::Scope::kRange) compare.end = in.sized();
  const auto number = in.le<std::uint64_t>();
  const bool of_value = compare.field == Compare::Field::kValue;
  compare.number = of_value ? 0 : number;
  compare.value.clear();
  if (of_value) compare.value = in.take(number);
}

template <class Out>
void write_branch(Out& out, const std::vector<TxnOp>& branch) {
  out.le(static_cast<std::uint32_t>(branch.size()));
  for (const TxnOp& op : branch) {
    out.le(static_cast<std::uint8_t>(op.kind));
    const bool timed_add = adds_with_lifetime(op);
    out.le(static_cast<std::uint8_t>(
        (op.return_previous ? kPreviousFlag : 0) | (timed_add ? kAddLifetimeFlag : 0) |
        (has_bounds(op) ? kBoundsFlag : 0) | (op.keep_ttl ? kKeepTtlFlag : 0) |
        (op.reverse ? kReverseFlag : 0)));
    out.sized(op.key);
    if (has_bounds(op)) {
      out.sized(op.start);
      out.sized(op.end);
    }
    if (returns_items(op.kind)) out.le(std::uint32_t{op.limit});
    if (is_claim(op)) out.sized(op.under);
    if (op.kind == TxnOp::Kind::kAdd) out.le(static_cast<std::uint64_t>(op.by));
    if (op.kind == TxnOp::Kind::kPut) out.sized(op.value);
    if (op.kind != TxnOp::Kind::kPut && !timed_add && !is_claim(op)) continue;
    out.le(op.lease);
    out.le(pack_ttl(ttl_ms_of(op.ttl)));
  }
}

template <class Out>
Out write_txn(Out out, const TxnBody& txn) {
  out.le(static_cast<std::uint8_t>((txn.attempt ? kAttemptFlag : 0) |
                                   (txn.result.empty() ? 0 : kResultFlag)));
  out.le(static_cast<std::uint32_t>(txn.conditions.size()));
  for (const Compare& compare : txn.conditions) write_compare(out, compare);
  write_branch(out, txn.then);
  write_branch(out, txn.otherwise);
  if (!txn.result.empty()) out.sized(txn.result);
  return out;
}

bool read_branch(ByteReader& in, std::vector<TxnOp>& branch) {
  const std::size_t count = in.count(in.le<std::uint32_t>(), kTxnOpBytesMin);
  if (count > kCommandOperationsMax) return false;
  branch.resize(count);
  for (TxnOp& op : branch) {
    op.kind = read_byte<TxnOp::Kind>(in);
    const auto flags = in.le<std::uint8_t>();
    if (flags >= 2 * kReverseFlag) return false;
    op.reverse = (flags & kReverseFlag) != 0;
    op.keep_ttl = (flags & kKeepTtlFlag) != 0;
    op.return_previous = (flags & kPreviousFlag) != 0;
    const bool timed_add = (flags & kAddLifetimeFlag) != 0;
    op.key = in.sized();
    const bool bounded = (flags & kBoundsFlag) != 0;
    op.start = bounded ? in.sized() : std::string_view();
    op.end = bounded ? in.sized() : std::string_view();
    const bool puts = op.kind == TxnOp::Kind::kPut;
    op.limit = returns_items(op.kind) ? in.le<std::uint32_t>() : 0;
    op.under = is_claim(op) ? in.sized() : std::string_view();
    op.by = op.kind == TxnOp::Kind::kAdd ? static_cast<std::int64_t>(in.le<std::uint64_t>()) : 0;
    op.value = puts ? in.sized() : std::string_view();
    const bool has_lifetime = puts || timed_add || is_claim(op);
    op.lease = has_lifetime ? in.le<std::uint64_t>() : 0;
    op.ttl = RemainingTtl(has_lifetime ? unpack_ttl(in.le<std::uint32_t>()) : 0);
    if (timed_add != adds_with_lifetime(op) || bounded != has_bounds(op)) return false;
  }
  return true;
}

void append_result_item(std::string& out, const Item& item) {
  append_sized(out, item.key);
  append_sized(out, item.value);
  append_le(out, item.create_revision);
  append_le(out, item.mod_revision);
  append_le(out, item.version);
  append_le(out, lifetime_word(item));
}

Item read_result_item(ByteReader& in) {
  Item item;
  item.key = in.sized();
  item.value = in.sized();
  item.create_revision = in.le<std::uint64_t>();
  item.mod_revision = in.le<std::uint64_t>();
  item.version = in.le<std::uint64_t>();
  set_lifetime(item, in.le<std::uint64_t>());
  return item;
}

bool read_result(ByteReader& in, TxnOpResult& result) {
  using Kind = TxnOp::Kind;
  result.kind = read_byte<Kind>(in);
  if (result.kind == Kind::kPut || result.kind == Kind::kAdd) {
    result.version = in.le<std::uint64_t>();
    result.created = result.version == 1;
  }
  if (result.kind == Kind::kAdd) result.number = static_cast<std::int64_t>(in.le<std::uint64_t>());
  if (result.kind == Kind::kRemove || result.kind == Kind::kRemovePrefix)
    result.deleted = in.le<std::uint32_t>();
  if (returns_items(result.kind)) {
    result.more = read_byte<bool>(in);
    if (result.kind == Kind::kClaim && std::exchange(result.more, false)) result.next = in.sized();
    result.items.resize(in.count(in.le<std::uint32_t>(), kResultItemBytesMin));
    for (Item& item : result.items) item = read_result_item(in);
  } else if (read_byte<bool>(in)) {
    result.item = read_result_item(in);
  }
  return in.ok() && result.kind <= Kind::kClaim;
}

}  // namespace

bool needs_log_entry(const Txn& txn) {
  const auto writes = [](const TxnOp& op) { return !only_reads(op); };
  return std::ranges::any_of(txn.then, writes) || std::ranges::any_of(txn.otherwise, writes) ||
         !txn.idempotency_key.empty() || txn.fence || !txn.result.empty();
}

std::string member_name(std::string_view part, std::size_t index) {
  return std::string(part) + "[" + std::to_string(index) + "]";
}

bool well_formed(const TxnBody& txn) {
  return std::max({txn.conditions.size(), txn.then.size(), txn.otherwise.size()}) <=
             kCommandOperationsMax &&
         txn.result.size() <= kTxnResultBytesMax &&
         std::ranges::all_of(txn.conditions, compare_fits) && branch_fits(txn.then) &&
         branch_fits(txn.otherwise);
}

std::string_view first_key_of(const TxnBody& txn) {
  if (!txn.conditions.empty()) return txn.conditions.front().key;
  const std::vector<TxnOp>& branch = txn.then.empty() ? txn.otherwise : txn.then;
  return branch.empty() ? std::string_view() : first_key_of(branch.front());
}

std::size_t encoded_size(const TxnBody& txn) {
  return write_txn(ByteCounter(), txn).size;
}

void encode_txn(const TxnBody& txn, char* out) {
  write_txn(ByteStorer{out}, txn);
}

std::string encode_txn(const TxnBody& txn) {
  std::string out(encoded_size(txn), '\0');
  encode_txn(txn, out.data());
  return out;
}

bool decode_txn(std::string_view bytes, TxnBody& into) {
  ByteReader in(bytes);
  const auto flags = in.le<std::uint8_t>();
  into.attempt = (flags & kAttemptFlag) != 0;
  const std::size_t conditions = in.count(in.le<std::uint32_t>(), kCompareBytesMin);
  if (flags > (kAttemptFlag | kResultFlag) || conditions > kCommandOperationsMax) return false;
  into.conditions.resize(conditions);
  for (Compare& compare : into.conditions) read_compare(in, compare);
  if (!read_branch(in, into.then) || !read_branch(in, into.otherwise)) return false;
  const bool has_result = (flags & kResultFlag) != 0;
  into.result = has_result ? in.sized() : std::string_view();
  return in.done() && has_result != into.result.empty();
}

std::size_t memory_held_by(const TxnBody& txn) {
  std::size_t held = txn.result.capacity() + txn.conditions.capacity() * sizeof(Compare) +
                     (txn.then.capacity() + txn.otherwise.capacity()) * sizeof(TxnOp);
  for (const Compare& c : txn.conditions)
    held += c.key.capacity() + c.end.capacity() + c.value.capacity();
  for (const auto* branch : {&txn.then, &txn.otherwise})
    for (const TxnOp& op : *branch)
      held += op.key.capacity() + op.value.capacity() + op.start.capacity() + op.end.capacity() +
              op.under.capacity();
  return held;
}

std::string begin_results(bool succeeded) {
  std::string record;
  append_byte(record, succeeded);
  return record;
}

void append_result(std::string& record, const TxnOpResult& result) {
  using Kind = TxnOp::Kind;
  append_byte(record, result.kind);
  if (result.kind == Kind::kPut || result.kind == Kind::kAdd) append_le(record, result.version);
  if (result.kind == Kind::kAdd) append_le(record, static_cast<std::uint64_t>(result.number));
  if (result.kind == Kind::kRemove || result.kind == Kind::kRemovePrefix)
    append_le(record, static_cast<std::uint32_t>(result.deleted));
  if (returns_items(result.kind)) {
    append_byte(record, result.more || result.next);
    if (result.next) append_sized(record, *result.next);
    append_le(record, static_cast<std::uint32_t>(result.items.size()));
    for (const Item& item : result.items) append_result_item(record, item);
    return;
  }
  append_byte(record, result.item.has_value());
  if (result.item) append_result_item(record, *result.item);
}

bool txn_succeeded(const Answer& answer) {
  return !answer.error && answer.record.starts_with('\1');
}

Result<TxnResult> txn_result_of(const Answer& answer) {
  if (answer.error) return refusal_of(answer);
  TxnResult result{.revision = answer.revision,
                   .replayed = answer.replayed,
                   .result = std::string(answer.txn_result())};
  ByteReader in(answer.record);
  result.succeeded = read_byte<bool>(in);
  result.results.reserve(std::min(answer.record.size() / kPutResultBytes, kResultsReservedMax));
  bool readable = in.ok();
  while (readable && !in.done()) {
    readable = result.results.size() < kCommandOperationsMax &&
               read_result(in, result.results.emplace_back());
  }
  if (readable) return result;
  return Error(Errc::kOutcomeUnknown, "the transaction's answer cannot be read",
               Committed::kUnknown);
}

}  // namespace cairn::kv
