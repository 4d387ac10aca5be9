#include "kv/node/repair/states.h"

#include <algorithm>
#include <utility>

#include "kv/command/requests/admin_messages.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr Micros kWordTimeout = std::chrono::seconds{2};
constexpr Micros kSaidAgain = std::chrono::seconds{10};
constexpr std::chrono::milliseconds kCompareTimeout = std::chrono::minutes{10};
constexpr std::size_t kWordsInOne = 1'024;

std::vector<NodeNumber> nodes_of(const std::vector<raft::NodeId>& members) {
  std::vector<NodeNumber> nodes;
  nodes.reserve(members.size());
  for (const raft::NodeId member : members) nodes.push_back(node_of(member));
  return nodes;
}

}  // namespace

bool States::serve(NodeNumber from, RequestKind kind, std::string_view body, Micros deadline,
                   const Callback<std::string>& done) {
  if (kind == RequestKind::kStates) {
    const auto words = decode_state_words(body);
    if (words) done(judge(from, *words));
    return words.has_value();
  }
  if (kind == RequestKind::kStateView) {
    const auto ask = decode_state_ask(body);
    if (ask) views_.serve(from, *ask, deadline, done);
    return ask.has_value();
  }
  const auto wish = AdminCodec<StateComparison>::decode(body);
  if (wish ? wish->node != self_ : wish.error().code != Errc::kUpgradePending) return false;
  wish ? compare_here(*wish, encoding_reply<StateComparison>(done)) : done(wish.error());
  return true;
}

/// What was found equal is said again when there is something new, or now and then: the leader's
/// may have become another.
void States::say() {
  std::map<NodeNumber, std::vector<StateWord>> words;
  for (const auto& [group, r] : replicas_.all()) {
    const NodeNumber leader = node_of(r->core().leader());
    if (leader == raft::kNobody || leader == self_ || !r->has_state()) continue;
    if (words_under_way_.count(leader) != 0 || words[leader].size() >= kWordsInOne) continue;
    const std::vector<StateMark> marks = data_.shared_engine()->state_marks(group);
    if (marks.empty()) continue;
    const StateMark& newest = marks.front();
    const auto said = said_.find(group);
    if (said != said_.end() && said->second.leader == leader &&
        said->second.mark.index == newest.index && said->second.mark.hash == newest.hash &&
        runtime_.now() < said->second.at + kSaidAgain)
      continue;
    for (const StateMark& mark : marks)
      words[leader].push_back({group, mark.index, mark.hash, r->diverged()});
  }
  for (auto& [leader, said] : words) {
    if (said.empty()) continue;
    words_under_way_.insert(leader);
    const bool sent = peers_.try_request(
        leader, net::Channel::kControl, RequestKind::kStates, encode_state_words(said),
        runtime_.now() + kWordTimeout, [this, leader = leader](std::optional<RpcReply> reply) {
          words_under_way_.erase(leader);
          const auto* answer = reply ? std::get_if<AdminReply>(&*reply) : nullptr;
          if (answer != nullptr) hear(leader, answer->body);
        });
    if (!sent) words_under_way_.erase(leader);
  }
}

/// What is not equal is said again with the next heartbeat, until it is.
void States::hear(NodeNumber leader, std::string_view body) {
  const auto answers = decode_state_answers(body);
  if (!answers) return;
  for (const StateAnswer& a : *answers) {
    Replica* const here = replicas_.find(a.group);
    if (here == nullptr || node_of(here->core().leader()) != leader) continue;
    const std::string what = "its state of " + map_.group_name(a.group) +
                             " differs from that of node " + std::to_string(leader) +
                             ", its leader, at index " + std::to_string(a.index);
    switch (a.verdict) {
      case StateVerdict::kUnknown:
        break;
      case StateVerdict::kEqual:
        if (const auto hash = data_.shared_engine()->state_mark_at(a.group, a.index))
          if (Said& said = said_[a.group]; said.leader != leader || said.mark.index <= a.index)
            said = {{a.index, *hash}, leader, runtime_.now()};
        differs_.erase(a.group);
        break;
      case StateVerdict::kDiffers:
        said_.erase(a.group);
        if (!here->diverged() && differs_.emplace(a.group, Differs{leader, what}).second)
          runtime_.log(LogLine::Level::kError, what);
        break;
      case StateVerdict::kDiverged:
        said_.erase(a.group);
        quarantine(*here, a.index, what + ", and a majority agrees with that one");
        break;
    }
  }
}

