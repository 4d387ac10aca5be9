#include "kv/sim/availability/availability.h"

#include <algorithm>
#include <string>

#include "kv/cluster/placement/member.h"
#include "kv/sim/workloads/workload.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

namespace {

constexpr Time kLookAtNodesEvery{100'000};
/// A node sends a write again after a second, by a clock that may run fast.
constexpr Time kAnswerLostAfter{800'000};
/// A cluster that has been steady for kAvailableWithin must also answer calls that wait so briefly.
constexpr Time kSteadyAnswersWithin = std::chrono::seconds{1};

}  // namespace

// --- who could serve -----------------------------------------------------------------------------

bool Availability::is_sound(NodeId node) const {
  return world_.running(node) && !world_.is_paused(node) && !world_.is_slowed(node) &&
         nemesis_.is_sound(node) && !nemesis_.disk_troubled(node);
}

bool Availability::reach_each_other(NodeId a, NodeId b) const {
  return !world_.network().is_blocked(a, b) && !world_.network().is_blocked(b, a);
}

/// Leaves out the node with the most broken links, until none of them is left.
std::set<NodeId> Availability::sound_and_connected() {
  for (NodeId node = 1; node <= world_.nodes(); ++node) {
    if (!is_sound(node) || newest_record(world_).node(node) == nullptr)
      caught_up_.erase(node);
    else if (!caught_up_.contains(node) && world_.node(node).not_ready_reasons().empty())
      caught_up_.insert(node);
  }
  std::set<NodeId> nodes = caught_up_;
  const auto broken_links = [&](NodeId a) {
    return std::ranges::count_if(nodes,
                                 [&](NodeId b) { return a != b && !reach_each_other(a, b); });
  };
  while (!nodes.empty()) {
    const NodeId worst = std::ranges::max(nodes, {}, broken_links);
    if (broken_links(worst) == 0) break;
    nodes.erase(worst);
    caught_up_.erase(worst);
  }
  return nodes;
}

bool Availability::are_majority(const std::set<NodeId>& nodes) const {
  const ClusterRecord& record = newest_record(world_);
  // A node that has come back with an empty directory is another member.
  const auto is_there = [&](raft::NodeId voter) {
    const ClusterNode* const node = record.node(node_of(voter));
    return node != nullptr && node->member() == voter && nodes.contains(node->id);
  };
  const auto suffice = [&is_there](const std::vector<raft::NodeId>& voters) {
    return voters.empty() || 2 * std::ranges::count_if(voters, is_there) > std::ssize(voters);
  };
  const auto& groups = record.groups;
  const auto as_it_is = [&](const auto& group) {
    const auto& [number, config] = group;
    return number >= groups.size() || (suffice(config.voters) && suffice(config.voters_outgoing));
  };
  const auto as_it_will_be = [&](const auto& wanted) { return suffice(wanted.voters); };
  return std::ranges::all_of(ledger_.configurations(), as_it_is) &&
         std::ranges::all_of(groups, as_it_will_be);
}

/// A leader that is slow or lacks some links stays, as long as some of these nodes may follow it.
bool Availability::has_half_broken_leader(const std::set<NodeId>& sound) {
  for (const NodeId node : world_.running()) {
    const auto follows_it = [&](NodeId other) {
      return !world_.network().is_cut(node, other) && !world_.network().is_cut(other, node);
    };
    if (sound.contains(node) || world_.is_paused(node) || std::ranges::none_of(sound, follows_it))
      continue;
    world_.node(node).glance(groups_);
    if (std::ranges::count(groups_, raft::Role::kLeader, &Node::GroupGlance::role) != 0)
      return true;
  }
  return false;
}

const std::set<NodeId>& Availability::serving() {
  looked_at_ = world_.now();
  std::set<NodeId> nodes = sound_and_connected();
  const ClusterRecord& record = newest_record(world_);
  record_changes_ = record.resharding.wanted != 0 || !record.settled();
  if (!are_majority(nodes) || has_half_broken_leader(nodes)) nodes.clear();
  if (std::exchange(record_epoch_, record.epoch) != record.epoch || nodes != serving_)
    changed_at_ = world_.now();
  if (!std::ranges::includes(serving_, nodes)) serving_since_ = world_.now();
  return serving_ = std::move(nodes);
}

void Availability::on_node(const NodeEvent& event) {
  using enum NodeEvent::Kind;
  changed_at_ = event.at;
  caught_up_.erase(event.node);
  serving_.erase(event.node);
  if (event.kind == kFailed || event.kind == kDistrusts) disk_or_memory_failed_ = true;
}

void Availability::on_group(const GroupEvent& event) {
  const GroupEvent::State &before = event.before, &now = event.now;
  if (before.term != now.term || before.config != now.config) changed_at_ = event.at;
  if (before.role == raft::Role::kLeader && now.role != before.role)
    deposed_at_[event.node] = event.at;
}

/// Heartbeats never cease, so it needs no timer, which would change the run. A frame is delivered
/// outside of any node's call.
void Availability::on_ended(const FrameEnded& event) {
  if (event.delivered && event.at >= looked_at_ + kLookAtNodesEvery) (void)serving();
}

void Availability::on_applied(const EntriesApplied& event) {
  for (const ApplyResult& result : event.results) {
    if (result.answer && result.answer->session_unknown) session_missed_at_ = event.at;
    const std::optional<Errc> refusal = result.answer ? result.answer->error : std::nullopt;
    if (refusal == Errc::kOverloaded || refusal == Errc::kQuotaExceeded) table_full_at_ = event.at;
  }
}

void Availability::on_fault(const FaultEvent& event) {
  changed_at_ = event.at;
  if (event.node == 0) return;
  if (nemesis_.disk_troubled(event.node) || damages(fault_named(event.kind).value()) ||
      event.kind == name_of(Fault::kOutOfMemory))
    disk_or_memory_failed_ = true;
}

// --- judging -------------------------------------------------------------------------------------

void Availability::on_client(const ClientEvent& event) {
  if (event.kind == ClientEvent::Kind::kBegin) {
    begun_[event.call] = {.at = event.at, .call = event.call, .node = event.node};
    return;
  }
  auto call = begun_.extract(event.call);
  if (call.empty()) return;
  call.mapped().what = event.what;
  call.mapped().repeatable = event.repeatable;
  if (event.error != nullptr || event.at >= looked_at_ + kLookAtNodesEvery) (void)serving();
  const bool owed = is_owed(call.mapped(), event.timeout);
  judged_ += owed ? 1 : 0;
  if (event.error != nullptr) judge(call.mapped(), *event.error, owed);
}

/// A call that gives up early cannot know that the nodes would not have stayed sound.
bool Availability::is_owed(const ClientEvent& begin, Time timeout) const {
  if (!serving_.contains(begin.node)) return false;
  if (timeout >= kAvailableWithin)
    return serving_since_ <= std::max(begin.at, world_.now() - kAvailableWithin);
  // Transactions across partitions wait for each other, and calls for keys or replicas that move,
  // which may take longer than that.
  return timeout >= kSteadyAnswersWithin && !plan_.spans_partitions() && !record_changes_ &&
         changed_at_ + kAvailableWithin <= begin.at;
}

/// Without an idempotency key, only a session makes it safe to repeat a write whose answer is lost.
/// A leader's own proposals have none, and a jump of the clocks may end one at any time.
bool Availability::may_have_lost_write(const ClientEvent& begin) const {
  // A repeat that meets a limit does not show what became of the first attempt.
  if (table_full_at_ >= begin.at) return true;
  if (changed_at_ >= begin.at && merges_were_busy(begin)) return true;
  if (begin.repeatable) return false;
  const auto deposed = deposed_at_.find(begin.node);
  if (deposed != deposed_at_.end() && deposed->second >= begin.at) return true;
  const bool answer_is_lost =
      changed_at_ >= begin.at || world_.now() >= begin.at + kAnswerLostAfter;
  return answer_is_lost && session_missed_at_ >= begin.at;
}

/// No run asks more than its nodes can do, but those that have just returned have work left over.
bool Availability::may_be_overloaded(const ClientEvent& begin) const {
  return table_full_at_ >= begin.at || world_.now() < serving_since_ + kAvailableWithin;
}

/// A leader goes by what a follower has said up to a second ago.
bool Availability::merges_were_busy(const ClientEvent& begin) const {
  for (NodeId node = 1; plan_.merge_bytes_per_second != 0 && node <= world_.nodes(); ++node)
    if (world_.merges(node).busy_until() + std::chrono::seconds{1} >= begin.at) return true;
  return false;
}

void Availability::judge(const ClientEvent& begin, const Error& error, bool owed) {
  const auto fail = [&](const std::string& though) {
    const Span span{.call = begin.call, .node = begin.node, .begin = begin.at, .end = world_.now()};
    world_.fail("AVAILABILITY: " + std::string(begin.what) + span.text() + " ended in \"" +
                error.message() + "\", though " + though);
  };
  const Errc code = error.code;
  if ((code == Errc::kCorrupt || code == Errc::kIo || code == Errc::kInternal) &&
      !disk_or_memory_failed_)
    return fail("no disk has failed and no node has run out of memory");
  if (error.reason == ErrorReason::kMergeBacklog) {
    ++paced_;
    if (error.committed == Committed::kNo && merges_were_busy(begin)) return;
  }
  if (!owed || code < Errc::kOverloaded || code > Errc::kOutcomeUnknown) return;
  if (code == Errc::kOverloaded && may_be_overloaded(begin)) return;
  if (error.committed != Committed::kNo && may_have_lost_write(begin)) return;
  fail("its node and a majority were sound and connected since " + in_ms(serving_since_));
}

}  // namespace cairn::kv::sim
