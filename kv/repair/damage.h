// What a node does about data of its own that it does not rely on any more: damaged, or of a life
// that its peers say is over. Nothing is repaired in place: where the others can go on without this
// replica and give its state back, all of it is set aside, and the node comes back as one that has
// lost its directory, a new member without a vote. So a log that is shorter than what it has
// acknowledged never speaks. Where they can't, it refuses and says so.
//
// Home executor. The scrubber (scrubber.h) looks for damage that nobody has come upon.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kv/cluster/identity/identity.h"
#include "kv/cluster/identity/quarantine.h"
#include "kv/cluster/membership.h"
#include "kv/repair/bad_places.h"
#include "kv/repair/scrubber.h"
#include "kv/repair/states.h"
#include "kv/replica/member/lifecycle.h"
#include "kv/replica/member/replica.h"
#include "kv/replica/member/roles.h"
#include "kv/replica/member/seams.h"

namespace cairn::kv {

class Damage {
 public:
  /// Runs its first argument where identity files are written, then its second on home.
  using ChangeIdentity =
      std::function<void(std::function<Result<void>(Identity&)>, Callback<void>)>;
  /// Trims the log to what the database has on disk, and then runs its argument.
  using TrimLog = std::function<void(std::function<void()>)>;

  Damage(Runtime& runtime, PeerCalls& peers, const LocalReplicas& replicas, LocalData& data,
         Lifecycle& life, const Membership& membership, States& states, const NodeSeams& seams,
         const Options& options, ChangeIdentity change_identity, TrimLog trim_log);

  /// Found while the directory was opened, before this node said a word. The next open() begins
  /// anew.
  [[nodiscard]] Error found_at_start(const Identity& identity, const Error& error);
  /// The same of what says who this directory is, or whom it met. Success: it never had data, and
  /// is empty now.
  [[nodiscard]] Result<void> identity_at_start(const Error& error);
  /// What the last life doubted was looked through, and no damage found.
  void found_none() { looked_ = true; }
  /// Found while it runs. `what` names the file, or the database is looked through for it.
  void found(const std::string& what, bool names_file);
  /// Like found(), for damage to the log. The node withdraws, and then flushes what it has applied,
  /// since memory may hold the only good copy.
  void give_up_log(const std::string& what);
  [[nodiscard]] bool is_flushing() const { return is_flushing_; }
  /// Like give_up_log(), for a read of the log, which may have met an error that passes.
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
  void leave(const std::string& what, bool names_file, bool spared);
  [[nodiscard]] bool may_look() const { return seams_.reopen && !looked_; }
  void doubt(const std::string& why);
  /// `successor`: the cluster that it asks for a place in its next life; 0: the same one.
  void end_life(const std::string& why, bool names_file, std::uint64_t successor,
                std::function<void()> failed);
  void tend_find();
  /// Delay before this node sets its data aside, so that nodes do so one at a time.
  [[nodiscard]] Micros turn() const;
  void lead_nothing();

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
  const TrimLog trim_log_;
  const NodeSeams& seams_;
  const Options& options_;
  const NodeNumber self_;
  BadPlaces bad_places_;
  Scrubber scrubber_;
  std::string find_;       // of the scrubber, that nothing has been done about yet
  std::string find_path_;  // its file or directory
  Micros found_at_{0};
  bool no_database_ = false;
  bool looked_ = false;
  bool is_flushing_ = false;
  bool leaving_ = false;  // the host was asked to open this node anew
};

}  // namespace cairn::kv
