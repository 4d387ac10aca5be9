#include "kv/node/service/leases/lease_branches.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>

#include "kv/command/codec/lease_id.h"
#include "kv/command/codec/moved.h"
#include "kv/command/requests/peer_message.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kLeasesMaintainedAtOnce = 512;
constexpr std::size_t kLeasesToMaintainMax = 131'072;
constexpr Micros kMaintainWithin = std::chrono::seconds{5};
constexpr Micros kPostponedRemovalPause = std::chrono::milliseconds{20};
constexpr std::size_t kGatheredKeyBytesMax = 4u << 20;
constexpr unsigned kMapsPerVisitMax = 1000;
/// Pass this as `since` to make visit() select only `branches`: no partition has a later epoch.
constexpr std::uint32_t kOnlyBranches = UINT32_MAX;

/// Asks a peer about a lease. Sent for the metadata group, it asks for the number of partitions.
struct DetailsRequest {
  raft::GroupId group = 0;
  LeaseId id = 0;
  bool with_keys = false;
};
struct PartitionCount {
  std::uint32_t partitions = 0;
};

/// Sorts the lease's keys, and keeps only as many as one partition's answer may have.
void keep_first_keys(Lease& lease) {
  std::ranges::sort(lease.keys);
  lease.keys.erase(std::unique(lease.keys.begin(), lease.keys.end()), lease.keys.end());
  std::size_t kept = 0;
  for (std::size_t bytes = 0; kept < std::min(lease.keys.size(), kLeaseKeysShown); ++kept)
    if ((bytes += lease.keys[kept].size()) > kGatheredKeyBytesMax) break;
  lease.more = lease.more || kept < lease.keys.size();
  lease.keys.resize(kept);
}

/// Returns the group that granted the lease, which its id encodes. Client-chosen ids encode no
/// group, but such leases never span partitions and so never get here.
raft::GroupId named_home(LeaseId id) {
  return partition_group(home_of(id));
}

}  // namespace

template <>
struct FieldList<DetailsRequest> : FieldListOf<DetailsRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.group);
    f(2, x.id);
    f(3, x.with_keys);
  }
};

template <>
struct FieldList<PartitionCount> : FieldListOf<PartitionCount> {
  static void list(auto& f, auto& x) { f(1, x.partitions); }
};

void LeaseBranches::visit(std::vector<std::uint32_t> branches, std::uint32_t since, Micros deadline,
                          PartitionStep<void> step, Callback<void> done, FanOut how) {
  auto select = [branches = std::move(branches), since](const PartitionMap& map) {
    std::vector<raft::GroupId> groups(branches.size());
    std::ranges::transform(branches, groups.begin(), partition_group);
    if (map.epoch() <= since) return groups;
    for (const PartitionMap::Partition& one : map.partitions())
      if (one.epoch > since && !std::ranges::contains(groups, one.group))
        groups.push_back(one.group);
    return groups;
  };
  // Skip a partition that the newest map lacks. A restored lease may name the receiver of an
  // unfinished handover, which is in no backup.
  auto if_there = [this, deadline, step = std::move(step)](std::size_t index, raft::GroupId group,
                                                           Callback<void> ended) {
    if (routes_.known(group)) return step(index, group, std::move(ended));
    count_partitions(deadline, [group, ended](const Result<std::uint32_t>& count) {
      if (!count) return ended(count.error());
      partition_in(group) < *count ? ended(keys_moved()) : ended({});
    });
  };
  how.attempts_max = kMapsPerVisitMax;
  visit_partitions(routes_.map(), std::move(select), std::move(if_there), std::move(done), how);
}

void LeaseBranches::count_partitions(Micros deadline, Callback<std::uint32_t> done) {
  const auto decode = [](std::string_view bytes) {
    const auto count = decode_peer_message<PartitionCount>(bytes);
    return count ? std::optional(count->partitions) : std::nullopt;
  };
  const PeerQuery<std::uint32_t> query{RequestKind::kLeaseDetails,
                                       encode_peer_message(DetailsRequest{kMetadataGroup}), decode};
  const auto here = [this, deadline](const auto& /*query*/, Callback<std::uint32_t> answer) {
    calls_.count_partitions(deadline, std::move(answer));
  };
  calls_.reads().ask_partition({kMetadataGroup, deadline}, query, here, std::move(done));
}

