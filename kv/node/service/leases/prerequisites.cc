#include "kv/node/service/leases/prerequisites.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <set>

#include "kv/command/codec/footprint.h"
#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/lease_id.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kFactsMax = 4096;
/// How long this node caches a completed step (a Fact). This is far below kFenceMemoryMs, so the
/// partition does not forget a fencing token before this node does.
constexpr Micros kFactLife = std::chrono::seconds{20};

/// Turns the error of a step into that of the request, which was never sent and so took no effect.
Error not_begun(const Error& error) {
  if (error.code == Errc::kOutcomeUnknown) return no_leader(error.detail);
  Error refusal = error;
  refusal.committed = Committed::kNo;
  return refusal;
}

Error token_refused(Revision newest) {
  Answer answer;
  answer.error = Errc::kStaleToken;
  answer.revision = newest;
  return refusal_of(answer);
}

}  // namespace

struct Prerequisites::Job {
  raft::GroupId group = 0;
  Command command;
  Micros deadline{0};
  Callback<Answer> done;
  std::set<LeaseId> leases;  // the leases that are still to be bound
  /// What the lock's partition has said, which answer() uses to make a refusal more precise.
  Revision newest_token = 0;

  void answer(Result<Answer> result) const {
    if (result && result->error == Errc::kStaleToken)
      result->revision = std::max(result->revision, newest_token);
    done(std::move(result));
  }
};

void Prerequisites::submit(raft::GroupId group, Command&& command, std::set<LeaseId> leases,
                           Micros deadline, Callback<Answer> done) {
  if (leases.empty() && !command.fence) {
    if (auto refused = calls_.refuse_now()) return done(std::move(*refused));
    return writes_.submit(group, std::move(command), deadline, std::move(done));
  }
  if (command.epoch == 0) command.epoch = routes_.epoch();  // the map by which the steps are chosen
  const auto job = std::make_shared<Job>(
      Job{group, std::move(command), deadline, std::move(done), std::move(leases)});
  if (!job->command.fence) return bind_next(job);
  const Fence fence = *job->command.fence;
  introduce(group, fence, deadline, [this, job, token = fence.token](Result<Revision> newest) {
    if (!newest) return job->done(not_begun(newest.error()));
    if (*newest != token) job->newest_token = *newest;
    if (*newest != token) job->leases.clear();  // a write that is refused binds nothing
    bind_next(job);
  });
}

void Prerequisites::bind_next(const std::shared_ptr<Job>& job) {
  while (!job->leases.empty()) {
    const LeaseId id = job->leases.extract(job->leases.begin()).value();
    if (home_of(id, routes_.partitions()) == partition_in(job->group)) continue;
    const bool was_bound = is_known({job->group, id, {}, 0});
    return leases_.bind(job->group, id, was_bound, job->deadline,
                        [=, this](const Result<void>& bound) {
                          if (!bound && bound.error().code != Errc::kLeaseNotFound)
                            return job->done(not_begun(bound.error()));
                          if (bound && !was_bound) note({job->group, id, {}, 0});
                          bind_next(job);
                        });
  }
  if (auto refused = calls_.refuse_now()) return job->done(std::move(*refused));
  writes_.submit(job->group, std::move(job->command), job->deadline,
                 [job](Result<Answer> answer) { job->answer(std::move(answer)); });
}

/// The group judges a request by the newest token that it has heard of. So it must hear of a new
/// holder from each request that begins after the grant, even from one of the old holder.
void Prerequisites::introduce(raft::GroupId group, const Fence& fence, Micros deadline,
                              Callback<Revision> done) {
  if (routes_.group_of(fence.name) == group) return done(fence.token);
  find_newest(fence, deadline, [=, this](const Result<Revision>& newest) {
    if (!newest) return done(newest.error());
    pass_on(group, {fence.name, std::max(fence.token, *newest)}, deadline, done);
  });
}

