#include "kv/node/repair/damage.h"

#include <algorithm>
#include <set>
#include <utility>

#include "kv/cluster/identity/markers.h"
#include "kv/engine/core/look.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {
namespace {

constexpr const char* kRemedy =
    "; the other members alone are no majority, so nothing is changed: restore this disk or a "
    "backup (kvctl restore); kvctl verify says what is damaged, and kvctl export '' --data-dir DIR "
    "or read_directory() saves the keys that are intact; if only the log is damaged, kvctl recover "
    "goes on with what is left of it";

constexpr const char* kReadErrorPassed = "a read error has not lasted, and the data stay: ";

constexpr const char* kIdentityRemedy =
    ": no majority of others is known that could give these data back, so nothing is changed: "
    "kvctl recover --survivor DIR rebuilds the file, or restore it or a backup (kvctl restore); "
    "in a larger cluster say with --cluster who the others are";

/// Between the turns of two nodes that have both found rot: time for the others to see that the
/// first one has gone.
constexpr Micros kTurn = std::chrono::seconds{2};

/// Nodes without a database pass a leadership back and forth so often within a second or two.
constexpr raft::Term kTermsOfDamagedPeers = 200;

bool anybody(raft::NodeId /*voter*/) {
  return true;
}

/// Those of the others who count are a majority.
template <class Counts>
bool can_spare(const std::vector<raft::NodeId>& voters, raft::NodeId member, Counts counts) {
  const auto others = std::count_if(voters.begin(), voters.end(), [&](raft::NodeId voter) {
    return voter != member && counts(voter);
  });
  return 2 * static_cast<std::size_t>(others) > voters.size();
}

/// The newest list of members that can still be read decides, else what the node was started with.
bool others_seem_to_suffice(const Identity::Remains& left, const Options& options,
                            NodeNumber self) {
  const ClusterRecord& record = left.record;
  if (record.epoch != 0) {
    const ClusterNode* me = record.node(self);
    return me != nullptr &&
           std::all_of(record.groups.begin(), record.groups.end(), [me](const WantedGroup& group) {
             return can_spare(group.voters, me->member(), anybody);
           });
  }
  std::set<NodeNumber> nodes{self};
  for (const Member& member : options.cluster) nodes.insert(member.id);
  for (const net::Founder& founder : left.founding.founders) nodes.insert(founder.node);
  const bool founded = left.founding.cluster_id != 0;
  return std::min<std::size_t>(nodes.size(), founded ? left.founding.replicas : options.replicas) >=
         3;
}

/// A scrub keeps the tables that it has begun with, for which a lone store in memory has no space.
std::uint64_t scrub_rate_of(const Options& options) {
  const bool is_transient = options.storage == Storage::kMemory && options.peer.empty();
  return is_transient ? 0 : options.scrub_bytes_per_second;
}

}  // namespace

Damage::Damage(Runtime& runtime, PeerCalls& peers, const LocalReplicas& replicas, LocalData& data,
               Lifecycle& life, const Membership& membership, States& states,
               const NodeSeams& seams, const Options& options, ChangeIdentity change_identity,
               LogHooks log)
    : runtime_(runtime),
      peers_(peers),
      replicas_(replicas),
      data_(data),
      life_(life),
      membership_(membership),
      change_identity_(std::move(change_identity)),
      log_(std::move(log)),
      seams_(seams),
      options_(options),
      self_(membership.self()),
      bad_places_(runtime, seams.read_retries),
      scrubber_(runtime, data, scrub_hooks(states), *seams.files, options.data_dir,
                scrub_rate_of(options)) {}

/// As far as this node knows, every group that it has a part in.
bool Damage::others_suffice(Others which) const {
  const raft::NodeId me = membership_.active_member();
  if (!seams_.reopen || options_.peer.empty() || me == raft::kNobody) return false;
  const auto suffice = [&](const std::vector<raft::NodeId>& voters) {
    return voters.empty() || can_spare(voters, me, [&](raft::NodeId voter) {
             return which == Others::kAll || is_here(voter);
           });
  };
  const ClusterRecord& record = membership_.record();
  for (raft::GroupId group = 0; group < record.groups.size(); ++group)
    if (record.wants(group, me) && !suffice(record.groups[group].voters)) return false;
  return std::all_of(replicas_.all().begin(), replicas_.all().end(), [&](const auto& r) {
    const raft::Configuration& now = r.second->core().config();
    return suffice(now.voters) && suffice(now.voters_outgoing);
  });
}

