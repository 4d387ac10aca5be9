#include "kv/node/access/policy_copy.h"

#include <algorithm>
#include <optional>
#include <variant>

#include "kv/command/codec/moved.h"
#include "kv/command/util/bytes.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr Micros kPolicyTimeout = std::chrono::milliseconds{500};
constexpr Micros kPolicyRetryAfter = std::chrono::milliseconds{10};
constexpr Micros kPolicyMaintenanceEvery = std::chrono::seconds{1};
constexpr std::size_t kPolicyWaitersMax = 16'384;
constexpr std::size_t kWitnessesMax = 3;

template <class Records>
std::shared_ptr<const Policy> policy_of_records(const Records& records) {
  auto policy = std::make_shared<Policy>();
  for (const auto& [key, value] : records)
    if (!add_policy_record(key, value, *policy)) return nullptr;
  return policy;
}

std::shared_ptr<const Policy> policy_in_reply(const std::optional<RpcReply>& reply) {
  const auto* const bytes = reply ? std::get_if<AdminReply>(&*reply) : nullptr;
  return bytes != nullptr ? decode_whole_policy(bytes->body) : nullptr;
}

}  // namespace

std::shared_ptr<const Policy> decode_whole_policy(std::string_view bytes) {
  const auto change = decode_policy_change(bytes);
  return change && change->whole ? policy_of_records(change->puts) : nullptr;
}

PolicyCopy::PolicyCopy(const Needs& needs)
    : needs_(needs),
      waiters_(
          needs.runtime.waits(), WaitStage::kPolicy,
          {kPolicyWaitersMax, "too many requests wait for this node to learn of new rights"},
          AtStall::kWaits, [](const Waiter&) {
            return no_leader("rights have changed, and this node could not fetch them in time");
          }) {}

// --- known revisions ---------------------------------------------------------------------------

void PolicyCopy::adopt(std::shared_ptr<const Policy> policy) {
  if (!policy || policy->revision <= policy_->revision) return;
  if (policy->enabled != policy_->enabled)
    needs_.runtime.log(LogLine::Level::kInfo,
                       policy->enabled ? "access control is on" : "access control is off");
  policy_ = std::move(policy);
  if (known_) known_(policy_->revision);
  if (changed_) changed_();
}

void PolicyCopy::look() {
  const std::shared_ptr<Engine> engine = needs_.data.shared_engine();
  if (!engine) return;
  has_looked_ = !needs_.replicas.all().empty();
  std::pair<std::uint64_t, raft::GroupId> newest{0, 0};
  for (const auto& [group, replica] : needs_.replicas.all())
    newest = std::max(newest, std::pair(engine->auth_floor(group), group));
  if (newest.first <= policy_->revision) return;
  heard_ = std::max(heard_, newest.first);
  if (const auto records = engine->records(newest.second, kPolicyTable, {}))
    adopt(policy_of_records(*records));
}

void PolicyCopy::hear(NodeNumber from, std::uint64_t revision) {
  if (revision <= policy_->revision || revision < heard_) return;
  heard_ = revision;
  heard_from_ = from;
  if (known_) known_(revision);
}

std::uint64_t PolicyCopy::newest_known(raft::GroupId group) const {
  std::uint64_t newest = std::max(heard_, policy_->revision);
  const std::shared_ptr<Engine> engine = needs_.data.shared_engine();
  if (!engine) return newest;
  if (group != kAllGroups) return std::max(newest, engine->auth_floor(group));
  for (const auto& [id, replica] : needs_.replicas.all())
    newest = std::max(newest, engine->auth_floor(id));
  return newest;
}

// --- catching up -------------------------------------------------------------------------------

void PolicyCopy::catch_up(Micros deadline, Callback<void> done) {
  look();
  if (policy_->revision >= heard_) return done({});
  if (needs_.life.ended()) return done(Error(Errc::kShuttingDown, "this node has stopped"));
  if (waiters_.add(deadline, {heard_, std::move(done)}) == 0) return;
  if (!asking_ && waiters_.size() == 1) return pursue();
  pursue_soon();
}

void PolicyCopy::pursue() {
  look();
  if (policy_->revision < heard_ && !std::exchange(asking_, true)) {
    ask(next_peer(), [this, before = policy_->revision] {
      asking_ = false;
      if (policy_->revision > before) pursue();
    });
  }
  waiters_.answer_each([this](const Waiter& one) { return one.revision <= policy_->revision; },
                       Result<void>());
  if (!waiters_.empty()) pursue_soon();
}

void PolicyCopy::pursue_soon() {
  if (std::exchange(timer_set_, true)) return;
  needs_.runtime.after(kPolicyRetryAfter, [this] {
    timer_set_ = false;
    pursue();
  });
}

NodeNumber PolicyCopy::next_peer() {
  if (heard_from_ != raft::kNobody) return std::exchange(heard_from_, raft::kNobody);
  const std::vector<ClusterNode>& nodes = needs_.membership.record().nodes;
  for (std::size_t tried = 0; tried < nodes.size(); ++tried) {
    const ClusterNode& node = nodes[++turn_ % nodes.size()];
    if (node.id != needs_.membership.self() && needs_.peers.is_connected(node)) return node.id;
  }
  return raft::kNobody;
}

