// Txn. The guarded write of one key, which is all that Kubernetes sends, takes a faster way.
#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include "http/etcd/services/conversions.h"
#include "http/etcd/services/services.h"

namespace cairn::http::etcd {
namespace {

template <class Operation>
Operation* only_operation(std::vector<wire::RequestOp>& branch) {
  return branch.size() == 1 ? std::get_if<Operation>(&branch[0].request) : nullptr;
}

/// The number is negative unless a revision or the version is compared.
std::pair<kv::Compare::Field, std::int64_t> operand_of(const wire::Compare& guard) {
  using Field = kv::Compare::Field;
  using Target = wire::CompareTarget;
  if (guard.target == Target::kMod) return {Field::kModRevision, guard.mod_revision};
  if (guard.target == Target::kCreate) return {Field::kCreateRevision, guard.create_revision};
  return {Field::kVersion, guard.target == Target::kVersion ? guard.version : -1};
}

/// Takes the request's strings only if it returns a transaction.
std::optional<kv::Txn> as_guarded_write(wire::TxnRequest& request) {
  if (request.compare.size() != 1) return std::nullopt;
  wire::Compare& guard = request.compare[0];
  auto* const put = only_operation<wire::PutRequest>(request.success);
  auto* const remove = only_operation<wire::DeleteRangeRequest>(request.success);
  auto* const get = only_operation<wire::RangeRequest>(request.failure);
  const auto [field, number] = operand_of(guard);
  const bool guard_fits =
      guard.result == wire::CompareResult::kEqual && guard.range_end.empty() && number >= 0;
  const bool write_fits = put != nullptr
                              ? !put->ignore_value && !put->ignore_lease && !put->prev_kv
                              : remove != nullptr && remove->range_end.empty() && !remove->prev_kv;
  const bool read_fits = get != nullptr ? is_plain_get(*get) : request.failure.empty();
  if (!guard_fits || !write_fits || !read_fits) return std::nullopt;

  kv::Txn txn;
  txn.conditions.push_back(
      {.key = std::move(guard.key), .field = field, .number = zero_if_negative(number)});
  if (put != nullptr) {
    txn.then.push_back(kv::TxnOp::put(std::move(put->key), std::move(put->value)));
    txn.then[0].lease = static_cast<kv::LeaseId>(put->lease);
  } else {
    txn.then.push_back(kv::TxnOp::remove(std::move(remove->key)));
  }
  if (get != nullptr) txn.otherwise.push_back(kv::TxnOp::get(std::move(get->key)));
  return txn;
}

void reply_to_guarded_write(const CallPtr& call, const kv::TxnResult& result) {
  wire::TxnResponse response{.header = call->header(result.revision),
                             .succeeded = result.succeeded};
  const wire::ResponseHeader inner{.revision = response.header.revision};
  for (const kv::TxnOpResult& one : result.results) {
    auto& answer = response.responses.emplace_back().response;
    if (one.kind == kv::TxnOp::Kind::kPut) {
      answer.emplace<wire::PutResponse>().header = inner;
    } else if (one.kind == kv::TxnOp::Kind::kRemove) {
      answer = wire::DeleteRangeResponse{.header = inner, .deleted = as_signed(one.deleted)};
    } else {
      auto& range = answer.emplace<wire::RangeResponse>();
      range.header = inner;
      if (!one.item) continue;
      if (!call->affords(one.item->value.size())) return;
      wire::append_key_value(range.encoded_kvs, call->format(), view_of(*one.item));
      range.count = 1;
    }
  }
  call->reply(response);
}

kv::RangeCondition condition_of(wire::Compare&& compare) {
  using Field = kv::ItemField;
  using Relation = kv::Compare::Relation;
  constexpr Relation kByResult[] = {Relation::kEqual, Relation::kGreater, Relation::kLess,
                                    Relation::kNotEqual};
  const std::pair<Field, std::int64_t> by_target[] = {
      {Field::kVersion, compare.version},
      {Field::kCreateRevision, compare.create_revision},
      {Field::kModRevision, compare.mod_revision},
      {Field::kValue, 0},
      {Field::kLease, compare.lease}};
  const auto [field, number] = by_target[static_cast<int>(compare.target)];
  return {.keys = {std::move(compare.key), std::move(compare.range_end)},
          .field = field,
          .relation = kByResult[static_cast<int>(compare.result)],
          .number = number,
          .value = field == Field::kValue ? std::move(compare.value) : std::string()};
}

/// Makes the store's operations of etcd's. The decoder has bounded their depth.
struct TxnTranslator {
  wire::Status status;
  std::size_t conditions = 0, operations = 0, serializable_reads = 0;
  bool writes = false;

