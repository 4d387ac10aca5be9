#include "kv/node/hosting/members/peer_admission.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <utility>

#include "cairn/kv/options.h"
#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/identity/identity.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/engine/engine.h"
#include "kv/node/replica/member/seams.h"
#include "kv/node/replica/routing/routes.h"

namespace cairn::kv {
namespace {

constexpr Micros kAskEvery = std::chrono::milliseconds{500};
/// How long to wait for a connected process to answer. A restarted machine resets the old
/// connection at once, so only a machine that has vanished takes this long.
constexpr Micros kConnectedAnswersWithin = std::chrono::seconds{1};
constexpr Micros kRejoinTimeout = std::chrono::seconds{3};
/// In a restored cluster, a node with an empty directory replaces a member that has never connected
/// only after trying to join for this long. The node may have been started before its restore.
constexpr Micros kRestoreGrace = std::chrono::seconds{5};
/// A listed node waits this long for the others, since one change can add all of them at once.
constexpr Micros kOthersAskWithin = std::chrono::seconds{3};

/// Says whether `record` has an address that the local replica of the metadata group does not know.
bool has_corrected_addresses(const ClusterRecord& record, const Identity& identity,
                             Engine& engine) {
  ClusterRecord applied = first_cluster_record(identity.founding());
  if (const auto item = engine.get(kMetadataGroup, kClusterKey); item && item->has_value())
    if (auto decoded = decode_cluster_record((**item).value)) applied = std::move(*decoded);
  return std::ranges::any_of(record.nodes, [&](const ClusterNode& node) {
    const ClusterNode* const known = applied.node(node.id);
    return known != nullptr && known->peer != node.peer;
  });
}

/// Returns the verdict while this node admits no peers: kBusy, or kWiped if the sender's directory
/// was rolled back. That takes proof, because this node no longer records its peers' restarts.
PeerAdmission::Verdict verdict_of_absent_node(const net::Hello& hello, const Identity& me,
                                              const PeerLinks& links) {
  using enum net::HelloReply::Verdict;
  const auto met = me.peers().find(hello.node);
  if (!me.founded() || hello.founding != me.founding() || hello.rejoin || met == me.peers().end() ||
      met->second.incarnation != hello.incarnation || hello.boots.empty() ||
      met->second.boot < hello.boots.front().boot)
    return kBusy;
  const auto known = links.all().find(hello.node);
  const bool is_rolled_back =
      judge(hello, me, {{hello.node, hello.incarnation}}, hello.record_epoch).verdict == kWiped ||
      (known != links.all().end() && has_lost_log(hello, known->second.durable));
  return is_rolled_back ? kWiped : kBusy;
}

}  // namespace

net::Hello PeerAdmission::make_hello(NodeNumber to, net::Channel channel) const {
  net::Hello hello;
  hello.feature_level = levels_.offered();
  hello.channel = channel;
  hello.node = runtime_.self();
  hello.to = to;
  hello.incarnation = directory_.identity().incarnation();
  hello.boot = directory_.identity().boot();
  hello.nonce = directory_.identity().nonce();
  hello.boots = directory_.identity().boots();
  hello.http = runtime_.options().http;
  hello.client = runtime_.options().client;
  hello.etcd = runtime_.etcd_address();
  hello.zone = runtime_.options().zone;
  hello.wall_ms = runtime_.cluster_clock().own_vote_ms();
  hello.record_epoch = membership_.record().epoch;
  hello.addresses_corrected =
      storage_.has_engine() &&
      has_corrected_addresses(membership_.record(), directory_.identity(), storage_.engine());
  hello.receiver = view_of(to);
  if (const ClusterNode* me = membership_.record().node(runtime_.self())) hello.peer = me->peer;
  joining_.describe(hello);
  suspension_.describe(hello, membership_.record());
  return hello;
}

bool PeerAdmission::counts(NodeNumber node) const {
  return life_.suspension().empty() && !membership_.removed() &&
         membership_.record().node(node) != nullptr;
}

net::Hello::Receiver PeerAdmission::view_of(NodeNumber node) const {
  using enum net::Hello::Receiver;
  if (links_.up(node)) return kConnected;
  if (!counts(node)) return kStranger;
  if (!life_.works()) return kNeeded;
  const raft::NodeId member = membership_.member_of(node);
  const ClusterRecord& record = membership_.record();
  for (raft::GroupId group = 0; group < record.groups.size(); ++group) {
    const Replica* const here = replicas_.find(group);
    const raft::Configuration wanted{.voters = record.groups[group].voters};
    const raft::Configuration& config =
        here != nullptr && here->has_state() ? here->core().config() : wanted;
    for (const auto* voters : {&config.voters, &config.voters_outgoing})
      if (std::ranges::contains(*voters, member) &&
          !(gossip_.is_led(group) && have_majority_without(*voters, member)))
        return kNeeded;
  }
  return kSpare;
}

bool PeerAdmission::have_majority_without(const std::vector<raft::NodeId>& voters,
                                          raft::NodeId member) const {
  const auto answers = [&](raft::NodeId voter) {
    return voter != member && membership_.is_member(voter) && links_.reaches(node_of(voter)) &&
           !requests_.is_silent(node_of(voter));
  };
  return 2 * static_cast<std::size_t>(std::ranges::count_if(voters, answers)) > voters.size();
}

/// A sole member can miss no change. LoneStore takes such a hello for the sign of a rollback.
bool PeerAdmission::has_joined_meanwhile(const net::Hello& hello) const {
  const ClusterRecord& record = membership_.record();
  return life_.works() && counts_receiver(hello) && !hello.peer.empty() &&
         hello.founding.cluster_id == record.cluster_id && hello.record_epoch > record.epoch &&
         record.node(hello.node) == nullptr && record.nodes.size() > 1;
}

Judgement PeerAdmission::judge_hello(const net::Hello& hello) const {
  std::vector<KnownMember> members = known_members();
  if (has_joined_meanwhile(hello)) members.push_back({hello.node, 0});
  Judgement judgement = judge(hello, directory_.identity(), members, membership_.record().epoch);
  const auto known = links_.all().find(hello.node);
  if (judgement.verdict == Verdict::kAccepted && known != links_.all().end() &&
      has_lost_log(hello, known->second.durable))
    judgement.verdict = Verdict::kWiped;
  return judgement;
}

void PeerAdmission::on_hello(const net::Hello& hello, const std::function<void(Verdict)>& verdict) {
  if (life_.stop_requested() || life_.withdrawn())
    return verdict(verdict_of_absent_node(hello, directory_.identity(), links_));
  if (suspension_.active()) suspension_.heard(hello);
  if (hello.suspended == net::Hello::Suspended::kRolledBack) links_.set_refused(hello.node, true);
  if (hello.suspended != net::Hello::Suspended::kNone) return verdict(Verdict::kBusy);
  if (suspension_.active())
    return verdict(verdict_of_absent_node(hello, directory_.identity(), links_));
  if (hello.receiver == net::Hello::Receiver::kConnected && !links_.up(hello.node))
    taken_at_.insert(hello.node);
  else
    taken_at_.erase(hello.node);
  const Judgement judgement = judge_hello(hello);
  const bool may_enter = judgement.verdict == Verdict::kAccepted || hello.rejoin;
  const bool too_old = may_enter && levels_.refuses(hello);
  links_.set_too_old(hello.node, too_old);
  if (too_old) return verdict(Verdict::kProtocol);
  if (judgement.verdict == Verdict::kWiped && hello.rejoin) {
    consider_rejoin(hello, verdict);
    return;
  }
  if (links_.set_refused(hello.node, judgement.verdict == Verdict::kWiped))
    runtime_.log(LogLine::Level::kWarning,
                 "refuses node " + std::to_string(hello.node) +
                     ": its directory is not the one that this id had; it was lost, copied or "
                     "rolled back");
  if (judgement.verdict != Verdict::kAccepted || !judgement.store_first) {
    verdict(judgement.verdict);
    return;
  }
  if (!ask_connected(hello, verdict)) store_and_admit(hello, verdict);
}

bool PeerAdmission::ask_connected(const net::Hello& hello,
                                  const std::function<void(Verdict)>& verdict) {
  const auto known = links_.all().find(hello.node);
  if (!life_.running() || known == links_.all().end() || !links_.answers(hello.node)) return false;
  const PeerFacts& connected = known->second;
  if (connected.incarnation != hello.incarnation || connected.nonce == hello.nonce) return false;
  const Micros asked = runtime_.now();
  const auto answered = [this, hello, verdict, asked](const std::optional<RpcReply>& reply) {
    if (!life_.works()) return verdict(Verdict::kBusy);
    // Count any message since the ping as an answer, since the reply may be queued behind it.
    const PeerFacts* const other = links_.up(hello.node) ? &links_.all().at(hello.node) : nullptr;
    if (other == nullptr || other->nonce == hello.nonce || (!reply && other->heard_at <= asked))
      return store_and_admit(hello, verdict);
    if (reply && std::exchange(waiting_copies_[hello.node], hello.nonce) != hello.nonce)
      runtime_.log(LogLine::Level::kWarning,
                   "a copy of node " + std::to_string(hello.node) +
                       " waits while the original answers: stop the copy");
    verdict(Verdict::kBusy);
  };
  return requests_.try_request(hello.node, net::Channel::kControl, RequestKind::kPing, {},
                               asked + kConnectedAnswersWithin, answered);
}

/// Durably records the peer's incarnation and boot, and only then admits the peer.
void PeerAdmission::store_and_admit(const net::Hello& hello,
                                    const std::function<void(Verdict)>& verdict) {
  // Check the hello again, so that a peer that would now be refused cannot overwrite its record.
  if (const Verdict now = judge_hello(hello).verdict; now != Verdict::kAccepted)
    return verdict(now);
  directory_.change_identity(
      [node = hello.node, triple = triple_of(hello)](Identity& identity) -> Result<void> {
        const auto known = identity.peers().find(node);
        if (known != identity.peers().end() && known->second == triple) return {};
        return identity.record_peer(node, triple);
      },
      [this, hello, verdict](const Result<void>& stored) {
        // Check again: the cluster record may have changed while the boot was being stored.
        verdict(stored ? judge_hello(hello).verdict : Verdict::kBusy);
      });
}

net::HelloReply PeerAdmission::reply_to_refused(const net::Hello& hello, Verdict verdict) const {
  if (!storage_.has_engine()) return {verdict};
  const auto item = storage_.engine().get(kMetadataGroup, kPredecessorsKey);
  if (!item || !item->has_value()) return {verdict};
  const std::vector<std::uint64_t> before = decode_predecessors((**item).value);
  const bool superseded =
      std::find(before.begin(), before.end(), hello.founding.cluster_id) != before.end();
  if (!superseded) return {verdict};
  return {Verdict::kWiped, net::kProtocolMax, directory_.identity().founding().cluster_id};
}

void PeerAdmission::on_refused(NodeNumber peer, const net::PeerRefusal& refusal) {
  if (refusal.successor != 0 && suspension_.active())
    return suspension_.superseded(peer, refusal.successor);
  if (refusal.successor != 0 && life_.works()) return superseded(peer, refusal.successor);
  net::PeerRefusal why = refusal;
  const std::uint64_t mine = directory_.identity().founding().cluster_id;
  if (mine != 0 && why.cluster_id != 0 && why.cluster_id != mine) {
    why.verdict = Verdict::kForeignCluster;  // overrides the peer's own verdict
    why.successor = 0;
  }
  links_.set_foreign_cluster(peer, why.verdict == Verdict::kForeignCluster ? why.cluster_id : 0);
  if (why.verdict == Verdict::kWiped && suspension_.active()) return;  // expected while suspended
  if (why.verdict == Verdict::kBusy) {
    if (!life_.running()) refusals_.end(peer);  // the peer now requests a place for this node
    return;
  }
  // Ignore a refusal from a non-member: a removed node with an old record refuses all newer nodes.
  const bool listens = !life_.running() || membership_.record().node(peer) != nullptr;
  if (listens && refusals_.heard(peer, why)) {
    // A new node is started before it is added, so this refusal is a step of every join.
    if (why.verdict == Verdict::kUnknownNode && !directory_.identity().founded())
      runtime_.log(LogLine::Level::kInfo,
                   "node " + std::to_string(peer) + " does not know this node yet: it waits for " +
                       "kvctl member add " + std::to_string(runtime_.self()) + "=" +
                       runtime_.options().peer);
    else
      runtime_.log(LogLine::Level::kError, text_of({peer, why}, mine, runtime_.options().data_dir));
  }
  if (why.verdict != Verdict::kWiped) return;
  if (!directory_.identity().founded())
    joining_.ask_to_rejoin();
  else
    suspension_.rolled_back("its directory was rolled back or copied: node " +
                            std::to_string(peer) + " knows a newer state of it");
}

void PeerAdmission::on_up(NodeNumber peer) {
  taken_at_.erase(peer);
  refusals_.end(peer);
  applicants_.erase(peer);
}

std::vector<std::string> PeerAdmission::obstacles() const {
  std::vector<std::string> all;
  if (suspension_.active()) return {suspension_.reason()};
  // Ignore refusals from nodes that were added but have not joined: they are in no group yet.
  Refusals of_members = refusals_;
  of_members.keep([this](NodeNumber node) { return membership_.member_of(node) != raft::kNobody; });
  if (const auto refused = of_members.any(); refused && !links_.any_up() && !life_.joining())
    all.push_back(text_of(*refused, directory_.identity().founding().cluster_id,
                          runtime_.options().data_dir));
  if (!taken_at_.empty() && !links_.any_up() && life_.running())
    all.push_back("its peers make it wait while another process of node " +
                  std::to_string(runtime_.self()) + " is connected: if this is a copy, stop it");
  for (std::string& reason : std::array{address_reason(), restored_alone()})
    if (!reason.empty()) all.push_back(std::move(reason));
  return all;
}

bool PeerAdmission::has_founded_alone() const {
  if (!life_.running()) return false;
  const std::vector<net::Founder>& founders = directory_.identity().founding().founders;
  return founders.size() == 1 && founders[0].incarnation == directory_.identity().incarnation();
}

/// A sole founder has met every past member, so an outdated list brings back no removed node.
std::vector<Member> PeerAdmission::listed_strangers() const {
  std::vector<Member> strangers;
  if (!has_founded_alone()) return strangers;
  for (const Member& listed : runtime_.options().cluster)
    if (membership_.record().node(listed.id) == nullptr &&
        !directory_.identity().peers().contains(listed.id) && listed.id != runtime_.self())
      strangers.push_back(listed);
  return strangers;
}

/// A stranger is refused before on_hello(), so only its dialling shows that it runs.
void PeerAdmission::on_dialled(const net::Hello& hello) {
  suspension_.dialled_by(hello);
  if (has_joined_meanwhile(hello)) {
    links_.add(hello.node, hello.peer);
    links_.follow_record();  // That drops the link again, unless the peer's record comes in time.
  }
  if (std::ranges::count(listed_strangers(), hello.node, &Member::id) == 0) return;
  if (hello.founding.cluster_id == 0 && !hello.rejoin)
    newcomers_.try_emplace(hello.node, runtime_.now());
  else
    newcomers_.erase(hello.node);
}

void PeerAdmission::add_listed_nodes() {
  if (newcomers_.empty() || adding_ || !life_.works() || life_.listens()) return;
  const std::vector<Member> strangers = listed_strangers();
  MemberChange change;
  bool has_waited = false;
  for (const Member& stranger : strangers) {
    const auto asked = newcomers_.find(stranger.id);
    if (asked == newcomers_.end()) continue;
    change.add.push_back({stranger.id, stranger.peer});
    has_waited = has_waited || runtime_.now() >= asked->second + kOthersAskWithin;
  }
  if (change.add.empty()) return newcomers_.clear();
  if (change.add.size() < strangers.size() && !has_waited) return;
  adding_ = true;
  admin_.change_members(change, runtime_.now() + kRejoinTimeout,
                        [this](const Result<MemberPlan>&) { adding_ = false; });  // or again
}

std::optional<NodeWarning> PeerAdmission::unused_list_warning() const {
  if (!has_founded_alone()) return std::nullopt;
  const std::vector<ClusterNode>& nodes = membership_.record().nodes;
  const bool is_alone = std::ranges::all_of(nodes, [this](const ClusterNode& node) {
    return node.id == runtime_.self() || node.state == ClusterNode::State::kJoining;
  });
  std::string strangers;
  for (const Member& listed : listed_strangers())
    strangers += " " + std::to_string(listed.id) + "=" + listed.peer;
  if (!strangers.empty())
    return NodeWarning{
        "--cluster is not in effect yet, because this directory has bootstrapped a cluster alone" +
            std::string(is_alone ? " and holds its only copy" : "") +
            ": it adds new nodes once they run, as kvctl member add" + strangers +
            " would; if they have data, check whether this directory is an old copy",
        is_alone};
  const auto is_listed = [this](const ClusterNode& node) {
    return node.id != runtime_.self() &&
           std::ranges::count(runtime_.options().cluster, node.id, &Member::id) != 0;
  };
  // Active members also count as joining while replicas move between them, so ask Raft.
  const auto has_one_voter = [](const auto& one) {
    return one.second->core().config().voters.size() == 1;
  };
  if (!is_alone || std::ranges::none_of(nodes, is_listed) ||
      std::ranges::none_of(replicas_, has_one_voter))
    return std::nullopt;
  return NodeWarning{
      "the listed nodes are added, and this node holds the only copy until they have caught up",
      true};
}

std::vector<KnownMember> PeerAdmission::known_members() const {
  std::vector<KnownMember> members;
  if (directory_.identity().founded()) {
    for (const ClusterNode& node : membership_.record().nodes)
      members.push_back({node.id, node.incarnation});
    return members;
  }
  for (const Member& m : joining_.listed()) members.push_back({m.id, 0});
  for (const ClusterNode& node : joining_.known_record().nodes)
    if (std::none_of(members.begin(), members.end(),
                     [&](const KnownMember& known) { return known.id == node.id; }))
      members.push_back({node.id, 0});
  return members;
}

void PeerAdmission::consider_rejoin(const net::Hello& hello,
                                    const std::function<void(Verdict)>& verdict) {
  if (links_.up(hello.node)) {
    if (links_.set_refused(hello.node, true))
      runtime_.log(LogLine::Level::kWarning, "refuses a second directory of node " +
                                                 std::to_string(hello.node) +
                                                 ": the one it knows is connected");
    verdict(Verdict::kWiped);
    return;
  }
  links_.set_refused(hello.node, false);
  const Micros now = runtime_.now();
  const auto [known, first] = applicants_.try_emplace(hello.node);
  if (first)
    runtime_.log(LogLine::Level::kInfo, "node " + std::to_string(hello.node) +
                                            " asks to come back with an empty directory, which "
                                            "needs a majority without it in each of its groups");
  Applicant& applicant = known->second;
  if (applicant.nonce != hello.nonce) {
    const ClusterRecord& record = membership_.record();
    const ClusterNode* const member = record.node(hello.node);
    const bool awaited = record.epoch == 1 && member != nullptr && !has_met(*member);
    applicant = {hello.nonce, awaited ? now + kRestoreGrace : now};
  }
  // A group that needs the old directory must keep it as its member, since it may yet come back.
  if (now >= applicant.next_request && view_of(hello.node) == net::Hello::Receiver::kSpare) {
    applicant.next_request = now + kAskEvery;
    admin_.rejoin({hello.node, hello.incarnation}, now + kRejoinTimeout);
  }
  verdict(Verdict::kBusy);
}

bool PeerAdmission::has_met(const ClusterNode& node) const {
  const auto known = directory_.identity().peers().find(node.id);
  return known != directory_.identity().peers().end() &&
         known->second.incarnation == node.incarnation;
}

void PeerAdmission::superseded(NodeNumber by, std::uint64_t successor) {
  const std::string why = "cluster " + cluster_text(membership_.record().cluster_id) +
                          " was recovered without this node and goes on as cluster " +
                          cluster_text(successor) + ", says node " + std::to_string(by);
  damage_.superseded(successor, why);
}

std::string PeerAdmission::address_reason() const {
  const Options& options = runtime_.options();
  const ClusterNode* const me = membership_.record().node(runtime_.self());
  if (me == nullptr || me->peer.empty() || me->peer == options.peer || membership_.removed())
    return {};
  // A node without a peer address is the only voter, so it needs no peer to reach it.
  if (options.peer.empty() || links_.any_up()) return {};
  return "its peers look for it at " + me->peer + ", and it listens at " + options.peer +
         ": kvctl member update " + std::to_string(runtime_.self()) + "=" + options.peer +
         " tells them; if all nodes have moved, stop them and give kvctl member update --data-dir";
}

std::string PeerAdmission::restored_alone() const {
  const ClusterRecord& record = membership_.record();
  if (!life_.running() || record.epoch != 1) return {};
  std::string strangers;
  std::size_t met = 1;
  for (const ClusterNode& node : record.nodes) {
    const bool is_met = has_met(node);
    met += node.id != runtime_.self() && is_met ? 1 : 0;
    if (node.id != runtime_.self() && !is_met && applicants_.count(node.id) != 0)
      strangers += (strangers.empty() ? "node " : ", node ") + std::to_string(node.id);
  }
  if (strangers.empty() || 2 * met > record.nodes.size()) return {};
  return strangers +
         " came with an empty directory, and nobody can fill it: restore the same "
         "backup there too (kvctl restore FILE --data-dir DIR --id N --cluster ...)";
}

}  // namespace cairn::kv
