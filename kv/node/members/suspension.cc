#include "kv/node/members/suspension.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/identity/markers.h"
#include "kv/cluster/identity/quarantine.h"

namespace cairn::kv {
namespace {

/// Peers that refuse each other exchange hellos twice a second.
constexpr Micros kHelloCountsFor = std::chrono::seconds{2};
/// It is longer than a peer needs to miss another one.
constexpr Micros kSpareFor = std::chrono::seconds{2};

/// Says whether `--cluster` gives this node its `--peer`, and no member its recorded address.
bool lists_other_machines(const Options& options, const ClusterRecord& record) {
  const auto is_own = [&](const Member& listed) {
    return listed.id == options.node_id && listed.peer == options.peer;
  };
  const auto is_recorded = [&](const Member& listed) {
    const ClusterNode* const node = record.node(listed.id);
    return node != nullptr && node->peer == listed.peer;
  };
  return std::ranges::any_of(options.cluster, is_own) &&
         std::ranges::none_of(options.cluster, is_recorded);
}

}  // namespace

Result<void> Suspension::open() {
  const Options& options = runtime_.options();
  wal::FileSystem& files = *runtime_.seams().files;
  const Identity& identity = directory_.identity();
  if (identity.founded())
    record_ = identity.cluster().epoch != 0 ? identity.cluster()
                                            : first_cluster_record(identity.founding());
  if (!options.peer.empty()) {
    const auto stored = read_marker(files, options.data_dir, Marker::kAddress);
    if (!stored && stored.error().code != Errc::kCorrupt) return stored.error();
    const std::optional<std::string> last_address = stored ? *stored : std::nullopt;
    if (has_moved(last_address)) {
      suspend(Cause::kMoved, "its peers know it at " + record_.node(runtime_.self())->peer +
                                 ", and it listens at " + options.peer);
      return {};
    }
    if (last_address != options.peer)
      if (auto done = write_marker(files, options.data_dir, Marker::kAddress, options.peer); !done)
        return done;
  }
  if (!identity.founded()) return {};
  const auto verdict = read_marker(files, options.data_dir, Marker::kRolledBack);
  if (!verdict && verdict.error().code != Errc::kCorrupt) return verdict.error();
  // A verdict that cannot be read still holds.
  if (const std::optional<std::string> why = verdict ? *verdict : verdict.error().detail)
    suspend(Cause::kRolledBack, *why);
  return {};
}

/// An address that has always differed from the record's, as behind NAT, is no move. A directory
/// of an older release does not know its last address, so there the list of members decides.
bool Suspension::has_moved(const std::optional<std::string>& last_address) const {
  const Options& options = runtime_.options();
  const ClusterNode* const me = record_.node(runtime_.self());
  if (me == nullptr || me->peer.empty() || me->peer == options.peer || record_.nodes.size() == 1)
    return false;
  return last_address ? *last_address != options.peer : lists_other_machines(options, record_);
}

void Suspension::suspend(Cause cause, std::string why) {
  cause_ = cause;
  why_ = std::move(why);
  life_.suspend(reason());
  runtime_.log(LogLine::Level::kWarning, reason());
}

void Suspension::add_peers() {
  for (const ClusterNode& node : record_.nodes)
    if (node.id != runtime_.self() && !node.peer.empty()) links_.add(node.id, node.peer);
}

void Suspension::rolled_back(const std::string& why) {
  if (!life_.works()) return;
  const NodeSeams& seams = runtime_.seams();
  if (seams.witness != nullptr) seams.witness->distrusts(Distrust::kDisowned, why);
  runtime_.log(LogLine::Level::kError, "it stops voting and serving: " + why);
  life_.suspend(why);
  life_.withdraw(why);
  reopen_after([files = seams.files, dir = runtime_.options().data_dir, why](Identity&) {
    return write_marker(*files, dir, Marker::kRolledBack, why);
  });
}

void Suspension::note_recovered(std::uint64_t batch) {
  recovered_batches_ = {batch};
}

void Suspension::describe(net::Hello& hello, const ClusterRecord& /*record*/) const {
  hello.recovered_batches = recovered_batches_;
  if (!active()) return;
  hello.suspended = cause_;
  hello.incarnation = 0;  // This makes older releases refuse it too.
}

void Suspension::heard(const net::Hello& hello) {
  if (hello.founding.cluster_id != record_.cluster_id) return;
  const bool may_judge = hello.suspended == Cause::kNone && hello.record_epoch >= record_.epoch;
  heard_[hello.node] = {may_judge ? hello.receiver : View::kNeeded, runtime_.now()};
}

void Suspension::dialled_by(const net::Hello& hello) {
  if (cause_ != Cause::kMoved || reopens_ || hello.founding.cluster_id != record_.cluster_id)
    return;
  const Options& options = runtime_.options();
  runtime_.log(LogLine::Level::kInfo, "node " + std::to_string(hello.node) + " reaches it at " +
                                          options.peer + ", so it takes part again");
  reopen_after([files = runtime_.seams().files, dir = options.data_dir, address = options.peer](
                   Identity&) { return write_marker(*files, dir, Marker::kAddress, address); });
}

void Suspension::tick() {
  if (cause_ != Cause::kRolledBack || reopens_) return;
  if (!is_spare()) return spare_since_.reset();
  if (!spare_since_) spare_since_ = runtime_.now();
  // Peers that have all gone since their last hellos confirm nothing.
  const auto confirms = [this](const auto& peer) {
    return peer.second.at - *spare_since_ >= kSpareFor;
  };
  if (std::ranges::none_of(heard_, confirms)) return;
  runtime_.log(LogLine::Level::kWarning,
               "the others have a majority, so it rejoins with an empty directory: " + why_);
  const FormerLife life{directory_.identity().founding(), record_, why_, runtime_.date_ms()};
  reopen_after([files = runtime_.seams().files, dir = runtime_.options().data_dir,
                life](Identity&) { return mark_for_setting_aside(*files, dir, life); });
}

bool Suspension::is_current(const Heard& heard) const {
  return runtime_.now() - heard.at <= kHelloCountsFor;
}

bool Suspension::a_peer_says(View view) const {
  return std::ranges::any_of(heard_, [&](const auto& peer) {
    return peer.second.view == view && is_current(peer.second);
  });
}

/// Older releases do not say whether they need this node, so those that answer are counted.
bool Suspension::is_spare() const {
  if (a_peer_says(View::kConnected)) return false;
  if (a_peer_says(View::kSpare)) return true;
  if (a_peer_says(View::kNeeded) || !a_peer_says(View::kUnsaid)) return false;
  const auto is_self = [this](raft::NodeId voter) { return node_of(voter) == runtime_.self(); };
  const auto answers = [this](raft::NodeId voter) {
    const auto peer = heard_.find(node_of(voter));
    return peer != heard_.end() && is_current(peer->second);
  };
  return std::ranges::all_of(record_.groups, [&](const WantedGroup& group) {
    const auto others = static_cast<std::size_t>(std::ranges::count_if(group.voters, answers));
    return std::ranges::none_of(group.voters, is_self) || 2 * others > group.voters.size();
  });
}

void Suspension::reopen_after(NodeDirectory::Change write) {
  reopens_ = true;
  directory_.change_identity(std::move(write), [this](const Result<void>& written) {
    if (written && runtime_.seams().reopen) return runtime_.seams().reopen();
    life_.report(Error(Errc::kFenced, written ? "start this node again"
                                              : "this node's directory could not be written: " +
                                                    written.error().detail));
  });
}

std::string Suspension::reason() const {
  const Options& options = runtime_.options();
  const std::string id = std::to_string(runtime_.self());
  std::string text = why_;
  if (a_peer_says(View::kConnected))
    text += "; its peers refuse it while another directory of node " + id + " is connected";
  if (const auto refused = refusals_.any())
    text += "; " + text_of(*refused, record_.cluster_id, options.data_dir);
  if (cause_ == Cause::kMoved)
    return text + ". It may be a copy, so it serves nothing. If the node has moved, run kvctl " +
           "member update " + id + "=" + options.peer +
           " at another member. If the others have no majority, " +
           "or to make a separate cluster of copies, stop all of them and run kvctl member "
           "update " +
           "--data-dir DIR with the new addresses of all members";
  return text + ". It neither votes nor serves, and keeps its data until each of its groups has " +
         "a majority without it: start the other members. If they cannot form one, put back the " +
         "newest copy of this directory, or stop all nodes and run kvctl recover --survivor with " +
         "all their directories";
}

}  // namespace cairn::kv
