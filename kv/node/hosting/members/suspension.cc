#include "kv/node/hosting/members/suspension.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string_view>
#include <utility>

#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/identity/markers.h"
#include "kv/cluster/identity/quarantine.h"
#include "kv/cluster/placement/hash.h"
#include "kv/command/util/bytes.h"

namespace cairn::kv {
namespace {

/// A hello counts as current for this long. Peers that refuse each other send two a second.
constexpr Micros kHelloCountsFor = std::chrono::seconds{2};
/// The node quarantines its data only after the others have had majorities without it for this
/// long. That is longer than a peer needs to notice that another peer is gone.
constexpr Micros kSpareFor = std::chrono::seconds{2};

/// Says whether `--cluster` lists this node at its `--peer`, and no member at its recorded address.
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

constexpr unsigned kHalfDigestBits = 32;

/// Hashes the record's addresses. The upper half covers the sender's address, and the lower half
/// the addresses of all nodes but the receiver.
std::uint64_t address_digest(const ClusterRecord& record, NodeNumber sender, NodeNumber receiver) {
  std::string own, all;
  for (const ClusterNode& node : record.nodes) {
    if (node.id == sender) own = node.peer;
    if (node.id != receiver) all += std::to_string(node.id) + "=" + node.peer + " ";
  }
  return hash_bytes(own, {}) << kHalfDigestBits | hash_bytes(all, {}) >> kHalfDigestBits;
}

/// Says whether the sender has its recorded address, and its peer list was not edited offline.
bool is_recorded_member(const net::Hello& hello, const ClusterRecord& record) {
  const std::uint64_t expected = address_digest(record, hello.node, hello.to);
  if (hello.address_digest == 0 || hello.address_digest == expected) return true;
  return !hello.addresses_corrected && (hello.address_digest ^ expected) >> kHalfDigestBits == 0;
}

/// Decodes the log batch that each boot recovered, keyed by the boot's nonce. If the current boot
/// has replaced a boot that was never announced to peers, it inherits that boot's batch.
std::map<std::uint64_t, std::uint64_t> decode_recovered_batches(std::string_view bytes,
                                                                const Identity& identity) {
  std::map<std::uint64_t, std::uint64_t> batches;
  ByteReader reader(bytes);
  for (std::size_t left = bytes.size() / (2 * sizeof(std::uint64_t)); left > 0; --left) {
    auto nonce = reader.le<std::uint64_t>();
    if (left == 1 && std::ranges::count(identity.boots(), nonce, &net::BootNonce::nonce) == 0)
      nonce = identity.nonce();
    batches[nonce] = reader.le<std::uint64_t>();
  }
  return batches;
}

}  // namespace

Result<void> Suspension::open() {
  const Options& options = runtime_.options();
  wal::FileSystem& files = *runtime_.seams().files;
  const Identity& identity = directory_.identity();
  founding_ = identity.founding();
  if (identity.founded())
    record_ = identity.cluster().epoch != 0 ? identity.cluster()
                                            : first_cluster_record(identity.founding());
  bool is_new_address = false;
  if (!options.peer.empty()) {
    const auto stored = read_marker(files, options.data_dir, Marker::kAddress);
    if (!stored && stored.error().code != Errc::kCorrupt) return stored.error();
    const std::optional<std::string> last_address = stored ? *stored : std::nullopt;
    if (has_moved(last_address)) {
      suspend(Cause::kMoved, "its peers know it at " + record_.node(runtime_.self())->peer +
                                 ", and it listens at " + options.peer);
      return {};
    }
    is_new_address = last_address != options.peer;
  }
  if (identity.founded()) {
    const auto verdict = read_marker(files, options.data_dir, Marker::kRolledBack);
    if (!verdict && verdict.error().code != Errc::kCorrupt) return verdict.error();
    // A corrupt marker file still counts as a rollback.
    if (!verdict || *verdict) {
      suspend(Cause::kRolledBack, verdict ? **verdict : "it has found that disks were rolled back");
      return {};
    }
  }
  if (!is_new_address) return {};
  return write_marker(files, options.data_dir, Marker::kAddress, options.peer);
}

Result<void> Suspension::identity_damaged(const std::string& what) {
  const std::string& dir = runtime_.options().data_dir;
  const Identity::Remains left = Identity::remains(*runtime_.seams().files, dir);
  founding_ = left.founding;
  record_ = left.record;
  if (record_.epoch == 0 && founding_.cluster_id != 0) record_ = first_cluster_record(founding_);
  damaged(dir + "/" + what);
  return directory_.open_stand_in();
}

/// Says whether the node's address has changed. One that always differed from the record's, as
/// behind NAT, has not. Older releases did not store the last address, so there --cluster decides.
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
  links_.set_cluster_id(record_.cluster_id);
  std::map<NodeNumber, std::string> peers;
  for (const ClusterNode& node : record_.nodes) peers[node.id] = node.peer;
  // Of a damaged identity, only the founders may be left, or nobody. A copy from before the cluster
  // grew knows only itself.
  if ((!directory_.identity().founded() && record_.epoch <= 1) || record_.nodes.size() == 1)
    for (const Member& listed : runtime_.options().cluster) peers[listed.id] = listed.peer;
  for (const auto& [id, address] : peers)
    if (id != runtime_.self() && !address.empty()) links_.add(id, address);
}

