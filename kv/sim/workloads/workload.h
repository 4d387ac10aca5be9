// A workload is a few simulated clients of one feature together with the oracle of that feature.
// Each answer registers a check, which runs at the end against the model of the log.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "kv/sim/faults/plan.h"
#include "kv/sim/oracles/ledger.h"
#include "kv/sim/oracles/model.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// All workloads of a run share this state.
struct Scene {
  World& world;
  const Plan& plan;
  Ledger& ledger;
  std::vector<NodeId> nodes{};      // the nodes that clients may ask
  std::optional<Time> healed_at{};  // when the faults ended
  std::set<NodeId> struck_disks{};  // the nodes whose disk has had a fault
  /// By group, the revision up to which some replica has got a snapshot instead of the events.
  std::map<raft::GroupId, Revision> snapshots_upto{};
  std::uint64_t values = 0, calls = 0;
  std::map<std::string, std::uint64_t> probes{};
  /// For one group and term: the leader's last log index when elected, and when it applied it.
  struct Takeover {
    raft::Index last = 0;
    std::optional<Time> applied_at{};
  };
  std::map<std::pair<raft::GroupId, raft::Term>, Takeover> takeovers{};
  /// The moments at which a group's leader had unapplied entries and waited for I/O that hung.
  std::set<std::pair<raft::GroupId, Time>> stuck_leaders{};
};

/// A prefix with a {tag}, so that all keys below it are in one partition. Only the area of a
/// SpanningWorkload has no tag, and its `group` means nothing. In runs that reshard, `group` is an
/// id from Ledger::follow() that stands for whichever group owns the tag at the time.
struct KeyArea {
  std::string prefix;
  raft::GroupId group = 0;
  /// The revision of each acknowledged write, with the time of the acknowledgement.
  std::vector<std::pair<Time, Revision>> answered{};
  std::map<Revision, Time> begun{};  // when each write of scribble() began
  std::optional<CallUses> uses{};    // what one call uses, instead of the whole area (call_scope.h)

  /// Returns the newest revision of the writes that were acknowledged before `time`.
  [[nodiscard]] Revision newest_before(Time time) const;
  [[nodiscard]] Revision newest() const { return newest_before(Time::max()); }
};

/// Where and when a call took place.
struct Span {
  std::uint64_t call = 0;  // its number in a trace
  const char* what = "";
  NodeId node = 0;
  raft::GroupId group = 0;
  Time begin{0}, end{0};
  raft::Index commit_at_begin = 0, commit_at_end = 0;

  /// Returns this span extended back to the start of `first`, the operation's first attempt.
  [[nodiscard]] Span since(const Span& first) const;
  [[nodiscard]] std::string text() const;
};

/// Returns what is wrong, or an empty string.
using Check = std::function<std::string(const Model& model)>;

class Workload {
 public:
  Workload(const Workload&) = delete;
  Workload& operator=(const Workload&) = delete;
  virtual ~Workload() = default;

  /// Starts the clients. The cluster must be bootstrapped, with all of its nodes running.
  void begin();
  /// Lets each client finish what it is doing.
  void stop() { stopped_ = true; }
  [[nodiscard]] bool idle() const { return at_work_ == 0; }
  /// Says whether the tested feature has worked in each KeyArea since the faults ended.
  [[nodiscard]] bool served() const;
  /// Returns how long the cluster must keep running between the last call and the final checks.
  [[nodiscard]] virtual Time aftermath() const { return Time(0); }
  /// Runs the registered checks, and fails the run for each wrong answer.
  void judge(const Models& models);
  [[nodiscard]] const char* oracle() const { return oracle_; }

 protected:
  struct Actor {
    std::size_t number = 0;
    NodeId at = 1;
    raft::Random random{0};
    bool failed = false;  // the last call failed, so the actor backs off
  };

  /// `oracle` is the prefix of the workload's failure messages, and `folder` the prefix of its
  /// keys. `probes` names its coverage counters, which are reported even if they stay 0.
  Workload(Scene& scene, const char* oracle, const std::string& folder, std::size_t actors,
           std::initializer_list<const char*> probes);