  kv::RangeOp operator()(std::monostate) {
    status = wire::errors::kKeyNotFound;  // as in etcd
    return {};
  }
  kv::RangeOp operator()(wire::RangeRequest& request) {
    if (request.serializable) ++serializable_reads;
    kv::RangeOp read{.query = query_of(request)};
    read.keys = {std::move(request.key), std::move(request.range_end)};
    return read;
  }
  kv::RangeOp operator()(wire::PutRequest& request) {
    writes = true;
    if (status.ok()) status = check_put(request);
    return operation_of(std::move(request));
  }
  kv::RangeOp operator()(wire::DeleteRangeRequest& request) {
    writes = true;
    return operation_of(std::move(request));
  }
  kv::RangeOp operator()(wire::TxnRequest& request) {
    conditions += request.compare.size();
    operations += request.success.size() + request.failure.size();
    kv::RangeOp txn{.kind = kv::RangeOp::Kind::kTxn};
    for (wire::Compare& one : request.compare)
      txn.conditions.push_back(condition_of(std::move(one)));
    for (wire::RequestOp& one : request.success) txn.then.push_back(std::visit(*this, one.request));
    for (wire::RequestOp& one : request.failure)
      txn.otherwise.push_back(std::visit(*this, one.request));
    return txn;
  }
};

struct ResultTranslator {
  wire::ResponseHeader header;
  std::size_t bytes = 0;
  bool has_written = false;

  wire::TxnResponse txn(bool succeeded, std::vector<kv::RangeOpResult>& results) {
    wire::TxnResponse response{.header = header, .succeeded = succeeded};
    for (kv::RangeOpResult& result : results) response.responses.push_back(operation(result));
    return response;
  }

  wire::ResponseOp operation(kv::RangeOpResult& result) {
    using Kind = kv::RangeOp::Kind;
    if (result.kind == Kind::kTxn) return {txn(result.succeeded, result.results)};
    std::vector<wire::KeyValue> items;
    for (kv::Item& item : result.items) {
      bytes += item.key.size() + item.value.size();
      items.push_back(key_value_of(std::move(item)));
    }
    const std::int64_t count = as_signed(result.count);
    if (result.kind == Kind::kRead)
      return {wire::RangeResponse{header, std::move(items), result.more, count, {}}};
    has_written = true;
    if (result.kind == Kind::kRemove)
      return {wire::DeleteRangeResponse{header, count, std::move(items)}};
    wire::PutResponse put{.header = header};
    if (!items.empty()) put.prev_kv = std::move(items[0]);
    return {std::move(put)};
  }
};

void reply_to_txn(const CallPtr& call, kv::RangeTxnResult& result) {
  ResultTranslator translator{.header = {.revision = as_signed(result.revision)}};
  wire::TxnResponse response = translator.txn(result.succeeded, result.results);
  response.header = call->header(result.revision);
  if (translator.has_written ? call->affords_after_write(translator.bytes)
                             : call->affords(translator.bytes))
    call->reply(response);
}

std::vector<kv::RangeOp> only_counting(std::vector<kv::RangeOp> branch) {
  for (kv::RangeOp& op : branch) {
    op.query.count_only = op.kind == kv::RangeOp::Kind::kRead;
    op.then = only_counting(std::move(op.then));
    op.otherwise = only_counting(std::move(op.otherwise));
  }
  return branch;
}

/// Answers a transaction that only reads, and whose items are too many for one reply of the store.
/// The store chooses the branches and the revision, and each range is then read at that revision.
struct LargeReads : std::enable_shared_from_this<LargeReads> {
  wire::TxnResponse response;
  std::deque<std::pair<kv::RangeRead, wire::RangeResponse*>> unread;
  std::size_t bytes = 0;

