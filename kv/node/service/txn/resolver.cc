#include "kv/node/service/txn/resolver.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <iterator>
#include <set>
#include <utility>

namespace cairn::kv {
namespace {

constexpr Micros kResolveStepWithin = std::chrono::seconds{2};
constexpr Micros kForgetAfter = std::chrono::milliseconds{50};
constexpr Micros kAskAgainAfter = std::chrono::milliseconds{500};
/// A Finish command batches transaction outcomes up to this size. A larger outcome is sent alone.
constexpr std::size_t kFinishBytesMax = 1u << 20;
constexpr unsigned kFinishesUnderWayMax = 4;  // to one participant
constexpr std::size_t kAbortsUnderWayMax = 1024;

std::size_t bytes_of_outcome(const Outcome& outcome) {
  constexpr std::size_t kOverhead = 32;
  std::size_t bytes = kOverhead;
  for (const Operation& write : outcome.writes)
    bytes += write.key.size() + write.value.size() + kOverhead;
  for (const std::string& prefix : outcome.removed_prefixes) bytes += prefix.size() + kOverhead;
  return bytes;
}

}  // namespace

bool Resolver::leads(raft::GroupId group, raft::Term term) const {
  const Replica* const replica = replicas_.find(group);
  return life_.works() && replica != nullptr && replica->leads() && replica->core().term() == term;
}

void Resolver::submit(raft::GroupId group, const CommitCommand& command,
                      std::function<void(const Answer*)> done) {
  if (!life_.works()) return done(nullptr);
  writes_.submit(group, commit_table_command(command), runtime_.now() + kResolveStepWithin,
                 [done = std::move(done)](const Result<Answer>& answer) {
                   done(answer && !answer->error ? &*answer : nullptr);
                 });
}

void Resolver::applied(std::span<const ApplyResult> results) {
  if (routes_.groups() < 2 || !life_.works()) return;
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  raft::GroupId last = kMetadataGroup;
  for (const ApplyResult& result : results) {
    if (std::exchange(last, result.group) == result.group) continue;
    const UndecidedTxns& undecided = engine->undecided(result.group);
    const Replica* const replica = undecided.any() ? replicas_.find(result.group) : nullptr;
    if (replica != nullptr) take_decisions(*replica, undecided);
  }
}

void Resolver::take_decisions(const Replica& replica, const UndecidedTxns& undecided) {
  if (!replica.serves()) return;
  GroupState& state = groups_[replica.group()];
  if (std::exchange(state.term, replica.core().term()) != replica.core().term()) {
    state.taken_upto = 0;
    state.to_forget = {};
  }
  std::set<raft::GroupId> participants;
  for (const auto& [revision, decision] : undecided.copy_decisions(state.taken_upto)) {
    state.taken_upto = revision;
    const auto open = std::make_shared<Open>(
        Open{replica.group(), state.term, decision, decision->groups.size()});
    for (std::size_t i = 0; i < decision->groups.size(); ++i) {
      outboxes_[decision->groups[i]].waiting.push_back({open, i});
      participants.insert(decision->groups[i]);
    }
  }
  for (const raft::GroupId participant : participants) deliver(participant);
}

void Resolver::deliver(raft::GroupId participant) {
  Outbox& outbox = outboxes_[participant];
  if (outbox.under_way >= kFinishesUnderWayMax) return;
  Finish finish;
  std::vector<Delivery> deliveries;
  for (std::size_t bytes = 0; !outbox.waiting.empty(); outbox.waiting.pop_front()) {
    const auto& [open, index] = outbox.waiting.front();
    if (!leads(open->decider, open->term)) continue;
    Outcome outcome = open->decision->whole_outcome(index);
    bytes += bytes_of_outcome(outcome);
    if (bytes > kFinishBytesMax && !deliveries.empty()) break;
    finish.at_least = std::max(finish.at_least, outcome.decided + 1);
    finish.outcomes.push_back(std::move(outcome));
    deliveries.push_back(outbox.waiting.front());
  }
  if (deliveries.empty()) return;
  ++outbox.under_way;
  submit(participant, std::move(finish),
         [this, participant, &outbox, deliveries = std::move(deliveries)](const Answer* answer) {
           --outbox.under_way;
           if (answer == nullptr) {  // The next tick sends them again.
             outbox.waiting.insert(outbox.waiting.begin(), deliveries.begin(), deliveries.end());
             return;
           }
           delivered(deliveries, answer->revision);
           deliver(participant);
         });
}

/// Queues for deletion each commit decision that has reached all participants. The deletion is
/// ordered after all its Finish entries, so a backup that lacks the decision has those entries.
void Resolver::delivered(const std::vector<Delivery>& deliveries, Revision at) {
  for (const auto& [open, index] : deliveries) {
    open->finished_at = std::max(open->finished_at, at);
    if (--open->unfinished > 0 || !leads(open->decider, open->term)) continue;
    Finish& to_forget = groups_[open->decider].to_forget;
    to_forget.at_least = std::max(to_forget.at_least, open->finished_at);
    to_forget.forget.push_back(open->decision->revision);
    forget_soon(open->decider);
  }
}

void Resolver::forget_soon(raft::GroupId decider) {
  GroupState& state = groups_[decider];
  if (state.to_forget.forget.empty() || std::exchange(state.forgetting, true)) return;
  runtime_.after(kForgetAfter, [this, decider, &state] {
    const Finish finish = std::exchange(state.to_forget, {});
    if (!leads(decider, state.term)) {
      state.forgetting = false;
      return;
    }
    submit(decider, finish, [this, decider, &state, finish](const Answer* answer) {
      state.forgetting = false;
      if (answer == nullptr) {
        state.to_forget.at_least = std::max(state.to_forget.at_least, finish.at_least);
        std::ranges::copy(finish.forget, std::back_inserter(state.to_forget.forget));
      }
      forget_soon(decider);
    });
  });
}

void Resolver::tick() {
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  if (routes_.groups() < 2 || !engine) return;
  for (const auto& [group, replica] : replicas_.all()) {
    const UndecidedTxns& undecided = engine->undecided(group);
    if (!undecided.any() && !groups_.contains(group)) continue;
    look_at_prepared(*replica, undecided);
    take_decisions(*replica, undecided);
  }
  for (const auto& [participant, outbox] : outboxes_) deliver(participant);
}

void Resolver::look_at_prepared(const Replica& replica, const UndecidedTxns& undecided) {
  const Micros now = runtime_.now();
  const UndecidedTxns::Prepared prepared = undecided.copy_prepared();
  std::map<Revision, Seen>& all = groups_[replica.group()].prepared;
  std::erase_if(all, [&prepared](const auto& one) { return !prepared.contains(one.first); });
  for (const auto& [revision, txn] : prepared) {
    Seen& seen = all.try_emplace(revision, Seen{now, now}).first->second;
    if (!replica.serves() || seen.asking || now < seen.asked + kAskAgainAfter ||
        now < seen.first + std::chrono::milliseconds(txn->timeout_ms) ||
        aborting_ >= kAbortsUnderWayMax)
      continue;
    seen.asking = true;
    have_aborted(replica.group(), *txn);
  }
}

/// Asks the deciding partition to abort the transaction, and then releases its locks here. If the
/// transaction was already decided, that partition's leader delivers the decision. If it was also
/// finished here and its decision deleted meanwhile, the release is a no-op.
void Resolver::have_aborted(raft::GroupId group, const PreparedTxn& txn) {
  ++aborting_;
  const auto asked = [this, group, prepared = txn.prepared](const Answer* /*released*/) {
    --aborting_;
    std::map<Revision, Seen>& all = groups_[group].prepared;
    if (const auto seen = all.find(prepared); seen != all.end())
      seen->second = {seen->second.first, runtime_.now()};
  };
  const Outcome outcome{txn.id.nonce, txn.prepared};
  submit(txn.decider, Abort{txn.id}, [=, this](const Answer* answer) {
    if (answer == nullptr || answer->more) return asked(nullptr);
    ++aborted_;
    submit(group, Finish{.outcomes = {outcome}}, asked);
  });
}

Resolver::Undecided Resolver::undecided(raft::GroupId group) const {
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  if (!engine || !engine->undecided(group).any()) return {};
  const UndecidedTxns::Prepared prepared = engine->undecided(group).copy_prepared();
  Undecided found{prepared.size()};
  const auto state = groups_.find(group);
  if (prepared.empty() || state == groups_.end()) return found;
  const auto seen = state->second.prepared.find(prepared.begin()->first);
  if (seen != state->second.prepared.end()) found.oldest = runtime_.now() - seen->second.first;
  return found;
}

void Resolver::add_metrics(Samples& out) const {
  if (routes_.groups() < 2) return;
  Undecided all;
  for (const auto& [group, replica] : replicas_.all()) {
    const Undecided own = undecided(group);
    all = {all.count + own.count, std::max(all.oldest, own.oldest)};
  }
  out.gauge("cairn_txn_undecided", "transactions that are prepared here, once for each partition",
            double(all.count));
  out.gauge("cairn_txn_undecided_oldest_seconds", "for how long the oldest has been prepared",
            std::chrono::duration<double>(all.oldest).count());
  out.counter("cairn_txn_aborted_total", "transactions that this node had aborted as overdue",
              aborted_);
}

}  // namespace cairn::kv