  /// Performs the actor's next action, with any number of calls, and then calls rest().
  virtual void act(Actor& actor) = 0;
  /// Says whether the client has work left that it must finish even after stop().
  [[nodiscard]] virtual bool owes(const Actor&) const { return false; }
  /// Says whether the workload's calls use the history, the events or the leases of their keys.
  /// Keys that have moved leave those with their former owners.
  [[nodiscard]] virtual bool needs_former_owners() const { return true; }
  /// Checks properties of the whole history, which no single answer shows.
  virtual void judge_together(const Models&) {}
  /// Says whether any call of this workload may fail in this way, beyond what is_trouble() allows.
  [[nodiscard]] virtual bool excuses(const Span&, const Error& error) const;
  /// Replaces the default key areas by `area`. Only constructors call it.
  void use_only(KeyArea area);

  /// Waits for a call that was just made at the actor's node, and then calls
  /// `then(const Span&, const Result<T>&)`. An error outside `refusals` makes the actor pick a node
  /// anew, and fails the run unless is_trouble() or excuses() allows it.
  template <class T, class Then>
  void await(Actor& actor, const char* what, const KeyArea& area, const CallPtr<T>& call, Then then,
             std::vector<Errc> refusals = {}) {
    call->then = [this, &actor, span = open(actor, what, area, kAccessOf<T>),
                  then = std::move(then),
                  refusals = std::move(refusals)](const Call<T>& done) mutable {
      close(actor, span, done.ok() ? std::nullopt : std::optional(done.answer->error()), refusals);
      then(std::as_const(span), *done.answer);
    };
  }
  void rest(Actor& actor);
  void after(Time pause, std::function<void()> then);
  /// Makes a random write in the area, and then schedules the actor's next action.
  void scribble(Actor& actor, KeyArea& area);

  void expect(const Span& span, Check check) { checks_.emplace_back(span, std::move(check)); }
  void fail(const Span& span, const std::string& what);
  void fail(const std::string& what);
  void reached(const char* probe) { ++scene_.probes.at(probe); }
  /// Records that a call of the tested feature has succeeded on the keys of `area`.
  void worked(const KeyArea& area);

  [[nodiscard]] KeyArea& pick_area(Actor& actor);
  [[nodiscard]] static std::string pick_key(Actor& actor, const KeyArea& area);
  void pick_node(Actor& actor);
  /// Returns a value that is unique in the run, and is not a substring of any other value.
  [[nodiscard]] std::string new_value();
  /// Returns the earliest time at which any node knew that the entry was committed.
  [[nodiscard]] Time committed_at(raft::GroupId group, raft::Index index) const;
  /// Returns the latest allowed expiry time for a ttl that began no later than `from`, given the
  /// group's changes of leader up to `until`.
  [[nodiscard]] Time latest_end(raft::GroupId group, Time from, Time ttl, Time until) const;

  /// Says whether a lone store was opened in that time under dates that may be wrong. It counts the
  /// time for which it was closed by the date, and so may end a ttl or a window early.
  [[nodiscard]] bool may_have_aged(Time from, Time until) const;

  /// Says whether events after `position` may be missing: the nodes keep few events, a replica of
  /// `group` (of any group, if nullopt) has installed a snapshot that covers `position`, or a disk
  /// has had a fault.
  [[nodiscard]] bool events_may_be_gone(std::optional<raft::GroupId> group,
                                        Revision position) const;
  /// Says whether the node is a replica that holds all of the group's events after `position`.
  [[nodiscard]] bool holds_events(NodeId node, raft::GroupId group, Revision position);

  [[nodiscard]] World& world() { return scene_.world; }
  [[nodiscard]] const Plan& plan() const { return scene_.plan; }
  [[nodiscard]] const Scene& scene() const { return scene_; }
  [[nodiscard]] std::span<KeyArea> areas() { return areas_; }
  [[nodiscard]] bool stopped() const { return stopped_; }

