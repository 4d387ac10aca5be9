#include "kv/node/hosting/backups/backup_cuts.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <variant>

#include "kv/command/codec/limits.h"
#include "kv/command/codec/moved.h"
#include "kv/command/requests/peer_message.h"
#include "kv/engine/core/cut_point.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/replica/rpc/fan_out.h"

namespace cairn::kv {
namespace {

/// A backup's snapshot is taken at a revision that no partition has passed yet, so that each can
/// still keep its state of that revision. Revisions follow the clock, and the first attempt chooses
/// the one that is this much time ahead of the newest. The margin doubles whenever a partition
/// passes the chosen revision before the request to keep its state reaches it.
constexpr std::chrono::milliseconds kFirstCutLead{25};
constexpr unsigned kCutAttemptsMax = 9;
constexpr unsigned kRepeatsAfterSplitsMax = 32;
constexpr Micros kCutStepWithin = std::chrono::seconds{10};
/// The timeout for asking all partitions. It is short, so that the client learns which partition
/// has no leader before its own timeout ends the call.
constexpr Micros kSurveyWithin = std::chrono::seconds{5};
constexpr Micros kRenewCutEvery = std::chrono::seconds{15};
constexpr Micros kKeptWithoutRenewal = std::chrono::seconds{60};
constexpr std::size_t kKeptStatesMax = 32'768;

/// Asks a node to keep a group's state for the cluster-wide snapshot `name`. Without a group, it
/// renews or releases all states that the node keeps for that snapshot.
struct CutRequest {
  std::uint64_t name = 0;
  raft::GroupId group = kMetadataGroup;
  Revision revision = 0;
  bool keeps = true;
  /// Set in a later request, once no new write can get `revision` or less. The node that keeps the
  /// state then answers only once it has applied all writes up to `revision`.
  bool completes = false;
};

}  // namespace

template <>
struct FieldList<CutRequest> : FieldListOf<CutRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.name);
    f(2, x.group);
    f(3, x.revision);
    f(4, x.keeps);
    f(5, "completes", x.completes, style::kHint);
  }
};

struct BackupCuts::Taking {
  Callback<CutPtr> done;  // empty once the caller has got the result
  unsigned attempts = 0;
  /// The attempts that were repeated because they had missed a partition that a split has just
  /// added.
  unsigned repeats_after_splits = 0;
  /// Takes the snapshot at the newest revision instead of ahead of it. It is set after a full disk
  /// has failed an attempt: every partition must close the snapshot's revision, and one that cannot
  /// write to its log can close only revisions that its node has already reached.
  bool without_lead = false;

  [[nodiscard]] std::chrono::milliseconds lead() const {
    if (without_lead) return {};
    return kFirstCutLead * (1 << (attempts - 1));
  }
};

void BackupCuts::take(Callback<CutPtr> done) {
  if (!cluster_.has_one_moment || !cluster_.has_one_moment()) return done(CutPtr());
  const auto taking = std::make_shared<Taking>(Taking{std::move(done)});
  takings_.push_back(taking);
  attempt(taking);
}

void BackupCuts::attempt(const TakingPtr& taking) {
  ++taking->attempts;
  cluster_.newest_revision(runtime_.now() + kSurveyWithin, [this, taking](Result<Revision> newest) {
    if (!newest || !taking->done) return end(taking, newest ? no_leader() : newest.error());
    const Revision lead = static_cast<Revision>(taking->lead().count()) << kRevisionCounterBits;
    mark(taking, std::make_shared<Cut>(Cut{runtime_.random() | 1, *newest + lead}));
  });
}

