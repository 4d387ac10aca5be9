// Bounds the memory of large answers to transactions that go through the log. A committed entry can
// never be refused, so such a transaction reserves its largest possible answer before it is
// proposed. Only the event loop uses this class.
#pragma once

#include <cstddef>
#include <functional>

#include "cairn/kv/ranges.h"
#include "kv/cluster/membership.h"
#include "kv/command/codec/command.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/read/read_budget.h"

namespace cairn::kv {

class AnswerMemory {
 public:
  AnswerMemory(const Lifecycle& life, NodeRuntime& runtime, const Membership& membership,
               ReadBudget& budget)
      : life_(life), runtime_(runtime), membership_(membership), budget_(budget) {}

  /// Both overloads return the bytes that the transaction must reserve, which is 0 for a small one.
  [[nodiscard]] std::size_t bytes_for(const TxnBody& txn) const;
  [[nodiscard]] std::size_t bytes_for(const RangeTxn& txn) const;

  /// Calls `submit` once the bytes are reserved, by when keys may have moved. Its answer frees
  /// them. If `submit` is not called, `done` gets an error, and nothing was written.
  void reserve(std::size_t bytes, Micros deadline, std::function<void(Callback<Answer>)> submit,
               Callback<Answer> done);

 private:
  [[nodiscard]] std::size_t bytes_of_items(std::size_t items) const;

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const Membership& membership_;
  ReadBudget& budget_;
};

}  // namespace cairn::kv
