#include "kv/node/hosting/members/record_manager.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/options.h"
#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/identity/identity.h"
#include "kv/cluster/placement/cluster_change.h"
#include "kv/cluster/placement/member.h"
#include "kv/command/codec/command.h"
#include "kv/engine/engine.h"
#include "kv/node/replica/member/seams.h"

namespace cairn::kv {

void RecordManager::load() {
  const Identity& identity = directory_.identity();
  use(identity.cluster().epoch != 0 ? identity.cluster() : first_record());
  membership_.take_place(identity.incarnation(), identity.generation());
}

void RecordManager::learn(const ClusterRecord& record) {
  if (!directory_.identity().founded() ||
      record.cluster_id != directory_.identity().founding().cluster_id)
    return;
  if (record.epoch <= std::max(membership_.record().epoch, learning_)) return;
  learning_ = record.epoch;
  const ClusterNode* me = record.node(runtime_.self());
  const bool same = me != nullptr && me->incarnation == directory_.identity().incarnation();
  const std::uint32_t generation = same ? me->generation : generation_of(membership_.member());
  directory_.change_identity(
      [record, generation](Identity& identity) {
        return identity.record_cluster(record, generation);
      },
      [this, record](const Result<void>& stored) {
        if (!stored) {
          learning_ = membership_.record().epoch;  // gossip will deliver the record again
          return;
        }
        if (record.epoch <= membership_.record().epoch || !life_.running()) return;
        const ClusterRecord before = membership_.record();
        use(record);
        record_changed(before);
      });
}

void RecordManager::refresh() {
  const Replica* const here = replicas_.find(kMetadataGroup);
  if (here == nullptr || here->diverged()) return;
  const Revision revision = storage_.engine().revision(kMetadataGroup);
  if (applied_.epoch != 0 && revision == applied_revision_) return;
  applied_revision_ = revision;
  const auto item = storage_.engine().get(kMetadataGroup, kClusterKey);
  if (!item) return;
  if (!item->has_value()) {
    applied_ = first_record();
    return;
  }
  auto record = decode_cluster_record((**item).value);
  if (!record) {
    life_.fail("the metadata group holds a cluster record that this version cannot read");
    return;
  }
  applied_ = std::move(*record);
  learn(applied_);
}

bool RecordManager::is_current() const {
  const std::uint64_t epoch = membership_.record().epoch;
  return leading_metadata() != nullptr ? applied_.epoch == epoch : gossip_.confirms(epoch);
}

std::optional<Error> RecordManager::admit(const ClusterRecord& next) {
  if (next.level() == kFirstLevel) return std::nullopt;
  return levels_.admit(set_cluster_command(next), leading_metadata());
}

/// The first zones are recorded only when all members have one, so that replicas move only once
/// during a rolling restart.
std::vector<MemberZone> RecordManager::new_zones(const ClusterRecord& record) const {
  std::vector<MemberZone> zones;
  for (const ClusterNode& node : record.nodes) {
    if (!node.zone.empty() || node.state == ClusterNode::State::kLeaving) continue;
    std::string zone;
    if (node.id == runtime_.self())
      zone = runtime_.options().zone;
    else if (links_.up(node.id))
      zone = links_.all().at(node.id).zone;
    if (!zone.empty() && valid_zone(zone))
      zones.push_back({node.id, std::move(zone)});
    else if (!record.has_zones())
      return {};
  }
  return zones;
}

void RecordManager::propose(const ClusterRecord& next, Callback<std::uint64_t> done) {
  Replica* metadata = leading_metadata();
  if (metadata == nullptr) {
    done(Error(Errc::kNoLeader, "this node does not lead the metadata group"));
    return;
  }
  if (proposing_) {
    Error busy(Errc::kChangeUnderWay, "another change of the cluster record is in progress");
    busy.retry_after_ms = 200;
    done(std::move(busy));
    return;
  }
  if (auto refused = admit(next)) return done(std::move(*refused));
  proposing_ = true;
  const Command command = set_cluster_command(next);
  const auto answered = [this, epoch = next.epoch, done = std::move(done)](ProposeResult result) {
    proposing_ = false;
    refresh();
    switch (result.kind) {
      case ProposeResult::Kind::kAnswer:
        if (result.answer.error)
          done(Error(Errc::kChangeUnderWay, "the cluster record changed meanwhile: ask again"));
        else
          done(epoch);
        return;
      case ProposeResult::Kind::kNotProposed:
        done(Error(Errc::kNoLeader, "leadership of the metadata group was lost"));
        return;
      case ProposeResult::Kind::kOverloaded:
        done(Error(Errc::kOverloaded, "too many writes are in flight in the metadata group"));
        return;
      case ProposeResult::Kind::kUnknown:
        done(Error(Errc::kOutcomeUnknown, "look at the cluster before repeating it",
                   Committed::kUnknown));
        return;
    }
  };
  metadata->propose(encode_command(command), runtime_.now() + runtime_.options().timeout, answered);
}

void RecordManager::propose_founding(Replica& metadata) {
  if (!metadata.serves() || founding_proposed_in_ == metadata.core().term()) return;
  founding_proposed_in_ = metadata.core().term();
  // Skip the proposal if the founding record is stored. A membership change may precede it.
  if (const auto known = storage_.engine().get(kMetadataGroup, kFoundingKey); !known || *known)
    return;
  Command command;
  command.kind = CommandKind::kFound;
  command.epoch = routes_.epoch();
  command.record = encode_founding_record(directory_.identity().founding());
  metadata.propose(encode_command(command), runtime_.now() + runtime_.options().timeout,
                   [](const ProposeResult&) {});
}

void RecordManager::reconcile() {
  refresh();
  // Retry storing the record, which a full disk may have prevented.
  if (applied_.epoch > membership_.record().epoch) learn(applied_);
  if (!may_propose() || applied_.epoch == 0) return;
  const auto attempt = [this](const ClusterRecord& next) {
    propose(next, [](const Result<std::uint64_t>&) {});  // the next reconcile() retries
  };
  const ClusterNode* me = applied_.node(runtime_.self());
  if (me != nullptr && me->peer.empty() && !runtime_.options().peer.empty()) {
    if (const auto next = with_addresses(applied_, {{runtime_.self(), runtime_.options().peer}}))
      attempt(*next);
    return;
  }
  // Propose the addresses that an operator wrote into the data directories while all nodes were
  // stopped (kv/offline/addresses.h).
  if (membership_.record().epoch == applied_.epoch &&
      membership_.record().nodes != applied_.nodes) {
    std::vector<Member> here;
    for (const ClusterNode& node : membership_.record().nodes)
      if (!node.peer.empty()) here.push_back({node.id, node.peer});
    if (const auto next = with_addresses(applied_, here)) return attempt(*next);
  }
  // Record a new node's zone before its incarnation, and so before any replica is sent to it.
  if (const auto zones = new_zones(applied_); !zones.empty())
    if (const auto next = with_zones(applied_, zones)) return attempt(*next);
  for (const ClusterNode& node : applied_.nodes) {
    if (node.incarnation != 0 || !links_.up(node.id)) continue;
    // Skip a peer that already has a cluster: its directory may predate the node's removal.
    if (links_.all().at(node.id).founded) continue;
    const auto next = with_met(applied_, node.id, links_.all().at(node.id).incarnation);
    if (next) attempt(*next);
    return;
  }
  const bool all_met =
      std::all_of(applied_.nodes.begin(), applied_.nodes.end(), [](const ClusterNode& n) {
        return n.incarnation != 0 || n.state == ClusterNode::State::kLeaving;
      });
  if (applied_.settled() || !all_met || !gossip_.reached_everywhere(applied_.epoch)) return;
  runtime_.log(LogLine::Level::kInfo, "the change of members is done");
  attempt(with_settled(applied_));
}

const ClusterRecord& RecordManager::first_record() {
  if (first_record_.cluster_id != directory_.identity().founding().cluster_id)
    first_record_ = first_cluster_record(directory_.identity().founding());
  // Keep a restored cluster's partition map, which the founding record cannot hold.
  if (membership_.record().epoch == 1) first_record_.resharding = membership_.record().resharding;
  return first_record_;
}

void RecordManager::use(const ClusterRecord& record) {
  membership_.adopt(record);
  routes_.update(record);
  gossip_.set_groups(record.groups.size());
}

void RecordManager::record_changed(const ClusterRecord& before) {
  const ClusterNode* me = membership_.record().node(runtime_.self());
  if (me == nullptr && membership_.lose_place())
    runtime_.log(LogLine::Level::kWarning, "this node was removed from the cluster");
  if (me != nullptr && (me->incarnation != directory_.identity().incarnation() ||
                        me->member() != membership_.member())) {
    membership_.lose_place();
    damage_.disowned(Distrust::kReplaced, me->incarnation == 0
                                              ? "it was removed and added again"
                                              : "another directory has taken its place");
    return;
  }
  for (const ClusterNode& node : membership_.record().nodes) {
    const ClusterNode* was = before.node(node.id);
    if (was == nullptr)
      runtime_.log(LogLine::Level::kInfo, "node " + std::to_string(node.id) + " joins");
    else if (was->state != node.state && node.state == ClusterNode::State::kLeaving)
      runtime_.log(LogLine::Level::kInfo, "node " + std::to_string(node.id) + " leaves");
    else if (was->generation != node.generation)
      runtime_.log(LogLine::Level::kInfo,
                   "node " + std::to_string(node.id) + " comes back with an empty directory");
    else if (was->vacated != node.vacated)
      runtime_.write({LogLine::Level::kInfo,
                      "node " + std::to_string(node.id) +
                          (node.vacated ? " stays down, so other members take its replicas"
                                        : " gets its share of the replicas back"),
                      node.vacated ? "node_vacated" : "node_restored"});
  }
  if (const auto wanted = membership_.record().resharding.wanted;
      wanted != before.resharding.wanted)
    runtime_.log(
        LogLine::Level::kInfo,
        wanted != 0 ? "the number of partitions changes to " + std::to_string(wanted)
                    : "the number of partitions is now " + std::to_string(routes_.map().serving()));
  // Forget the refusals of removed nodes, which would never take them back.
  refusals_.keep([this](NodeNumber node) { return membership_.record().node(node) != nullptr; });
  links_.follow_record();
  manager_.create_wanted();
  gossip_.send();
}

Replica* RecordManager::leading_metadata() const {
  Replica* metadata = life_.works() ? replicas_.find(kMetadataGroup) : nullptr;
  return metadata != nullptr && metadata->serves() ? metadata : nullptr;
}

}  // namespace cairn::kv
