#include "kv/node/hosting/peers/peer_links.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstring>
#include <string_view>
#include <utility>

#include "kv/node/hosting/runtime/peer_trouble.h"
#include "kv/node/replica/member/seams.h"
#include "net/loop/lookup_failures.h"
#include "net/tls/tls_failures.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kBulkRoomBytes = 4u << 20;
/// A removed node stays connected for this long, to learn of its removal and drop its replicas.
constexpr Micros kGracePeriod = std::chrono::seconds{5};
/// A peer counts as silent after this long. Every member gossips once a second.
constexpr Micros kSilenceMax = std::chrono::seconds{5};

/// Explains the transport's reason for the end of a connection to an operator.
std::string trouble_text(const char* reason) {
  if (std::strcmp(reason, "refused") == 0) return "connection refused";
  if (std::strcmp(reason, "timeout") == 0) return "no answer in time";
  if (std::strcmp(reason, "closed") == 0) return "it closed the connection";
  if (std::strcmp(reason, "not_admitted") == 0) return kPeerHasNotAdmitted;
  if (std::strcmp(reason, "unreachable") == 0) return "no route to host";
  if (const auto text = net::lookup_explanation(reason)) return std::string(*text);
  if (std::strcmp(reason, "garbage") == 0 || std::strcmp(reason, "wrong_door") == 0)
    return "what answers there is not a node's peer port, or it speaks TLS";
  return std::string(net::tls_explanation(reason).value_or(reason));
}

/// An added node that turns this one away says why only in its own log, if at all.
std::string advice_on_newcomer(const ClusterNode* node, std::string_view reason) {
  if (node == nullptr || node->incarnation != 0 || (reason != "closed" && reason != "not_admitted"))
    return {};
  return "; start it with --id " + std::to_string(node->id) + " and the members as its --cluster";
}

/// A peer that is only listed may hold the cluster's real data, so nothing suggests emptying it.
std::string advice_on_foreigner(const ClusterNode* member) {
  if (member == nullptr) return {};
  return ", as a node does that was first started without --cluster; start it with its own "
         "directory, or with an empty one and --cluster";
}

}  // namespace

void PeerLinks::open(net::PeerEvents& events, std::function<net::LogPosition()> durable) {
  durable_ = std::move(durable);
  const NodeSeams& seams = runtime_.seams();
  net::PeerSetOptions options;
  options.self = runtime_.self();
  set_ =
      std::make_unique<net::PeerSet>(*seams.transport, *seams.clock, *seams.loop, events, options);
}

Result<void> PeerLinks::start() {
  const auto started = set_->start();
  if (started) return {};
  const std::string where = "peer address " + runtime_.options().peer;
  if (started.error() == boost::system::errc::address_in_use)
    return Error(Errc::kAddressInUse, where + " is in use");
  return Error(Errc::kIo, where + ": " + started.error().message());
}

void PeerLinks::add(NodeNumber node, const std::string& address) {
  facts_[node].address = address;
  set_->add_peer(node, address);
}

void PeerLinks::reset_all() {
  for (const auto& [node, facts] : facts_) set_->reset(node);
}

void PeerLinks::dialled_by(const net::Hello& hello) {
  if (hello.founding.cluster_id != membership_.record().cluster_id) return;
  dialled_epoch_ = std::max(dialled_epoch_, hello.record_epoch);
  note_own_address();
}

/// Connections outlast a change of address, so a new address proves nothing until it is dialled.
void PeerLinks::note_own_address() {
  const ClusterRecord& record = membership_.record();
  const ClusterNode* const me = record.node(runtime_.self());
  if (me != nullptr && (reached_at_.empty() || me->peer == runtime_.options().peer ||
                        dialled_epoch_ >= record.epoch))
    reached_at_ = me->peer;
}

