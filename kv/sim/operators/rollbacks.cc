#include "kv/sim/operators/rollbacks.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "kv/offline/recover.h"
#include "kv/sim/world/random.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {
namespace {

class Rollbacks final : public Observer {
 public:
  Rollbacks(World& world, NodeId members) : world_(world), members_(members) {
    world_.observe(this);
  }
  Rollbacks(const Rollbacks&) = delete;
  Rollbacks& operator=(const Rollbacks&) = delete;
  ~Rollbacks() override { world_.dismiss(this); }

  RollbackOutcome play() {
    make_history();
    roll_back();
    const NodeId cut_off = chance(chance_, 300) ? any_node() : 0;
    if (cut_off != 0) world_.isolate(cut_off);
    for (NodeId id = 1; id <= members_; ++id)
      if (restored_.contains(id) || chance(chance_, 400)) start(id);
    if (restored_.contains(cut_off)) restart_often(cut_off);
    pass(std::chrono::seconds{4});
    expect_detected(cut_off);
    if (cut_off != 0) world_.rejoin(cut_off);
    // Those who knew better may forget it now, and those who were behind come back before them.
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
    return outcome_;
  }

  void on_node(const NodeEvent& event) override {
    if (event.kind != NodeEvent::Kind::kDistrusts) return;
    told_.insert(event.node);
    if (!restored_.contains(event.node) && voters_.empty())
      fail(event.node, "distrusts a directory that is sound: " + std::string(event.detail));
  }

  void on_sent(const FrameSent& event) override {
    if (event.messages.empty()) return;
    const bool is_former =
        former_.contains(event.from) && member_of(event.from) == former_.at(event.from);
    const bool is_restored = is_former && restored_.contains(event.from);
    if (is_restored && knows_better(event.to, event.from))
      fail(event.from, "speaks to node " + std::to_string(event.to) + ", which knows better");
    for (const net::GroupMessage& sent : event.messages) {
      const auto* ask = std::get_if<raft::VoteRequest>(&sent.message.body);
      const auto* vote = std::get_if<raft::VoteReply>(&sent.message.body);
      const auto* ack = std::get_if<raft::AppendReply>(&sent.message.body);
      const bool votes = (ask && !ask->pre_vote) || (vote && vote->granted && !vote->pre_vote);
      if (!votes && (ack == nullptr || ack->rejected)) continue;
      if (is_former && told_.contains(event.from))
        fail(event.from, "votes or acknowledges after it has learned of its loss");
      if (votes && is_restored) voters_[sent.group].insert(event.from);
      if (restored_.empty())
        in_flight_[event.frame].push_back({sent.group, sent.message.term, ack ? ack->index : 0});
    }
  }

