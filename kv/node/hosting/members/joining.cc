#include "kv/node/hosting/members/joining.h"

#include <algorithm>

#include "cairn/kv/options.h"
#include "kv/cluster/identity/identity.h"
#include "kv/command/util/count_text.h"
#include "kv/node/hosting/runtime/health_log.h"
#include "net/wire/wire.h"

namespace cairn::kv {

Result<void> Joining::recall_former_life() {
  auto former = read_former_life(*runtime_.seams().files, runtime_.options().data_dir);
  if (!former) return former.error();
  former_ = std::move(*former);
  former_is_whole_ = former_ && was_set_aside_by_mistake(*runtime_.seams().files,
                                                         runtime_.options().data_dir, *former_);
  return {};
}

void Joining::add_peers() {
  for (const Member& node : runtime_.options().cluster)
    if (node.id != runtime_.self()) links_.add(node.id, node.peer);
  if (former_) begin_return();
}

void Joining::start() {
  const Options& options = runtime_.options();
  FoundingPlan plan;
  plan.members = listed();
  plan.partitions = std::max<std::uint32_t>(options.partitions, 1);
  plan.replicas = options.replicas;
  const Identity& identity = directory_.identity();
  founding_ = std::make_unique<Founding>(runtime_.self(), identity.incarnation(), std::move(plan),
                                         identity.boot());
}

void Joining::found_alone(std::function<void()> done) {
  if (directory_.identity().founded()) {
    founded({}, "no other cluster has called, so it serves again");
    return done();
  }
  founding_under_way_ = true;
  directory_.change_identity(directory_.founding(directory_.lone_record()),
                             [this, done = std::move(done)](const Result<void>& recorded) {
                               founded(recorded, "bootstrapped");
                               done();
                             });
}

void Joining::called_by(const net::Hello& hello) {
  if (!runtime_.options().cluster.empty() || founding_under_way_ ||
      links_.all().contains(hello.node) || callers_.size() == net::kFoundersMax ||
      std::ranges::contains(callers_, hello.node, &Member::id))
    return;
  const Member caller{hello.node, hello.peer};
  callers_.insert(std::ranges::lower_bound(callers_, caller.id, {}, &Member::id), caller);
  runtime_.log(LogLine::Level::kInfo,
               "node " + std::to_string(caller.id) + " counts it as a member of cluster " +
                   cluster_text(hello.founding.cluster_id) + ", so it joins that cluster");
  start();
  if (!caller.peer.empty()) links_.add(caller.id, caller.peer);
}

void Joining::try_founding() {
  if (!founding_ || founding_under_way_) return;
  using Kind = Founding::Decision::Kind;
  const Founding::Decision decision = founding_->decide();
  if (former_) return return_by(decision.record);
  switch (decision.kind) {
    case Kind::kWait:
      return;
    case Kind::kMismatch:
      runtime_.log(LogLine::Level::kError, "the cluster cannot be bootstrapped: " + decision.why);
      return;
    case Kind::kWiped:
      rejoin_ = true;
      begin_join(decision.record);
      return;
    case Kind::kJoin:
      begin_join(decision.record);
      return;
    case Kind::kFound:
    case Kind::kAdopt:
      founding_under_way_ = true;
      directory_.change_identity(
          directory_.founding(decision.record),
          [this](const Result<void>& recorded) { founded(recorded, "bootstrapped"); });
      return;
  }
}

void Joining::announce() {
  for (const auto& [peer, facts] : links_.all()) say_founding(peer);
}

void Joining::on_up(const net::Hello& hello) {
  if (!founding_) return;
  founding_->heard(hello);
  announce();
  try_founding();
  // Rejoin through any peer of this node's previous cluster. `founding_` listens only to the nodes
  // in the options, and all of those may have left the cluster.
  if (former_ && !founding_under_way_ && hello.founding.cluster_id == former_->record.cluster_id)
    begin_join(hello.founding);
}

void Joining::heard(NodeNumber from, const net::FoundingWord& word) {
  if (!founding_ || word.version == 0) return;
  const auto before = founding_->word_to(from);
  founding_->told(from, word);
  if (before != founding_->word_to(from)) say_founding(from);
  try_founding();
}

void Joining::join_by(const ClusterRecord& record) {
  if (target_.cluster_id == 0 || record.cluster_id != target_.cluster_id) return;
  if (record.epoch <= candidate_.epoch || founding_under_way_) return;
  meet(record);
  // Check the `partitions` option only if the cluster was never resharded. Otherwise a node may be
  // configured with any of the past counts.
  const std::uint32_t asked = runtime_.options().partitions;
  if (asked != 0 && asked != target_.partitions && !record.resharding.map) {
    runtime_.log(LogLine::Level::kError,
                 "this node does not join: the cluster was bootstrapped with " +
                     count_text(target_.partitions, "partition") +
                     ", and this node asks for another number");
    return;
  }
  const ClusterNode* me = record.node(runtime_.self());
  if (me == nullptr || me->incarnation != directory_.identity().incarnation()) return;
  founding_under_way_ = true;
  directory_.change_identity(
      [founding = target_, record, generation = me->generation](Identity& identity) {
        return identity.record_joining(founding, record, generation);
      },
      [this](const Result<void>& recorded) { founded(recorded, "joined"); });
}

void Joining::describe(net::Hello& hello) const {
  const Identity& identity = directory_.identity();
  hello.founding = founding_ ? founding_->proposal() : identity.founding();
  hello.rejoin = rejoin_ && !identity.founded();
}

std::string Joining::reason() const {
  const Options& options = runtime_.options();
  const std::string id = std::to_string(runtime_.self());
  if (rejoin_) {
    std::string lost = "this directory was lost, copied or rolled back: ";
    if (former_)
      lost = "its data were set aside (" + former_->why + ", quarantine/" +
             std::to_string(former_->folder) + "): ";
    const auto refused = refusals_.any();  // even if other returning nodes are connected
    using Verdict = net::HelloReply::Verdict;
    const Verdict verdict = refused ? refused->why.verdict : Verdict::kBusy;
    if (verdict == Verdict::kUnknownNode)
      return lost + "its id is not a member any more: kvctl member add " + id + "=" + options.peer +
             " brings it back";
    if (verdict == Verdict::kWiped)
      return lost + "its peers refuse it while another directory of node " + id + " is connected";
    if (former_ && former_is_whole_)
      return lost + "they are whole, and an older version could not read them. If no majority " +
             "takes this node back, stop it and make that folder its data directory";
    return lost +
           "it asks its peers to come back as a learner, which they grant once each of its groups "
           "has a majority without it. If one cannot, put back its directory or run kvctl recover; "
           "after a restore, restore every member's directory";
  }
  if (!callers_.empty() && !links_.any_up())
    return "node " + std::to_string(callers_[0].id) +
           " counts it as a member, and is not connected: if that lasts, give this node --cluster";
  if (target_.cluster_id != 0)
    return candidate_.node(runtime_.self()) != nullptr
               ? "added: waits for its place in the cluster"
               : "waits for the cluster's record of its members";
  const std::string add = "add it with kvctl member add " + id + "=" + options.peer;
  bool listed = false;
  for (const Member& m : options.cluster) listed = listed || m.id == runtime_.self();
  if (!listed) return "not a member yet: " + add;
  const std::string unfounded = "the cluster is not bootstrapped yet: ";
  const std::string missing = unreached_text(links_.statuses());
  if (missing.empty())
    return unfounded +
           (founding_ && !founding_under_way_ ? founding_->decide().why : "it is being recorded");
  return unfounded + "not every initial member was reached: " + missing +
         "; if the cluster exists already, this node is not a member yet: " + add;
}

void Joining::say_founding(NodeNumber peer) {
  if (!founding_ || founding_under_way_ || !links_.networked() || former_) return;
  auto word = founding_->word_to(peer);
  if (!word) return;
  net::Gossip gossip;
  gossip.http = runtime_.options().http;
  gossip.client = runtime_.options().client;
  gossip.etcd = runtime_.etcd_address();
  gossip.zone = runtime_.options().zone;
  gossip.founding = std::move(*word);
  (void)links_.send(peer, net::Channel::kControl, net::PeerMessage(std::move(gossip)));
}

void Joining::begin_join(const net::FoundingRecord& founding) {
  if (target_ == founding || founding.cluster_id == 0) return;
  target_ = founding;
  candidate_ = {};
  runtime_.log(LogLine::Level::kInfo, "found a cluster to join");
  links_.set_cluster_id(founding.cluster_id);
  links_.reset_all();
}

void Joining::begin_return() {
  rejoin_ = true;
  begin_join(former_->founding);
  if (target_.cluster_id != 0)
    join_by(former_->record);
  else
    meet(former_->record);  // its identity was lost: the peers name the cluster
}

void Joining::return_by(const net::FoundingRecord& founding) {
  if (founding.cluster_id == 0) return;
  const std::uint64_t known = std::max(former_->founding.cluster_id, former_->record.cluster_id);
  if (known != 0 && founding.cluster_id != known)
    runtime_.log(LogLine::Level::kError,
                 "its peers belong to another cluster than the one that its data were of");
  else
    begin_join(founding);
}

void Joining::meet(const ClusterRecord& record) {
  candidate_ = record;
  for (const ClusterNode& node : record.nodes) {
    if (node.id == runtime_.self() || node.peer.empty()) continue;
    links_.add(node.id, node.peer);
  }
}

void Joining::founded(const Result<void>& recorded, const char* how) {
  founding_under_way_ = false;
  if (!life_.joining()) return;
  founding_.reset();
  Result<void> opened = recorded ? events_.open_data() : recorded;
  if (!opened) {
    const std::string what =
        "the new cluster's data could not be opened: " + opened.error().message();
    if (opened.error().code == Errc::kDiskFull && runtime_.seams().reopen)
      return life_.await_room(what);
    opened.error().code == Errc::kInternal ? life_.fail(what) : life_.mark_faulted(what);
    return;
  }
  runtime_.log(LogLine::Level::kInfo,
               std::string(how) + ": " +
                   count_text(membership_.record().partition_map().serving(), "partition") +
                   " on " + count_text(membership_.record().nodes.size(), "node"));
  target_ = {};
  candidate_ = {};
  rejoin_ = false;
  former_.reset();
  refusals_.clear();
  links_.set_cluster_id(directory_.identity().founding().cluster_id);
  links_.follow_record();
  // Reconnect, so that the peers get new handshakes that carry the founding record.
  links_.reset_all();
  events_.begin_serving();
}

}  // namespace cairn::kv