void PolicyCopy::ask(NodeNumber peer, std::function<void()> done) {
  if (peer == raft::kNobody || needs_.life.ended()) return done();
  std::string body;
  append_le(body, policy_->revision);
  needs_.peers.request(peer, net::Channel::kBulk, RequestKind::kPolicy, std::move(body),
                       needs_.runtime.now() + kPolicyTimeout,
                       [this, done = std::move(done)](const std::optional<RpcReply>& reply) {
                         adopt(policy_in_reply(reply));
                         done();
                       });
}

void PolicyCopy::serve(NodeNumber from, std::string_view body, Callback<std::string> done) {
  ByteReader in(body);
  const auto theirs = in.le<std::uint64_t>();
  if (!in.done()) return done(Error(Errc::kBadRequest, "the request for rights does not decode"));
  look();
  if (theirs < policy_->revision) return done(encode_policy_change(whole_policy(*policy_)));
  if (theirs == policy_->revision) return done(std::string());
  hear(from, theirs);
  catch_up(needs_.runtime.now() + kPolicyTimeout,
           [done = std::move(done)](const Result<void>&) { done(std::string()); });
}

void PolicyCopy::tell_peers(std::function<void()> done) {
  const auto missing = std::make_shared<std::size_t>(1);
  const auto told = [missing, done = std::move(done)] {
    if (--*missing == 0) done();
  };
  for (const ClusterNode& node : needs_.membership.record().nodes) {
    if (node.id == needs_.membership.self() || !needs_.peers.is_connected(node)) continue;
    ++*missing;
    ask(node.id, told);
  }
  told();
}

// --- confirming --------------------------------------------------------------------------------

void PolicyCopy::confirm(std::function<void()> done) {
  if (!needs_.life.works() || unconfirmed_.size() >= kPolicyWaitersMax) {
    look();
    return done();
  }
  unconfirmed_.push_back(std::move(done));
  if (!confirming_) begin_confirmation();
}

/// Returns the partitions to ask: one that this node leads first, then those with a known leader.
std::vector<raft::GroupId> PolicyCopy::witnesses() {
  std::vector<raft::GroupId> groups = needs_.routes.map().groups();
  const auto first = static_cast<std::ptrdiff_t>(++turn_ % std::max<std::size_t>(groups.size(), 1));
  std::rotate(groups.begin(), groups.begin() + first, groups.end());
  std::stable_partition(groups.begin(), groups.end(), [this](raft::GroupId group) {
    return needs_.routes.leader(group) != raft::kNobody;
  });
  const auto led = std::find_if(groups.begin(), groups.end(), [this](raft::GroupId group) {
    return needs_.routes.leader(group) == needs_.membership.self();
  });
  if (led != groups.end()) std::iter_swap(groups.begin(), led);
  groups.resize(std::min(groups.size(), kWitnessesMax));
  return groups;
}

void PolicyCopy::begin_confirmation() {
  struct Round {
    std::vector<std::function<void()>> waiting;
    std::size_t open_reads = 0;
    bool decided = false;
  };
  const std::vector<raft::GroupId> groups = witnesses();
  const auto round = std::make_shared<Round>(Round{std::exchange(unconfirmed_, {}), groups.size()});
  const auto end_round = [this, round](const Result<void>& /*caught_up*/) {
    for (const auto& done : std::exchange(round->waiting, {})) done();
    confirming_ = false;
    if (!unconfirmed_.empty()) begin_confirmation();
  };
  confirming_ = true;
  if (groups.empty() || !needs_.life.works()) return end_round({});
  const Micros deadline = needs_.runtime.now() + kPolicyTimeout;
  // Read an arbitrary key, since the answer to any read carries the partition's auth revision.
  for (const raft::GroupId group : groups) {
    needs_.reads.get(group, std::string(1, '\0'), {}, deadline,
                     [this, round, end_round](const Result<ReadResult>& read) {
                       const bool answered = read || is_moved(read);
                       if (round->decided || (!answered && --round->open_reads > 0)) return;
                       round->decided = true;
                       catch_up(needs_.runtime.now() + kPolicyTimeout, end_round);
                     });
  }
}

// --- periodic work -----------------------------------------------------------------------------

void PolicyCopy::tick() {
  pursue();
  const Micros now = needs_.runtime.now();
  if (now < next_maintenance_ || !needs_.life.works()) return;
  next_maintenance_ = now + kPolicyMaintenanceEvery;
  // Flush after a new policy, or a crash could take the node back to access control being off.
  const std::shared_ptr<Engine> engine = needs_.data.shared_engine();
  bool holds_partition = false;
  std::uint64_t applied = 0;
  for (const auto& [group, replica] : needs_.replicas.all()) {
    holds_partition = holds_partition || (group != kMetadataGroup && replica->has_state());
    applied = std::max(applied, engine->auth_floor(group));
  }
  if (applied > std::exchange(flushed_, applied)) needs_.data.flush_engine([](bool) {});
  // Also ask a peer: the replicas here may lag, or there may be none.
  if (policy_->enabled || !holds_partition) ask(next_peer(), [] {});
}

}  // namespace cairn::kv
