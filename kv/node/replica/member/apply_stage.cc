#include "kv/node/replica/member/apply_stage.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "kv/command/requests/range_rules.h"
#include "kv/command/types/invariant.h"

namespace cairn::kv {
namespace {

constexpr std::ptrdiff_t kBatchMax = 256;
/// So much is worth two wake-ups. A follower then applies one round's entries while the next round
/// is being synced; those of several rounds together would outlast the sync and delay its answer.
constexpr std::size_t kGatheredBytesMax = 16u << 10;
/// A batch of so many bytes that somebody waits for has at least two pieces.
constexpr std::size_t kHalvedBytesMin = 32u << 10;
/// What home applies itself, while that costs no more than the way to the apply thread and back.
constexpr std::size_t kHereMax = 8;
constexpr std::size_t kHereBytesMax = 16u << 10;
constexpr std::chrono::microseconds kHereCostMax{100};

}  // namespace

ApplyStage::ApplyStage(std::shared_ptr<Engine> engine, wal::Executor& home, wal::Executor& apply,
                       std::optional<OnHome> on_home, Events events)
    : engine_(std::move(engine)),
      home_(home),
      apply_(apply),
      on_home_(std::move(on_home)),
      events_(std::move(events)) {}

void ApplyStage::add(raft::GroupId group, std::vector<raft::Entry> entries) {
  if (entries.empty()) return;
  last_[group] = entries.back().index;
  const auto held = held_.find(group);
  const bool holds = held != held_.end();
  // At least doubled: a turn brings the entries of many groups, a few of each.
  const std::size_t wanted = pending_.size() + entries.size();
  if (!holds && wanted > pending_.capacity())
    pending_.reserve(std::max(wanted, 2 * pending_.capacity()));
  for (raft::Entry& entry : entries) {
    if (holds && entry.index > held->second.upto) {
      held->second.items.push_back({group, std::move(entry)});
      continue;
    }
    pending_bytes_ += entry.bytes();
    pending_.push_back({group, std::move(entry)});
  }
}

raft::Index ApplyStage::hold(raft::GroupId group) {
  const auto last = last_.find(group);
  const raft::Index upto = last == last_.end() ? 0 : last->second;
  held_.try_emplace(group).first->second.upto = upto;
  return upto;
}

void ApplyStage::raise(raft::GroupId group, raft::Index index) {
  const auto held = held_.find(group);
  if (held == held_.end()) return;
  held->second.upto = std::max(held->second.upto, index);
  let_go(held->second);
  kick(true);
}

void ApplyStage::release(raft::GroupId group) {
  const auto held = held_.find(group);
  if (held == held_.end()) return;
  held->second.upto = ~raft::Index{0};
  let_go(held->second);
  held_.erase(held);
  kick(true);
}

/// What is not past the bound any more goes the ordinary way, in its order.
void ApplyStage::let_go(Held& held) {
  const auto end = std::find_if(held.items.begin(), held.items.end(), [&](const ApplyItem& item) {
    return item.entry.index > held.upto;
  });
  for (auto item = held.items.begin(); item != end; ++item) {
    pending_bytes_ += item->entry.bytes();
    pending_.push_back(std::move(*item));
  }
  held.items.erase(held.items.begin(), end);
}

void ApplyStage::kick(bool hurried) {
  hurried_ = hurried_ || hurried;
  if (batches_under_way_ > 0) return;
  if (hurried_ || std::ssize(pending_) >= kBatchMax || pending_bytes_ >= kGatheredBytesMax)
    push_pending();
}

/// In pieces: those in front have their answers while the rest is applied.
void ApplyStage::push_pending() {
  const std::size_t bytes = std::exchange(pending_bytes_, 0);
  const bool halved = std::exchange(hurried_, false) && bytes >= kHalvedBytesMin;
  if (pending_.empty()) return;  // It keeps its memory.
  Batch rest = std::exchange(pending_, {});
  const std::ptrdiff_t piece = halved ? std::min(kBatchMax, (std::ssize(rest) + 1) / 2) : kBatchMax;
  for (auto from = rest.begin(); from != rest.end();) {
    const auto to = from + std::min(piece, rest.end() - from);
    start_batch(Batch(std::make_move_iterator(from), std::make_move_iterator(to)), bytes);
    from = to;
  }
}

void ApplyStage::start_batch(Batch batch, std::size_t bytes) {
  ++batches_under_way_;
  const bool here = applies_here(batch, bytes);
  wal::Task work = [self = weak_from_this(), engine = engine_, &home = home_, failure = failure_,
                    batch = std::make_shared<Batch>(std::move(batch))] {
    using Results = boost::system::result<std::vector<ApplyResult>>;
    auto results = std::make_shared<Results>(*failure ? Results(*failure) : engine->apply(*batch));
    if (!*results) *failure = results->error();
    batch->clear();
    home.post([self, results] {
      if (const auto stage = self.lock(); stage && !stage->stopped_)
        stage->finished(std::move(*results));
    });
  };
  if (!here) return post(std::move(work));
  CAIRN_INVARIANT(elsewhere_->load() == 0, "the loop applies only while the apply thread is idle");
  const auto begun = on_home_->clock.monotonic();
  work();
  note_cost(begun);
}

std::vector<ApplyResult> ApplyStage::apply_now(raft::Index index, const Command& command) {
  if (stopped_ || batches_under_way_ > 0 || pending_.size() != 1 ||
      pending_.front().entry.index != index)
    return {};
  if (is_plain_write(command)) pending_.front().command = &command;
  if (!applies_here(pending_, pending_bytes_) || *failure_) {
    pending_.front().command = nullptr;
    return {};
  }
  // The item leaves the queue first, because it must not outlive `command` if the engine throws.
  const ApplyItem item = std::move(pending_.front());
  pending_.clear();
  pending_bytes_ = 0;
  hurried_ = false;
  ++batches_under_way_;
  const auto begun = on_home_->clock.monotonic();
  auto results = engine_->apply({&item, 1});
  note_cost(begun);
  if (results) return std::move(*results);
  *failure_ = results.error();
  finished(std::move(results));
  return {};
}

void ApplyStage::note_cost(std::chrono::microseconds begun) {
  here_cost_ += (std::min(on_home_->clock.monotonic() - begun, 4 * kHereCostMax) - here_cost_) / 8;
}

bool ApplyStage::applies_here(Batch& batch, std::size_t bytes) {
  if (!on_home_ || bytes > kHereBytesMax) return false;
  // The engine can tell only of its next entry whether that reads a table.
  if (batch.size() > (on_home_->has_peers ? 1 : kHereMax)) return false;
  if (here_cost_ > kHereCostMax) {
    here_cost_ -= here_cost_ / 64;  // home gets another chance
    return false;
  }
  if (elsewhere_->load(std::memory_order_acquire) != 0 || !on_home_->disk_keeps_up()) return false;
  const Command* command = nullptr;
  for (const ApplyItem& item : batch) {
    command = command_of(item);
    if (!is_brief(item.group, command)) return false;
  }
  batch.back().command = command;  // Home applies it now, so the engine need not decode it again.
  return true;
}

const Command* ApplyStage::command_of(const ApplyItem& item) {
  if (item.command != nullptr) return item.command;
  if (item.entry.kind != raft::EntryKind::kCommand || !item.entry.data) return nullptr;
  const auto entry = split_entry(*item.entry.data);
  return entry && decode_command(entry->command, looked_at_, Values::kInPlace) ? &looked_at_
                                                                               : nullptr;
}

bool ApplyStage::is_brief(raft::GroupId group, const Command* command) {
  if (command == nullptr) return !on_home_->has_peers;
  if (on_home_->has_peers) return engine_->applies_from_memory(group, *command);
  // Nobody knows how many keys a range has.
  return command->kind != CommandKind::kRemovePrefix && !is_range_txn(*command);
}

void ApplyStage::post(wal::Task work) {
  elsewhere_->fetch_add(1, std::memory_order_relaxed);
  apply_.post([left = elsewhere_, work = std::move(work)]() mutable {
    std::exchange(work, nullptr)();  // what it holds goes before the count
    left->fetch_sub(1, std::memory_order_release);
  });
}

void ApplyStage::finished(boost::system::result<std::vector<ApplyResult>> results) {
  --batches_under_way_;
  if (!results) {
    events_.failed(results.error());
    return;
  }
  events_.applied(std::move(*results));
  kick(false);
}

}  // namespace cairn::kv