void Suspension::rolled_back(const std::string& why) {
  if (!life_.works()) return;
  const NodeSeams& seams = runtime_.seams();
  if (seams.witness != nullptr) seams.witness->distrusts(Distrust::kDisowned, why);
  stop_and_reopen(why, [files = seams.files, dir = runtime_.options().data_dir, why](Identity&) {
    const Result<void> written = write_marker(*files, dir, Marker::kRolledBack, why);
    // If the write fails, rename another marker, which works on a full disk: only the name matters.
    return written ? written : rename_marker(*files, dir, Marker::kAddress, Marker::kRolledBack);
  });
}

void Suspension::stop_and_reopen(const std::string& why, NodeDirectory::Change write) {
  runtime_.log(LogLine::Level::kError, "it stops voting and serving: " + why);
  life_.suspend(why);
  life_.withdraw(why);
  reopen_after(std::move(write));
}

void Suspension::superseded(NodeNumber by, std::uint64_t successor) {
  const std::string why = "cluster " + cluster_text(record_.cluster_id) +
                          " was recovered without this directory and goes on as cluster " +
                          cluster_text(successor);
  if (reopens_) return;
  // A moved node keeps its data: it may be a copy, which once emptied could replace its original.
  if (cause_ == Cause::kMoved) {
    const std::string advice = why +
                               ": empty the directory, but for any backups and hidden files, if "
                               "this node is to join that cluster";
    if (why_ != advice) suspend(cause_, advice);
    return;
  }
  const NodeSeams& seams = runtime_.seams();
  FormerLife life{{}, record_, why + ", says node " + std::to_string(by), runtime_.date_ms()};
  life.record.cluster_id = successor;
  if (seams.witness != nullptr) seams.witness->distrusts(Distrust::kSuperseded, life.why);
  const std::string& dir = runtime_.options().data_dir;
  runtime_.log(LogLine::Level::kError, life.why + ": its data go to " + dir + "/quarantine");
  reopen_after([files = seams.files, dir, life](Identity&) {
    return mark_for_setting_aside(*files, dir, life);
  });
}

void Suspension::note_recovered(std::uint64_t batch) {
  const Options& options = runtime_.options();
  if (options.peer.empty()) return;
  wal::FileSystem& files = *runtime_.seams().files;
  const auto warn = [this](const Error& error) {
    runtime_.log(LogLine::Level::kWarning, "its peers may miss a rollback: " + error.message());
  };
  const auto stored = read_marker(files, options.data_dir, Marker::kRecoveredBatches);
  if (!stored) warn(stored.error());
  auto batches =
      decode_recovered_batches(stored ? stored->value_or("") : "", directory_.identity());
  batches.try_emplace(directory_.identity().nonce(), batch);
  std::string bytes;
  recovered_batches_.clear();
  for (const net::BootNonce& boot : directory_.identity().boots()) {
    const std::uint64_t found = batches[boot.nonce];
    if (found == 0 && recovered_batches_.empty()) continue;
    recovered_batches_.push_back(found);
    append_le(bytes, boot.nonce);
    append_le(bytes, found);
  }
  if (auto done = write_marker(files, options.data_dir, Marker::kRecoveredBatches, bytes); !done)
    warn(done.error());
}

void Suspension::describe(net::Hello& hello, const ClusterRecord& record) const {
  hello.recovered_batches = recovered_batches_;
  hello.address_digest = address_digest(active() ? record_ : record, hello.node, hello.to);
  if (!active()) return;
  hello.founding = founding_;
  // Peers read only the cluster's id from this hello, but the record around it must be well-formed.
  if (founding_.cluster_id == 0 && record_.epoch != 0) {
    hello.founding = founding_after(record_);
    hello.founding.cluster_id = record_.cluster_id;
  }
  hello.suspended = cause_;
  hello.incarnation = 0;  // This makes older releases refuse the hello too.
}

void Suspension::heard(const net::Hello& hello) {
  const std::uint64_t theirs = hello.founding.cluster_id;
  if (theirs == 0 || (record_.epoch != 0 && theirs != record_.cluster_id)) return;
  const bool may_judge = hello.suspended == Cause::kNone && hello.record_epoch >= record_.epoch;
  heard_[hello.node] = {may_judge ? hello.receiver : View::kNeeded, runtime_.now()};
}

void Suspension::dialled_by(const net::Hello& hello) {
  if (cause_ == Cause::kRolledBack && counts_receiver(hello) && !hello.peer.empty() &&
      hello.founding.cluster_id == record_.cluster_id && !links_.all().contains(hello.node))
    links_.add(hello.node, hello.peer);
  if (cause_ != Cause::kMoved || reopens_ || hello.founding.cluster_id != record_.cluster_id ||
      !is_recorded_member(hello, record_))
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
  // Require a hello that arrived after kSpareFor had passed: all peers may have died meanwhile.
  const auto confirms = [this](const auto& peer) {
    return peer.second.at - *spare_since_ >= kSpareFor;
  };
  if (std::ranges::none_of(heard_, confirms)) return;
  runtime_.log(LogLine::Level::kWarning,
               "the others have a majority, so it rejoins with an empty directory: " + why_);
  const FormerLife life{founding_, record_, why_, runtime_.date_ms()};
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

/// Says whether the others have majorities without this node.
bool Suspension::is_spare() const {
  return a_peer_says(View::kSpare) && !a_peer_says(View::kConnected);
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
