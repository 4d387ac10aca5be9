#include "kv/node/service/reshard_call.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "kv/cluster/placement/move_planner.h"
#include "kv/command/codec/lease_id.h"
#include "kv/node/service/cluster_report.h"
#include "kv/node/service/reshard_bounds.h"

namespace cairn::kv {
namespace {

/// The rates used to estimate a plan's duration, for a modest machine that also serves clients.
constexpr double kMovedBytesPerSecond = 10e6, kMovedKeysPerSecond = 50e3, kMovesPerSecond = 20;
/// A scan is this many times as fast as a copy. Each move scans its whole source partition.
constexpr double kScansPerCopy = 20;

/// Estimates the bytes and the time of each move. Hashing spreads the keys evenly, so a move's
/// share of the keys is its share of the hash range.
ReshardPlan estimated_plan(const PartitionMap& map, std::uint32_t count, const PrefixUsage& all) {
  ReshardPlan plan{.from = map.serving(), .to = count};
  std::chrono::duration<double> time{0};
  std::vector<double> shares;
  for (const auto& partition : map.partitions()) shares.push_back(share_of(partition.intervals));
  shares.resize(std::max(count, map.size()));
  const double seconds_for_all = static_cast<double>(all.bytes) / kMovedBytesPerSecond +
                                 static_cast<double>(all.keys) / kMovedKeysPerSecond;
  for (const Move& move : all_moves(map, count)) {
    const double share = share_of(move.ranges), bytes = share * static_cast<double>(all.bytes);
    plan.moves.push_back(
        {move.from, move.to, interval_views(move.ranges), static_cast<std::uint64_t>(bytes)});
    plan.bytes += plan.moves.back().bytes;
    time += std::chrono::duration<double>(
        (share + shares[move.from] / kScansPerCopy) * seconds_for_all + 1 / kMovesPerSecond);
    shares[move.from] -= share;
    shares[move.to] += share;
  }
  plan.duration = std::chrono::ceil<std::chrono::seconds>(time);
  return plan;
}

/// Handles one ReshardRequest: reads the cluster's state, makes a plan, and records the new count.
/// The reads get only a part of the timeout, and their failure is ignored, because an unresponsive
/// partition must not keep an operator from reversing a change.
class ReshardCall : public std::enable_shared_from_this<ReshardCall> {
 public:
  ReshardCall(Services& parts, const ReshardRequest& asked, Callback<ReshardPlan> done)
      : parts_(parts),
        asked_(asked),
        deadline_(parts.ticker.deadline_of(asked.timeout)),
        done_(std::move(done)) {}

  /// Starts the reads. They run in parallel, since each costs round trips.
  void look() {
    if (!parts_.life.works()) return record();
    const bool is_first_split = asked_.count != 1 && parts_.routes.partitions() == 1;
    unanswered_ = is_first_split ? 3 : 1;
    if (is_first_split) {
      check_etcd_mark();
      check_leases();
    }
    parts_.all_partition_reads.usage({.limit = 0, .timeout = read_timeout()},
                                     [self = shared_from_this()](const Result<Usage>& usage) {
                                       if (usage) self->all_ = usage->total;
                                       self->answered();
                                     });
  }

 private:
  [[nodiscard]] std::chrono::milliseconds read_timeout() const {
    using std::chrono::milliseconds;
    return std::clamp(std::chrono::ceil<milliseconds>((deadline_ - parts_.runtime.now()) / 4),
                      milliseconds{1}, milliseconds{1000});
  }

  void check_etcd_mark() {
    parts_.all_partition_reads.history(
        {.timeout = read_timeout()},
        [self = shared_from_this()](const Result<HistoryState>& state) {
          self->serves_etcd_ = state && state->serves_etcd;
          self->answered();
        });
  }

  /// Looks for leases with a client-chosen id, which does not encode the lease's partition. Only
  /// the first page is checked; such a lease beyond it stops the first key transfer instead.
  void check_leases() {
    const auto is_chosen = [](const ListedLease& lease) { return home_of(lease.id) != 0; };
    parts_.all_partition_reads.list(
        LeaseListRequest{.limit = 1000, .timeout = read_timeout()},
        [self = shared_from_this(), is_chosen](const Result<LeaseList>& list) {
          self->has_chosen_leases_ = list && self->parts_.routes.partitions() == 1 &&
                                     std::ranges::any_of(list->leases, is_chosen);
          self->answered();
        });
  }

  void answered() {
    if (--unanswered_ > 0) return;
    if (serves_etcd_)
      return done_(Error(Errc::kBadRequest,
                         "the cluster serves etcd clients, which need one partition: start "
                         "every node without --etcd, and run `kvctl etcd off` first"));
    if (has_chosen_leases_)
      return done_(Error(Errc::kBadRequest,
                         "leases whose ids a client chose need one partition: "
                         "revoke them, or let them expire"));
    plan(all_ ? *all_ : last_heard_size());
  }

  [[nodiscard]] PrefixUsage last_heard_size() const {
    PrefixUsage all;
    for (const raft::GroupId group : parts_.routes.map().groups())
      all.bytes += parts_.gossip.reached(group).bytes;
    return all;
  }

  /// Makes the plan on the read executor, since thousands of moves would block the event loop.
  void plan(const PrefixUsage& all) {
    if (!parts_.life.works()) return record();
    parts_.all_partition_reads.read_fresh<ReshardPlan>(
        kMetadataGroup, deadline_,
        [record = parts_.membership.record(), count = asked_.count, all,
         history = keeps_history(parts_)](const Engine&, const std::atomic<bool>&) {
          ReshardPlan made = estimated_plan(record.partition_map(), count, all);
          add_disk_needs(record, all, history, made);
          return made;
        },
        [self = shared_from_this()](Result<ReshardPlan> made) {
          if (!made) return self->done_(made.error());
          if (self->parts_.life.works()) add_warnings(self->parts_, *made);
          self->record(std::move(*made));
        },
        /*linearizable=*/false);
  }

  /// Records the requested partition count, and answers with `made`. If this node has stopped
  /// working, admin.reshard() supplies the refusal.
  void record(ReshardPlan made = {}) {
    parts_.admin.reshard(asked_, deadline_,
                         [made = std::move(made),
                          done = std::move(done_)](const Result<ReshardPlan>& recorded) mutable {
                           if (!recorded) return done(recorded.error());
                           made.change = recorded->change;
                           done(std::move(made));
                         });
  }

  Services& parts_;
  const ReshardRequest asked_;
  const Micros deadline_;
  Callback<ReshardPlan> done_;
  int unanswered_ = 0;
  bool serves_etcd_ = false, has_chosen_leases_ = false;
  std::optional<PrefixUsage> all_;
};

}  // namespace

void answer_reshard(Services& parts, const ReshardRequest& asked, Callback<ReshardPlan> done) {
  if (asked.count == 0 || asked.count > kPartitionsMax)
    return done(Error(Errc::kBadRequest, "the count of partitions must be from 1 to 4096"));
  std::make_shared<ReshardCall>(parts, asked, std::move(done))->look();
}

}  // namespace cairn::kv
