#include "tools/bench/drivers/grpc_requests.h"

#include <utility>

#include "tools/bench/workloads/survey.h"

namespace cairn::tools::bench {
namespace {

namespace wire = grpc::wire;

wire::Compare is_unchanged(const std::string& key, std::int64_t revision) {
  return {.target = wire::CompareTarget::kMod, .key = key, .mod_revision = revision};
}

wire::TxnRequest txn_request_of(const Transaction& txn) {
  wire::TxnRequest request;
  for (const Transaction::Part& part : txn.parts) {
    const wire::RequestOp get{wire::RangeRequest{.key = part.key}};
    if (txn.shape == Transaction::Shape::kRead)
      request.success.push_back(get);
    else if (part.writes())
      request.success.emplace_back().request =
          wire::PutRequest{.key = part.key, .value = value_of(part)};
    if (txn.shape != Transaction::Shape::kGuarded) continue;
    request.compare.push_back(
        is_unchanged(part.key, static_cast<std::int64_t>(part.before.revision)));
    if (txn.reads_on_conflict) request.failure.push_back(get);
  }
  return request;
}

Outcome outcome_of_txn(wire::TxnResponse& response, std::size_t reads_expected) {
  Outcome outcome{.result = response.succeeded ? Outcome::Result::kOk : Outcome::Result::kConflict,
                  .revision = static_cast<std::uint64_t>(response.header.revision)};
  for (wire::ResponseOp& each : response.responses) {
    auto* const read = std::get_if<wire::RangeResponse>(&each.response);
    if (read == nullptr) continue;
    Seen& seen = outcome.seen.emplace_back();
    if (read->kvs.empty()) continue;
    seen = {static_cast<std::uint64_t>(read->kvs[0].mod_revision), std::move(read->kvs[0].value)};
  }
  if (outcome.seen.size() != reads_expected) return {Outcome::Result::kError, "not_a_node"};
  return outcome;
}

std::size_t reads_in(const Operation& operation, bool succeeded) {
  if (!operation.txn) return succeeded ? 0 : 1;
  const Transaction& txn = *operation.txn;
  const bool reads = succeeded ? txn.shape == Transaction::Shape::kRead : txn.reads_on_conflict;
  return reads ? txn.parts.size() : 0;
}

Outcome outcome_of_failure(const wire::Status& status) {
  using enum wire::Code;
  const wire::Code code = status.code;
  const bool undone = code == kInvalidArgument || code == kPermissionDenied ||
                      code == kUnauthenticated || code == kUnimplemented;
  return {.result = Outcome::Result::kError,
          .code = "grpc_" + std::to_string(static_cast<int>(code)),
          .undone = undone,
          .detail = status.message};
}

}  // namespace

GrpcRequests::GrpcRequests(const Work& work, bool stamps)
    : work_(work),
      stamps_(stamps),
      values_(work.value_size, work.seed),
      revisions_(work.mix->share(Kind::kGuarded) > 0 ? work.keys : 0) {}

std::optional<GrpcOperation> GrpcRequests::first_list() const {
  if (revisions_.empty()) return std::nullopt;
  return GrpcOperation{{.action = Operation::Action::kScan,
                        .kind = Kind::kList,
                        .linearizable = true,
                        .length = 10'000}};
}

void GrpcRequests::learn(std::uint64_t key, std::int64_t revision) {
  if (key < revisions_.size()) revisions_[key].store(revision, std::memory_order_relaxed);
}

wire::PutRequest GrpcRequests::put_of(const Operation& operation) const {
  wire::PutRequest put{.key = key_of(work_, operation.key)};
  values_.append(put.value, operation);
  return put;
}

wire::RangeRequest GrpcRequests::range_of(const GrpcOperation& pending) const {
  const Operation& operation = pending.operation;
  if (const Survey* survey = operation.survey)
    return {.key = survey->start(), .range_end = survey->end(), .limit = operation.length};
  wire::RangeRequest range{
      .key = pending.next_key.empty() ? key_of(work_, operation.key) : pending.next_key,
      .limit = operation.length,
      .revision = pending.revision,
      .serializable = work_.consistency == Consistency::kEventual && !operation.linearizable,
      .keys_only = !revisions_.empty() && operation.kind == Kind::kList};
  if (operation.kind == Kind::kList && operation.action == Operation::Action::kScan)
    range.range_end = key_of(work_, work_.keys - 1) + '\0';
  else if (operation.action == Operation::Action::kScan)
    range.range_end = work_.prefix.empty() ? std::string(1, '\0') : end_of_keys(work_);
  return range;
}

wire::Method GrpcRequests::append(std::string& frame, const GrpcOperation& pending) const {
  const Operation& operation = pending.operation;
  if (operation.txn) {
    wire::append_frame(frame, txn_request_of(*operation.txn));
    return wire::Method::kTxn;
  }
  if (operation.action == Operation::Action::kRemove) {
    wire::append_frame(frame, wire::DeleteRangeRequest{.key = key_of(work_, operation.key)});
    return wire::Method::kDeleteRange;
  }
  if (operation.action != Operation::Action::kPut) {
    wire::append_frame(frame, range_of(pending));
    return wire::Method::kRange;
  }
  wire::PutRequest put = put_of(operation);
  if (operation.kind != Kind::kGuarded) {
    wire::append_frame(frame, put);
    return wire::Method::kPut;
  }
  wire::TxnRequest txn;
  txn.compare.push_back(
      is_unchanged(put.key, revisions_[operation.key].load(std::memory_order_relaxed)));
  txn.failure.push_back({wire::RangeRequest{.key = put.key}});
  txn.success.push_back({std::move(put)});
  wire::append_frame(frame, txn);
  return wire::Method::kTxn;
}

std::optional<Outcome> GrpcRequests::judge_range(GrpcOperation& pending,
                                                 const wire::RangeResponse& response) {
  if (pending.operation.action == Operation::Action::kGet) {
    if (response.kvs.empty()) return Outcome{Outcome::Result::kAbsent};
    return Outcome{.stamp = stamps_ ? read_stamp(response.kvs[0].value) : 0};
  }
  if (Survey* survey = pending.operation.survey)
    for (const wire::KeyValue& item : response.kvs) survey->see(item.key, item.value);
  pending.items += response.kvs.size();
  if (pending.operation.kind != Kind::kList) return Outcome{.items = pending.items};
  if (pending.next_key.empty()) {
    pending.revision = response.header.revision;
    pending.count = response.count;
  }
  if (!revisions_.empty()) {
    for (const wire::KeyValue& item : response.kvs)
      learn(number_of_key(item.key, work_.prefix).value_or(UINT64_MAX), item.mod_revision);
  }
  const auto listed = static_cast<std::int64_t>(pending.items);
  if (response.more && !response.kvs.empty() && listed < pending.count) {
    pending.next_key = response.kvs.back().key + '\0';
    return std::nullopt;
  }
  if (response.more || listed != pending.count)
    return Outcome{Outcome::Result::kError, "wrong_count"};
  return Outcome{.items = pending.items};
}

std::optional<Outcome> GrpcRequests::judge(GrpcOperation& pending, grpc::Call& call) {
  const Operation& operation = pending.operation;
  if (operation.txn || operation.kind == Kind::kGuarded) {
    wire::TxnResponse response;
    if (const wire::Status status = call.finish(response); !status.ok())
      return outcome_of_failure(status);
    Outcome outcome = outcome_of_txn(response, reads_in(operation, response.succeeded));
    if (!operation.txn && outcome.result != Outcome::Result::kError)
      learn(operation.key, static_cast<std::int64_t>(
                               response.succeeded ? outcome.revision : outcome.seen[0].revision));
    return outcome;
  }
  if (operation.action == Operation::Action::kPut) {
    wire::PutResponse response;
    if (const wire::Status status = call.finish(response); !status.ok())
      return outcome_of_failure(status);
    learn(operation.key, response.header.revision);
    return Outcome{};
  }
  if (operation.action == Operation::Action::kRemove) {
    wire::DeleteRangeResponse response;
    const wire::Status status = call.finish(response);
    return status.ok() ? Outcome{} : outcome_of_failure(status);
  }
  wire::RangeResponse response;
  if (const wire::Status status = call.finish(response); !status.ok())
    return outcome_of_failure(status);
  return judge_range(pending, response);
}

}  // namespace cairn::tools::bench