std::string States::judge(NodeNumber from, const std::vector<StateWord>& words) {
  std::vector<StateAnswer> answers;
  for (const StateWord& word : words) {
    Replica* r = replicas_.find(word.group);
    if (r == nullptr || !r->leads() || r->diverged()) continue;
    const raft::Configuration& config = r->core().config();
    StateWatch::Voters voters{nodes_of(config.voters)};
    if (!config.voters_outgoing.empty()) voters.push_back(nodes_of(config.voters_outgoing));
    const bool differed = watch_.differing().count({word.group, from}) != 0;
    const StateVerdict verdict = watch_.heard(
        word, from, data_.shared_engine()->state_mark_at(word.group, word.index), self_, voters);
    const bool differs = verdict == StateVerdict::kDiffers || verdict == StateVerdict::kDiverged;
    if (differs && !differed)
      runtime_.log(LogLine::Level::kError, "the state of " + map_.group_name(word.group) +
                                               " at node " + std::to_string(from) +
                                               " differs from the own at index " +
                                               std::to_string(word.index));
    answers.push_back({word.group, word.index, verdict});
    if (const auto diverged = watch_.leader_diverged_at(word.group))
      quarantine(*r, *diverged,
                 "its state of " + map_.group_name(word.group) +
                     ", which it leads, differs from a majority's at index " +
                     std::to_string(*diverged));
  }
  return encode_state_answers(answers);
}

/// What was said of groups that others lead now, and of who is in a group no more, is forgotten.
void States::tick(bool disk_is_low) {
  // Older views may be what fills the disk. Later ones keep little, since writes are refused.
  if (!std::exchange(disk_was_low_, disk_is_low) && disk_is_low) {
    views_.stop();
    repair_.stop(
        Error(Errc::kTimeout, "the comparison gave way to a nearly full disk: start it again"));
  }
  views_.tick();
  repair_.tick();
  for (const auto& [group, r] : replicas_.all()) {
    const raft::Configuration& config = r->core().config();
    std::vector<NodeNumber> nodes;
    for (const auto* list : {&config.voters, &config.voters_outgoing, &config.learners})
      for (const raft::NodeId member : *list) nodes.push_back(node_of(member));
    if (const auto differs = differs_.find(group);
        differs != differs_.end() && node_of(r->core().leader()) != differs->second.leader)
      differs_.erase(differs);
    if (r->leads())
      watch_.keep(group, nodes);
    else
      watch_.forget(group);
  }
}

void States::forget(raft::GroupId group) {
  said_.erase(group);
  differs_.erase(group);
  watch_.forget(group);
}

void States::quarantine(Replica& replica, raft::Index index, const std::string& why) {
  if (replica.diverged()) return;
  const raft::GroupId group = replica.group();
  differs_.erase(group);
  watch_.forget(group);
  runtime_.log(LogLine::Level::kError,
               why + ": the replica is quarantined (kvctl diff, kvctl heal)");
  replica.set_diverged(index);
  quarantined_(group, index);
}

bool States::diverged(raft::GroupId group, NodeNumber node) const {
  if (node != self_) return watch_.differing().count({group, node}) != 0;
  const auto here = replicas_.all().find(group);
  return here != replicas_.all().end() && (here->second->diverged() || differs_.count(group) != 0);
}

std::vector<std::string> States::faults() const {
  std::vector<std::string> faults;
  for (const auto& [group, differs] : differs_) faults.push_back(differs.what);
  for (const auto& [group, r] : replicas_.all())
    if (r->diverged())
      faults.push_back(map_.group_name(group) +
                       " is quarantined: its state here is not the others' (index " +
                       std::to_string(r->diverged_at()) + "); see kvctl diff, kvctl heal");
  return faults;
}

