#include "kv/node/replica/read/read_budget.h"

#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr WaitBound kReadsAwaitingMemory{
    16'384, "other large reads take this node's memory: try again, or ask for less"};

}  // namespace

ReadBudget::ReadBudget(Runtime& runtime, std::size_t capacity)
    : runtime_(runtime),
      capacity_(capacity),
      queue_(
          runtime.waits(), WaitStage::kReadMemory, kReadsAwaitingMemory, AtStall::kWaits,
          [this](const Waiting&) { return count_refusal(); }, [this] { admit(); }) {}

void ReadBudget::enqueue(Micros deadline, Waiting&& read) {
  if (queue_.add(deadline, std::move(read)) == 0) ++refused_;
}

Error ReadBudget::count_refusal() {
  ++refused_;
  return overloaded(kReadsAwaitingMemory.refusal);
}

/// Starts the waiting reads that fit. It loops instead of recursing, since a read may end before
/// its call returns.
void ReadBudget::admit() {
  if (std::exchange(admitting_, true)) return;
  while (!queue_.empty() && fits(queue_.begin()->second.bytes)) {
    const auto next = queue_.take_first();
    if (next.deadline <= runtime_.now()) {
      next.done(count_refusal());
      continue;
    }
    reserved_ += next.bytes;
    next.done({});
  }
  admitting_ = false;
}

}  // namespace cairn::kv
