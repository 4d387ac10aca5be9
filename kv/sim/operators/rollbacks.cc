#include "kv/sim/operators/rollbacks.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "kv/offline/recover/recover.h"
#include "kv/sim/operators/log_conflicts.h"
#include "kv/sim/operators/offline.h"
#include "kv/sim/world/random.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {
namespace {

class Rollbacks final : public Observer {
 public:
  Rollbacks(World& world, NodeId members) : world_(world), members_(members) {
    for (NodeId id = 1; id <= members_; ++id) {
      former_[id] = member_of(id);
      for (const Node::GroupStatus& replica : world_.node(id).groups()) {
        reached_[{id, replica.group}] = {replica.term, replica.last};
        conflicts_.note_committed(id, replica.group, replica.commit, replica.term);
      }
    }
    world_.observe(this);
  }
  Rollbacks(const Rollbacks&) = delete;
  Rollbacks& operator=(const Rollbacks&) = delete;
  ~Rollbacks() override { world_.dismiss(this); }

  RollbackOutcome play() {
    make_history();
    roll_back();
    cut_off_ = chance(chance_, 300) ? any_node() : 0;
    if (cut_off_ != 0) world_.isolate(cut_off_);
    for (NodeId id = 1; id <= members_; ++id)
      if (restored_.contains(id) || chance(chance_, 400)) start(id);
    if (restored_.contains(cut_off_)) restart_often(cut_off_);
    pass(kLearnsWithin + std::chrono::milliseconds{200});
    expect_no_reads();
    if (cut_off_ != 0) world_.rejoin(std::exchange(cut_off_, 0));
    // Crash some nodes, which may then forget evidence of the rollback. Stale nodes restart first.
    std::vector<NodeId> down;
    for (NodeId id = 1; id <= members_; ++id)
      if (!world_.running(id)) down.push_back(id);
    for (const NodeId id : world_.running()) {
      if (!chance(chance_, 400)) continue;
      world_.crash(id, CrashKind::kPower);
      if (restored_.contains(id)) down.push_back(id);
    }
    for (const NodeId id : down) start(id);
    pass(std::chrono::seconds{2});
    write();
    if (heals() || recovers()) judge_writes();
    outcome_.detected = told_.size();
    outcome_.left_out = left_out_.size();
    return outcome_;
  }

  void on_node(const NodeEvent& event) override {
    if (event.kind != NodeEvent::Kind::kDistrusts) return;
    told_.insert(event.node);
    if (restored_.contains(event.node)) return;
    const auto is_torn = [&](const Node::GroupStatus& replica) {
      return misled_.contains(replica.group) && conflicts_.has_conflict(event.node, replica);
    };
    if (event.distrust != Distrust::kDisowned ||
        std::ranges::none_of(world_.node(event.node).groups(), is_torn))
      fail(event.node, "distrusts a directory that is sound: " + std::string(event.detail));
  }

  void on_committed(const EntriesCommitted& event) override {
    for (const raft::Entry& entry : event.entries)
      conflicts_.note_committed(event.node, event.group, entry.index, entry.term);
  }

  void on_group(const GroupEvent& event) override {
    if (restored_.empty()) reached_[{event.node, event.group}] = {event.now.term, event.now.last};
  }

  void on_sent(const FrameSent& event) override {
    if (event.messages.empty()) return;
    const bool is_former =
        former_.contains(event.from) && member_of(event.from) == former_.at(event.from);
    const bool is_restored = is_former && restored_.contains(event.from);
    if (is_restored && knows_better(event.to, event.from))
      fail(event.from, "speaks to node " + std::to_string(event.to) + ", which knows better");
    if (restored_.empty()) in_flight_[event.frame].life = event.life;
    for (const net::GroupMessage& sent : event.messages) {
      conflicts_.note_sent(event.to, sent);
      if (!restored_.empty()) note_election(event, sent, is_restored);
      const auto* ask = std::get_if<raft::VoteRequest>(&sent.message.body);
      const auto* vote = std::get_if<raft::VoteReply>(&sent.message.body);
      const auto* ack = std::get_if<raft::AppendReply>(&sent.message.body);
      const bool votes = (ask && !ask->pre_vote) || (vote && vote->granted && !vote->pre_vote);
      if (!votes && (ack == nullptr || ack->rejected)) continue;
      if (is_former && told_.contains(event.from))
        fail(event.from, "votes or acknowledges after it has learned of its loss");
      if (restored_.empty())
        in_flight_[event.frame].promises.push_back(
            {sent.group, sent.message.term, ack ? ack->index : 0});
    }
  }

