// A world: the real nodes on seeded disks and a seeded network, one thread, virtual time. The same
// options give the same run, to the last byte that is sent; trace_hash() says so.
//
// The world is driven from outside: start, cut, crash, call, and let time pass. Nothing happens but
// in run_for() and run_until(). Faults and calls may also be put on its own calendar with at().
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/options.h"
#include "kv/node/service/node.h"
#include "kv/sim/world/event_queue.h"
#include "kv/sim/world/executor.h"
#include "kv/sim/world/merges.h"
#include "kv/sim/world/network.h"
#include "kv/sim/world/observer.h"
#include "kv/sim/world/trace.h"
#include "wal/memory_file_system.h"
#include "wal/read_retries.h"

namespace cairn::kv::sim {

struct WorldOptions {
  std::uint64_t seed = 1;
  std::size_t nodes = 3;  // ids 1 .. nodes; all are founders. 1: a node alone, without network
  std::function<void(Options&)> adjust;  // each node's options, before every start
  NetworkLaw network;
  Cost home{Time(1), Time(15), 1, Time(3'000)};
  Cost log{Time(40), Time(600), 5, Time(30'000)};
  Cost apply{Time(10), Time(200), 3, Time(20'000)};
  Cost read{Time(10), Time(400), 3, Time(20'000)};
  std::int64_t wall_offset_ms_max = 2'000;  // each node's clock is off by up to this, both ways
  /// Options need not be within what validate() allows: so that limits can be tiny.
  bool unchecked_options = false;
  /// Nodes offer this level until World::offer_level() says otherwise. A level that validate()
  /// refuses serves to write the state and log of that level, for an upgrade of the whole cluster.
  FeatureLevel level = kNewestLevel;
  std::size_t handover_chunk_bytes = 0;  // 0: as in kvd
  std::size_t commit_page_bytes = 0;     // likewise
  /// How fast the nodes write their tables; 0: it takes no time.
  std::uint64_t merge_bytes_per_second = 0;
  bool members_apply_on_loop = false;  // See NodeSeams.
  /// Writes ask to be direct, but for every so many calls; 0 makes no exception.
  std::uint64_t posts_every = 4;
};

/// What became of a call. A crash of the node that held it leaves the outcome unknown.
template <class T>
struct Call {
  NodeId at = 0;
  Time invoked{0};
  Time answered{0};
  std::optional<Result<T>> answer;
  std::function<void(Call<T>&)> then;  // runs once, when `answer` is there

  [[nodiscard]] bool done() const { return answer.has_value(); }
  [[nodiscard]] bool ok() const { return answer && answer->has_value(); }
};
template <class T>
using CallPtr = std::shared_ptr<Call<T>>;

enum class CrashKind {
  kProcess,       // killed: no byte is lost, the system closes the connections
  kPower,         // unsynced sectors and names survive at random, peers hear nothing
  kPowerTorn,     // likewise, and sectors may be torn
  kLoseUnsynced,  // the least that sync promised
};

class World {
 public:
  explicit World(WorldOptions options);
  World(const World&) = delete;
  World& operator=(const World&) = delete;
  ~World();

  // --- nodes ------------------------------------------------------------------------------------
  /// Opens the node over its disk and starts it. The error is Node::open's or Node::start's.
  [[nodiscard]] Result<void> start(NodeId id);
  /// Was it a power cut that ended the start? Then the disk is as that left it.
  [[nodiscard]] static bool was_power_cut(const Error& error);
  void start_all();  // a refused start is a failure of the world
  /// One more machine, that no founder knows: it waits to be added to the cluster. Its id.
  NodeId add_node();
  /// One more machine with a copy of this node's disk. The network knows it at `address`, and its
  /// options have `peer` and `cluster`. Returns the machine's id, which is not its node's.
  NodeId add_clone(NodeId original, const std::string& address, const std::string& peer,
                   const std::vector<kv::Member>& cluster);
  /// Whom its options list as members, from its next start on.
  void list_members(NodeId id, const std::set<NodeId>& members);
  /// Sets the feature level that a node offers from its next start on.
  void offer_level(NodeId id, FeatureLevel level) { members_.at(id).options.feature_level = level; }
  /// Sets the address at which the node listens from its next start on.
  void set_address(NodeId id, const std::string& address);
  /// Limits the node's disk. From its next start on the node can see how much of it is free.
  void set_disk_size(NodeId id, std::uint64_t bytes);
  [[nodiscard]] bool running(NodeId id) const;
  [[nodiscard]] std::vector<NodeId> running() const;
  [[nodiscard]] std::size_t nodes() const { return members_.size(); }
  [[nodiscard]] Node& node(NodeId id);
  [[nodiscard]] wal::MemoryFileSystem& disk(NodeId id);
  [[nodiscard]] const Options& options_of(NodeId id) const;
  /// In order; time passes until it is done. False: not within `limit` (then it is killed).
  bool stop(NodeId id, Time limit = Time(5'000'000));
  /// Likewise, without waiting: `then` hears whether it stopped within `limit`.
  void stop_later(NodeId id, Time limit, std::function<void(bool in_time)> then);
  void crash(NodeId id, CrashKind kind);
  /// Loses power at the k-th change of the disk from now on, if it comes to that.
  void crash_at_change(NodeId id, std::uint64_t kth, CrashKind kind);
  /// The k-th task of its executors from now on, or the k-th that a task hands to one of them,
  /// finds no memory: the node ends there.
  enum class Starved { kTask, kPost };
  void starve(NodeId id, std::uint64_t kth, Starved where);
  /// Whose code runs just now; 0: nobody's. For a program's operator new, which may refuse what the
  /// node asks for after saying so: what it throws then ends the node where the node lets it out.
  [[nodiscard]] NodeId acting() const { return acting_; }
  void refuses_memory(NodeId id);
  /// Takes a power cut, or a task without memory, that has not come yet off again.
  void disarm(NodeId id);
  /// Empties the disk of a node that does not run.
  void wipe(NodeId id);
  /// Another cluster takes the place of this one: its terms begin again.
  void forget_leaders() { leaders_.clear(); }
  /// While it is on, two nodes may lead one term, as they do in two clusters.
  void allow_rival_leaders(bool allowed) { allows_rival_leaders_ = allowed; }
  /// All its executors stand still until then (what was queued before goes on).
  void stall(NodeId id, Time span);
  /// Nothing of it runs until then: what is due meanwhile comes afterwards, in order.
  void pause(NodeId id, Time span);
  /// Pauses the whole machine, as a hypervisor does: its monotonic clock stands still as well.
  /// False if the node does not run or is paused already.
  enum class WallClock { kSetOnResume, kStaysBehind };
  bool freeze(NodeId id, Time span, WallClock wall);
  /// Its tasks cost so many times as much, until its life ends or it is told otherwise.
  enum class Part { kAll, kLog };
  void slow_down(NodeId id, Part part, std::int64_t factor);
  /// That kind of its I/O stands still for so long, or until its life ends. Without
  /// WorldOptions::merge_bytes_per_second, the apply thread writes the tables and hangs with them.
  enum class Io { kLog, kTables, kApply, kReads, kAll };
  void hang_disk(NodeId id, Time span, Io io = Io::kLog);
  [[nodiscard]] static Io any_io(raft::Random& random) {
    return static_cast<Io>(random.between(0, static_cast<std::uint64_t>(Io::kAll)));
  }
  [[nodiscard]] bool hangs(NodeId id) const;
  /// Returns for how long work has waited for I/O that hangs, since the node was last paused.
  [[nodiscard]] Time stuck_for(NodeId id) const;
  /// Needs WorldOptions::merge_bytes_per_second.
  [[nodiscard]] SimMerges& merges(NodeId id) { return *members_.at(id).merges; }
  [[nodiscard]] bool is_paused(NodeId id) const;
  /// Says whether one of its executors is slowed down, or hangs.
  [[nodiscard]] bool is_slowed(NodeId id) const;
  void set_wall_offset(NodeId id, std::int64_t ms);
  /// The monotonic clock runs too fast by `ppm` from now on, and jumps ahead.
  void set_clock_rate(NodeId id, std::int64_t ppm, Time ahead = Time(0));
  /// What it shows now. Only while the node does not run.
  void set_monotonic(NodeId id, Time shows);

  // --- network ----------------------------------------------------------------------------------
  [[nodiscard]] Network& network() { return network_; }
  /// Both ways between this node and all others.
  void isolate(NodeId id);
  void rejoin(NodeId id);

  // --- time -------------------------------------------------------------------------------------
  [[nodiscard]] Time now() const { return queue_.now(); }
  void at(Time when, std::function<void()> act) { queue_.at(when, 0, "act", std::move(act)); }
  void run_for(Time span);
  /// False: `predicate` did not come true within `span`. Looked at after each event.
  bool run_until(const std::function<bool()>& predicate, Time span);
  [[nodiscard]] std::uint64_t trace_hash() const { return trace_.hash(); }
  [[nodiscard]] std::uint64_t events() const { return events_; }
  /// A stream of chance for a test's own use.
  [[nodiscard]] raft::Random random(std::string_view name) const {
    return stream(options_.seed, name);
  }

  // --- calls ------------------------------------------------------------------------------------
  // Each arrives at the node as an event of its own; a node that does not run refuses.
  CallPtr<PutResult> put(NodeId at, std::string key, std::string value, WriteOptions options = {},
                         Caller who = {});
  CallPtr<RemoveResult> remove(NodeId at, std::string key, WriteOptions options = {},
                               Caller who = {});
  CallPtr<BatchResult> write(NodeId at, WriteBatch batch, WriteOptions options = {},
                             Caller who = {});
  CallPtr<RemovePrefixResult> remove_prefix(NodeId at, std::string prefix,
                                            RemovePrefixOptions options = {}, Caller who = {});
  CallPtr<ReadResult> get(NodeId at, std::string key, ReadOptions options = {}, Caller who = {});
  CallPtr<ScanResult> scan(NodeId at, ScanOptions options, Caller who = {});
  /// Sends one alternative of kv::Request, such as a Txn, and answers with its own kind of reply.
  /// The nodes must offer kCoordinationLevel (WorldOptions::level).
  template <class R>
  CallPtr<typename R::Reply> request(NodeId at, R request, Caller who = {});
  /// Any call: `begin` runs on the node's home executor and must call its argument once.
  template <class T>
  CallPtr<T> call(NodeId at, std::function<void(Node&, Callback<T>)> begin);

  // --- what is seen -----------------------------------------------------------------------------
  /// Every running node says it is ready.
  [[nodiscard]] bool all_ready() const;
  /// The running node that leads the group and serves, as the nodes see it; 0: none or several.
  [[nodiscard]] NodeId leader(raft::GroupId group = 1) const;
  /// Applied index and digest of a group's state as the engine has it; nullopt: none, or it cannot
  /// be read.
  struct State {
    raft::Index applied = 0;
    std::string digest;
  };
  [[nodiscard]] std::optional<State> state_of(NodeId id, raft::GroupId group);
  /// Digest of a group on a running node, "" if it has none.
  [[nodiscard]] std::string digest(NodeId id, raft::GroupId group = 1);
  /// The running nodes have applied the same index of every group and their states are equal.
  [[nodiscard]] bool converged() { return converged_but_for({}); }
  /// The entries from `first` to `last` of a group's log.
  struct Entries {
    raft::Index first = 0, last = 0;
  };
  /// Like converged(), but a node may lack these entries at the end of each group's log.
  [[nodiscard]] bool converged_but_for(const std::map<raft::GroupId, Entries>& ignored);
  /// Broken promises seen so far: two leaders of a term, an answer twice or never, an exception, a
  /// node that outlives its life, on_failure while not allowed.
  [[nodiscard]] const std::vector<std::string>& failures() const { return failures_; }
  void allow_failure(NodeId id, bool allowed = true) { members_.at(id).failure_allowed = allowed; }
  /// The last log lines of all nodes, oldest first.
  [[nodiscard]] std::string recent_log() const;
  void fail(std::string what);
  /// It is told of everything from now on, and outlives the world.
  void observe(Observer* observer) { observers_.push_back(observer); }
  /// It hears no more.
  void dismiss(Observer* observer) { std::erase(observers_, observer); }
  [[nodiscard]] const std::vector<Observer*>& observers() const { return observers_; }
  [[nodiscard]] LifeId life_of(NodeId id) const;

 private:
  static constexpr const char* kPowerWentText = "the power went during the start";

  [[nodiscard]] bool posts_next() const;
  /// Calls the node's method `Posted` or else `Directly`, and gives the answer to `done`.
  template <auto Posted, auto Directly, class T, class... Arguments>
  static void begin_write(Node& node, bool posts, Callback<T> done, Caller who,
                          Arguments... arguments) {
    if (posts) return (node.*Posted)(std::move(arguments)..., std::move(done), std::move(who));
    const Later<T> later = [&done] { return done; };
    if (Direct<T> result = (node.*Directly)(std::move(arguments)..., later, std::move(who)))
      done(std::move(*result));
  }

  struct Life;
  class Witness;
  struct Member {
    Member();  // It is defined where Life is complete.

    Options options;      // as every start begins from
    Options adjusted;     // as the last start had them
    std::string address;  // of a clone; other machines are at their options' peer address
    wal::MemoryFileSystem disk;
    wal::ReadRetries read_retries{disk, "node"};
    std::uint64_t disk_bytes = 0;  // 0: the node is not told of any limit
    MachineClocks clocks;
    std::unique_ptr<SimMerges> merges;
    std::unique_ptr<Life> life;
    std::uint64_t power_cut_at = 0;  // disk().changes() at which it comes; 0: none
    CrashKind power_cut = CrashKind::kPower;
    bool failure_allowed = false;
  };

  struct Pending;
  template <class T>
  struct PendingCall;

  void step();
  [[nodiscard]] NodeSeams seams_of(Member& member);
  [[nodiscard]] Result<void> open_node(Member& member, const Options& options);
  [[nodiscard]] Options options_for(NodeId id);
  [[nodiscard]] static bool power_is_gone(const Member& member);
  /// True if a power cut came, and was carried out.
  bool look_for_power_cut(NodeId id);
  void block_apply(NodeId id, Time until);
  void watch_leaders();
  void watch_groups(NodeId id);
  void run_task(Event& event, Life* life);
  /// True: the event waits for the end of a pause.
  [[nodiscard]] bool put_off(Event& event, Life* life);
  void tell(NodeEvent::Kind kind, NodeId id, std::string_view detail, Time until = Time(0));
  void stopped(NodeId id, bool in_time);
  void end_life(NodeId id, bool silent);
  /// The node wants to be opened anew over its directory.
  void reopen(LifeId life);
  void not_opened_anew(NodeId id, const Error& error);
  Member& make_member(NodeId id);
  [[nodiscard]] NodeId node_of(LifeId life) const;
  [[nodiscard]] Life* alive(LifeId life) const;
  [[nodiscard]] raft::Random chance_of(std::string_view name, LifeId life) const {
    return stream(options_.seed, name, life);
  }
  void note(NodeId id, const LogLine& line);

  WorldOptions options_;
  EventQueue queue_;
  Trace trace_;
  Network network_;
  std::map<NodeId, Member> members_;
  std::vector<kv::Member> founders_;
  raft::Random clocks_;
  std::vector<NodeId> lives_{0};               // by life: whose it is, while it runs
  std::vector<std::unique_ptr<Life>> ghosts_;  // whose node did not die in time
  LifeId last_life_ = 0;
  NodeId acting_ = 0;
  std::uint64_t last_call_ = 0;
  std::uint64_t events_ = 0;
  Time next_watch_{0};
  std::map<std::pair<raft::GroupId, raft::Term>, NodeId> leaders_;
  bool allows_rival_leaders_ = false;
  std::vector<Observer*> observers_;
  std::vector<Node::GroupGlance> glances_;  // reused
  std::deque<std::string> log_;
  std::vector<std::string> failures_;
};

template <class R>
CallPtr<typename R::Reply> World::request(NodeId at, R request, Caller who) {
  using T = typename R::Reply;
  const auto typed = std::make_shared<Call<T>>();
  typed->at = at;
  typed->invoked = now();
  const auto reply = std::make_shared<Reply>();
  const auto carrier = call<bool>(at, [reply, request = std::move(request), who = std::move(who),
                                       posts = posts_next()](Node& node, Callback<bool> done) {
    auto answered = [reply, done = std::move(done)](Result<Reply> answer) {
      if (!answer) return done(answer.error());
      *reply = std::move(*answer);
      done(true);
    };
    begin_write<&Node::request, &Node::request_directly, Reply>(node, posts, std::move(answered),
                                                                who, Request(request));
  });
  carrier->then = [typed, reply](Call<bool>& ended) {
    typed->answered = ended.answered;
    typed->answer.emplace(ended.ok() ? Result<T>(std::get<T>(std::move(*reply)))
                                     : Result<T>(ended.answer->error()));
    if (const auto then = std::exchange(typed->then, nullptr)) then(*typed);
  };
  return typed;
}

}  // namespace cairn::kv::sim
