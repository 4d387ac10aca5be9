#include "kv/sim/workloads/visitors.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "kv/sim/workloads/witness.h"

namespace cairn::kv::sim {

namespace {

constexpr std::size_t kVisitors = 3;
constexpr std::uint64_t kKeys = 6;
constexpr int kVisitAttempts = 5;

using VisitOutcome = Visitors::Visit::Outcome;

}  // namespace

// --- judging -------------------------------------------------------------------------------------

std::string Visitors::judge(const Visit& v, const Model& model) {
  const bool yes = v.outcome == VisitOutcome::kYes;
  const raft::Index index = yes ? model.index_of(v.revision) : 0;
  if (yes && index == 0 && v.revision != 0) return "at a revision that nobody stamped";
  std::optional<raft::Index> done;
  for (const std::string& value : v.puts) {
    const auto writes = model.writes_of(value);
    if (writes.size() > 1) return "took effect " + std::to_string(writes.size()) + " times";
    const raft::Index here = writes.empty() ? 0 : writes.front();
    if (done && *done != here) return "took effect in part";
    done = here;
  }
  if (done.value_or(0) != 0 && v.outcome == VisitOutcome::kNo)
    return "was told no, and took effect";
  if (done.value_or(0) != 0 && *done <= v.commit_at_begin) return "took effect before it began";
  if (!yes) return {};
  if (done && *done != index) return "was told yes, and did not take effect there";
  if (index > v.commit_at_end) return "answered with what was not committed";
  if (v.fresh && model.next_command(index) <= v.commit_at_begin)
    return "answered from index " + std::to_string(index) + ", but " +
           std::to_string(v.commit_at_begin) + " was committed before it began";
  return v.says ? v.says(model, index) : std::string();
}

std::vector<std::string> Visitors::judge(const Models& models) const {
  std::vector<std::string> failures;
  for (const VisitPtr& visit : visits_) {
    const std::string wrong = judge(*visit, models.at(group_));
    if (!wrong.empty())
      failures.push_back(std::string("VISITOR: ") + visit->what + " by " + visit->who + ": " +
                         wrong);
  }
  return failures;
}

// --- their days ----------------------------------------------------------------------------------

void Visitors::begin() {
  if (plan_.reshards()) {
    prefix_ += "{" + std::to_string(plan_.request.seed % 100) + "}/";
    group_ = ledger_.follow(prefix_);
  }
  for (std::size_t i = 0; i < kVisitors; ++i) {
    Visitor visitor;
    visitor.at = 1 + i % plan_.nodes;
    visitor.random = world_.random("visitor-" + std::to_string(i));
    visitors_.push_back(std::move(visitor));
  }
  for (std::size_t i = 0; i < kVisitors; ++i) next(i, false);
}

void Visitors::next(std::size_t visitor, bool failed) {
  Visitor& v = visitors_[visitor];
  auto pause = v.random.between(10, static_cast<std::uint64_t>(plan_.think.count()));
  if (failed) {
    pause += v.random.between(1'000, 60'000);
    v.at = v.random.between(1, plan_.nodes);
  }
  world_.at(world_.now() + Time(static_cast<std::int64_t>(pause)), [this, visitor] {
    if (!stopped_) act(visitor);
  });
}

void Visitors::act(std::size_t visitor) {
  static constexpr void (Visitors::*kActs[])(std::size_t) = {
      &Visitors::batch, &Visitors::batch,       &Visitors::put,       &Visitors::put,
      &Visitors::clear, &Visitors::remove,      &Visitors::read_view, &Visitors::page,
      &Visitors::page,  &Visitors::read_recent, &Visitors::repeat,    &Visitors::number,
      &Visitors::count, &Visitors::number,      &Visitors::number};
  (this->*kActs[visitors_[visitor].random.next() % std::size(kActs)])(visitor);
}

Visitors::VisitPtr Visitors::begin_visit(std::size_t visitor, const char* what) {
  auto visit = std::make_shared<Visit>();
  visit->what = what;
  visit->who = "visitor " + std::to_string(visitor) + " at " +
               std::to_string(visitors_[visitor].at) + ", " + std::to_string(world_.now().count()) +
               " us";
  visit->begin = world_.now();
  visit->commit_at_begin = ledger_.owed(group_);
  visits_.push_back(visit);
  return visit;
}

std::string Visitors::new_value(const VisitPtr& visit) {
  visit->puts.push_back("w" + std::to_string(++values_));
  return visit->puts.back();
}

std::string Visitors::pick_key(raft::Random& random) const {
  return prefix_ + std::to_string(random.between(1, kKeys));
}

void Visitors::end(std::size_t visitor, const VisitPtr& visit, const std::optional<Error>& error) {
  visit->commit_at_begin = ledger_.still_owed(group_, visit->begin, visit->commit_at_begin);
  visit->commit_at_end = ledger_.commit(group_);
  if (!error) {
    visit->outcome = VisitOutcome::kYes;
    visitors_[visitor].newest = std::max(visitors_[visitor].newest, visit->revision);
    ++succeeded_;
  } else if (error->committed == Committed::kNo) {
    visit->outcome = VisitOutcome::kNo;
  }
  next(visitor, error && error->code != Errc::kRevisionMismatch);
}

// --- writes --------------------------------------------------------------------------------------

void Visitors::batch(std::size_t visitor) {
  Visitor& v = visitors_[visitor];
  const VisitPtr visit = begin_visit(visitor, "batch");
  WriteBatch batch;
  for (std::uint64_t left = v.random.between(2, 4); left > 0; --left) {
    if (visit->puts.size() > 1 && chance(v.random, 300)) {
      batch.remove(pick_key(v.random));
      continue;
    }
    const std::string key = pick_key(v.random);
    batch.put(key, new_value(visit));
  }
  WriteOptions options;
  options.timeout = plan_.timeout;
  options.if_absent = chance(v.random, 200);
  world_.write(v.at, batch, options)->then = [this, visitor, visit](const Call<BatchResult>& done) {
    ended(visitor, visit, done);
  };
}

void Visitors::put(std::size_t visitor) {
  Visitor& v = visitors_[visitor];
  const VisitPtr visit = begin_visit(visitor, "put for the previous item");
  const std::string key = pick_key(v.random);
  WriteOptions options;
  options.timeout = plan_.timeout;
  options.return_previous = true;
  const auto call = world_.put(v.at, key, new_value(visit), options);
  call->then = [this, visitor, visit, key](const Call<PutResult>& done) {
    if (done.ok())
      visit->says = [key, previous = (**done.answer).previous](const Model& model,
                                                               raft::Index index) {
        return same_item(model.at(key, index - 1), previous) ? "" : "another item was there before";
      };
    ended(visitor, visit, done);
  };
}

void Visitors::remove(std::size_t visitor) {
  Visitor& v = visitors_[visitor];
  const VisitPtr visit = begin_visit(visitor, "remove for the previous item");
  const std::string key = pick_key(v.random);
  WriteOptions options;
  options.timeout = plan_.timeout;
  options.return_previous = true;
  world_.remove(v.at, key, options)->then = [this, visitor, visit,
                                             key](const Call<RemoveResult>& done) {
    if (done.ok())
      visit->says = [key, seen = **done.answer](const Model& model, raft::Index index) {
        const auto before = model.at(key, index - 1);
        if (seen.deleted != before.has_value()) return "was told wrongly whether it was there";
        return same_item(before, seen.previous) ? "" : "another item was there before";
      };
    ended(visitor, visit, done);
  };
}

/// Two keys at most: the first of them, since it begins at the front.
void Visitors::clear(std::size_t visitor) {
  if (plan_.reshards()) return repeat(visitor);  // It would take a step in each partition.
  Visitor& v = visitors_[visitor];
  const VisitPtr visit = begin_visit(visitor, "step of a prefix delete");
  RemovePrefixOptions options;
  options.timeout = plan_.timeout;
  options.limit = 2;
  world_.remove_prefix(v.at, prefix_, options)->then =
      [this, visitor, visit](const Call<RemovePrefixResult>& done) {
        if (done.ok())
          visit->says = [this, seen = **done.answer](const Model& model, raft::Index index) {
            const std::size_t before = model.at_prefix(prefix_, index - 1).size();
            const std::size_t after = model.at_prefix(prefix_, index).size();
            if (before - after != seen.deleted) return "deleted more or less than it says";
            return seen.next || after == 0 ? "" : "says that all are gone";
          };
        ended(visitor, visit, done);
      };
}

/// The first answer is given again, and to no other request.
void Visitors::repeat(std::size_t visitor) {
  Visitor& v = visitors_[visitor];
  const VisitPtr visit = begin_visit(visitor, "put with a key of its own");
  const std::string key = pick_key(v.random);
  const std::string value = new_value(visit);
  WriteOptions options;
  options.timeout = plan_.timeout;
  options.idempotency_key = "visit-" + value;
  world_.put(v.at, key, value, options)->then = [this, visitor, visit, key, value,
                                                 options](const Call<PutResult>& done) {
    if (!done.ok()) return ended(visitor, visit, done);
    visit->outcome = VisitOutcome::kYes;
    visit->revision = (**done.answer).revision;
    visit->commit_at_end = ledger_.commit(group_);
    repeat_with(visitor, key, options.idempotency_key, **done.answer, value);
  };
}

void Visitors::repeat_with(std::size_t visitor, const std::string& key, const std::string& name,
                           const PutResult& first, const std::string& value) {
  Visitor& v = visitors_[visitor];
  const bool other = chance(v.random, 500);
  const VisitPtr visit =
      begin_visit(visitor, other ? "other put under a used key" : "repeated put");
  WriteOptions options;
  options.timeout = plan_.timeout;
  options.idempotency_key = name;
  const std::string again = other ? new_value(visit) : value;
  visit->fresh = false;
  v.at = v.random.between(1, plan_.nodes);
  world_.put(v.at, key, again, options)->then = [this, visitor, visit, other,
                                                 first](const Call<PutResult>& done) {
    if (done.ok())
      visit->says = [other, first, seen = **done.answer](const Model&, raft::Index) {
        if (other) return "was taken";
        return seen.replayed && seen.revision == first.revision ? "" : "was answered otherwise";
      };
    ended(visitor, visit, done);
  };
}

// --- commands under their own numbers ------------------------------------------------------------

void Visitors::number(std::size_t visitor) {
  Visitor& v = visitors_[visitor];
  const VisitPtr visit = begin_visit(visitor, "numbered put");
  if (v.session == 0) return open_session(visitor, visit);
  auto numbered = std::make_shared<Numbered>();
  Command& command = numbered->command;
  ++v.sequence;
  command.session = {v.session, v.sequence, v.sequence - 1};
  const std::string key = pick_key(v.random);
  command.operations.push_back({kv::Operation::Kind::kPut, key, new_value(visit)});
  send(visitor, visit, numbered);
}

void Visitors::open_session(std::size_t visitor, const VisitPtr& visit) {
  Visitor& v = visitors_[visitor];
  visit->what = "session";
  Command command;
  command.kind = CommandKind::kOpenSession;
  command.session.client = std::max<std::uint64_t>(v.random.next(), 1);
  const auto call = world_.call<Answer>(
      v.at, [this, command, timeout = plan_.timeout](Node& node, const Callback<Answer>& done) {
        node.client_command(command, node.ring(prefix_).partition, timeout, done);
      });
  call->then = [this, visitor, visit, id = command.session.client](const Call<Answer>& done) {
    if (!done.ok()) return ended(visitor, visit, done);
    const Answer& answer = **done.answer;
    if (answer.error) return end(visitor, visit, refusal_of(answer));
    visitors_[visitor].session = id;
    visitors_[visitor].sequence = 0;
    // The group that has opened it may have given the keys away by then.
    plan_.reshards() ? next(visitor, false) : ended(visitor, visit, done);
  };
}

/// Until its fate is known, the same command goes from node to node under the same number.
void Visitors::send(std::size_t visitor, const VisitPtr& visit,
                    const std::shared_ptr<Numbered>& numbered) {
  ++numbered->attempts;
  const auto call = world_.call<Answer>(
      visitors_[visitor].at,
      [numbered, timeout = plan_.timeout](Node& node, const Callback<Answer>& done) {
        node.client_command(numbered->command, 0, timeout, done);
      });
  call->then = [this, visitor, visit, numbered](const Call<Answer>& done) {
    Visitor& v = visitors_[visitor];
    if (done.ok() && !(**done.answer).error) {
      if (!plan_.reshards() || stopped_ || chance(v.random, 500))
        return ended(visitor, visit, done);
      // The answer counts as lost, and the repeat may come after a handover.
      numbered->maybe_done = true;
      return world_.at(world_.now() + Time(300'000),
                       [this, visitor, visit, numbered] { send(visitor, visit, numbered); });
    }
    Error error = done.ok() ? refusal_of(**done.answer) : done.answer->error();
    const bool lost = done.ok() && (**done.answer).session_unknown;
    if (lost && numbered->maybe_done && plan_.calm)
      world_.fail("VISITOR: a repeat by " + visit->who + " has not found its session");
    if (error.committed != Committed::kNo) numbered->maybe_done = true;
    if (!lost && numbered->attempts < kVisitAttempts && !stopped_) {
      v.at = v.random.between(1, plan_.nodes);
      world_.at(world_.now() + Time(30'000),
                [this, visitor, visit, numbered] { send(visitor, visit, numbered); });
      return;
    }
    // A number whose fate is open is never used again, nor its session.
    if (lost || numbered->maybe_done) v.session = 0;
    if (numbered->maybe_done) error.committed = Committed::kUnknown;
    end(visitor, visit, error);
  };
}

}  // namespace cairn::kv::sim
