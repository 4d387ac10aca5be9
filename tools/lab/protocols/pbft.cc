#include "tools/lab/protocols/pbft.h"

#include <algorithm>

#include "tools/lab/judge_words.h"
#include "tools/lab/protocol.h"

namespace cairn::lab::pbft {

namespace {

constexpr Slot kHelpAtOnce = 50;  // slots that one Status is answered with

Call nothing() {
  Call call;
  call.id = kNothing;
  return call;
}

}  // namespace

std::size_t Pbft::quorum() const {
  if (wrong("small-quorum")) return liars() + 1;
  return (static_cast<std::size_t>(nodes()) + liars()) / 2 + 1;  // 2f+1 of 3f+1
}

void Pbft::add(std::vector<NodeId>& votes, NodeId from) const {
  const bool known = std::count(votes.begin(), votes.end(), from) > 0;
  if (!known || wrong("count-a-node-twice")) votes.push_back(from);
}

// --- three phases --------------------------------------------------------------------------------

void Pbft::propose(const Call& call) {
  broadcast(Request{call});
  on(id(), Request{call});
}

void Pbft::on(NodeId from, const Request& request) {
  (void)from;
  if (done_.contains(request.call.id)) return;
  waiting_.try_emplace(request.call.id, Waiting{request.call, now()});
  propose_waiting();
}

void Pbft::propose_waiting() {
  if (changing_ || primary(view_) != id()) return;
  const std::map<CallId, Waiting> all = waiting_;  // who is alone decides and forgets at once
  for (const auto& [digest, waiting] : all) {
    if (in_view_.contains(digest)) continue;
    const Slot slot = ++last_;
    broadcast(Propose{view_, slot, waiting.call});
    accept(slot, waiting.call);
  }
}

void Pbft::on(NodeId from, const Propose& propose) {
  if (changing_ || propose.view != view_ || from != primary(view_)) return;
  add(log_[propose.slot].prepares[{view_, propose.call.id}], from);
  // The first proposal for a slot is the one that counts: a second one is a lie, or an echo.
  if (!log_[propose.slot].proposed) accept(propose.slot, propose.call);
}

void Pbft::accept(Slot slot, const Call& call) {
  Entry& entry = log_[slot];
  entry.proposed = call;
  entry.sent = now();
  last_ = std::max(last_, slot);
  in_view_.insert(call.id);
  add(entry.prepares[{view_, call.id}], id());
  if (primary(view_) != id()) broadcast(Prepare{view_, slot, call.id});
  count(slot);
}

void Pbft::on(NodeId from, const Prepare& prepare) {
  add(log_[prepare.slot].prepares[{prepare.view, prepare.digest}], from);
  count(prepare.slot);
}

void Pbft::on(NodeId from, const Commit& commit) {
  add(log_[commit.slot].commits[{commit.view, commit.digest}], from);
  count(commit.slot);
}

void Pbft::count(Slot slot) {
  Entry& entry = log_[slot];
  if (changing_ || !entry.proposed) return;
  const Call call = *entry.proposed;
  const std::pair key{view_, call.id};
  if (!entry.prepared && entry.prepares[key].size() >= quorum()) {
    entry.prepared = true;
    entry.certificate = Certificate{view_, call, entry.prepares[key]};
    add(entry.commits[key], id());
    broadcast(Commit{view_, slot, call.id});
    // This node has the proof, but perhaps it alone: another view may not hear of it.
    if (wrong("no-commit-phase")) decide(slot, call);
  }
  if (entry.prepared && entry.commits[key].size() >= quorum()) decide(slot, call);
}

void Pbft::decide(Slot slot, const Call& call) {
  Entry& entry = log_[slot];
  if (entry.decided) return;
  entry.decided = call;
  chosen(slot, call.id == kNothing ? "nothing" : "call " + std::to_string(call.id));
  execute();
}

/// In order. Every node answers the client, who believes what f+1 of them say.
void Pbft::execute() {
  while (log_[executed_ + 1].decided) {
    const Call call = *log_[++executed_].decided;
    waiting_.erase(call.id);
    // Two views, or a false primary, may have given one request two slots.
    if (call.id == kNothing || !done_.insert(call.id).second) continue;
    if (call.writes()) values_[call.key] = call.value;
    const auto value = values_.find(call.key);
    answer(call.id, value == values_.end() ? 0 : value->second);
  }
}

// --- another view --------------------------------------------------------------------------------

/// This node has waited too long: it takes no part in the old view any more, and says what it can
/// prove about it.
void Pbft::change_view(View view) {
  if (view != view_) enough_changes_.reset();
  view_ = view;
  changing_ = true;
  asked_ = now();
  ViewChange change{view, executed_, {}};
  for (const auto& [slot, entry] : log_) {
    if (entry.certificate && !wrong("forget-the-prepared")) {
      change.prepared[slot] = *entry.certificate;
    }
  }
  broadcast(change);
  on(id(), change);
}

void Pbft::on(NodeId from, const ViewChange& change) {
  if (change.view <= entered_.view || !proved(change)) return;
  changes_[change.view][from] = change;
  join_others();
  const auto& wanted = changes_[view_];
  if (!changing_ || wanted.size() < quorum()) return;
  if (!enough_changes_) enough_changes_ = now();
  if (primary(view_) != id()) return;
  const NewView fresh{view_, wanted};
  broadcast(fresh);
  enter(fresh);
}

bool Pbft::proved(const ViewChange& change) const {
  if (wrong("believe-without-proof")) return true;
  return std::all_of(change.prepared.begin(), change.prepared.end(), [this](const auto& prepared) {
    return prepared.second.signers.size() >= quorum();
  });
}

/// One of f+1 is honest, and had a reason.
void Pbft::join_others() {
  std::set<NodeId> ahead;
  View next = 0;
  for (auto later = changes_.rbegin(); later != changes_.rend() && later->first > view_; ++later) {
    for (const auto& [node, change] : later->second) ahead.insert(node);
    next = later->first;
  }
  if (ahead.size() > liars()) change_view(next);
}

void Pbft::on(NodeId from, const NewView& fresh) {
  (void)from;  // signed by its primary: anybody may pass it on
  if (fresh.view < view_ || fresh.view <= entered_.view) return;
  if (fresh.changes.size() < quorum()) return;
  const bool sound = std::all_of(fresh.changes.begin(), fresh.changes.end(),
                                 [this](const auto& change) { return proved(change.second); });
  if (sound) enter(fresh);
}

/// Every slot of which one of 2f+1 nodes has a proof goes on with the request of the latest proof.
void Pbft::enter(const NewView& fresh) {
  view_ = fresh.view;
  changing_ = false;
  entered_ = fresh;
  in_view_.clear();
  role((primary(view_) == id() ? "primary of view " : "follows view ") + std::to_string(view_));
  for (auto& [slot, entry] : log_) {
    entry.proposed.reset();
    entry.prepared = false;
  }
  last_ = 0;
  std::map<Slot, Certificate> latest;
  for (const auto& [node, change] : fresh.changes) {
    for (const auto& [slot, certificate] : change.prepared) {
      Certificate& best = latest.try_emplace(slot, certificate).first->second;
      if (certificate.view > best.view) best = certificate;
    }
  }
  if (!latest.empty()) last_ = latest.rbegin()->first;
  for (Slot slot = 1; slot <= last_; ++slot) {
    accept(slot, latest.contains(slot) ? latest[slot].call : nothing());
  }
  for (auto& [digest, waiting] : waiting_) waiting.since = now();
  propose_waiting();
}

// --- time passes ---------------------------------------------------------------------------------

/// Longer with each view, so that in the end one lasts long enough.
Time Pbft::timeout() const {
  return pace().patience * (2 << std::min(view_ / nodes(), 3));
}

void Pbft::tick() {
  const bool starved = std::any_of(waiting_.begin(), waiting_.end(), [this](const auto& waiting) {
    return now() - waiting.second.since >= timeout();
  });
  if (changing_ ? enough_changes_ && now() - *enough_changes_ >= timeout() : starved) {
    change_view(view_ + 1);
  } else if (changing_ && now() - asked_ >= pace().patience) {
    change_view(view_);
  }
  if (now() - told_ < pace().beat) return;
  told_ = now();
  broadcast(Status{entered_.view, executed_});
  for (Slot slot = executed_ + 1; !changing_ && slot <= last_; ++slot) repeat(slot, log_[slot]);
  for (const auto& [digest, waiting] : waiting_) {
    if (now() - waiting.since >= pace().patience) broadcast(Request{waiting.call});
  }
}

/// What was lost is said again.
void Pbft::repeat(Slot slot, Entry& entry) {
  if (!entry.proposed || now() - entry.sent < 2 * pace().beat) return;
  entry.sent = now();
  const Digest digest = entry.proposed->id;
  if (primary(view_) == id()) {
    broadcast(Propose{view_, slot, *entry.proposed});
  } else {
    broadcast(Prepare{view_, slot, digest});
  }
  if (entry.prepared) broadcast(Commit{view_, slot, digest});
}

void Pbft::on(NodeId from, const Status& status) {
  if (status.view < entered_.view) send(from, entered_);
  const Slot last = std::min(executed_, status.executed + kHelpAtOnce);
  for (Slot slot = status.executed + 1; slot <= last; ++slot) {
    send(from, Decided{slot, *log_[slot].decided});
  }
}

void Pbft::on(NodeId from, const Decided& decided) {
  std::vector<NodeId>& told = log_[decided.slot].told[decided.call.id];
  add(told, from);
  if (told.size() > liars() || wrong("believe-one")) decide(decided.slot, decided.call);
}

void Pbft::step(NodeId from, const Message& message) {
  std::visit([this, from](const auto& m) { on(from, m); }, message);
}

// --- a liar --------------------------------------------------------------------------------------

Message Pbft::lie(NodeId to, Message message) {
  if (to <= nodes() - static_cast<int>(liars())) return message;
  // Requests are signed by clients: a false one must be a true one of another slot.
  const auto other = [this](Slot slot) {
    const auto before = log_.find(slot - 1);
    const bool known = before != log_.end() && before->second.proposed;
    return known ? *before->second.proposed : nothing();
  };
  if (auto* propose = std::get_if<Propose>(&message)) {
    propose->call = other(propose->slot);
  } else if (auto* prepare = std::get_if<Prepare>(&message)) {
    prepare->digest = other(prepare->slot).id;
  } else if (auto* commit = std::get_if<Commit>(&message)) {
    commit->digest = other(commit->slot).id;
  } else if (auto* decided = std::get_if<Decided>(&message)) {
    decided->call = other(decided->slot);
  } else if (auto* change = std::get_if<ViewChange>(&message)) {
    // A proof that only the liar has signed, for a view that beats all others.
    for (auto& [slot, certificate] : change->prepared) {
      certificate = {change->view - 1, other(slot), {id()}};
    }
  }
  return message;
}

// --- words ---------------------------------------------------------------------------------------

Words describe(const Message& message) {
  struct Describe {
    static std::string name(Digest digest) {
      return digest == kNothing ? "nothing" : "call " + std::to_string(digest);
    }
    static std::string place(View view, Slot slot, Digest digest) {
      return "view " + std::to_string(view) + ", slot " + std::to_string(slot) + ": " +
             name(digest);
    }
    Words operator()(const Request& m) const { return {"request", name(m.call.id)}; }
    Words operator()(const Propose& m) const {
      return {"pre-prepare", place(m.view, m.slot, m.call.id)};
    }
    Words operator()(const Prepare& m) const {
      return {"prepare", place(m.view, m.slot, m.digest)};
    }
    Words operator()(const Commit& m) const { return {"commit", place(m.view, m.slot, m.digest)}; }
    Words operator()(const ViewChange& m) const {
      return {"view change", "to view " + std::to_string(m.view) +
                                 ", slots with a proof: " + std::to_string(m.prepared.size())};
    }
    Words operator()(const NewView& m) const {
      return {"new view",
              std::to_string(m.view) + ", signed by " + std::to_string(m.changes.size())};
    }
    Words operator()(const Status& m) const {
      return {"status",
              "view " + std::to_string(m.view) + ", executed " + std::to_string(m.executed), true};
    }
    Words operator()(const Decided& m) const {
      return {"decided", "slot " + std::to_string(m.slot) + ": " + name(m.call.id), true};
    }
  };
  return std::visit(Describe{}, message);
}

}  // namespace cairn::lab::pbft

