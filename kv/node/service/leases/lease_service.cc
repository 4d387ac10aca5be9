#include "kv/node/service/leases/lease_service.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>
#include <variant>
#include <vector>

#include "kv/command/codec/lease_id.h"
#include "kv/command/codec/moved.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

Lease lease_of(const LeaseStatus& lease, Revision revision) {
  return {.id = lease.id,
          .ttl = std::chrono::milliseconds(lease.ttl_ms),
          .remaining = std::chrono::milliseconds(lease.ended() ? 0 : lease.remaining_ms),
          .revision = revision};
}

Lease lease_of(LeaseReport&& report) {
  Lease lease = lease_of(report.leases.front(), report.revision);
  lease.keys = std::move(report.keys);
  lease.more = report.more;
  lease.replayed = report.replayed;
  return lease;
}

/// Returns the error for a step that failed after an earlier step took effect. The outcome is
/// unknown, since "nothing was done" would not be true.
Error cut_short(const Error& error) {
  return {Errc::kOutcomeUnknown, "only a part of the request is known to be done: " + error.detail,
          Committed::kUnknown};
}

/// Picks the group of a random partition, preferring those with a known leader.
raft::GroupId any_led_group(const Routes& routes, std::uint64_t random) {
  const std::uint32_t count = routes.map().serving();
  const auto first = static_cast<std::uint32_t>(random % count);
  for (std::uint32_t passed = 0;; ++passed) {
    const raft::GroupId group = routes.map().group_of_partition((first + passed) % count);
    if (passed == count || routes.leader(group) != raft::kNobody) return group;
  }
}

/// Wraps `done` of a retried revocation, so that "not found" is checked with the partition that
/// granted the lease. That partition may leave the map once its last lease is revoked, but its
/// group still has the first attempt's answer.
void ask_former_home_if_absent(LeaseCalls& calls, const LeaseRequest& revoke, AuthStamp auth_stamp,
                               Micros deadline, Callback<Lease>& done) {
  done = [&calls, id = revoke.id, key = revoke.idempotency_key, auth_stamp, deadline,
          done = std::move(done)](Result<Lease> result) {
    if (result || result.error().code != Errc::kLeaseNotFound) return done(std::move(result));
    const auto answered = [id, done](const Result<LeaseReport>& first) {
      if (!first) return done(first.error());
      done(Lease{.id = id, .revision = first->revision, .replayed = first->replayed});
    };
    calls.send(partition_group(home_of(id)),
               {.kind = LeaseCommand::Kind::kRevoke, .id = id, .auth_stamp = auth_stamp}, deadline,
               answered, key);
  };
}

/// Runs `rest`, the remainder of a revocation, unless an earlier attempt has finished it. The
/// lease's partition stores the revision at which all keys are gone in a second idempotency record,
/// because that revision is known only after the first record was written.
void finish_revocation_once(LeaseCalls& calls, const Lease& begun, Micros deadline,
                            const std::function<void(const Callback<Lease>&)>& rest,
                            const Callback<Lease>& done) {
  const auto ask_home = [&calls, deadline, done](Lease lease, bool only_looks, auto otherwise) {
    calls.send(
        partition_group(home_of(lease.id)),
        {.kind = LeaseCommand::Kind::kDropBranches,
         .flag = only_looks,
         .id = lease.id,
         .revision = lease.revision},
        deadline,
        [=](const Result<LeaseReport>& first) mutable {
          if (!first) return otherwise();
          lease.revision = first->leases.front().branch;
          done(std::move(lease));
        },
        "\nrevoked " + std::to_string(lease.id));
  };
  const auto finish = [=] {
    rest([=](const Result<Lease>& revoked) {
      revoked ? ask_home(*revoked, false, [=] { done(revoked); }) : done(revoked);
    });
  };
  begun.replayed ? ask_home(begun, true, finish) : finish();
}

/// Says whether partition 0 has only a branch of the lease. A node asks that partition about every
/// lease while its map has no other, so it needs a newer map to find the lease's home.
bool is_branch_in_first(raft::GroupId group, const LeaseStatus& lease) {
  return group == partition_group(0) && home_of(lease.id) != 0 && lease.branch != 0;
}

/// An unconfirmed branch may outlive its lease and the lease's partition, so it counts as no
/// record.
Error refusal_at_branch(const LeaseStatus& branch) {
  return branch.state == LeaseState::kPrepared ? lease_not_found() : keys_moved();
}