/// Connected, and still that member.
bool Damage::is_here(raft::NodeId member) const {
  const ClusterNode* node = membership_.record().node(node_of(member));
  return node != nullptr && node->member() == member && peers_.is_connected(*node);
}

void Damage::show(Distrust what, const std::string& why) const {
  if (seams_.witness != nullptr) seams_.witness->distrusts(what, why);
}

Result<void> Damage::found_at_start(const Error& error) {
  if (!others_suffice(Others::kAll)) return Error(Errc::kCorrupt, error.detail + kRemedy);
  runtime_.log(LogLine::Level::kError, "its data are damaged: " + error.detail);
  show(Distrust::kSetsAside, error.detail);
  return {};
}

/// Nobody can say any more who this directory was, or whom it had met: it never speaks as that
/// again, whatever its log holds, nor founds a cluster.
Result<bool> Damage::identity_at_start(const Error& error) {
  const std::string& dir = options_.data_dir;
  const std::string what = dir + "/" + error.detail;
  const std::uint64_t wall_ms = seams_.clock->wall_ms();
  const Identity::Remains left = Identity::remains(*seams_.files, dir);
  if (!left.has_data) {
    runtime_.log(LogLine::Level::kWarning,
                 "the node starts as a new one, because it never had data: " + what);
    if (auto aside = set_identity_aside(*seams_.files, dir, what, wall_ms); !aside)
      return aside.error();
    return false;
  }
  if (!seams_.reopen || options_.peer.empty() || !others_seem_to_suffice(left, options_, self_))
    return Error(Errc::kCorrupt, what + kIdentityRemedy);
  runtime_.log(LogLine::Level::kError, "its identity is damaged: " + what);
  show(Distrust::kSetsAside, what);
  return true;
}

/// A read error may yet pass, so it does not take the place of other damage.
void Damage::note_find(const std::string& what, const std::string& path) {
  if (!find_.empty() && bad_places_.judge(path).state != BadPlaces::State::kNone) return;
  find_ = what;
  find_path_ = path;
}

void Damage::log_found(const std::string& what) {
  if (bad_places_.judge(options_.data_dir + "/wal/").state == BadPlaces::State::kUndecided)
    log_find_ = what;
  else
    log_.rescue(what);
}

void Damage::judge_log_find() {
  if (log_find_.empty()) return;
  const std::string what = std::exchange(log_find_, {});
  if (bad_places_.judge(options_.data_dir + "/wal/").state != BadPlaces::State::kPassed)
    return log_found(what);
  runtime_.log(LogLine::Level::kWarning, kReadErrorPassed + what);
}

void Damage::found(const std::string& what, bool names_file) {
  if (leaving_ || !life_.works()) return;
  if (!withdraw(what)) return doubt("its data are damaged: " + what);
  end_life(what, names_file, 0, [this, what] { life_.report(Error(Errc::kFenced, what)); });
}

/// The marker suspends the node from its next start on, even if the rest of the log looks whole.
void Damage::give_up_log(const std::string& what) {
  if (leaving_) return;
  const std::string why = "its data are damaged: " + what;
  if (!withdraw(what)) return doubt(why);
  leaving_ = true;
  change_identity_([files = seams_.files, dir = options_.data_dir,
                    why](Identity&) { return write_marker(*files, dir, Marker::kRolledBack, why); },
                   [this, why](const Result<void>& marked) {
                     marked ? seams_.reopen() : life_.report(Error(Errc::kFenced, why));
                   });
}

/// From here on this replica promises and serves nothing; leadership goes away first.
bool Damage::withdraw(const std::string& what) {
  const bool spared = others_suffice(Others::kAll);
  show(spared ? Distrust::kSetsAside : Distrust::kServesNone, what);
  const std::string why = "its data are damaged: " + what;
  if (spared) runtime_.log(LogLine::Level::kError, why);
  life_.withdraw(spared ? "its data are damaged, and come back from its peers: " + what
                        : why + (may_look() ? "" : kRemedy));
  return spared;
}