void PeerLinks::follow_record() {
  if (!set_) return;
  note_own_address();
  for (const ClusterNode& node : membership_.record().nodes) {
    departed_.erase(node.id);
    if (node.id == runtime_.self()) continue;
    add(node.id, node.peer);
    // Reconnect if the peer's incarnation differs from the record's: it is a different member.
    if (up(node.id) && !is_connected(node)) set_->reset(node.id);
  }
  for (const auto& [node, facts] : facts_)
    if (membership_.record().node(node) == nullptr)
      departed_.emplace(node, runtime_.now() + kGracePeriod);
}

std::vector<NodeNumber> PeerLinks::drop_departed() {
  std::vector<NodeNumber> nodes;
  for (const auto& [node, until] : departed_) nodes.push_back(node);
  for (const NodeNumber node : nodes) {
    if (departed_[node] > runtime_.now()) continue;
    set_->remove_peer(node);
    facts_.erase(node);
    departed_.erase(node);
  }
  return nodes;
}

void PeerLinks::connected(NodeNumber peer, const net::Hello& hello) {
  PeerFacts& facts = facts_[peer];
  facts.http = hello.http;
  facts.client = hello.client;
  facts.etcd = hello.etcd;
  facts.zone = hello.zone;
  facts.refused = false;
  facts.foreign_cluster = 0;
  facts.incarnation = hello.incarnation;
  facts.nonce = hello.nonce;
  facts.fitness.preference = Fitness::Preference::kNone;  // The peer may have restarted.
  facts.load_told.reset();
  facts.founded = hello.founding.cluster_id != 0;
  facts.heard_at = facts.founded ? std::optional(runtime_.now()) : std::nullopt;
}

void PeerLinks::heard(NodeNumber peer, const net::Gossip& word) {
  PeerFacts& facts = facts_[peer];
  facts.http = word.http;
  facts.client = word.client;
  facts.etcd = word.etcd;
  facts.zone = word.zone;
  const auto handicap = static_cast<Fitness::Handicap>(word.handicap);
  facts.fitness = {
      std::min(handicap, Fitness::Handicap::kStalled), Micros{word.fastest_sync_us},
      std::min(static_cast<Fitness::Preference>(word.preference), Fitness::Preference::kNode)};
  facts.unready = word.unready;
  if (word.record_epoch != 0) facts.heard_at = runtime_.now();
}

void PeerLinks::heard(NodeNumber peer, LoadReport load) {
  if (const auto facts = facts_.find(peer); facts != facts_.end())
    facts->second.load = std::move(load);
}

void PeerLinks::heard(NodeNumber peer, const net::LogPosition& durable) {
  const auto facts = facts_.find(peer);
  // Ignore a delayed frame from the peer's earlier process or data directory.
  if (facts == facts_.end() || durable.nonce != facts->second.nonce) return;
  net::LogPosition& known = facts->second.durable;
  if (durable.nonce != known.nonce || durable.batch > known.batch) known = durable;
}

void PeerLinks::set_foreign_cluster(NodeNumber peer, std::uint64_t cluster_id) {
  if (const auto facts = facts_.find(peer); facts != facts_.end())
    facts->second.foreign_cluster = cluster_id;
}

void PeerLinks::set_load_told(NodeNumber peer, std::optional<LoadReport> load) {
  if (const auto facts = facts_.find(peer); facts != facts_.end())
    facts->second.load_told = std::move(load);
}

void PeerLinks::heard(NodeNumber peer) {
  const auto facts = facts_.find(peer);
  if (facts != facts_.end() && facts->second.heard_at) facts->second.heard_at = runtime_.now();
}

bool PeerLinks::answers(NodeNumber node) const {
  const auto facts = facts_.find(node);
  const bool silent = facts != facts_.end() && facts->second.heard_at &&
                      runtime_.now() - *facts->second.heard_at > kSilenceMax;
  return reaches(node) && !silent;
}

bool PeerLinks::serves_etcd(NodeNumber peer) const {
  const auto facts = facts_.find(peer);
  return facts != facts_.end() && !facts->second.etcd.empty();
}