 private:
  void follow_areas();
  void place_areas();
  Span open(const Actor& actor, const char* what, const KeyArea& area, KeyAccess access);
  void close(Actor& actor, Span& span, const std::optional<Error>& error,
             const std::vector<Errc>& refusals);
  [[nodiscard]] Time delay_by_leaders(raft::GroupId group, Time from, Time until) const;
  void tell(const Span& span, ClientEvent::Kind kind, const Error* error = nullptr);
  template <class T>
  void await_write(Actor& actor, const char* what, KeyArea& area, const CallPtr<T>& call);

  Scene& scene_;
  const char* oracle_;
  std::vector<KeyArea> areas_;
  std::vector<bool> worked_;  // by area
  std::deque<Actor> actors_;
  std::vector<std::pair<Span, Check>> checks_;
  std::size_t at_work_ = 0;
  bool stopped_ = false;
};

/// Says whether the call failed because of the cluster's state and not because of what it asked.
[[nodiscard]] bool is_trouble(const Error& error);
/// Says whether the error blames the disk. Other oracles judge whether the node had a reason.
[[nodiscard]] bool blames_disk(const Error& error);
template <class T>
[[nodiscard]] bool refused_with(const Result<T>& result, Errc code) {
  return !result && result.error().code == code;
}
/// Says whether a write has taken effect, or may still do so.
template <class T>
[[nodiscard]] bool may_have_happened(const Result<T>& result) {
  return result || result.error().committed != Committed::kNo;
}
[[nodiscard]] std::vector<Item> items_of(const KeyArea& area, std::vector<Item> items);
[[nodiscard]] Time between(raft::Random& random, Time low, Time high);
/// Formats a time for a failure's text.
[[nodiscard]] std::string in_ms(Time time);

// The check_ functions below return what is wrong, or an empty string.

/// Checks that the state after entry `index`, the answer's source, was current during the call.
[[nodiscard]] std::string check_fresh(const Span& span, const Model& model, raft::Index index);
/// Checks that `check` passes for a state that was current at some moment of the call.
[[nodiscard]] std::string check_some_moment(const Span& span,
                                            const std::function<std::string(raft::Index)>& check);
[[nodiscard]] std::string check_item(const std::optional<Item>& seen,
                                     const std::optional<Item>& expected);
[[nodiscard]] std::string check_items(std::span<const Item> seen, std::span<const Item> expected);
[[nodiscard]] std::string check_txn_results(const TxnResult& seen, const TxnResult& expected);
/// Checks the answer and the writes of a transaction whose keys all lie in `area`.
[[nodiscard]] std::string check_txn(const Txn& txn, const KeyArea& area, const Span& span,
                                    const TxnResult& seen, const Model& model);
[[nodiscard]] std::string check_event(const WatchOptions& watch, const kv::Event& event,
                                      const Model::Change& owed);

std::unique_ptr<Workload> make_transaction_workload(Scene& scene);
std::unique_ptr<Workload> make_past_workload(Scene& scene);
std::unique_ptr<Workload> make_list_workload(Scene& scene);
std::unique_ptr<Workload> make_consistency_workload(Scene& scene);
std::unique_ptr<Workload> make_usage_workload(Scene& scene);
std::unique_ptr<Workload> make_watch_workload(Scene& scene);
std::unique_ptr<Workload> make_lease_workload(Scene& scene);
std::unique_ptr<Workload> make_lock_workload(Scene& scene);
std::unique_ptr<Workload> make_access_workload(Scene& scene);
std::unique_ptr<Workload> make_range_workload(Scene& scene);
std::unique_ptr<Workload> make_quota_workload(Scene& scene);
std::unique_ptr<Workload> make_clock_workload(Scene& scene);
std::unique_ptr<Workload> make_order_workload(Scene& scene);
std::unique_ptr<Workload> make_bulk_workload(Scene& scene);
std::unique_ptr<Workload> make_queue_workload(Scene& scene);

}  // namespace cairn::kv::sim
