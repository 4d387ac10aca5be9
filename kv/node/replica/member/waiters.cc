#include "kv/node/replica/member/waiters.h"

#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {

WaitRegistry::List::List(WaitRegistry& registry, WaitStage stage, WaitBound bound, AtStall at_stall)
    : registry_(registry),
      place_(registry.lists_.emplace(stage, this)),
      bound_(bound),
      at_stall_(at_stall) {}

WaitRegistry::List::~List() {
  registry_.lists_.erase(place_);
}

std::optional<Error> WaitRegistry::List::refusal(std::size_t waiting) {
  if (at_stall_ == AtStall::kFails && registry_.stall_) return registry_.stall_;
  if (waiting < bound_.calls) return std::nullopt;
  ++registry_.refused_;
  return overloaded(bound_.refusal);
}

void WaitRegistry::List::entered(std::chrono::microseconds deadline) {
  ++registry_.waiting_;
  if (deadline != kNoDeadline && registry_.with_deadline_++ == 0 && registry_.wake_)
    registry_.wake_();
}

void WaitRegistry::List::left(std::chrono::microseconds deadline) {
  --registry_.waiting_;
  if (deadline != kNoDeadline) --registry_.with_deadline_;
}

void WaitRegistry::tick(std::chrono::microseconds now) {
  if (waiting_ == 0) return;
  for (const auto& [stage, list] : lists_) list->tick(now);
}

void WaitRegistry::set_stall(std::optional<Error> error) {
  stall_ = std::move(error);
  for (const auto& [stage, list] : lists_)
    if (stall_ && list->at_stall_ == AtStall::kFails) list->fail_all(*stall_);
}

void WaitRegistry::end_upto(WaitStage last, const Error& error) {
  for (const auto& [stage, list] : lists_)
    if (stage <= last) list->fail_all(error);
}

void WaitRegistry::end_all(const Error& error) {
  for (const auto& [stage, list] : lists_) list->fail_all(error);
}

}  // namespace cairn::kv