Fitness PeerLinks::fitness(NodeNumber peer) const {
  const auto facts = facts_.find(peer);
  return facts == facts_.end() ? Fitness() : facts->second.fitness;
}

LinkFacts PeerLinks::link_to(NodeNumber peer) const {
  const auto facts = facts_.find(peer);
  if (facts == facts_.end()) return {};
  const bool may_compress = runtime_.seams().may_compress && runtime_.options().compress;
  return {facts->second.round_trip, may_compress};
}

void PeerLinks::set_round_trip(NodeNumber peer, Micros round_trip) {
  if (const auto facts = facts_.find(peer); facts != facts_.end())
    facts->second.round_trip = round_trip;
}

bool PeerLinks::set_refused(NodeNumber peer, bool refused) {
  const auto facts = facts_.find(peer);
  return facts != facts_.end() && !std::exchange(facts->second.refused, refused) && refused;
}

void PeerLinks::set_too_old(NodeNumber peer, bool too_old) {
  if (const auto facts = facts_.find(peer); facts != facts_.end()) facts->second.too_old = too_old;
}

bool PeerLinks::any_up() const {
  return std::any_of(facts_.begin(), facts_.end(),
                     [this](const auto& peer) { return up(peer.first); });
}

bool PeerLinks::is_connected(const ClusterNode& node) const {
  const auto facts = facts_.find(node.id);
  return facts != facts_.end() && facts->second.incarnation == node.incarnation && up(node.id);
}

std::vector<PeerStatus> PeerLinks::statuses() const {
  std::vector<PeerStatus> all;
  for (const auto& [node, facts] : facts_) {
    if (departed_.count(node) != 0) continue;
    PeerStatus peer{node, facts.address, answers(node), {}};
    if (peer.up) peer.round_trip = facts.round_trip;
    peer.foreign = !up(node) && facts.foreign_cluster != 0 &&
                   std::strcmp(set_->trouble(node), "not_admitted") == 0;
    if (!peer.up && up(node))
      peer.trouble = "it is connected, but silent: it is frozen, or the network drops its packets";
    else if (!peer.up && facts.too_old)
      peer.trouble =
          "refused: it does not offer the cluster's feature level; upgrade it, or lift its "
          "--feature-level; from 0.9.0 or earlier, stop all nodes for the upgrade";
    else if (peer.foreign)
      peer.trouble = "refused: it belongs to another cluster, " +
                     cluster_text(facts.foreign_cluster) +
                     advice_on_foreigner(membership_.record().node(node));
    else if (!peer.up && set_)
      peer.trouble = facts.refused ? "refused: its directory is not the one that this id had"
                                   : trouble_text(set_->trouble(node)) +
                                         advice_on_newcomer(membership_.record().node(node),
                                                            set_->trouble(node));
    all.push_back(std::move(peer));
  }
  return all;
}

void PeerLinks::send_to_all(const net::PeerMessage& message) {
  for (const auto& [peer, facts] : facts_)
    if (up(peer)) send(peer, net::Channel::kControl, message);
}

void PeerLinks::send_raft(raft::GroupId group, raft::Message&& message) {
  // Replace Raft member ids with node ids for the wire. The receiver maps them back.
  if (!set_ || !membership_.is_member(message.to)) return;
  const NodeNumber to = node_of(message.to);
  message.from = runtime_.self();
  message.to = to;
  set_->send_raft(to, group, std::move(message));
}

bool PeerLinks::send_bulk(raft::NodeId member, const net::PeerMessage& message) {
  return membership_.is_member(member) && send(node_of(member), net::Channel::kBulk, message);
}

bool PeerLinks::bulk_has_room(raft::NodeId member) const {
  return set_ && membership_.is_member(member) && set_->up(node_of(member), net::Channel::kBulk) &&
         set_->queued_bytes(node_of(member), net::Channel::kBulk) < kBulkRoomBytes;
}

}  // namespace cairn::kv