  void on_ended(const FrameEnded& event) override {
    const auto frame = in_flight_.extract(event.frame);
    if (frame.empty() || !event.delivered) return;
    met_[{event.to, event.from}].try_emplace(frame.mapped().life, event.at);
    for (const Promise& promise : frame.mapped().promises) {
      Promise& known = promised_[{world_.life_of(event.to), event.from}][promise.group];
      known = {promise.group, std::max(known.term, promise.term),
               std::max(known.index, promise.index)};
    }
  }

 private:
  using Image = wal::MemoryFileSystem::Image;
  struct Promise {
    raft::GroupId group = 0;
    raft::Term term = 0;
    raft::Index index = 0;
  };
  struct Frame {
    LifeId life = 0;  // the sender's process instance
    std::vector<Promise> promises;
  };
  using Position = std::pair<raft::Term, raft::Index>;
  struct Candidacy {
    Position log;
    std::set<NodeId> forgetful;  // voters that would have refused without their rollback
  };
  struct Write {
    Time acknowledged{0};
    std::set<NodeId> copies;  // the disks that have it after the rollback
  };
  struct DiskSnapshot {
    Image image;
    Time taken{0};
    LifeId life = 0;
    std::vector<Node::GroupStatus> groups;
  };

  static constexpr Time kLearnsWithin = std::chrono::seconds{4};

  void note_election(const FrameSent& frame, const net::GroupMessage& sent, bool is_restored) {
    const raft::Term term = sent.message.term;
    const auto* ask = std::get_if<raft::VoteRequest>(&sent.message.body);
    const auto* vote = std::get_if<raft::VoteReply>(&sent.message.body);
    const auto known = candidacies_.find({sent.group, term, frame.from});
    if (std::holds_alternative<raft::AppendRequest>(sent.message.body) &&
        known != candidacies_.end())
      for (const NodeId voter : known->second.forgetful) misled_[sent.group].insert(voter);
    if (ask ? ask->pre_vote : vote == nullptr || vote->pre_vote || !vote->granted) return;
    Candidacy& candidacy = candidacies_[{sent.group, term, ask ? frame.from : frame.to}];
    if (ask) candidacy.log = {ask->last_term, ask->last_index};
    const Position had = reached_[{frame.from, sent.group}];
    if (is_restored && (term <= had.first || candidacy.log < had))
      candidacy.forgetful.insert(frame.from);
  }

  void make_history() {
    for (std::uint64_t step = 0, steps = chance_.between(2, 7); step < steps; ++step) {
      for (const NodeId id : world_.running())
        if (step == 0 || chance(chance_, 400))
          snapshots_[id].push_back(
              {chance(chance_, 500) ? world_.disk(id).image() : world_.disk(id).durable_image(),
               world_.now(), world_.life_of(id), world_.node(id).groups()});
      const NodeId id = any_node();
      if (!world_.running(id))
        start(id);
      else if (chance(chance_, 500) && 2 * (world_.running().size() - 1) > members_)
        world_.crash(id, CrashKind::kProcess);
      for (std::uint64_t count = chance_.between(1, 3); count > 0; --count) write();
    }
    world_.run_for(std::chrono::milliseconds{static_cast<std::int64_t>(chance_.between(0, 300))});
  }

  void roll_back() {
    std::set<NodeId> victims{any_node()};
    const std::uint64_t per_mille = chance(chance_, 500) ? 0 : 500;
    for (NodeId id = 1; id <= members_; ++id)
      if (chance(chance_, per_mille)) victims.insert(id);
    for (auto& [key, write] : acknowledged_)
      for (const NodeId id : world_.running())
        if (!victims.contains(id) && has_applied(id, key)) write.copies.insert(id);
    // A node that has forgotten its vote may give a term a second leader.
    world_.allow_rival_leaders(true);
    for (const NodeId id : victims) {
      world_.crash(id, CrashKind::kProcess);
      const std::vector<DiskSnapshot>& all = snapshots_.at(id);
      restored_[id] = all[chance_.next() % all.size()];
      world_.disk(id).load(restored_[id].image);
    }
    for (auto& [key, write] : acknowledged_) write.copies.merge(logs_with(key));
  }

