#include "kv/node/hosting/maintenance/merge_monitor.h"
#include "kv/engine/storage/database.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

namespace cairn::kv {
namespace {

constexpr Micros kRateToldEvery = std::chrono::milliseconds{50};
/// A peer's limit expires after this long, so a frozen or cut-off peer cannot hold writers back.
constexpr Micros kRateHoldsFor = std::chrono::seconds{1};
/// A node is stuck while its rate would take this many seconds to fill one write buffer. A single
/// burst can cause that, so only staying stuck shows a very slow disk.
constexpr std::uint64_t kStuckBufferSeconds = 200;
constexpr Micros kStuckLeaderGivesWayAfter = std::chrono::seconds{10};
/// Others stop waiting for a leader that has been stuck this long, or it would stop all partitions.
constexpr Micros kStuckLeaderAwaitedFor = std::chrono::seconds{20};
/// A node that fell behind serves reads itself again after this long without a rate limit.
constexpr Micros kRecoveredAfter = std::chrono::milliseconds{500};
constexpr double kWritesAveragedOverSeconds = 0.2;

}  // namespace

void MergeMonitor::count(std::uint64_t bytes) {
  constexpr std::uint64_t kLooksPerBuffer = 8;
  if (counted_since_tick_ >= write_buffer_bytes(runtime_.options()) / kLooksPerBuffer) tick();
  counted_since_tick_ += bytes;
}

void MergeMonitor::tick() {
  counted_since_tick_ = 0;
  if (!storage_.has_engine()) return;
  const Micros now = runtime_.now();
  std::erase_if(peers_,
                [now](const auto& peer) { return now - peer.second.heard_at > kRateHoldsFor; });
  const MergeBacklog backlog = storage_.engine().database().backlog();
  backlog_bytes_ = backlog.pending_bytes;
  own_rate_ = pace_.update(backlog, now);
  if (const auto rate = disk_.rate_until_flushed(); rate && storage_.flush_under_way())
    own_rate_ = std::min(own_rate_.value_or(*rate), *rate);
  if (own_rate_ && *own_rate_ < write_buffer_bytes(runtime_.options()) / kStuckBufferSeconds)
    stuck_since_ = stuck_since_.value_or(now);
  else
    stuck_since_.reset();
  if (own_rate_ || told_limit_) {
    const std::set<NodeNumber> leaders = leaders_of_partitions();
    if (own_rate_) *own_rate_ /= std::max<std::size_t>(leaders.size(), 1);
    measure_writes(now);
    tell(leaders, now);
  }
  // Merges run without pauses near the limit, and on a full disk, where they free space.
  const bool near_limit = own_rate_ && 2 * written_per_second_ >= static_cast<double>(*own_rate_);
  storage_.engine().database().flusher().hurry(near_limit || disk_.low());
  const bool has_recovered = now - told_at_ > kRecoveredAfter && storage_.apply().idle();
  outrun_ = own_rate_ == std::uint64_t{0} || (outrun_ && !has_recovered);
  router_.set_outrun(outrun_);
}

bool MergeMonitor::has_been_stuck_for(Micros span) const {
  return stuck_since_ && runtime_.now() - *stuck_since_ >= span;
}

bool MergeMonitor::holds_others_up() const {
  if (!has_been_stuck_for(kStuckLeaderGivesWayAfter)) return false;
  const std::set<NodeNumber> leaders = leaders_of_partitions();
  return leaders.size() > 1 && leaders.contains(runtime_.self());
}

std::set<NodeNumber> MergeMonitor::leaders_of_partitions() const {
  std::set<NodeNumber> leaders;
  for (const auto& [group, replica] : replicas_)
    if (group != kMetadataGroup && replica->core().leader() != raft::kNobody)
      leaders.insert(node_of(replica->core().leader()));
  return leaders;
}

void MergeMonitor::measure_writes(Micros now) {
  const std::uint64_t total = storage_.engine().metrics().written_bytes;
  const auto written = static_cast<double>(total - std::exchange(written_bytes_, total));
  const double seconds =
      std::chrono::duration<double>(now - std::exchange(measured_at_, now)).count();
  written_per_second_ = (written_per_second_ * kWritesAveragedOverSeconds + written) /
                        (kWritesAveragedOverSeconds + seconds);
}

/// Sends this node's rate to the leaders. A lost report is not repeated: the next report follows,
/// or the last report expires.
void MergeMonitor::tell(const std::set<NodeNumber>& leaders, Micros now) {
  if (own_rate_ && told_limit_ && now - told_at_ < kRateToldEvery) return;
  told_at_ = now;
  told_limit_ = own_rate_.has_value();
  const WriteRateReport report{
      own_rate_, leaders.contains(runtime_.self()) && !has_been_stuck_for(kStuckLeaderAwaitedFor)};
  for (const NodeNumber leader : leaders)
    if (leader != runtime_.self())
      (void)calls_.try_request(leader, net::Channel::kControl, RequestKind::kWriteRate,
                               to_plain_form(report), now + kRateHoldsFor,
                               [](const std::optional<RpcReply>&) {});
}

void MergeMonitor::heard(NodeNumber from, const WriteRateReport& report) {
  if (report.bytes_per_second)
    peers_[from] = {*report.bytes_per_second, report.leads, runtime_.now()};
  else
    peers_.erase(from);
}

std::optional<WriteLimit> MergeMonitor::limit_of(const Replica& leader) const {
  std::optional<WriteLimit> lowest;
  const auto need = [&lowest](const WriteLimit& limit) {
    if (!lowest || limit.bytes_per_second < lowest->bytes_per_second) lowest = limit;
  };
  if (own_rate_) need({*own_rate_, runtime_.self()});
  if (peers_.empty()) return lowest;
  const std::vector<raft::NodeId>& voters = leader.core().config().voters;
  std::size_t missing = voters.size() / 2 + 1;  // voters that a majority still needs
  std::vector<WriteLimit> limited;
  for (const raft::NodeId voter : voters) {
    const NodeNumber node = node_of(voter);
    if (!links_.answers(node)) continue;
    const auto peer = peers_.find(node);
    if (peer != peers_.end() && peer->second.leads) need({peer->second.bytes_per_second, node});
    if (peer != peers_.end())
      limited.push_back({peer->second.bytes_per_second, node});
    else if (missing > 0)
      --missing;
  }
  std::ranges::stable_sort(limited, std::greater(), &WriteLimit::bytes_per_second);
  if (missing > 0 && missing <= limited.size()) need(limited[missing - 1]);
  return lowest;
}

}  // namespace cairn::kv