Error chosen_id_refused() {
  return {Errc::kBadRequest,
          "with several partitions a grant takes no id: use the one that it answers with"};
}

}  // namespace

raft::GroupId LeaseService::home_group(LeaseId id) const {
  return partition_group(home_of(id, routes_.partitions()));
}

template <class T>
void LeaseService::confirm_absence(LeaseId id, Micros deadline, Callback<T>& done) {
  if (home_of(id) < routes_.map().serving()) return;
  const auto home_among = [id](std::uint32_t count) {
    return home_of(id, count) < count ? home_of(id, count) : kNoPartition;
  };
  done = [=, this, asked = home_among(routes_.partitions()),
          done = std::move(done)](Result<T> result) {
    if (result || result.error().code != Errc::kLeaseNotFound) return done(std::move(result));
    branches_.count_partitions(deadline, [=](const Result<std::uint32_t>& count) {
      if (!count) return done(count.error());
      const std::uint32_t home = home_among(*count);
      done(home == asked || home == kNoPartition ? result.error() : keys_moved());
    });
  };
}

void LeaseService::answer(LeaseRequest&& request, Callback<Lease>&& done, AuthStamp auth_stamp) {
  using Action = LeaseRequest::Action;
  const Micros deadline = ticker_.deadline_of(request.timeout);
  if (request.action == Action::kGrant)
    return grant(std::move(request), auth_stamp, deadline, std::move(done));
  if (request.action == Action::kRevoke && !request.idempotency_key.empty() &&
      home_of(request.id) >= routes_.partitions() && home_of(request.id) < routes_.groups())
    ask_former_home_if_absent(calls_, request, auth_stamp, deadline, done);
  confirm_absence(request.id, deadline, done);
  if (home_of(request.id, routes_.partitions()) >= routes_.partitions())
    return done(lease_not_found());
  if (request.action == Action::kKeepAlive && request.ttl.count() != 0)
    return keep_alive_for(request.id, request.ttl, deadline, std::move(done));
  if (request.action == Action::kKeepAlive)
    return keep_alive(request.id, deadline, std::move(done));
  if (request.action == Action::kRevoke)
    return revoke(std::move(request), auth_stamp, deadline, std::move(done));
  inspect(home_group(request.id), request.id, deadline, std::move(done));
}

void LeaseService::grant(LeaseRequest&& request, AuthStamp auth_stamp, Micros deadline,
                         Callback<Lease>&& done) {
  if (request.id != 0 && routes_.partitions() > 1) return done(chosen_id_refused());
  // Choose the partition by `near` or the idempotency key, so that a retry finds the first answer.
  const std::string& place = request.near.empty() ? request.idempotency_key : request.near;
  const raft::GroupId group =
      place.empty() ? any_led_group(routes_, runtime_.random()) : routes_.group_of(place);
  // Hash over the cluster's initial partition count, so that a retry encodes the same command under
  // any map. A group that has had a handover knows its own partition.
  const std::uint32_t partition =
      place.empty() ? partition_in(group)
                    : partition_at(hash_bytes(hashed_part(place), routes_.map().hash()),
                                   calls_.founding_partitions());
  const LeaseCommand command{.kind = LeaseCommand::Kind::kGrant,
                             .flag = request.near.empty() && request.id == 0,
                             .id = request.id,
                             .ttl_ms = static_cast<std::uint64_t>(request.ttl.count()),
                             .partition = partition,
                             .auth_stamp = auth_stamp};
  auto granted = [this, chosen = request.id != 0,
                  done = std::move(done)](Result<LeaseReport> report) {
    if (chosen && is_moved(report) && routes_.resharding()) return done(chosen_id_refused());
    if (!report) return done(std::move(report).error());
    done(lease_of(std::move(*report)));
  };
  calls_.send(group, command, deadline, std::move(granted), std::move(request.idempotency_key));
}

void LeaseService::keep_alive(LeaseId id, Micros deadline, Callback<Lease>&& done) {
  using Renewed = KeepAlives::Renewed;
  const raft::GroupId group = home_group(id);
  auto at_home = [this, group, deadline, done = std::move(done)](const Result<Renewed>& home) {
    if (!home) return done(home.error());
    const LeaseStatus& lease = home->lease;
    if (is_branch_in_first(group, lease)) return done(refusal_at_branch(lease));
    if (lease.state != LeaseState::kElsewhere) return done(lease_of(lease, home->revision));
    keep_alives_.renew(partition_group(lease.partition), {lease.id, lease.branch, lease.ttl_ms},
                       deadline, [done](const Result<Renewed>& branch) {
                         if (branch) return done(lease_of(branch->lease, branch->revision));
                         const Error& error = branch.error();
                         done(error.code == Errc::kLeaseNotFound ? error : cut_short(error));
                       });
  };
  keep_alives_.renew(group, {.id = id}, deadline, std::move(at_home));
}