  bool has_applied(NodeId id, const std::string& key) {
    const auto item = world_.node(id).engine()->get(group_of(key), key);
    return item && *item;
  }

  std::set<NodeId> logs_with(const std::string& key) {
    std::set<NodeId> nodes;
    for (NodeId id = 1; id <= members_; ++id)
      for (const auto& [path, bytes] : world_.disk(id).durable_image().files)
        if (path.starts_with(world_.options_of(id).data_dir + "/wal/") && bytes.contains(key))
          nodes.insert(id);
    return nodes;
  }

  /// Restarts the node repeatedly. This grows its log to the length that its peers remember.
  void restart_often(NodeId id) {
    for (std::uint64_t count = chance_.between(0, 12); count > 0; --count) {
      world_.crash(id, CrashKind::kProcess);
      start(id);
    }
  }

  bool has_met_later_start(NodeId peer, NodeId node) {
    const auto& lives = met_[{peer, node}];
    const auto later = lives.upper_bound(restored_.at(node).life);
    return later != lives.end() &&
           (!restored_.contains(peer) || later->second < restored_.at(peer).taken);
  }

  bool knows_better(NodeId peer, NodeId node) {
    if (!world_.running(peer) || emptied_.contains(peer)) return false;
    if (told_.contains(peer) && has_set_aside(peer)) return false;
    if (has_met_later_start(peer, node)) return true;
    const auto known = promised_.find({world_.life_of(peer), node});
    if (known == promised_.end()) return false;
    return std::ranges::any_of(restored_.at(node).groups, [&](const Node::GroupStatus& had) {
      const auto promise = known->second.find(had.group);
      return promise != known->second.end() &&
             (promise->second.term > had.term || promise->second.index > had.last);
    });
  }

  void expect_detected(NodeId id) {
    for (NodeId peer = 1; peer <= members_; ++peer) {
      const bool can_learn = world_.running(id) && id != cut_off_ && peer != cut_off_ &&
                             !told_.contains(id) && knows_better(peer, id);
      if (!can_learn) continue;
      const std::pair lives{world_.life_of(id), world_.life_of(peer)};
      if (world_.now() - beside_since_.try_emplace(lives, world_.now()).first->second >=
          kLearnsWithin)
        fail(id, "has not learned of its loss from node " + std::to_string(peer));
    }
  }

  void expect_no_reads() {
    for (const NodeId id : std::set<NodeId>(told_)) {
      const auto read = finish(world_.get(id, key_of(0), {.consistency = Consistency::kEventual}));
      if (read && !has_set_aside(id)) fail(id, "serves a read after it has learned of its loss");
    }
  }

  /// Advances time, and checks which nodes detect their rollback and which set their data aside.
  void pass(Time span) {
    constexpr Time kStep = std::chrono::milliseconds{100}, kNoticed = std::chrono::seconds{3};
    for (; span > Time(0); span -= kStep) {
      world_.run_for(kStep);
      for (NodeId id = 1; id <= members_; ++id) {
        if (restored_.contains(id) && !outcome_.recovered) expect_detected(id);
        if (others_have_majorities(id)) spare_at_[id] = world_.now();
        if (has_set_aside(id) && emptied_.insert(id).second &&
            world_.now() - spare_at_[id] > kNoticed)
          fail(id, "sets its data aside, and the others have no majority");
      }
    }
  }

  [[nodiscard]] bool others_have_majorities(NodeId id) {
    const auto can_vote = [&](raft::NodeId voter) {
      return node_of(voter) != id && member_of(node_of(voter)) == voter;
    };
    const auto suffice = [&](const std::vector<raft::NodeId>& voters) {
      return !std::ranges::contains(voters, id, node_of) ||
             2 * std::ranges::count_if(voters, can_vote) > std::ssize(voters);
    };
    for (raft::GroupId group = 0; group < groups_.size(); ++group) {
      const raft::Configuration config = configuration_of(group);
      if (!suffice(config.voters) || !suffice(config.voters_outgoing)) return false;
    }
    return true;
  }