namespace cairn::lab {

std::vector<Protocol> pbft_protocols() {
  Protocol pbft;
  pbft.name = "pbft";
  pbft.title = "Practical Byzantine fault tolerance";
  pbft.source = "Castro, Liskov: Practical Byzantine Fault Tolerance (1999)";
  pbft.what =
      "One log although f of 3f+1 nodes lie. Three phases, the last two from all to all, and a "
      "client that believes f+1 equal answers.";
  pbft.promises = {&kAgreement, &kLinearizable, &kConvergence, &kRecovery};
  // A process that forgets what it said is one that lies: these nodes do not restart.
  pbft.bears =
      with_link_faults({FaultKind::kLie, FaultKind::kCut, FaultKind::kMute, FaultKind::kDeaf,
                        FaultKind::kPause, FaultKind::kSlowLinks, FaultKind::kClockJump});
  pbft.mistakes = {
      {"small-quorum", "f+1 nodes are a quorum, so two need not share an honest one", &kAgreement,
       20},
      {"count-a-node-twice", "a vote that is repeated counts again", &kAgreement, 50},
      {"no-commit-phase", "what one node holds for prepared is executed", &kAgreement, 50},
      {"forget-the-prepared", "a view change does not say what was prepared before", &kAgreement,
       20},
      {"believe-without-proof", "certificates are not checked when the view changes", &kAgreement,
       3000},
      {"believe-one", "who is behind takes the word of a single node", &kAgreement, 20},
  };
  pbft.start = start<pbft::Pbft>;
  pbft.sizes = {4, 4, 7};
  pbft.answers = [](int nodes) { return (nodes - 1) / 3 + 1; };
  return {pbft};
}

}  // namespace cairn::lab
