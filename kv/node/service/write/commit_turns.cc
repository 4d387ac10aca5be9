#include "kv/node/service/write/commit_turns.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <ranges>
#include <utility>

#include "kv/command/codec/footprint.h"
#include "kv/command/codec/txn_codec.h"

namespace cairn::kv {
namespace {

/// A sender may take this long, besides its round trips, to run its function again.
constexpr Micros kRerunMax = std::chrono::milliseconds{50};
/// A commit is held for less time than its sender would take for the loss of a request.
constexpr Micros kTurnWaitMax = std::chrono::milliseconds{500};
constexpr Micros kTurnsLookEvery = std::chrono::milliseconds{5};
/// After a turn without a success, its name has no line for so many times as long. Senders that do
/// not retry, or always fail, then cost the others at most a fifth of their time.
constexpr int kRestsPerWait = 4;
/// The first attempts of a turn may have read before the commits that were under way.
constexpr std::size_t kTurnFailuresMax = 4;
/// Each turn begins with a commit that fails, so longer turns waste less. But they make all wait.
constexpr std::size_t kSuccessesOfTurnMax = 8, kSuccessesOfLineMax = 64;
constexpr std::ptrdiff_t kConditionsSearchedMax = 16;
/// Beyond these bounds, commits are proposed as they come.
constexpr std::size_t kLinesMax = 1024, kLineSendersMax = 256, kHeldCommitsMax = 4096;

/// A test of a value or of absence can fail for as long as the program likes, as at a held lock.
bool checks_a_read(const Compare& condition) {
  return condition.scope != Compare::Scope::kKey ||
         (condition.field == Compare::Field::kModRevision && condition.number != 0);
}

const Compare* contested_condition(const TxnBody& txn) {
  for (const Compare& condition : txn.conditions | std::views::take(kConditionsSearchedMax)) {
    if (!checks_a_read(condition)) continue;
    const KeyRange read = range_of(condition);
    const auto changes_it = [&read](const TxnOp& op) {
      return !only_reads(op) && read.contains(op.key);
    };
    if (std::ranges::any_of(txn.then, changes_it)) return &condition;
  }
  return nullptr;
}

}  // namespace

CommitTurns::CommitTurns(NodeRuntime& runtime, const RoundTrips& round_trips)
    : runtime_(runtime),
      round_trips_(round_trips),
      held_(runtime.waits(), WaitStage::kCommitTurn, kNoWaitBound, AtStall::kWaits, nullptr) {}

std::optional<CommitTurns::Ticket> CommitTurns::ticket_of(const Command& command,
                                                          NodeNumber from) const {
  // A commit across partitions holds locks, and so must not wait here.
  if (command.kind != CommandKind::kTxn || !command.decide.empty() ||
      !command.txn.otherwise.empty())
    return std::nullopt;
  const bool of_client = from == runtime_.self() && command.session.client != 0;
  const bool of_program = command.auth_revision == 0 && runtime_.seams().transport != nullptr;
  const Compare* const contested =
      of_client || of_program ? contested_condition(command.txn) : nullptr;
  if (contested == nullptr) return std::nullopt;
  return Ticket{contested->key, of_client ? command.session.client : from};
}

bool CommitTurns::has_line(const Ticket& ticket) const {
  const auto found = lines_.find(ticket.name);
  return found != lines_.end() && runtime_.now() < found->second.until;
}

void CommitTurns::await(const Ticket& ticket, Micros deadline, Callback<void> go_on) {
  Line& line = lines_.at(ticket.name);
  const Micros now = runtime_.now();
  if (line.last && line.last->sender == ticket.sender) {
    line.is_busy = now < line.last->soon;
    line.last.reset();
  }
  if (line.senders.front() == ticket.sender) {
    const std::size_t most =
        std::min(kSuccessesOfTurnMax, kSuccessesOfLineMax / line.senders.size());
    line.turn.goes_on = line.is_busy && line.turn.successes + 1 < most;
    if (line.turn.goes_on || line.senders.size() == 1) return go_on({});
    // The next sender's commit fails in the same batch, so that it reads again without delay.
    const Ticket next{ticket.name, line.senders[1]};
    go_on({});
    return release(next);
  }
  if (held_.size() >= kHeldCommitsMax || !join(line, ticket.sender)) return go_on({});
  const Micros until = now + std::min(kTurnWaitMax, (deadline - now) / 2);
  held_.add(kNoDeadline, {ticket, until, std::move(go_on)});
  look_soon();
}

std::optional<CommitTurns::Ticket> CommitTurns::proposing(const Command& command, NodeNumber from) {
  std::optional<Ticket> ticket = ticket_of(command, from);
  if (!ticket || !has_line(*ticket)) return ticket;
  Line& line = lines_.at(ticket->name);
  if (line.senders.front() != ticket->sender) return ticket;
  line.turn.proposed_at = runtime_.now();
  line.until = line.turn.proposed_at + kTurnWaitMax;
  return ticket;
}

void CommitTurns::ended(const Ticket& ticket, const ProposeResult& result) {
  const bool has_failed = result.kind == ProposeResult::Kind::kAnswer && !result.answer.error &&
                          !txn_succeeded(result.answer);
  if (!has_line(ticket)) {
    if (has_failed) begin_line(ticket);
    return;
  }
  Line& line = lines_.at(ticket.name);
  const bool has_turn = line.senders.front() == ticket.sender;
  const Micros now = runtime_.now();
  if (has_failed) {
    if (has_turn) line.until = ++line.turn.failures < kTurnFailuresMax ? now + turn_timeout() : now;
    return (void)join(line, ticket.sender);
  }
  if (has_turn) return succeeded_in_turn(ticket, line);
  std::erase(line.senders, ticket.sender);
  release(ticket);  // No turn would come for its other commits.
}

/// A turn that goes on ends early unless its sender is back within a few times its commit's
/// duration. That wastes the wait, so only a sender that was back in half the time counts as busy.
void CommitTurns::succeeded_in_turn(const Ticket& ticket, Line& line) {
  const Micros now = runtime_.now();
  const Micros wait = std::min(5 * (now - line.turn.proposed_at), kRerunMax / 2);
  line.last = {ticket.sender, now, now + wait / 2};
  if (!line.turn.goes_on || line.senders.size() == 1) return end_turn(ticket.name, line);
  line.turn = {.began = now, .successes = line.turn.successes + 1};
  line.until = now + turn_timeout();
  runtime_.after(wait, [this, ticket, now] {
    if (!has_line(ticket)) return;
    Line& same = lines_.at(ticket.name);
    if (!same.last || same.last->at != now || same.senders.front() != ticket.sender) return;
    same.is_busy = false;
    end_turn(ticket.name, same);
  });
}

void CommitTurns::end_turn(const std::string& name, Line& line) {
  line.senders.erase(line.senders.begin());
  if (line.senders.empty()) return (void)lines_.erase(name);
  line.turn = {.began = runtime_.now()};
  line.until = line.turn.began + turn_timeout();
  release({name, line.senders.front()});
}

bool CommitTurns::Line::has_rested(Micros now) const {
  return now >= until + kRestsPerWait * (until - turn.began);
}

void CommitTurns::begin_line(const Ticket& ticket) {
  const Micros now = runtime_.now();
  if (lines_.size() >= kLinesMax)
    std::erase_if(lines_, [now](const auto& line) { return line.second.has_rested(now); });
  const auto ended = lines_.find(ticket.name);
  if (ended == lines_.end() ? lines_.size() >= kLinesMax : !ended->second.has_rested(now)) return;
  Line line{{ticket.sender}, now + turn_timeout(), {.began = now}};
  for (const auto& [id, one] : held_)  // These were held by the line before, which has just ended.
    if (one.ticket.name == ticket.name) (void)join(line, one.ticket.sender);
  lines_[ticket.name] = std::move(line);
  release(ticket);
}

/// Returns false if the line is full.
bool CommitTurns::join(Line& line, std::uint64_t sender) {
  if (std::ranges::contains(line.senders, sender)) return true;
  if (line.senders.size() >= kLineSendersMax) return false;
  line.senders.push_back(sender);
  return true;
}

/// An answer, a read and a commit take two round trips from a follower. This allows twice that.
Micros CommitTurns::turn_timeout() const {
  return kRerunMax + 4 * round_trips_.to_farthest();
}

void CommitTurns::release(const Ticket& ticket) {
  held_.answer_each([&ticket](const Held& one) { return one.ticket == ticket; }, Result<void>());
}

void CommitTurns::look_soon() {
  if (held_.empty() || std::exchange(looking_, true)) return;
  runtime_.after(kTurnsLookEvery, [this] {
    looking_ = false;
    const auto is_over = [this](const Held& one) {
      return one.until <= runtime_.now() || !has_line(one.ticket);
    };
    held_.answer_each(is_over, Result<void>());
    look_soon();
  });
}

}  // namespace cairn::kv
