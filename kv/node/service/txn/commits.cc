#include "kv/node/service/txn/commits.h"

#include <chrono>
#include <optional>
#include <set>
#include <utility>
#include <variant>

#include "kv/cluster/placement/hash.h"
#include "kv/command/codec/footprint.h"
#include "kv/command/codec/moved.h"
#include "kv/command/types/invariant.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/replica/rpc/fan_out.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kCoordinatorsMax = 16'384;
constexpr std::size_t kCoordinatedBytesMax = 128u << 20;
constexpr Micros kReleaseWithin = std::chrono::seconds{1};

std::size_t coordinated_bytes(const Command& command) {
  std::size_t bytes = command.txn.bytes();
  for (const Operation& op : command.operations) bytes += op.key.size() + op.value.size();
  return bytes;
}

std::set<raft::GroupId> groups_of_tags(const Command& command, const PartitionMap& map) {
  std::set<raft::GroupId> groups;
  for_each_key_use(command, [&](const KeyUse& use) {
    const std::string_view key = use.range != nullptr ? use.range->start : use.key;
    if (hashed_part(key).size() != key.size()) groups.insert(map.group_of(key));
  });
  return groups;
}

/// Adds a hint to the error of a large transaction. If sending its data in pages used up the
/// timeout, the plain error would suggest that a leader had not answered.
Error with_hint_at_size(Error error) {
  if (is_moved(error)) return error;  // The call is repeated, and its size is not the cause.
  if (error.code == Errc::kOutcomeUnknown || error.code == Errc::kNoLeader)
    error.detail += "; the transaction is large, and may need a longer timeout";
  return error;
}

}  // namespace

struct Commits::Run {
  std::uint64_t id = 0;
  std::size_t bytes = 0;
  std::set<raft::GroupId> tagged;
  Coordinator coordinator;
  Micros deadline{0};
  Callback<Answer> done;
  Micros attempt_began{0};
  std::optional<Micros> deciding_since{};
  bool has_staged = false;
};

void Commits::submit(Command&& command, Micros deadline, Callback<Answer> done) {
  const std::size_t bytes = coordinated_bytes(command);
  if (running_ >= kCoordinatorsMax || bytes_ > kCoordinatedBytesMax) {
    ++refused_;
    return done(overloaded("too many transactions across partitions are in flight on this node"));
  }
  ++running_;
  bytes_ += bytes;
  begin_attempt(std::make_shared<Run>(
      Run{++last_run_,
          bytes,
          groups_of_tags(command, routes_.map()),
          {std::move(command), routes_.map(), deadline, runtime_.random(), page_bytes_},
          deadline,
          std::move(done)}));
}

void Commits::begin_attempt(const RunPtr& run) {
  ++attempts_;
  run->attempt_began = runtime_.now();
  run->deciding_since.reset();
  prepare_once_led(run, run->coordinator.groups());
}

/// Begins the attempt once each of `groups` has a known leader. A transaction must hold no locks
/// while it waits for a leader, or an outage of one partition would block keys of the others. An
/// empty Finish finds a leader and changes nothing.
void Commits::prepare_once_led(const RunPtr& run, std::vector<raft::GroupId> groups) {
  while (!groups.empty() && leaders_.leader_of(groups.back()) != raft::kNobody) groups.pop_back();
  if (groups.empty()) return carry_out(run, run->coordinator.begin_attempt(history_.present()));
  const raft::GroupId leaderless = groups.back();
  groups.pop_back();
  prerequisites_.submit(leaderless, commit_table_command(Finish()), {}, run->deadline,
                        [this, run, rest = std::move(groups)](const Result<Answer>& found) {
                          if (found) return prepare_once_led(run, rest);
                          take(run, Coordinator::End{never_decided(found.error())});
                        });
}

void Commits::carry_out(const RunPtr& run, Coordinator::Actions&& actions) {
  for (auto& action : actions) std::visit([&](auto& one) { take(run, std::move(one)); }, action);
}

void Commits::take(const RunPtr& run, Coordinator::Send&& send) {
  const raft::GroupId group = send.group;
  if (group == run->coordinator.decider()) {
    if (!run->deciding_since) run->deciding_since = runtime_.now();
    if (is_commit_command(send.command)) {
      staged_bytes_ += send.command.record.size();
      run->has_staged = true;
    }
  }
  prerequisites_.submit(
      group, std::move(send.command), {send.leases.begin(), send.leases.end()}, run->deadline,
      [this, run, group](Result<Answer> answer) {
        carry_out(run, run->coordinator.answered(group, std::move(answer), runtime_.now()));
      });
}