  /// Returns the configuration of the group's most advanced running replica, or the initial one.
  /// A node that rejoins empty is a new member, so it does not count where the old one is listed.
  raft::Configuration configuration_of(raft::GroupId group) {
    raft::Configuration config{.voters = groups_[group].voters};
    std::tuple<raft::Term, bool, raft::Index> best;
    for (const NodeId id : world_.running()) {
      for (const Node::GroupStatus& replica : world_.node(id).groups()) {
        const std::tuple rank{replica.term, replica.leads, replica.last};
        if (replica.group != group || rank <= best) continue;
        const std::vector<raft::ConfigEntry> known = world_.node(id).configurations(group);
        if (known.empty() || known.back().config.voters.empty()) continue;
        best = rank;
        config = known.back().config;
      }
    }
    return config;
  }

  /// Says whether the node is ready, ignoring diverged replicas of groups in `misled_`. Each such
  /// replica adds one not-ready reason. A vote lost in the rollback can give a term two leaders,
  /// and only the hashes distinguish their entries.
  bool serves(NodeId id) {
    const auto has_diverged = [this](const Node::GroupStatus& replica) {
      return replica.diverged && misled_.contains(replica.group);
    };
    return std::ssize(world_.node(id).not_ready_reasons()) ==
           std::ranges::count_if(world_.node(id).groups(), has_diverged);
  }

  bool heals() {
    for (int second = 0; second < 30; ++second) {
      for (NodeId id = 1; id <= members_; ++id)
        if (!left_out_.contains(id)) start(id);
      pass(std::chrono::seconds{1});
      const std::vector<NodeId> running = world_.running();
      if (running.size() + left_out_.size() == members_ &&
          std::ranges::all_of(running, std::bind_front(&Rollbacks::serves, this)))
        return true;
    }
    return false;
  }

  std::string all_reasons() {
    std::string reasons;
    for (const NodeId id : world_.running())
      for (const std::string& reason : world_.node(id).not_ready_reasons())
        reasons += " node " + std::to_string(id) + ": " + reason + ";";
    return reasons;
  }

  /// Runs `kvctl recover`, which the nodes must be asking for, and says whether the cluster heals.
  bool recovers() {
    const std::string reasons = all_reasons();
    for (const NodeId id : told_)
      if (!emptied_.contains(id) && others_have_majorities(id))
        return fail(id, "does not rejoin:" + reasons);
    if (!reasons.contains("kvctl recover"))
      return fail(0, "the cluster does not heal, and names no remedy:" + reasons);
    outcome_.recovered = true;
    RefusedDirectory refused;
    for (Result<void> done = recover_all(refused); !done; done = recover_all(refused))
      if (done.error().code != Errc::kForeign || !leaves_out(refused))
        return fail(0, done.error().message());
    former_.clear();
    return heals() || fail(0, "the recovered cluster does not serve:" + all_reasons());
  }

  /// Excludes the directory that recover() refused, if it is empty or has a conflicting history.
  bool leaves_out(const RefusedDirectory& refused) {
    const bool is_misled = refused.contradicted_in && misled_.contains(*refused.contradicted_in);
    for (NodeId id = 1; id <= members_; ++id)
      if (refused.dir == survivor_path(world_, id))
        return (emptied_.contains(id) || is_misled) && left_out_.insert(id).second;
    return false;
  }

  Result<void> recover_all(RefusedDirectory& refused) {
    std::set<NodeId> survivors;
    for (NodeId id = 1; id <= members_; ++id) {
      world_.crash(id, CrashKind::kProcess);
      if (!left_out_.contains(id)) survivors.insert(id);
    }
    return recover_nodes(world_, survivors, {}, &refused);
  }

  void judge_writes() {
    const std::vector<NodeId> nodes = world_.running();
    for (const auto& [key, write] : acknowledged_) {
      Result<ReadResult> read = Error(Errc::kTimeout);
      for (int attempt = 0; attempt < 20 && !read; ++attempt) {
        if (attempt > 0) world_.run_for(std::chrono::milliseconds{500});
        read = finish(world_.get(nodes[chance_.next() % nodes.size()], key));
      }
      if (read && read->item) continue;
      if (read && may_be_lost(key, write))
        ++outcome_.excused;
      else
        fail(0, key + (read ? " is lost" : " cannot be read: " + read.error().message()));
    }
  }