  void on_ended(const FrameEnded& event) override {
    const auto frame = in_flight_.extract(event.frame);
    if (frame.empty() || !event.delivered) return;
    for (const Promise& promise : frame.mapped()) {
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
  struct DiskSnapshot {
    Image image;
    Time taken{0};
    std::vector<Node::GroupStatus> groups;
  };

  void make_history() {
    for (NodeId id = 1; id <= members_; ++id) former_[id] = member_of(id);
    for (std::uint64_t step = 0, steps = chance_.between(2, 7); step < steps; ++step) {
      for (const NodeId id : world_.running())
        if (step == 0 || chance(chance_, 400))
          snapshots_[id].push_back(
              {chance(chance_, 500) ? world_.disk(id).image() : world_.disk(id).durable_image(),
               world_.now(), world_.node(id).groups()});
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
    for (const NodeId id : world_.running()) {
      if (victims.contains(id)) continue;
      for (const auto& [key, at] : acknowledged_)
        for (const Node::GroupStatus& replica : world_.node(id).groups())
          if (const auto item = world_.node(id).engine()->get(replica.group, key); item && *item)
            kept_.insert(key);
    }
    // A node that has forgotten its vote may give a term a second leader.
    world_.allow_rival_leaders(true);
    for (const NodeId id : victims) {
      world_.crash(id, CrashKind::kProcess);
      const std::vector<DiskSnapshot>& all = snapshots_.at(id);
      restored_[id] = all[chance_.next() % all.size()];
      world_.disk(id).load(restored_[id].image);
    }
  }

  /// Each start adds to the log, which soon is as long as the peers know it.
  void restart_often(NodeId id) {
    for (std::uint64_t count = chance_.between(0, 12); count > 0; --count) {
      world_.crash(id, CrashKind::kProcess);
      start(id);
    }
  }

  [[nodiscard]] bool knows_better(NodeId peer, NodeId node) const {
    const auto known = promised_.find({world_.life_of(peer), node});
    if (known == promised_.end() || !world_.running(peer)) return false;
    return std::ranges::any_of(restored_.at(node).groups, [&](const Node::GroupStatus& had) {
      const auto promise = known->second.find(had.group);
      return promise != known->second.end() &&
             (promise->second.term > had.term || promise->second.index > had.last);
    });
  }

  void expect_detected(NodeId cut_off) {
    for (const auto& [id, snapshot] : restored_)
      for (const NodeId peer : world_.running())
        if (id != cut_off && peer != cut_off && knows_better(peer, id) && !told_.contains(id))
          fail(id, "has not learned of its loss from node " + std::to_string(peer));
    for (const NodeId id : std::set<NodeId>(told_)) {
      const auto read =
          finish(world_.get(id, "rollback/0", {.consistency = Consistency::kEventual}));
      if (read && !has_set_aside(id)) fail(id, "serves a read after it has learned of its loss");
    }
  }

  /// Lets time pass, and watches who sets data aside.
  void pass(Time span) {
    constexpr Time kStep = std::chrono::milliseconds{100}, kNoticed = std::chrono::seconds{3};
    for (; span > Time(0); span -= kStep) {
      world_.run_for(kStep);
      for (NodeId id = 1; id <= members_; ++id) {
        if (others_have_majorities(id)) spare_at_[id] = world_.now();
        if (has_set_aside(id) && emptied_.insert(id).second &&
            world_.now() - spare_at_[id] > kNoticed)
          fail(id, "sets its data aside, and the others have no majority");
      }
    }
  }

  [[nodiscard]] bool others_have_majorities(NodeId id) {
    return std::ranges::all_of(groups_, [&](const WantedGroup& group) {
      std::size_t others = 0;
      bool votes = false;
      for (const raft::NodeId voter : group.voters) {
        votes = votes || node_of(voter) == id;
        others += node_of(voter) != id && member_of(node_of(voter)) != 0 ? 1 : 0;
      }
      return !votes || 2 * others > group.voters.size();
    });
  }

  bool heals() {
    for (int second = 0; second < 30; ++second) {
      for (NodeId id = 1; id <= members_; ++id) start(id);
      pass(std::chrono::seconds{1});
      if (world_.running().size() == members_ && world_.all_ready()) return true;
    }
    return false;
  }

  /// Does what the nodes ask for.
  bool recovers() {
    std::string reasons;
    for (const NodeId id : world_.running()) {
      for (const std::string& reason : world_.node(id).not_ready_reasons())
        reasons += " node " + std::to_string(id) + ": " + reason + ";";
      if (told_.contains(id) && member_of(id) == 0 && emptied_.empty() &&
          others_have_majorities(id) && voters_.empty())
        return fail(id, "does not rejoin:" + reasons);
    }
    // A forgotten vote can give a term two leaders, and only the hashes tell their entries apart.
    if (!voters_.empty() && reasons.find("kvctl heal") != std::string::npos) return false;
    if (reasons.find("kvctl recover") == std::string::npos)
      return fail(0, "the cluster does not heal, and names no remedy:" + reasons);
    // An operator would leave emptied directories out, and add their nodes afterwards.
    if (!emptied_.empty()) return false;
    outcome_.recovered = true;
    if (const Result<void> done = recover_all(); !done) {
      const bool has_two_histories = done.error().code == Errc::kForeign && !voters_.empty();
      return !has_two_histories && fail(0, done.error().message());
    }
    former_.clear();
    return heals() || fail(0, "the recovered cluster does not serve");
  }

  Result<void> recover_all() {
    Image all;
    std::vector<std::string> dirs;
    const auto prefix = [](NodeId id) { return std::to_string(id) + "-"; };
    for (NodeId id = 1; id <= members_; ++id) {
      world_.crash(id, CrashKind::kProcess);
      const Image own = world_.disk(id).image();
      dirs.push_back(prefix(id) + world_.options_of(id).data_dir);
      for (const std::string& dir : own.directories) all.directories.push_back(prefix(id) + dir);
      for (const auto& [path, bytes] : own.files) all.files[prefix(id) + path] = bytes;
    }
    wal::MemoryFileSystem bench;
    bench.load(all);
    if (const auto done = recover(bench, dirs, true); !done) return done.error();
    all = bench.image();
    for (NodeId id = 1; id <= members_; ++id) {
      const std::string own = prefix(id);
      Image image;
      for (const std::string& dir : all.directories)
        if (dir.starts_with(own)) image.directories.push_back(dir.substr(own.size()));
      for (const auto& [path, bytes] : all.files)
        if (path.starts_with(own)) image.files[path.substr(own.size())] = bytes;
      world_.disk(id).load(image);
    }
    return {};
  }

  void judge_writes() {
    for (const auto& [key, at] : acknowledged_) {
      Result<ReadResult> read = Error(Errc::kTimeout);
      for (int attempt = 0; attempt < 20 && !read; ++attempt) {
        if (attempt > 0) world_.run_for(std::chrono::milliseconds{500});
        read = finish(world_.get(any_node(), key));
      }
      if (read && read->item) continue;
      const auto is_older = [&, made = at](NodeId id) { return restored_.at(id).taken <= made; };
      const bool may_have_no_copy =
          outcome_.recovered && !kept_.contains(key) &&
          std::ranges::any_of(restored_, [&](const auto& one) { return is_older(one.first); });
      const raft::GroupId group = map_.group_of_partition(map_.partition_of(key));
      if (read && (may_have_no_copy || std::ranges::any_of(voters_[group], is_older)))
        ++outcome_.excused;
      else
        fail(0, key + (read ? " is lost" : " cannot be read: " + read.error().message()));
    }
  }

  void write() {
    const std::string key = "rollback/" + std::to_string(writes_++);
    const WriteOptions options{.timeout = std::chrono::milliseconds{1'500}};
    if (finish(world_.put(any_node(), key, "v", options))) acknowledged_[key] = world_.now();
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

  /// Returns 0 for a node that is down, suspended or without replicas.
  raft::NodeId member_of(NodeId id) {
    if (!world_.running(id)) return 0;
    const auto groups = world_.node(id).groups();
    return groups.empty() ? 0 : groups.front().member;
  }
  bool has_set_aside(NodeId id) {
    const auto there = world_.disk(id).exists(world_.options_of(id).data_dir + "/former");
    return there && *there;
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
  std::map<NodeId, raft::NodeId> former_;  // the member that each node was
  std::map<NodeId, std::vector<DiskSnapshot>> snapshots_;
  std::map<NodeId, DiskSnapshot> restored_;
  std::map<std::uint64_t, std::vector<Promise>> in_flight_;  // by frame
  /// What a life has been promised by a node.
  std::map<std::pair<LifeId, NodeId>, std::map<raft::GroupId, Promise>> promised_;
  std::set<NodeId> told_, emptied_;
  std::map<raft::GroupId, std::set<NodeId>> voters_;  // that have voted after their rollback
  std::map<NodeId, Time> spare_at_;
  std::size_t writes_ = 0;
  std::map<std::string, Time> acknowledged_;
  std::set<std::string> kept_;  // A node that was not rolled back had applied these.
  RollbackOutcome outcome_;
};

}  // namespace

RollbackOutcome play_rollbacks(World& world, NodeId members) {
  return Rollbacks(world, members).play();
}

}  // namespace cairn::kv::sim