void LeaseService::keep_alive_for(LeaseId id, std::chrono::milliseconds ttl, Micros deadline,
                                  Callback<Lease>&& done) {
  auto looked = [this, id, ttl, deadline,
                 done = std::move(done)](const Result<Lease>& lease) mutable {
    if (!lease) return done(lease.error());
    if (lease->ttl == ttl) return keep_alive(id, deadline, std::move(done));
    done(Error(Errc::kBadRequest,
               "a keep-alive keeps the ttl of the grant: for another ttl, grant a new lease"));
  };
  inspect(home_group(id), id, deadline, std::move(looked));
}

void LeaseService::inspect(raft::GroupId group, LeaseId id, Micros deadline, Callback<Lease> done) {
  const auto here = [=, this](const LeaseRequest& /*asked*/, Callback<Lease> answer) {
    inspect_here(group, id, deadline, std::move(answer));
  };
  calls_.reads().ask_partition({group, deadline}, LeaseRequest{.id = id}, here, std::move(done));
}

void LeaseService::inspect_here(raft::GroupId group, LeaseId id, Micros deadline,
                                Callback<Lease> done) {
  auto was_read = [this, group, id, deadline, epoch = routes_.epoch(),
                   done = std::move(done)](Result<LeaseReport> report) {
    if (!report) return done(std::move(report).error());
    const LeaseStatus home = report->leases.front();
    if (home.ended()) return done(lease_not_found());
    if (report->epoch > epoch) return done(keys_moved());
    // Before any handover, no map is outdated, and a branch is asked for on purpose.
    if (report->epoch > PartitionMap::kFoundingEpoch && is_branch_in_first(group, home))
      return done(refusal_at_branch(home));
    if (home.state != LeaseState::kElsewhere && home.branches.empty())
      return done(lease_of(std::move(*report)));
    if (branches_.in_use() || !home.branches.empty()) {
      std::vector<std::uint32_t> others = home.branches;
      if (home.state == LeaseState::kElsewhere && !std::ranges::contains(others, home.partition))
        others.push_back(home.partition);
      return branches_.gather_keys(lease_of(std::move(*report)), others, epoch, deadline, done);
    }
    inspect(partition_group(home.partition), id, deadline, [home, done](Result<Lease> lease) {
      if (lease)
        lease->remaining = std::min(lease->remaining, std::chrono::milliseconds(home.remaining_ms));
      done(std::move(lease));
    });
  };
  calls_.read_lease(group, id, deadline, std::move(was_read));
}

void LeaseService::revoke(LeaseRequest&& request, AuthStamp auth_stamp, Micros deadline,
                          Callback<Lease>&& done) {
  const LeaseId id = request.id;
  const auto begin = [=, this, epoch = routes_.epoch()](const LeaseStatus& home) {
    const auto at_home = [=, this](const Result<LeaseReport>& first) {
      if (!first) return done(first.error());
      const Lease revoked{.id = id, .revision = first->revision, .replayed = first->replayed};
      const bool was_one_step =
          !first->has_branches && !first->more && first->leases.front().ended();
      if (was_one_step || routes_.partitions() <= 1 || !routes_.known(home_group(id)))
        return done(revoked);
      // A retry searches from an earlier map epoch: its first attempt may have begun under any
      // earlier map, and the home partition may have forgotten the lease's branches since.
      std::uint32_t since = epoch;
      if (revoked.replayed) since = first->has_branches ? 0 : PartitionMap::kFoundingEpoch;
      const auto rest =
          std::bind_front(&LeaseService::revoke_branches, this, home, since, revoked, deadline);
      if (request.idempotency_key.empty() || !branches_.in_use()) return rest(done);
      finish_revocation_once(calls_, revoked, deadline, rest, done);
    };
    revoke_at_home(LeaseRequest(request), auth_stamp, deadline, at_home);
  };
  if (routes_.partitions() <= 1) return begin({.id = id});
  auto was_read = [=, this, done = std::move(done)](const Result<LeaseReport>& report) {
    if (!report) return done(report.error());
    const LeaseStatus home = report->leases.front();
    branches_.may_revoke(home, auth_stamp, deadline, [=](const Result<void>& allowed) {
      allowed ? begin(home) : done(allowed.error());
    });
  };
  branches_.read(home_group(id), id, false, deadline, std::move(was_read));
}