void Commits::take(const RunPtr& /*run*/, Coordinator::Release&& release) {
  if (!life_.works()) return;
  writes_.submit(release.group, commit_table_command(std::move(release.finish)),
                 runtime_.now() + kReleaseWithin, [](const Result<Answer>&) {});
}

void Commits::take(const RunPtr& run, Coordinator::Pause&& pause) {
  if (!life_.works()) return end(run, Error(Errc::kShuttingDown, "this node serves no more"));
  pausing_.emplace(run->id, run);
  runtime_.after(pause.time, [this, id = run->id, trace = runtime_.trace().sampled()] {
    const TraceContext::Working resumed(runtime_.trace(), trace);
    if (auto paused = pausing_.extract(id)) begin_attempt(paused.mapped());
  });
}

/// Ends the transaction. The trace has only the spans of the Decide, so they are replaced by spans
/// for the whole attempt.
void Commits::take(const RunPtr& run, Coordinator::End&& ended) {
  const Micros now = runtime_.now();
  const Micros prepared = run->deciding_since.value_or(now);
  PhaseSpans spans;
  spans.begun = run->attempt_began;
  spans.group = run->coordinator.decider();
  spans.add({.kind = PhaseSpan::Kind::kPrepare,
             .unfinished = !run->deciding_since,
             .took = prepared - run->attempt_began});
  if (run->deciding_since) {
    spans.add(
        {.kind = PhaseSpan::Kind::kDecide, .unfinished = !ended.answer, .took = now - prepared});
    const PhaseSpans deciding = runtime_.trace().since(prepared);
    for (const PhaseSpan& span : deciding.all()) spans.add(span);
  }
  const TraceContext::Scope shown(&runtime_.trace(), &spans);
  run->tagged.erase(run->coordinator.decider());
  if (run->tagged.empty() || !ended.answer || ended.answer->error)
    return end(run, std::move(ended.answer));
  close_tags(run, std::move(*ended.answer));
}

/// Raises the revision of each partition that owns a {tag} of the transaction's keys to the commit
/// revision, and then answers. Any later write under such a tag must get a higher revision, which
/// the locks ensure only for the transaction's own keys.
void Commits::close_tags(const RunPtr& run, Answer answer) {
  const auto close = [this, run, revision = answer.revision](std::size_t, raft::GroupId group,
                                                             Callback<void> closed) {
    closed_revisions_.close_or_promise(group, revision, run->deadline, std::move(closed));
  };
  const auto tagged = [run](const PartitionMap&) {
    return std::vector(run->tagged.begin(), run->tagged.end());
  };
  visit_partitions(
      routes_.map(), tagged, close,
      [this, run, answer = std::move(answer)](const Result<void>& closed) {
        if (closed) return end(run, answer);
        end(run, Error(Errc::kOutcomeUnknown,
                       "a partition has not confirmed the transaction: " + closed.error().detail,
                       Committed::kUnknown));
      },
      {.attempts_max = 1});
}

void Commits::take(const RunPtr& run, Coordinator::GiveUp&& give_up) {
  if (give_up.conflict.kind != Conflict::Kind::kAborted)
    return end(run, still_undecided(leaders_.name_of(give_up.conflict.decider)));
  end(run, leaders_.naming(run->coordinator.decider(),
                           no_leader("the transaction was aborted because it took too long")));
}

void Commits::end(const RunPtr& run, Result<Answer> answer) {
  CAIRN_INVARIANT(run->done != nullptr, "a transaction across partitions ends once");
  --running_;
  bytes_ -= run->bytes;
  if (!answer && run->has_staged) answer = with_hint_at_size(answer.error());
  std::exchange(run->done, nullptr)(std::move(answer));
}

/// Fails the transactions that are backing off. The others end when their pending proposal ends.
void Commits::end_all(const Error& error) {
  for (const auto& [id, run] : std::exchange(pausing_, {})) end(run, error);
}

void Commits::add_metrics(Samples& out) const {
  if (routes_.partitions() < 2) return;
  out.counter("cairn_txn_coordinated_total", "transactions that this node took across partitions",
              last_run_);
  out.counter("cairn_txn_attempts_total", "attempts at them; a conflict makes another", attempts_);
  out.counter("cairn_txn_refused_total", "such transactions refused because too many were running",
              refused_);
  out.counter("cairn_txn_page_bytes_total",
              "bytes that large transactions sent in pages to their deciding partition",
              staged_bytes_);
}

}  // namespace cairn::kv
