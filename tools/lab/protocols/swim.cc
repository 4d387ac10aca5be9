#include "tools/lab/protocols/swim.h"

#include <algorithm>
#include <bit>
#include <cmath>

#include "tools/lab/protocol.h"

namespace cairn::lab::swim {

namespace {

constexpr int kOwnTroubleMax = 8;
constexpr std::size_t kHelpers = 2;   // who are asked about a node that does not answer
constexpr int kConfirmationsMax = 3;  // bring the time to object down to its shortest
constexpr int kLongestFactor = 6;     // without any, it is so many times the shortest

}  // namespace

void Swim::start() {
  for (NodeId node = 1; node <= nodes(); ++node) members_[node].since = now();
  began_ = now();
  probe_ =
      static_cast<std::uint64_t>(boot()) * 1'000'000;  // no late answer to an earlier life fits
}

// --- one probe after another ---------------------------------------------------------------------

void Swim::tick() {
  const int stretch = doubts_itself() ? 1 + own_trouble_ : 1;
  if (now() - began_ >= pace().patience * stretch) {
    end_probe();
    begin_probe();
  } else if (!answered_ && !asked_others_ && now() - began_ >= pace().beat * stretch) {
    ask_others();
  }
  for (auto& [node, member] : members_) {
    if (member.belief.health != Health::kSuspected || node == id()) continue;
    if (now() - member.since < timeout_with(member)) continue;
    declare_dead(node);
  }
  send_nacks();
}

/// In rounds, so that everybody's turn comes soon. The dead are asked too: they may only have been
/// out of reach, and learn from the question what is believed of them.
void Swim::begin_probe() {
  if (round_.empty()) {
    for (const auto& [node, member] : members_) {
      if (node != id()) round_.push_back(node);
    }
    for (std::size_t i = round_.size(); i > 1; --i) {
      std::swap(round_[i - 1], round_[random().next() % i]);
    }
  }
  began_ = now();
  if (round_.empty()) return;
  target_ = round_.back();
  round_.pop_back();
  answered_ = asked_others_ = false;
  silent_helpers_.clear();
  send(target_, Ping{++probe_, id(), news_for(target_)});
}

/// The way to the target may be bad, and the target well.
void Swim::ask_others() {
  asked_others_ = true;
  if (target_ == kNobody || wrong("ask-nobody-else")) return;
  std::vector<NodeId> helpers;
  for (const auto& [node, member] : members_) {
    const bool fit = node != id() && node != target_ && member.belief.health == Health::kAlive;
    if (fit) helpers.push_back(node);
  }
  for (std::size_t i = 0; i < kHelpers && !helpers.empty(); ++i) {
    const auto pick = helpers.begin() + static_cast<long>(random().next() % helpers.size());
    send(*pick, PingFor{probe_, target_, news_for(*pick)});
    silent_helpers_.insert(*pick);
    helpers.erase(pick);
  }
}

void Swim::end_probe() {
  if (target_ == kNobody) return;
  const Belief belief = members_[target_].belief;
  if (answered_) own_trouble_ = std::max(own_trouble_ - 1, 0);
  if (answered_ || belief.health == Health::kDead) return;
  // The probe failed. If a helper was silent too, the trouble is even more likely to be here.
  own_trouble_ = std::min(own_trouble_ + (silent_helpers_.empty() ? 1 : 2), kOwnTroubleMax);
  if (belief.health == Health::kSuspected) {
    confirm(target_, id());
  } else if (wrong("no-suspicion")) {
    declare_dead(target_);
  } else {
    believe(target_, {belief.incarnation, Health::kSuspected}, {id()});
  }
}

/// Neither the suspect nor the first to suspect it can confirm, which limits a small group.
std::size_t Swim::confirmations_wanted() const {
  return static_cast<std::size_t>(std::clamp(nodes() - 2, 0, kConfirmationsMax));
}

/// How long a suspect has to object. In Lifeguard that falls with the logarithm of the number of
/// confirmations, so the first one counts most.
Time Swim::timeout_with(const Member& suspect) const {
  const Time shortest = pace().patience * 2;
  const std::size_t confirmations = suspect.suspected_by.size() - 1;
  if (!doubts_itself() || confirmations >= confirmations_wanted()) return shortest;
  const Time longest = shortest * kLongestFactor;
  const double share = std::log(confirmations + 1) / std::log(confirmations_wanted() + 1);
  return longest - std::chrono::round<Time>((longest - shortest) * share);
}

void Swim::on(NodeId from, const Ping& ping) {
  send(from, Ack{ping.probe, ping.asker, news_for(from)});
}

void Swim::on(NodeId from, const Ack& ack) {
  (void)from;
  nacks_due_.erase({ack.asker, ack.probe});
  if (ack.asker != id()) return send(ack.asker, Ack{ack.probe, ack.asker, news_for(ack.asker)});
  if (ack.probe == probe_) answered_ = true;
}

void Swim::on(NodeId from, const PingFor& ask) {
  send(ask.target, Ping{ask.probe, from, news_for(ask.target)});
  if (doubts_itself()) nacks_due_[{from, ask.probe}] = now() + pace().beat * 4 / 5;
}

void Swim::on(NodeId from, const Nack& nack) {
  if (nack.probe == probe_) silent_helpers_.erase(from);
}

void Swim::send_nacks() {
  for (auto due = nacks_due_.begin(); due != nacks_due_.end();) {
    if (now() < due->second) {
      ++due;
      continue;
    }
    const auto [asker, probe] = due->first;
    send(asker, Nack{probe, news_for(asker)});
    due = nacks_due_.erase(due);
  }
}

// --- what is believed ----------------------------------------------------------------------------

void Swim::learn(const News& news) {
  if (news.about == id()) return object(news.belief);
  Member& member = members_[news.about];
  const bool newer = news.belief > member.belief;
  const bool other = news.belief != member.belief;
  if (newer || (other && wrong("old-news-wins"))) {
    believe(news.about, news.belief, news.suspected_by);
  } else if (!other) {
    for (const NodeId by : news.suspected_by) confirm(news.about, by);
  }
}

/// Each node counts once. A confirmation that counts is fresh news, and is passed on again.
void Swim::confirm(NodeId node, NodeId by) {
  Member& member = members_[node];
  if (!doubts_itself() || member.suspected_by.size() > confirmations_wanted()) return;
  if (member.suspected_by.insert(by).second) member.told = 0;
}

void Swim::declare_dead(NodeId node) {
  const Member& member = members_[node];
  std::string text = "declares node " + std::to_string(node) + " dead";
  if (member.belief.health == Health::kSuspected) {
    text += " after " + lab::describe(now() - member.since) + " of suspicion";
    if (doubts_itself()) text += ", confirmed by " + std::to_string(member.suspected_by.size() - 1);
  }
  believe(node, {member.belief.incarnation, Health::kDead});
  note("dead", node, "declared");
  remark(std::move(text));
}

/// Somebody thinks that this node is dying. Only a higher incarnation outweighs that.
void Swim::object(const Belief& belief) {
  const int own = members_[id()].belief.incarnation;
  if (belief.health == Health::kAlive || belief.incarnation < own) return;
  own_trouble_ = std::min(own_trouble_ + 1, kOwnTroubleMax);  // perhaps it is too slow indeed
  const int higher = wrong("same-incarnation") ? belief.incarnation : belief.incarnation + 1;
  believe(id(), {higher, Health::kAlive});
}

void Swim::believe(NodeId node, Belief belief, std::set<NodeId> suspected_by) {
  static constexpr const char* kWords[] = {"alive", "suspected", "dead"};
  const Belief before = members_[node].belief;
  members_[node] = {belief, now(), std::move(suspected_by), 0};
  if (node != id() && before.health != belief.health) {
    note("believes", node, kWords[static_cast<int>(belief.health)]);
  }
}

/// What is fresh goes along a few times, as many as gossip needs to reach everybody. What concerns
/// the two who speak always does: so a suspect hears of it first, and can object.
std::vector<News> Swim::news_for(NodeId to) {
  const int enough = 3 * static_cast<int>(std::bit_width(static_cast<unsigned>(nodes())));
  std::vector<News> news;
  for (auto& [node, member] : members_) {
    if (node != to && node != id() && member.told >= enough) continue;
    ++member.told;
    news.push_back({node, member.belief, member.suspected_by});
  }
  return news;
}

std::map<Key, Value> Swim::state() const {
  std::map<Key, Value> alive;
  for (const auto& [node, member] : members_) {
    if (member.belief.health != Health::kDead) alive[node] = 1;
  }
  return alive;
}

void Swim::step(NodeId from, const Message& message) {
  std::visit(
      [this, from](const auto& m) {
        for (const News& news : m.news) learn(news);
        on(from, m);
      },
      message);
}

// --- words ---------------------------------------------------------------------------------------

Words describe(const Message& message) {
  const auto tell = [](const std::vector<News>& all) {
    std::string text;
    for (const News& news : all) {
      if (news.belief.health == Health::kAlive) continue;
      text += (text.empty() ? "" : ", ") + std::to_string(news.about) +
              (news.belief.health == Health::kDead ? " is dead" : " is suspected");
    }
    return text;
  };
  if (const auto* m = std::get_if<Ping>(&message)) return {"ping", tell(m->news)};
  if (const auto* m = std::get_if<Ack>(&message)) return {"ack", tell(m->news)};
  if (const auto* m = std::get_if<Nack>(&message)) return {"nack", tell(m->news)};
  const auto& ask = std::get<PingFor>(message);
  return {"ping for me", std::to_string(ask.target) + "; " + tell(ask.news)};
}

}  // namespace cairn::lab::swim

