// What a node does about data of its own that it does not rely on any more: damaged, or of a life
// that its peers say is over. Nothing is repaired in place: where the others can go on without this
// replica and give its state back, all of it is set aside, and the node comes back as one that has
// lost its directory, a new member without a vote. So a log that is shorter than what it has
// acknowledged never speaks. Where they can't, it refuses and says so.
//
// Home executor. The scrubber (scrubber.h) looks for damage that nobody has come upon.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kv/cluster/identity/identity.h"
#include "kv/cluster/identity/quarantine.h"
#include "kv/cluster/membership.h"
#include "kv/node/repair/bad_places.h"
#include "kv/node/repair/scrubber.h"
#include "kv/node/repair/states.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/member/seams.h"

namespace cairn::kv {

class Damage {
 public:
  /// Runs its first argument where identity files are written, then its second on home.
  using ChangeIdentity =
      std::function<void(std::function<Result<void>(Identity&)>, Callback<void>)>;
  struct LogHooks {
    /// Begins to replace the log's damaged files. If that fails, give_up_log() follows.
    std::function<void(const std::string& what)> rescue;
    /// Returns false while the node's memory or open files hold what its directory lacks.
    std::function<bool()> lets_close;
    /// Says whether the log could rebuild the database.
    std::function<bool()> has_all;
  };

  Damage(Runtime& runtime, PeerCalls& peers, const LocalReplicas& replicas, LocalData& data,
         Lifecycle& life, const Membership& membership, States& states, const NodeSeams& seams,
         const Options& options, ChangeIdentity change_identity, LogHooks log);

  /// Judges damage that was found while the directory was opened. On success the others could give
  /// the data back, and the node must be suspended until they are seen to have a majority.
  [[nodiscard]] Result<void> found_at_start(const Error& error);
  /// Does the same for the identity files, and returns whether the node must be suspended. If not,
  /// the directory never had data, and is empty now.
  [[nodiscard]] Result<bool> identity_at_start(const Error& error);
  /// What the last life doubted was looked through, and no damage found.
  void found_none() { looked_ = true; }
  /// Found while it runs. `what` names the file, or the database is looked through for it.
  void found(const std::string& what, bool names_file);
  /// Withdraws a node whose log lacks what it has acknowledged. Its data stay in place for now.
  void give_up_log(const std::string& what);
  /// Has the log rescued after a read has failed, unless the error passes.
  void log_found(const std::string& what);
  /// By what it read, while it runs; said again and again from then on.
  void database_failed();
  [[nodiscard]] bool has_no_database() const { return no_database_; }
  /// It is not damaged, but not this node's any more.
  void disowned(Distrust what, const std::string& why);

  /// Its cluster goes on without it, as another one. It serves no more from this moment on, and
  /// comes back as a node that waits to be added to the successor.
  void superseded(std::uint64_t successor, const std::string& why);

  /// A few times a second.
  void tick(bool disk_is_low);
  void stop() { scrubber_.stop(); }
  [[nodiscard]] const ScrubCounters& scrubbed() const { return scrubber_.counters(); }

 private:
  enum class Others { kAll, kHere };
  [[nodiscard]] bool others_suffice(Others which) const;
  [[nodiscard]] bool is_here(raft::NodeId member) const;
  [[nodiscard]] bool others_are_well() const;
  void show(Distrust what, const std::string& why) const;
  /// Returns whether the others can go on without this node.
  bool withdraw(const std::string& what);
  [[nodiscard]] bool may_look() const { return seams_.reopen && !looked_; }
  void doubt(const std::string& why);
  /// `successor`: the cluster that it asks for a place in its next life; 0: the same one.
  void end_life(const std::string& why, bool names_file, std::uint64_t successor,
                std::function<void()> failed);
  void tend_find();
  void judge_log_find();
  /// Delay before this node sets its data aside, so that nodes do so one at a time.
  [[nodiscard]] Micros turn() const;
  void lead_nothing();
  [[nodiscard]] bool nobody_keeps_leadership() const;
  void wait_among_damaged_peers();

  [[nodiscard]] Scrubber::Hooks scrub_hooks(States& states);
  void scrub_found(const std::string& what, const std::string& path);
  void note_find(const std::string& what, const std::string& path);
  void identity_found(const std::string& what);
  [[nodiscard]] std::vector<raft::GroupId> groups_to_count() const;

  Runtime& runtime_;
  PeerCalls& peers_;
  const LocalReplicas& replicas_;
  LocalData& data_;
  Lifecycle& life_;
  const Membership& membership_;
  const ChangeIdentity change_identity_;
  const LogHooks log_;
  const NodeSeams& seams_;
  const Options& options_;
  const NodeNumber self_;
  BadPlaces bad_places_;
  Scrubber scrubber_;
  std::string find_;       // of the scrubber, that nothing has been done about yet
  std::string find_path_;  // its file or directory
  std::string log_find_;   // waits for the verdict on a read error
  Micros found_at_{0};     // or when the node last had to wait; its turn counts from there
  std::map<raft::GroupId, raft::Term> terms_at_failure_;  // of the database
  Micros next_transfer_{0};
  bool no_database_ = false;
  bool looked_ = false;
  bool leaving_ = false;  // the host was asked to open this node anew
};

}  // namespace cairn::kv