/// A read shows the token only while the lock is held. Otherwise it takes a log entry, which also
/// keeps the partition from forgetting a lock whose last token is still in use.
void Prerequisites::find_newest(const Fence& fence, Micros deadline, Callback<Revision> done) {
  const raft::GroupId group = routes_.group_of(fence.name);
  const auto here = [=, this](const LockRequest& asked, const Callback<LockState>& answer) {
    calls_.read_lock(group, asked.name, deadline, [answer](const Result<LeaseReport>& report) {
      report ? answer(lock_state_of({}, report->lock)) : answer(report.error());
    });
  };
  const Callback<LockState> was_read = [=, this](const Result<LockState>& lock) {
    if (lock && lock->held) return done(lock->token);
    if (!lock && lock.error().code != Errc::kOverloaded) return done(lock.error());
    tell(group, fence, 0, deadline, [done](const Result<LeaseReport>& report) {
      report ? done(report->lock.token) : done(report.error());
    });
  };
  calls_.reads().ask_partition({group, deadline}, LockRequest{.name = fence.name}, here, was_read);
}

/// Has the lock's own partition confirm the token, so that a forged token cannot fence others out.
/// The confirmation is valid for half of kFenceMemoryMs, counted from before it was requested. So
/// if `group` learns a newer token meanwhile, it still remembers that token when a valid
/// confirmation arrives.
void Prerequisites::pass_on(raft::GroupId group, const Fence& fence, Micros deadline,
                            Callback<Revision> done) {
  const Fact fact{group, fence.token, fence.name, routes_.epoch()};
  if (is_known(fact)) return done(fence.token);
  const auto heard = [=, this](const Result<LeaseReport>& report) {
    if (!report) return done(report.error());
    if (report->lock.token < fence.token) return done(no_leader("the token came too late"));
    if (report->lock.token == fence.token) note(fact);
    done(report->lock.token);
  };
  tell(group, fence, 0, deadline, [=, this](const Result<LeaseReport>& before) {
    if (!before || before->lock.token >= fence.token) return heard(before);
    const std::uint64_t until_ms = before->now_ms + kFenceMemoryMs / 2;
    const raft::GroupId lock_group = routes_.group_of(fence.name);
    tell(lock_group, fence, 0, deadline, [=, this](const Result<LeaseReport>& lock) {
      if (!lock) return done(lock.error());
      if (lock->lock.token < fence.token) return done(lock->lock.token);
      tell(group, {fence.name, lock->lock.token}, until_ms, deadline, heard);
    });
  });
}

void Prerequisites::tell(raft::GroupId group, const Fence& fence, std::uint64_t until_ms,
                         Micros deadline, LeaseCalls::Done done) {
  const LeaseCommand command{.kind = LeaseCommand::Kind::kHearOfToken,
                             .revision = fence.token,
                             .until_ms = until_ms,
                             .name = fence.name};
  calls_.send(group, command, deadline, std::move(done));
}

void Prerequisites::check_all(const SelectGroups& groups, const Fence& fence, Micros deadline,
                              bool introduces, Callback<void> done) {
  const auto check = [=, this](std::size_t, raft::GroupId group, Callback<void> ended) {
    const auto checked = [token = fence.token,
                          ended = std::move(ended)](const Result<Revision>& newest) {
      if (!newest) return ended(not_begun(newest.error()));
      *newest == token ? ended({}) : ended(token_refused(*newest));
    };
    if (introduces) return introduce(group, fence, deadline, checked);
    tell(group, fence, 0, deadline, [checked](const Result<LeaseReport>& report) {
      checked(report ? Result<Revision>(report->lock.token) : report.error());
    });
  };
  visit_partitions(routes_.map(), groups, check, std::move(done));
}

bool Prerequisites::is_known(const Fact& fact) const {
  const auto found = known_.find(fact);
  return found != known_.end() && found->second > runtime_.now();
}

void Prerequisites::note(Fact fact) {
  if (known_.size() >= kFactsMax) known_.clear();
  known_.insert_or_assign(std::move(fact), runtime_.now() + kFactLife);
}

}  // namespace cairn::kv