void BackupCuts::mark(const TakingPtr& taking, const std::shared_ptr<Cut>& cut) {
  owned_.push_back({cut, *cut, runtime_.now()});
  const auto keep = [this, cut, deadline = runtime_.now() + kSurveyWithin](
                        std::size_t, raft::GroupId group, Callback<void> kept) {
    const auto here = [this, cut, group](const PeerTask&, Callback<NodeNumber> done) {
      keep_here(cut->name, group, cut->revision, [done = std::move(done)](const Result<void>& own) {
        if (!own) return done(own.error());
        done(raft::kNobody);
      });
    };
    PeerTask task{RequestKind::kBackupCut,
                  encode_peer_message(CutRequest{cut->name, group, cut->revision})};
    reads_.ask_partition<NodeNumber>(
        {group, deadline}, std::move(task), here,
        [this, cut, group, kept = std::move(kept)](const Result<NodeNumber>& holder) {
          if (!holder) return kept(holder.error());
          cut->holders[group] = *holder;
          for (Owned& owned : owned_)
            if (owned.copy.name == cut->name) owned.copy.holders[group] = *holder;
          kept({});
        });
  };
  visit_partitions(
      map_, [groups = map_.groups()](const PartitionMap&) { return groups; }, keep,
      [this, taking, cut](const Result<void>& kept) {
        if (!taking->done) return;
        // The snapshot's revision lies a little in the future, and the next step closes it, so that
        // new writes get higher ones. Revisions also serve as timestamps. So wait for the clocks to
        // reach it, or those writes would be dated in the future.
        if (kept)
          return runtime_.after(taking->lead(), [this, taking, cut] { close(taking, cut); });
        const bool has_no_leader = kept.error().code == Errc::kNoLeader && !is_moved(kept);
        if (has_no_leader || taking->attempts >= kCutAttemptsMax) return end(taking, kept.error());
        taking->without_lead = false;
        attempt(taking);
      });
}

void BackupCuts::close(const TakingPtr& taking, const CutPtr& cut) {
  if (!taking->done) return;
  const auto pass = [this, revision = cut->revision, deadline = runtime_.now() + kCutStepWithin](
                        std::size_t, raft::GroupId group, Callback<void> passed) {
    cluster_.close(group, revision, deadline, std::move(passed));
  };
  visit_partitions(map_, &PartitionMap::groups, pass,
                   [this, taking, cut](const Result<void>& closed) {
                     if (closed) return complete(taking, cut);
                     if (closed.error().code != Errc::kDiskFull || !taking->done ||
                         std::exchange(taking->without_lead, true))
                       return end(taking, closed.error());
                     attempt(taking);
                   });
}

/// Has each node that keeps a partition's part of the snapshot apply all writes up to the
/// snapshot's revision now. The part then outlives the replica, which may be removed long before
/// the backup reads it. If a replica is already gone, this starts a new attempt.
void BackupCuts::complete(const TakingPtr& taking, const CutPtr& cut) {
  if (!taking->done) return;
  const auto ask = [this, cut](std::size_t, raft::GroupId group, Callback<void> done) {
    const auto holder = cut->holders.find(group);
    if (holder == cut->holders.end()) return done({});
    if (holder->second == raft::kNobody) return complete_here(cut->name, group, std::move(done));
    const CutRequest request{cut->name, group, cut->revision, true, true};
    peers_.request(holder->second, net::Channel::kBulk, RequestKind::kBackupCut,
                   encode_peer_message(request), runtime_.now() + kSurveyWithin,
                   [done = std::move(done)](const std::optional<RpcReply>& reply) {
                     if (reply && !std::holds_alternative<Refusal>(*reply)) return done({});
                     done(no_leader("a replica that was to keep its state has gone"));
                   });
  };
  visit_partitions(map_, &PartitionMap::groups, ask, [=, this](const Result<void>& completed) {
    if (completed) return confirm(taking, cut);
    if (!taking->done || taking->attempts >= kCutAttemptsMax) return end(taking, completed.error());
    attempt(taking);
  });
}

/// Checks that the snapshot covers every partition, and starts a new attempt if not. During a
/// split, a partition that this node did not know yet may have received keys before the snapshot's
/// revision. newest_revision() is called because it succeeds only once this node's partition map
/// has all handovers so far.
void BackupCuts::confirm(const TakingPtr& taking, const CutPtr& cut) {
  if (!taking->done) return;
  cluster_.newest_revision(
      runtime_.now() + kSurveyWithin, [=, this](const Result<Revision>& newest) {
        if (!newest || !taking->done) return end(taking, newest ? no_leader() : newest.error());
        const auto is_missing = [&cut](const PartitionMap::Partition& partition) {
          return partition.joined_at <= cut->revision && !cut->holders.contains(partition.group);
        };
        if (std::ranges::none_of(map_.partitions(), is_missing)) return end(taking, cut);
        if (++taking->repeats_after_splits > kRepeatsAfterSplitsMax)
          return end(taking, keys_moved());
        // The snapshot's revision is chosen a little in the future, and that margin doubles with
        // each increase of `attempts`. A longer margin would leave more time for yet another
        // partition to join, so do not count this attempt.
        --taking->attempts;
        attempt(taking);
      });
}