namespace cairn::lab {

namespace {

/// Had `node` trouble of its own at `at`, or shortly before? Then it was right to doubt it.
bool in_trouble(const Record& record, NodeId node, Time at) {
  return std::any_of(record.setting.faults.begin(), record.setting.faults.end(),
                     [&record, node, at](const Fault& fault) {
                       if (is_link_fault(fault.kind)) return false;
                       const bool all = fault.kind == FaultKind::kBlackout;
                       const bool open = fault.length.count() == 0;
                       const Time end = fault.at + fault.length + record.pace.patience * 4;
                       return (all || fault.node == node) && fault.at <= at && (open || at < end);
                     });
}

/// No detector is right always. A useful one is wrong so seldom that a run sees it once at most.
std::optional<Finding> judge_false_deaths(const Record& record) {
  int deaths = 0;
  const FactRecord* first = nullptr;
  for (const FactRecord& fact : record.facts) {
    if (std::string_view(fact.fact.what) != "dead") continue;
    if (in_trouble(record, static_cast<NodeId>(fact.fact.subject), fact.at)) continue;
    if (++deaths == 1) first = &fact;
  }
  if (deaths <= 1) return std::nullopt;
  return Finding{std::to_string(deaths) +
                     " times a node that was well was declared dead; first node " +
                     std::to_string(first->fact.subject) + " by node " +
                     std::to_string(first->node) + " (" + describe(first->at) + ")",
                 {}};
}

/// At the end of a run every node is up again.
std::optional<Finding> judge_membership(const Record& record) {
  for (const auto& [node, members] : record.states) {
    for (const auto& [other, state] : record.states) {
      if (members.contains(other)) continue;
      return Finding{"in the end node " + std::to_string(node) + " still holds node " +
                         std::to_string(other) + " for dead",
                     {}};
    }
  }
  return std::nullopt;
}

}  // namespace

const Oracle kFalseDeaths{
    "FALSE-DEATHS", "nodes that are well are declared dead once a run at most", judge_false_deaths};
const Oracle kMembership{"MEMBERSHIP", "in the end all that live hold each other for alive",
                         judge_membership};

std::vector<Protocol> swim_protocols() {
  Protocol swim;
  swim.name = "swim";
  swim.title = "SWIM: who is there?";
  swim.source = "Das, Gupta, Motivala: SWIM (2002)";
  swim.what =
      "Each node probes one other at a time, and gossip carries what it finds: the load of a node "
      "does not grow with the group. It keeps no keys.";
  swim.promises = {&kMembership};
  swim.bears = {FaultKind::kKill,      FaultKind::kPowerCut,  FaultKind::kPause,
                FaultKind::kSlowLinks, FaultKind::kClockJump, FaultKind::kDuplicate};
  swim.mistakes = {
      {"old-news-wins", "what is heard last is believed, however old it is", &kMembership, 50},
      {"same-incarnation", "a suspect says that it lives, with no higher incarnation", &kMembership,
       20},
  };
  swim.start = start<swim::Swim>;
  swim.sizes = {5, 8};
  swim.serves = false;

  Protocol lifeguard = swim;
  lifeguard.name = "lifeguard";
  lifeguard.title = "SWIM with Lifeguard";
  lifeguard.source =
      "Dadgar, Phillips, Currey: Lifeguard: Local Health Awareness for More Accurate Failure "
      "Detection (2018)";
  lifeguard.what =
      "As swim, but a node that gets few answers doubts itself first: one slow observer declares "
      "hardly anybody dead. Real deaths take longer to be seen.";
  lifeguard.promises = {&kFalseDeaths, &kMembership};
  lifeguard.mistakes = {
      {"no-suspicion", "a node is dead as soon as one probe fails", &kFalseDeaths, 50},
      {"never-doubt-oneself", "a slow observer is as sure of itself as any", &kFalseDeaths, 50},
      {"ask-nobody-else", "one bad way to a node is enough to suspect it", &kFalseDeaths, 400},
  };
  lifeguard.start = start<swim::Lifeguard>;
  return {swim, lifeguard};
}

}  // namespace cairn::lab