/// Nobody could give them back. Opened anew, this node looks through all of them: it makes the
/// database again if the log has everything, and else names the place and refuses. If it finds
/// nothing, once is enough.
void Damage::doubt(const std::string& why) {
  if (!may_look()) return life_.report(Error(Errc::kCorrupt, why + kRemedy));
  runtime_.log(LogLine::Level::kError, why + "; all of them are looked through");
  leaving_ = true;
  change_identity_([files = seams_.files,
                    dir = options_.data_dir](Identity&) { return doubt_engine(*files, dir); },
                   [this, why](const Result<void>& marked) {
                     if (marked)
                       seams_.reopen();
                     else
                       life_.report(Error(Errc::kCorrupt, why + kRemedy));
                   });
}

/// It shows nothing any more, but votes and acks need the log alone: as long as the others that are
/// here are no majority without them, this node stays. One after another, as with the scrub's
/// finds.
void Damage::database_failed() {
  if (leaving_ || !life_.works()) return;
  if (!std::exchange(no_database_, true)) {
    found_at_ = runtime_.now();
    for (const auto& [group, r] : replicas_.all()) terms_at_failure_[group] = r->core().term();
    runtime_.log(LogLine::Level::kError, "its database is damaged, and shows nothing any more");
  }
  const BadPlaces::Verdict read = bad_places_.judge(options_.data_dir + "/engine/");
  if (read.state == BadPlaces::State::kUndecided) {
    found_at_ = runtime_.now();
    return lead_nothing();
  }
  if (read.state == BadPlaces::State::kPassed && seams_.reopen) {
    if (!log_.lets_close()) return lead_nothing();
    const std::string why = "a read error has not lasted, so its database is opened again";
    runtime_.log(LogLine::Level::kWarning, why);
    life_.withdraw(why);
    leaving_ = true;
    return seams_.reopen();
  }
  if (!others_suffice(Others::kHere)) found_at_ = runtime_.now();
  const bool waits = runtime_.now() < found_at_ + turn() || !others_suffice(Others::kHere);
  if (waits && others_suffice(Others::kAll))
    return nobody_keeps_leadership() ? wait_among_damaged_peers() : lead_nothing();
  if (!log_.lets_close()) return lead_nothing();
  found(read.what.empty() ? "a table of its database" : read.what, !read.what.empty());
}

bool Damage::nobody_keeps_leadership() const {
  return std::ranges::any_of(replicas_.all(), [this](const auto& r) {
    const auto first = terms_at_failure_.find(r.first);
    return first != terms_at_failure_.end() &&
           r.second->core().term() > first->second + kTermsOfDamagedPeers;
  });
}

/// No peer will give the state back soon, so only this node's own log can.
void Damage::wait_among_damaged_peers() {
  if (runtime_.now() < next_transfer_) return;
  next_transfer_ = runtime_.now() + kTurn;
  if (!may_look() || !log_.has_all() || !log_.lets_close()) return lead_nothing();
  const std::string why = "its database is damaged, and no peer takes over";
  life_.withdraw(why);
  doubt(why);
}

void Damage::disowned(Distrust what, const std::string& why) {
  if (leaving_ || !life_.works() || !seams_.reopen) return;
  show(what, why);
  runtime_.log(LogLine::Level::kWarning, "the node starts again with an empty directory: " + why);
  end_life(why, true, 0, [this] { leaving_ = false; });  // tried again while it is refused
}

void Damage::superseded(std::uint64_t successor, const std::string& why) {
  if (leaving_ || !life_.works() || !seams_.reopen) return;
  show(Distrust::kSuperseded, why);
  runtime_.log(LogLine::Level::kError, why + ": it serves no more, and its data go to " +
                                           options_.data_dir + "/quarantine");
  life_.withdraw(why);
  end_life(why, true, successor, [this, why] { life_.report(Error(Errc::kFenced, why)); });
}

/// The host opens this node anew once its data are marked.
void Damage::end_life(const std::string& why, bool names_file, std::uint64_t successor,
                      std::function<void()> failed) {
  leaving_ = true;
  FormerLife life{{}, membership_.record(), why, seams_.clock->wall_ms()};
  if (successor != 0) life.record.cluster_id = successor;
  change_identity_(
      [files = seams_.files, dir = options_.data_dir, life, names_file,
       successor](Identity& identity) mutable {
        if (successor == 0) life.founding = identity.founding();
        const std::string at = names_file ? "" : find_engine_damage(*files, dir + "/engine");
        if (!at.empty()) life.why += ": " + at;
        return mark_for_setting_aside(*files, dir, life);
      },
      [this, failed = std::move(failed)](const Result<void>& marked) {
        if (marked)
          seams_.reopen();
        else
          failed();
      });
}