void LeaseBranches::read(raft::GroupId group, LeaseId id, bool with_keys, Micros deadline,
                         LeaseCalls::Done done) {
  const PeerQuery<LeaseReport> query{RequestKind::kLeaseDetails,
                                     encode_peer_message(DetailsRequest{group, id, with_keys}),
                                     decode_lease_details};
  const auto here = [=, this](const auto& /*query*/, LeaseCalls::Done answer) {
    calls_.read_lease(group, id, deadline, std::move(answer), with_keys);
  };
  calls_.reads().ask_partition({group, deadline}, query, here, std::move(done));
}

void LeaseBranches::serve_peer(std::string_view body, Micros deadline, Callback<std::string> done) {
  const auto asked = decode_peer_message<DetailsRequest>(body);
  if (!asked) return done(asked.error());
  if (!calls_.reads().reads_here(asked->group)) return done(no_leader());
  if (asked->group == kMetadataGroup)
    return calls_.count_partitions(deadline, [done](const Result<std::uint32_t>& count) {
      count ? done(encode_peer_message(PartitionCount{*count}, true)) : done(count.error());
    });
  const auto was_read = [done = std::move(done)](const Result<LeaseReport>& report) {
    report ? done(encode_lease_details(*report)) : done(report.error());
  };
  calls_.read_lease(asked->group, asked->id, deadline, was_read, asked->with_keys);
}

/// Creates the lease's record in `group`, registers it with the granting partition, and only then
/// makes it permanent. So that partition knows every record with keys; unregistered ones expire.
void LeaseBranches::attach(raft::GroupId group, const LeaseStatus& home, bool was_there,
                           Micros deadline, Callback<void> done) {
  if (home.ended()) return end_branch(group, home, deadline, done);
  const bool is_named = std::ranges::count(home.branches, partition_in(group)) != 0;
  if (is_named && was_there) return done({});
  calls_.send(group, {.kind = LeaseCommand::Kind::kPrepare, .id = home.id, .ttl_ms = home.ttl_ms},
              deadline, [=, this, done = std::move(done)](const Result<LeaseReport>& made) {
                if (!made) return done(made.error());
                const LeaseStatus& branch = made->leases.front();
                if (is_named && branch.state == LeaseState::kHere) return done({});
                register_branch(group, branch, deadline, done);
              });
}

void LeaseBranches::register_branch(raft::GroupId group, const LeaseStatus& branch, Micros deadline,
                                    const Callback<void>& done) {
  const LeaseCommand add{
      .kind = LeaseCommand::Kind::kAddBranch, .id = branch.id, .partition = partition_in(group)};
  calls_.send(named_home(branch.id), add, deadline, [=, this](const Result<LeaseReport>& home) {
    if (!home) return done(home.error());
    if (home->leases.front().ended())
      return end_branch(group, home->leases.front(), deadline, done);
    const LeaseCommand follow{
        .kind = LeaseCommand::Kind::kFollowHome, .id = branch.id, .revision = branch.branch};
    calls_.send(group, follow, deadline, [done](const Result<LeaseReport>& followed) {
      if (!followed) return done(followed.error());
      if (followed->leases.front().state == LeaseState::kHere) return done({});
      done(no_leader("the lease's branch has ended meanwhile: try again"));
    });
  });
}

void LeaseBranches::end_branch(raft::GroupId group, const LeaseStatus& home, Micros deadline,
                               const Callback<void>& done) {
  const auto end = LeaseCommand::end_branch(home.id, home.state == LeaseState::kExpired);
  calls_.send(group, end, deadline, [done](const Result<LeaseReport>& ended) {
    done(ended ? lease_not_found() : ended.error());
  });
}

void LeaseBranches::gather_keys(Lease lease, const std::vector<std::uint32_t>& partitions,
                                std::uint32_t epoch, Micros deadline, Callback<Lease> done) {
  const auto all = std::make_shared<Lease>(std::move(lease));
  const auto add_keys = [this, all, epoch, deadline](std::size_t, raft::GroupId group,
                                                     Callback<void> added) {
    read(group, all->id, true, deadline,
         [all, epoch, added = std::move(added)](Result<LeaseReport> branch) {
           if (!branch) return added(branch.error());
           if (branch->epoch > epoch) return added(keys_moved());
           std::ranges::move(branch->keys, std::back_inserter(all->keys));
           all->more = all->more || branch->more;
           keep_first_keys(*all);
           added({});
         });
  };
  visit(partitions, kOnlyBranches, deadline, add_keys,
        [this, all, deadline, done = std::move(done)](const Result<void>& gathered) {
          if (!gathered) return done(gathered.error());
          // Check that the lease is still alive. If it has ended, the keys may be incomplete.
          read(named_home(all->id), all->id, false, deadline, [=](const Result<LeaseReport>& home) {
            if (!home) return done(home.error());
            home->leases.front().ended() ? done(lease_not_found()) : done(*all);
          });
        },
        {.running_max = 16});
}

