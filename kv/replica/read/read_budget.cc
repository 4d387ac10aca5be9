#include "kv/replica/read/read_budget.h"

#include "kv/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kReadsAwaitingMemoryMax = 16'384;

}  // namespace

void ReadBudget::enqueue(Waiting&& read) {
  if (queue_.size() >= kReadsAwaitingMemoryMax) return refuse(read);
  queue_.push_back(std::move(read));
}

void ReadBudget::refuse(const Waiting& read) {
  ++refused_;
  read.begin(overloaded("other large reads take this node's memory: try again, or ask for less"));
}

/// Starts the waiting reads that fit. It loops instead of recursing, since a read may end before
/// its call returns.
void ReadBudget::admit() {
  if (std::exchange(admitting_, true)) return;
  while (!queue_.empty() && fits(queue_.front().bytes)) {
    const Waiting next = std::move(queue_.front());
    queue_.pop_front();
    if (next.deadline <= runtime_.now()) {
      refuse(next);
      continue;
    }
    reserved_ += next.bytes;
    next.begin({});
  }
  admitting_ = false;
}

void ReadBudget::tick() {
  if (queue_.empty()) return;
  const Micros now = runtime_.now();
  std::deque<Waiting> overdue;
  for (Waiting& read : std::exchange(queue_, {}))
    (read.deadline <= now ? overdue : queue_).push_back(std::move(read));
  for (const Waiting& read : overdue) refuse(read);
  admit();
}

void ReadBudget::end_all(const Error& error) {
  for (const Waiting& read : std::exchange(queue_, {})) read.begin(error);
}

}  // namespace cairn::kv