void BackupCuts::end(const TakingPtr& taking, Result<CutPtr> result) {
  const Callback<CutPtr> done = std::exchange(taking->done, nullptr);
  std::erase_if(takings_, [](const TakingPtr& one) { return !one->done; });
  if (done) done(std::move(result));
}

void BackupCuts::keep_here(std::uint64_t name, raft::GroupId group, Revision revision,
                           Callback<void> done) {
  if (kept_.contains({name, group})) return done({});
  const Replica* const here = replicas_.find(group);
  if (here == nullptr || !here->may_show() || kept_.size() >= kKeptStatesMax)
    return done(leaders_.naming(group, no_leader("no replica could keep its state")));
  const auto kept = std::make_shared<Kept>(Kept{data_.shared_engine()});
  data_.on_engine([=](Engine& engine) { kept->point = engine.cut_at(group, revision); },
                  [=, this, done = std::move(done)] {
                    if (kept->point == nullptr)
                      return done(overloaded("the partitions moved on too fast to be cut"));
                    kept->renewed = runtime_.now();
                    kept_.emplace(std::pair(name, group), std::move(*kept));
                    done({});
                  });
}

void BackupCuts::complete_here(std::uint64_t name, raft::GroupId group, Callback<void> done) {
  reads_.await_here(group, {}, runtime_.now() + kSurveyWithin,
                    [=, this, done = std::move(done)](std::optional<Error> error) {
                      if (error) return done(std::move(*error));
                      const auto kept = kept_.find({name, group});
                      if (kept == kept_.end()) return done(no_leader());
                      kept->second.point->set_complete();
                      done({});
                    });
}

BackupCuts::Kept BackupCuts::claim(std::uint64_t name, raft::GroupId group) {
  auto kept = kept_.extract({name, group});
  return kept ? std::move(kept.mapped()) : Kept();
}

LowDiskGrace BackupCuts::grace_of(std::uint64_t name, raft::GroupId group) const {
  const auto kept = kept_.find({name, group});
  return kept != kept_.end() ? kept->second.grace : LowDiskGrace();
}

void BackupCuts::serve_peer(std::string_view body, Callback<std::string> done) {
  const auto request = decode_peer_message<CutRequest>(body);
  if (!request) return done(request.error());
  if (request->group == kMetadataGroup) {
    renew_here(request->name, request->keeps);
    return done(std::string());
  }
  auto answer = [done = std::move(done)](const Result<void>& kept) {
    if (!kept) return done(kept.error());
    done(std::string());
  };
  if (request->completes) return complete_here(request->name, request->group, std::move(answer));
  keep_here(request->name, request->group, request->revision, std::move(answer));
}

void BackupCuts::renew_here(std::uint64_t name, bool keeps) {
  for (auto at = kept_.lower_bound({name, 0}); at != kept_.end() && at->first.first == name;) {
    at->second.renewed = runtime_.now();
    at = keeps ? std::next(at) : kept_.erase(at);
  }
}

void BackupCuts::tell_holders(const Cut& cut, bool keeps) {
  renew_here(cut.name, keeps);
  std::set<NodeNumber> told{raft::kNobody};
  for (const auto& [group, holder] : cut.holders)
    if (told.insert(holder).second)
      peers_.request(holder, net::Channel::kBulk, RequestKind::kBackupCut,
                     encode_peer_message(CutRequest{.name = cut.name, .keeps = keeps}),
                     runtime_.now() + kCutStepWithin, [](const std::optional<RpcReply>&) {});
}

void BackupCuts::tick(bool disk_is_low) {
  const Micros now = runtime_.now();
  std::erase_if(owned_, [this](const Owned& owned) {
    if (owned.cut.expired()) tell_holders(owned.copy, false);
    return owned.cut.expired();
  });
  for (Owned& owned : owned_) {
    if (now < owned.renewed + kRenewCutEvery) continue;
    owned.renewed = now;
    tell_holders(owned.copy, true);
  }
  for (auto at = kept_.begin(); at != kept_.end();) {
    const bool needs_space = at->second.grace.is_over(disk_is_low, now, data_);
    if (needs_space)
      runtime_.log(LogLine::Level::kWarning,
                   "a backup was ended to free space on the nearly full disk: start it again");
    at = needs_space || at->second.renewed + kKeptWithoutRenewal < now ? kept_.erase(at)
                                                                       : std::next(at);
  }
}

void BackupCuts::end_all(const Error& error) {
  for (const TakingPtr& taking : std::exchange(takings_, {})) end(taking, error);
  owned_.clear();
  kept_.clear();
}

}  // namespace cairn::kv