  bool may_be_lost(const std::string& key, const Write& write) {
    const auto is_older = [&](NodeId id) { return restored_.at(id).taken <= write.acknowledged; };
    const auto misled = misled_.find(group_of(key));
    if (misled != misled_.end() && std::ranges::any_of(misled->second, is_older)) return true;
    const auto is_given_up = [&](NodeId id) {
      return left_out_.contains(id) && !emptied_.contains(id);
    };
    return outcome_.recovered && std::ranges::all_of(write.copies, is_given_up);
  }

  void write() {
    const std::string key = key_of(writes_++);
    const WriteOptions options{.timeout = std::chrono::milliseconds{1'500}};
    if (!finish(world_.put(any_node(), key, "v", options))) return;
    acknowledged_[key] = {world_.now(), restored_.empty() ? std::set<NodeId>() : logs_with(key)};
  }

  void start(NodeId id) {
    if (world_.running(id)) return;
    if (const auto started = world_.start(id); !started) fail(id, started.error().message());
  }

  template <class T>
  Result<T> finish(const CallPtr<T>& call) {
    world_.run_until([&] { return call->done(); }, std::chrono::seconds{30});
    return call->answer.value_or(Result<T>(Error(Errc::kTimeout)));
  }

  /// Returns the node's Raft member id, or 0 if it is down, suspended or without replicas.
  raft::NodeId member_of(NodeId id) {
    if (!world_.running(id)) return 0;
    const auto groups = world_.node(id).groups();
    return groups.empty() ? 0 : groups.front().member;
  }
  bool has_set_aside(NodeId id) {
    const auto there = world_.disk(id).exists(world_.options_of(id).data_dir + "/former");
    return there && *there;
  }
  static std::string key_of(std::size_t write) { return "rollback/" + std::to_string(write) + "/"; }
  [[nodiscard]] raft::GroupId group_of(const std::string& key) const {
    return map_.group_of_partition(map_.partition_of(key));
  }
  NodeId any_node() { return chance_.between(1, members_); }
  bool fail(NodeId id, const std::string& what) {
    world_.fail("ROLLBACK: " + (id == 0 ? what : "node " + std::to_string(id) + " " + what));
    return false;
  }

  World& world_;
  const NodeId members_;
  raft::Random chance_ = world_.random("rollbacks");
  const std::vector<WantedGroup> groups_ = newest_record(world_).groups;
  const PartitionMap map_ = newest_record(world_).partition_map();
  std::map<NodeId, raft::NodeId> former_;  // each node's Raft member id before the rollback
  std::map<NodeId, std::vector<DiskSnapshot>> snapshots_;
  std::map<NodeId, DiskSnapshot> restored_;
  std::map<std::uint64_t, Frame> in_flight_;
  /// The highest term and index that each node has voted in or acknowledged, by peer process.
  std::map<std::pair<LifeId, NodeId>, std::map<raft::GroupId, Promise>> promised_;
  /// When each node first heard from each process instance of a peer.
  std::map<std::pair<NodeId, NodeId>, std::map<LifeId, Time>> met_;
  std::map<std::pair<NodeId, raft::GroupId>, Position> reached_;  // before the rollback
  std::map<std::tuple<raft::GroupId, raft::Term, NodeId>, Candidacy> candidacies_;
  /// By group, the nodes that elected a leader with a vote that only their rollback allowed.
  std::map<raft::GroupId, std::set<NodeId>> misled_;
  LogConflicts conflicts_;
  NodeId cut_off_ = 0;
  std::set<NodeId> told_, emptied_, left_out_;
  std::map<std::pair<LifeId, LifeId>, Time> beside_since_;
  std::map<NodeId, Time> spare_at_;
  std::size_t writes_ = 0;
  std::map<std::string, Write> acknowledged_;
  RollbackOutcome outcome_;
};

}  // namespace

RollbackOutcome play_rollbacks(World& world, NodeId members) {
  return Rollbacks(world, members).play();
}

}  // namespace cairn::kv::sim
