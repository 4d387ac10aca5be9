#include "kv/node/service/write/answer_memory.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "kv/command/codec/limits.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

/// A transaction that returns at most this many items never waits. That covers an update of
/// Kubernetes, which reads one key, and etcd's mutex, which reads two.
constexpr std::size_t kFewItems = 2;

template <class Transaction>
std::size_t items_of_larger_branch(const Transaction& txn);

std::size_t items_returned_max(const TxnOp& op) {
  if (returns_items(op.kind)) return std::uint32_t{op.limit};
  return op.kind == TxnOp::Kind::kGet || op.return_previous ? 1 : 0;
}

std::size_t items_returned_max(const RangeOp& op) {
  if (op.kind == RangeOp::Kind::kTxn) return items_of_larger_branch(op);
  if (op.kind == RangeOp::Kind::kRead ? op.query.count_only : !op.return_previous) return 0;
  if (op.keys.end.empty()) return 1;
  return std::min<std::uint64_t>(op.query.limit != 0 ? op.query.limit : UINT64_MAX, kTxnVisitsMax);
}

template <class Transaction>
std::size_t items_of_larger_branch(const Transaction& txn) {
  std::size_t then = 0, otherwise = 0;
  for (const auto& op : txn.then) then += items_returned_max(op);
  for (const auto& op : txn.otherwise) otherwise += items_returned_max(op);
  return std::max(then, otherwise);
}

}  // namespace

std::size_t AnswerMemory::bytes_for(const TxnBody& txn) const {
  return bytes_of_items(items_of_larger_branch(txn));
}

std::size_t AnswerMemory::bytes_for(const RangeTxn& txn) const {
  return bytes_of_items(items_of_larger_branch(txn));
}

std::size_t AnswerMemory::bytes_of_items(std::size_t items) const {
  if (items <= kFewItems) return 0;
  const Options& limits = runtime_.options();
  return std::min(items * (limits.key_bytes_max + limits.value_bytes_max), kAnswerRecordBytesMax);
}

void AnswerMemory::reserve(std::size_t bytes, Micros deadline,
                           std::function<void(Callback<Answer>)> submit, Callback<Answer> done) {
  if (budget_.has_room(bytes))
    return budget_.run(bytes, deadline, std::move(submit), std::move(done));
  auto after_waiting = [this, submit = std::move(submit)](Callback<Answer> answer) {
    if (auto refused = refuse_changes(life_, membership_)) return answer(std::move(*refused));
    // The answers that freed this memory may still be unsent, and a server cannot drop the answer
    // to a write as it drops that to a read.
    if (runtime_.seams().answers_pile_up())
      return answer(overloaded("other large answers are not sent yet: try again, or ask for less"));
    submit(std::move(answer));
  };
  budget_.run(bytes, deadline, std::move(after_waiting), std::move(done));
}

}  // namespace cairn::kv