void LeaseBranches::may_revoke(const LeaseStatus& home, AuthStamp auth_stamp, Micros deadline,
                               Callback<void> done) {
  if (auth_stamp.principal == 0 || auth_stamp.principal == home.granted_by) return done({});
  const LeaseCommand check{
      .kind = LeaseCommand::Kind::kMayRevoke, .id = home.id, .auth_stamp = auth_stamp};
  const auto ask = [this, check, deadline](std::size_t, raft::GroupId group, Callback<void> asked) {
    calls_.send(group, check, deadline, [asked = std::move(asked)](const Result<LeaseReport>& may) {
      if (may) return asked({});
      asked(may.error().committed == Committed::kNo ? may.error() : no_leader(may.error().detail));
    });
  };
  visit(home.branches, kOnlyBranches, deadline, ask, std::move(done));
}

void LeaseBranches::remove_keys(raft::GroupId group, LeaseCommand step, Micros deadline,
                                LeaseCalls::Done done) {
  if (runtime_.now() >= deadline)
    return done(no_leader("the lease's keys are still being removed"));
  LeaseCommand next = step;
  next.auth_stamp = {};
  calls_.send(group, step, deadline, [=, this, done = std::move(done)](Result<LeaseReport> report) {
    if (!report || !report->more) return done(std::move(report));
    if (!report->postponed) return remove_keys(group, next, deadline, done);
    calls_.pause(kPostponedRemovalPause, [=, this](const Result<void>& paused) {
      paused ? remove_keys(group, next, deadline, done) : done(paused.error());
    });
  });
}

void LeaseBranches::end_branches(const LeaseStatus& home, std::uint32_t since, Micros deadline,
                                 Callback<Revision> done) {
  const auto end = LeaseCommand::end_branch(home.id, home.state == LeaseState::kExpired);
  const auto newest = std::make_shared<Revision>(0);
  const auto empty = [=, this](std::size_t, raft::GroupId group, Callback<void> ended) {
    remove_keys(group, end, deadline,
                [newest, ended = std::move(ended)](const Result<LeaseReport>& last) {
                  if (!last) return ended(last.error());
                  *newest = std::max(*newest, last->revision);
                  ended({});
                });
  };
  auto drop = [=, this, done = std::move(done)](const Result<void>& emptied) {
    if (!emptied) return done(emptied.error());
    if (home.branches.empty()) return done(*newest);
    // If this command is lost, the granting partition's leader notices and sends it again.
    calls_.send(named_home(home.id), {.kind = LeaseCommand::Kind::kDropBranches, .id = home.id},
                deadline, [done, newest](const Result<LeaseReport>&) { done(*newest); });
  };
  visit(home.branches, since, deadline, empty, std::move(drop));
}

void LeaseBranches::maintain(raft::GroupId group, const std::vector<LeaseStatus>& leases) {
  for (const LeaseStatus& lease : leases)
    if (maintaining_.size() < kLeasesToMaintainMax && maintaining_.emplace(group, lease.id).second)
      to_maintain_.emplace_back(group, lease.id);
  maintain_next();
}

/// Works through the queued leases. The granting partition ends an ended lease's records elsewhere.
/// Any other partition checks that the lease is alive and that its own record is registered.
void LeaseBranches::maintain_next() {
  if (std::exchange(starting_, true)) return;
  while (!to_maintain_.empty() &&
         maintaining_.size() - to_maintain_.size() < kLeasesMaintainedAtOnce) {
    const Place place = to_maintain_.front();
    to_maintain_.pop_front();
    const auto maintained = [this, place](const auto& /*result*/) {
      maintaining_.erase(place);
      maintain_next();
    };
    const raft::GroupId home = named_home(place.second);
    const Micros deadline = runtime_.now() + kMaintainWithin;
    read(home, place.second, false, deadline, [=, this](const Result<LeaseReport>& report) {
      if (!report) return maintained(report);
      const LeaseStatus& lease = report->leases.front();
      if (place.first != home) return attach(place.first, lease, true, deadline, maintained);
      lease.ended() ? end_branches(lease, kOnlyBranches, deadline, maintained) : maintained(report);
    });
  }
  starting_ = false;
}

}  // namespace cairn::kv