/// Ends the lease in the partitions listed in `before` or in a fresh read of the lease. The read
/// finds partitions added since. `before` covers those where the lease was already ended in the
/// background, since the answer's revision must show their keys as removed too.
void LeaseService::revoke_branches(const LeaseStatus& before, std::uint32_t epoch, Lease revoked,
                                   Micros deadline, const Callback<Lease>& done) {
  auto was_read = [=, this](const Result<LeaseReport>& report) {
    if (!report) return done(cut_short(report.error()));
    LeaseStatus home = report->leases.front();
    home.state = LeaseState::kRevoked;
    for (const std::uint32_t partition : before.branches)
      if (!std::ranges::contains(home.branches, partition)) home.branches.push_back(partition);
    branches_.end_branches(home, epoch, deadline, [revoked, done](const Result<Revision>& ended) {
      if (!ended) return done(cut_short(ended.error()));
      Lease lease = revoked;
      lease.revision = std::max(lease.revision, *ended);
      done(std::move(lease));
    });
  };
  branches_.read(home_group(before.id), before.id, false, deadline, std::move(was_read));
}

void LeaseService::revoke_at_home(LeaseRequest&& request, AuthStamp auth_stamp, Micros deadline,
                                  LeaseCalls::Done&& done) {
  const LeaseId id = request.id;
  auto begun = [this, id, auth_stamp, deadline,
                done = std::move(done)](Result<LeaseReport> report) {
    if (!report) return done(std::move(report).error());
    const LeaseStatus home = report->leases.front();
    const auto finish = [done, first = *report](const Result<LeaseReport>& last) {
      // Only a branch's first step can be forbidden, and nothing was done before that.
      if (!last && last.error().code == Errc::kForbidden) return done(last.error());
      if (!last) return done(cut_short(last.error()));
      LeaseReport whole = first;
      whole.revision = last->revision;
      done(std::move(whole));
    };
    if (report->more) return remove_keys(home_group(id), id, deadline, finish);
    if (home.state != LeaseState::kElsewhere) return finish(report);
    // Omit the principal if the caller granted the lease: that user needs no right on the keys, but
    // the keys' partition does not know who granted the lease.
    const AuthStamp for_branch{report->by_granter ? 0 : auth_stamp.principal,
                               auth_stamp.auth_revision};
    // Answer with the revision of the keys' partition, which a reader of those keys can ask for.
    remove_keys(
        partition_group(home.partition), id, deadline,
        [this, id, deadline, finish](const Result<LeaseReport>& branch) {
          if (!branch) return finish(branch);
          remove_keys(
              home_group(id), id, deadline,
              [finish, branch](const Result<LeaseReport>& last) { finish(last ? branch : last); });
        },
        for_branch);
  };
  calls_.send(home_group(id),
              {.kind = LeaseCommand::Kind::kRevoke, .id = id, .auth_stamp = auth_stamp}, deadline,
              std::move(begun), std::move(request.idempotency_key));
}

void LeaseService::remove_keys(raft::GroupId group, LeaseId id, Micros deadline,
                               LeaseCalls::Done done, AuthStamp auth_stamp) {
  branches_.remove_keys(
      group,
      {.kind = LeaseCommand::Kind::kRevoke, .flag = true, .id = id, .auth_stamp = auth_stamp},
      deadline, std::move(done));
}

void LeaseService::bind(raft::GroupId group, LeaseId id, bool was_bound, Micros deadline,
                        Callback<void> done) {
  confirm_absence(id, deadline, done);
  if (home_of(id, routes_.partitions()) >= routes_.partitions()) return done(lease_not_found());
  auto was_read = [=, this, done = std::move(done)](const Result<LeaseReport>& report) {
    if (!report) return done(report.error());
    const LeaseStatus& home = report->leases.front();
    const bool has_timed_branch =
        home.state == LeaseState::kElsewhere && home.partition == partition_in(group);
    if (!has_timed_branch) return branches_.attach(group, home, was_bound, deadline, done);
    if (was_bound) return done({});
    keep_alives_.renew(group, {home.id, home.branch, home.remaining_ms}, deadline,
                       [done](const Result<KeepAlives::Renewed>& confirmed) {
                         done(confirmed ? Result<void>() : confirmed.error());
                       });
  };
  branches_.read(home_group(id), id, false, deadline, std::move(was_read));
}

}  // namespace cairn::kv