  /// `Level` is a RangeTxn or a RangeOp.
  template <class Level>
  void find_reads(const Level& txn, wire::TxnResponse& answers) {
    const std::vector<kv::RangeOp>& branch = answers.succeeded ? txn.then : txn.otherwise;
    for (std::size_t i = 0; i < branch.size(); ++i) {
      auto& answer = answers.responses.at(i).response;
      if (branch[i].kind == kv::RangeOp::Kind::kTxn) {
        find_reads(branch[i], std::get<wire::TxnResponse>(answer));
        continue;
      }
      kv::RangeRead read{branch[i].keys, branch[i].query, /*eventual=*/true};
      if (read.query.revision == 0)
        read.query.revision = zero_if_negative(response.header.revision);
      unread.emplace_back(std::move(read), &std::get<wire::RangeResponse>(answer));
    }
  }

  void read_next(const CallPtr& call) {
    if (unread.empty()) return call->reply(response);
    read_whole_range(call, std::move(unread.front().first), bytes,
                     [this, self = shared_from_this(), call](wire::RangeResponse& range) {
                       if (call->ended()) return;
                       bytes += range.encoded_kvs.bytes.size();
                       range.header = {.revision = response.header.revision};
                       *unread.front().second = std::move(range);
                       unread.pop_front();
                       read_next(call);
                     });
  }
};

void read_in_pages(const CallPtr& asking, const kv::RangeTxn& txn) {
  kv::RangeTxn counts = txn;
  counts.then = only_counting(txn.then);
  counts.otherwise = only_counting(txn.otherwise);
  ask_store(asking, std::move(counts), [txn](const CallPtr& call, kv::RangeTxnResult& result) {
    const auto reads = std::make_shared<LargeReads>();
    ResultTranslator translator{.header = {.revision = as_signed(result.revision)}};
    reads->response = translator.txn(result.succeeded, result.results);
    reads->response.header = call->header(result.revision);
    reads->find_reads(txn, reads->response);
    reads->read_next(call);
  });
}

void serve_reads(const CallPtr& call, const kv::RangeTxn& txn) {
  call->next_step().request(txn, [call, txn](kv::Result<kv::Reply> reply) {
    if (!reply && reply.error().code == kv::Errc::kTooLarge && !call->ended())
      return read_in_pages(call, txn);
    if (call->check(reply)) reply_to_txn(call, std::get<kv::RangeTxnResult>(*reply));
  });
}

}  // namespace

void serve_txn(const CallPtr& call, wire::TxnRequest&& request) {
  if (auto guarded = as_guarded_write(request))
    return ask_store(call, std::move(*guarded), reply_to_guarded_write);
  TxnTranslator translator;
  kv::RangeOp txn = translator(request);
  if (std::max(translator.conditions, translator.operations) > call->store().operations_max())
    return call->finish(wire::errors::kTooManyOperations);
  if (!translator.status.ok()) return call->finish(translator.status);
  kv::RangeTxn whole{std::move(txn.conditions), std::move(txn.then), std::move(txn.otherwise),
                     call->timeout()};
  if (translator.writes) return ask_store(call, std::move(whole), reply_to_txn);
  whole.eventual = translator.operations > 0 &&
                   translator.serializable_reads == translator.operations &&
                   call->may_read_locally();
  serve_reads(call, whole);
}

}  // namespace cairn::http::etcd