// --- what the scrub finds -----------------------------------------------------------------------

void Damage::tick(bool disk_is_low) {
  if (const auto engine = data_.shared_engine())
    for (const std::string& what : engine->database().value_files().take_unneeded_damage())
      runtime_.log(
          LogLine::Level::kWarning,
          what + "; no key needs the damaged bytes, and the file is collected: check the disk");
  bad_places_.tick();
  scrubber_.tick(runtime_.now(), disk_is_low);
  judge_log_find();
  tend_find();
}

/// And none comes or goes.
bool Damage::others_are_well() const {
  const ClusterRecord& record = membership_.record();
  return record.settled() &&
         std::all_of(record.nodes.begin(), record.nodes.end(), [this](const ClusterNode& n) {
           return n.id == self_ || peers_.is_connected(n);
         });
}

/// What the scrub finds, nobody has asked for: there is time until the others are all well, and one
/// node after another goes. Rot on several disks (a bad batch of them, a bug) would otherwise take
/// a majority away at once, though each of its members could still have told what it knows.
void Damage::scrub_found(const std::string& what, const std::string& path) {
  if (path.ends_with("/wal/")) return log_found(what);
  if (find_.empty()) found_at_ = runtime_.now();
  note_find(what, path);
  if (others_suffice(Others::kAll))
    runtime_.log(
        LogLine::Level::kWarning,
        "the scrub found damage (" + what + "); data are set aside once all other nodes are well");
  tend_find();
}

/// Nothing is lost as long as this process lives.
void Damage::identity_found(const std::string& what) {
  runtime_.log(LogLine::Level::kWarning,
               "the scrub found damage (" + what + "): the file is written again");
  change_identity_([](Identity& identity) { return identity.write_again(); },
                   [](const Result<void>&) {});
}

void Damage::tend_find() {
  if (find_.empty()) return;
  const BadPlaces::State read = bad_places_.judge(find_path_).state;
  if (read == BadPlaces::State::kPassed)
    return runtime_.log(LogLine::Level::kWarning, kReadErrorPassed + std::exchange(find_, {}));
  if (read == BadPlaces::State::kUndecided) {
    found_at_ = runtime_.now();
    return;
  }
  if (!others_are_well() && !no_database_) found_at_ = runtime_.now();
  const bool waits = runtime_.now() < found_at_ + turn() || !others_are_well();
  if (waits && others_suffice(Others::kAll)) return lead_nothing();
  if (log_.lets_close()) found(std::exchange(find_, {}), true);
}

Micros Damage::turn() const {
  const ClusterRecord& record = membership_.record();
  return kTurn * std::count_if(record.nodes.begin(), record.nodes.end(),
                               [this](const ClusterNode& n) { return n.id < self_; });
}

/// A leader gives its state and its log to who needs them, and would come upon the rot then. It may
/// be that the next leader is in the same place; one that is well keeps what it gets.
void Damage::lead_nothing() {
  for (const auto& [group, r] : replicas_.all()) {
    if (!r->leads()) continue;
    const raft::Status status = r->core().status();
    if (status.transferee != raft::kNobody) continue;
    std::vector<raft::PeerStatus> ready = status.peers;
    std::erase_if(ready, [this](const auto& peer) { return peer.learner || !is_here(peer.id); });
    if (ready.empty()) continue;
    raft::PeerStatus heir = ready[seams_.random() % ready.size()];
    if (!r->could_take_over(heir, options_.election_timeout))
      heir = std::ranges::max(ready, {}, &raft::PeerStatus::match);
    (void)r->transfer(heir.id);
  }
}

std::vector<raft::GroupId> Damage::groups_to_count() const {
  std::vector<raft::GroupId> groups;
  for (const auto& [group, r] : replicas_.all())
    if (r->applied() > 0 && !r->diverged()) groups.push_back(group);
  return groups;
}

Scrubber::Hooks Damage::scrub_hooks(States& states) {
  return {[this](const std::string& what, const std::string& path) { scrub_found(what, path); },
          [this](const std::string& what) { identity_found(what); },
          [this] { return groups_to_count(); },
          [&states](raft::GroupId group, const StateView& moment, const StateBuckets& by) {
            states.counted(group, moment, by);
          }};
}

}  // namespace cairn::kv