/// Something went round apply: a bug, a hand on the disk, rot that a checksum missed. From here on
/// the hash tells of the records as they are, and the others find this replica diverged as they
/// would any. Who is alone says it, and keeps the hash as it was: nobody else could tell again.
void States::counted(raft::GroupId group, const StateView& moment, const StateBuckets& by) {
  const Replica* const here = replicas_.find(group);
  const auto mended = healed_.extract(group);
  const bool is_old = !mended.empty() && moment.applied() <= mended.mapped();
  if (here == nullptr || here->diverged() || repair_.mends(group) || is_old) return;
  const std::string what = "the data of " + map_.group_name(group) +
                           " are not what was applied here up to index " +
                           std::to_string(moment.applied());
  const raft::Configuration& config = here->core().config();
  const bool alone = here->leads() && config.voters.size() == 1 && config.voters_outgoing.empty();
  if (!alone) {
    runtime_.log(LogLine::Level::kError, what);
    data_.on_engine(
        [group, generation = moment.generation(), by](Engine& engine) {
          (void)engine.adjust_state(group, generation, by);  // another one by now is counted again
        },
        [] {});
    return;
  }
  if (differs_.emplace(group, Differs{self_, what + ": restore a backup"}).second)
    runtime_.log(LogLine::Level::kError, what);
}

// --- comparing key by key -----------------------------------------------------------------------

void States::compare(const StateComparison& wish, Callback<StateReport> done) {
  const Micros deadline = runtime_.now() + wish.timeout.or_else(kCompareTimeout);
  if (wish.node == self_) {
    const auto id = callers_.add(deadline, {std::move(done)});
    return compare_here(wish, [this, id](const auto& report) { callers_.answer(id, report); });
  }
  const std::string who = "node " + std::to_string(wish.node);
  const bool sent = peers_.try_request(
      wish.node, net::Channel::kControl, RequestKind::kCompare,
      AdminCodec<StateComparison>::encode(wish), deadline,
      [who, done](std::optional<RpcReply> reply) {
        if (const auto* refusal = reply ? std::get_if<Refusal>(&*reply) : nullptr)
          return done(refusal->error);
        if (const auto* body = reply ? std::get_if<AdminReply>(&*reply) : nullptr)
          if (auto report = AdminCodec<StateComparison>::decode_reply(body->body))
            return done(std::move(report));
        done(Error(Errc::kTimeout, who + " did not answer: compare again"));
      });
  if (!sent) done(Error(Errc::kTimeout, who + " is not connected"));
}

void States::compare_here(const StateComparison& wish, Callback<StateReport> done) {
  const raft::GroupId group =
      wish.metadata ? kMetadataGroup : map_.group_of_partition(wish.partition);
  const Replica* const here = replicas_.find(group);
  const std::string name = map_.group_name(group);
  if (here == nullptr || !here->has_state())
    return done(Error(Errc::kUnknownNode, "this node has no replica of " + name));
  if (here->leads())
    return done(Error(Errc::kUnchanged, "this node leads " + name +
                                            ": the others are compared with it, or move the "
                                            "leadership first (kvctl leader move)"));
  const NodeNumber leader = node_of(here->core().leader());
  if (leader == raft::kNobody) return done(no_leader(name + " has no leader to compare with"));
  repair_.start(
      group, leader, wish,
      [this, group, heals = wish.heal, done = std::move(done)](Result<StateReport> report) {
        if (report && heals) healed(group, report->index);
        done(std::move(report));
      });
}

void States::healed(raft::GroupId group, raft::Index index) {
  healed_[group] = index;
  said_.erase(group);
  differs_.erase(group);
  Replica* const here = replicas_.find(group);
  if (here == nullptr) return;
  here->set_diverged(0);
  runtime_.log(LogLine::Level::kInfo, "its state of " + map_.group_name(group) + " is sound again");
}

}  // namespace cairn::kv
