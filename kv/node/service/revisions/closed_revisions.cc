#include "kv/node/service/revisions/closed_revisions.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "kv/command/codec/commit_command.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/moved.h"
#include "kv/command/requests/peer_message.h"
#include "kv/command/types/invariant.h"
#include "kv/engine/core/ownership.h"
#include "kv/node/replica/read/read_routing.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/replica/rpc/fan_out.h"
#include "kv/node/replica/time/revision_clock.h"

namespace cairn::kv {
namespace {

/// The most attempts to raise a partition's revision with a kClose entry. After a change of leader,
/// the entry may get an ordinary revision below the requested one, and must be repeated.
constexpr int kCloseAttempts = 2;

Error of_the_future() {
  return Error(Errc::kBadRequest, "revision lies in the future: only the past can be read");
}

/// Turns an unknown outcome into a timeout. A reader does not care whether the entry takes effect.
Error as_read_error(Error error) {
  if (error.code != Errc::kOutcomeUnknown) return error;
  return Error(Errc::kTimeout, "the partition did not close the revision in time");
}

struct ProgressRequest {
  raft::GroupId group = 0;
};

}  // namespace

template <>
struct FieldList<ProgressRequest> : FieldListOf<ProgressRequest> {
  static void list(auto& f, auto& x) { f(1, x.group); }
};

template <>
struct FieldList<PartitionProgress> : FieldListOf<PartitionProgress> {
  static void list(auto& f, auto& x) {
    f(1, x.revision);
    f(2, x.last_change);
    f(3, x.level);
    f(4, x.epoch);
    f(5, x.last_removal);
  }
};

Revision common_revision(const std::vector<PartitionProgress>& partitions) {
  Revision changed = 0, reached = UINT64_MAX;
  for (const PartitionProgress& partition : partitions) {
    changed = std::max(changed, partition.last_change);
    reached = std::min(reached, partition.revision);
  }
  return std::max(changed, reached);
}

ClosedRevisions::ClosedRevisions(const Needs& needs)
    : needs_(needs),
      surveyors_(needs.runtime.waits(), WaitStage::kClosedRevision, kNoWaitBound, AtStall::kWaits,
                 [this](const Surveyor&) {
                   const auto silent = unanswered_.empty() ? kNoGroup : unanswered_.begin()->first;
                   return needs_.leaders.naming(silent, no_leader());
                 }) {}

ClosedRevisions::Closing::Closing(const Needs& needs, raft::GroupId group)
    : waiting(needs.runtime.waits(), WaitStage::kClosedRevision, kNoWaitBound, AtStall::kWaits,
              [&needs, group](const Closer&) { return needs.leaders.naming(group, no_leader()); }) {
}

void ClosedRevisions::survey(Micros deadline, Callback<Survey> done) {
  surveyors_.add(deadline, {std::move(done)});
  begin_survey();
}

/// Queries all partitions' revisions for the waiting callers, unless a query is running. They
/// cannot use the running query, because it began before they asked and may be stale.
void ClosedRevisions::begin_survey() {
  if (surveyors_.empty() || std::exchange(survey_under_way_, true)) return;
  Micros deadline{0};
  for (auto& [id, one] : surveyors_) {
    CAIRN_INVARIANT(!one.is_served, "a survey answers all its callers before the next begins");
    one.is_served = true;
    deadline = std::max(deadline, one.deadline);
  }
  const auto step = [this, deadline](std::size_t, raft::GroupId group,
                                     Callback<PartitionProgress> answered) {
    ++unanswered_[group];
    const std::uint32_t epoch = last_handover(needs_.routes.map(), group).epoch;
    ask(group, deadline,
        [this, group, epoch, answered = std::move(answered)](Result<PartitionProgress> progress) {
          if (--unanswered_[group] == 0) unanswered_.erase(group);
          if (progress && progress->epoch != epoch) return answered(keys_moved());
          answered(std::move(progress));
        });
  };
  gather_partitions<PartitionProgress>(needs_.routes.map(), &PartitionMap::groups, step,
                                       [this](const Result<Survey>& survey) {
                                         surveyors_.answer_each(&Surveyor::is_served, survey);
                                         survey_under_way_ = false;
                                         begin_survey();
                                       });
}

void ClosedRevisions::ask(raft::GroupId group, Micros deadline, Callback<PartitionProgress> done) {
  const auto decode = [](std::string_view bytes) {
    const auto progress = decode_peer_message<PartitionProgress>(bytes);
    return progress ? std::optional(*progress) : std::nullopt;
  };
  const PeerQuery<PartitionProgress> query{RequestKind::kProgress,
                                           encode_peer_message(ProgressRequest{group}), decode};
  const auto here = [=, this](const auto& /*query*/, Callback<PartitionProgress> answer) {
    read_here(group, deadline, std::move(answer));
  };
  needs_.reads.ask_partition({group, deadline}, query, here, std::move(done));
}

void ClosedRevisions::read_here(raft::GroupId group, Micros deadline,
                                Callback<PartitionProgress> done) {
  needs_.reads.await(
      group, {}, deadline, [this, group, done = std::move(done)](std::optional<Error> error) {
        if (error) return done(std::move(*error));
        const std::shared_ptr<Engine> engine = needs_.data.shared_engine();
        const Revision revision = engine->revision(group);
        done(PartitionProgress{revision, engine->last_change(group), engine->level(group),
                               epoch_of(engine->ownership(group)),
                               std::max<Revision>(engine->last_removal(group), 1)});
      });
}

void ClosedRevisions::serve_peer(std::string_view body, Micros deadline,
                                 Callback<std::string> done) {
  const auto asked = decode_peer_message<ProgressRequest>(body);
  if (!asked) return done(asked.error());
  read_here(asked->group, deadline,
            [done = std::move(done)](const Result<PartitionProgress>& progress) {
              progress ? done(encode_peer_message(*progress, true)) : done(progress.error());
            });
}

void ClosedRevisions::close(raft::GroupId group, Revision revision, Micros deadline,
                            Callback<void> done) {
  const std::shared_ptr<Engine> engine = needs_.data.shared_engine();
  Closing& closing = closing_.try_emplace(group, needs_, group).first->second;
  if (engine) closing.reached = std::max(closing.reached, engine->revision(group));
  if (closing.reached >= revision) return done({});
  closing.waiting.add(deadline, {revision, std::move(done)});
  send_close(group);
}

void ClosedRevisions::close_or_promise(raft::GroupId group, Revision revision, Micros deadline,
                                       Callback<void> done) {
  if (promise(group, revision)) return done({});
  close(group, revision, deadline, [=, this, done = std::move(done)](const Result<void>& closed) {
    done(!closed && promise(group, revision) ? Result<void>() : closed);
  });
}

void ClosedRevisions::close_for_read(raft::GroupId group, Revision revision, Micros deadline,
                                     Callback<Revision> done) {
  const std::shared_ptr<Engine> engine = needs_.data.shared_engine();
  const Revision applied = engine ? engine->revision(group) : 0;
  if (applied >= revision) return done(applied);
  if (revision <= needs_.present()) return propose(group, revision, deadline, kCloseAttempts, done);
  close_if_given(group, revision, deadline, std::move(done));
}

/// Advances the group to a revision ahead of this node's clock, if some partition has reached that
/// revision. Revisions can run ahead of a clock after a change of leader.
void ClosedRevisions::close_if_given(raft::GroupId group, Revision revision, Micros deadline,
                                     Callback<Revision> done) {
  needs_.read_history(deadline, [this, group, revision, deadline,
                                 done = std::move(done)](const Result<HistoryState>& all) {
    if (!all) return done(all.error());
    if (revision > all->revision) return done(of_the_future());
    close(group, revision, deadline, [revision, done](const Result<void>& closed) {
      closed ? done(revision) : done(closed.error());
    });
  });
}

void ClosedRevisions::propose(raft::GroupId group, Revision revision, Micros deadline, int attempts,
                              Callback<Revision> done) {
  needs_.submit_history(group, {.kind = HistoryCommand::Kind::kClose, .revision = revision},
                        deadline,
                        [this, group, revision, deadline, attempts,
                         done = std::move(done)](const Result<Answer>& answer) {
                          if (!answer) return done(as_read_error(answer.error()));
                          if (answer->revision >= revision) return done(answer->revision);
                          if (attempts == 1) return close_if_given(group, revision, deadline, done);
                          propose(group, revision, deadline, attempts - 1, done);
                        });
}

bool ClosedRevisions::cannot_write(const Replica* here) const {
  return here != nullptr && (here->last_word() || (here->leads() && needs_.life.lacks_room()));
}

/// Promises that a local replica, which cannot write, commits nothing more at or below `revision`.
/// The promise must survive a crash. A restart renews it for the highest revision on the node's
/// disk, so `revision` must have been applied by a group whose only member is this node.
bool ClosedRevisions::promise(raft::GroupId group, Revision revision) {
  if (!needs_.life.serves_reads()) return false;
  Replica* const here = needs_.replicas.find(group);
  const std::shared_ptr<Engine> engine = needs_.data.shared_engine();
  if (!engine || !cannot_write(here) || !here->has_applied_all_upto(revision)) return false;
  for (const auto& [other, replica] : needs_.replicas.all()) {
    if (!replica->alone() || engine->revision(other) < revision) continue;
    here->promise_closed(revision);
    return true;
  }
  return false;
}

void ClosedRevisions::send_close(raft::GroupId group) {
  Closing& closing = closing_.at(group);
  if (closing.waiting.empty() || std::exchange(closing.under_way, true)) return;
  Revision revision = 0;
  Micros deadline{0};
  for (const auto& [id, one] : closing.waiting) {
    revision = std::max(revision, one.revision);
    deadline = std::max(deadline, one.deadline);
  }
  if (cannot_write(needs_.replicas.find(group)))
    return close_ended(
        group, revision,
        no_disk_space(needs_.routes.map().group_name(group) +
                      " can write no log entry, so it cannot be read in one snapshot with the "
                      "others; free or repair its disk, or list with eventual consistency"));
  if (!needs_.life.works())
    return close_ended(group, revision, Error(Errc::kShuttingDown, "this node serves no more"));
  ++closing_entries_;
  needs_.writes.submit(group, commit_table_command(Finish{revision}), deadline,
                       [this, group, revision](const Result<Answer>& answer) {
                         close_ended(group, revision, answer);
                       });
}

void ClosedRevisions::close_ended(raft::GroupId group, Revision sent,
                                  const Result<Answer>& answer) {
  Closing& closing = closing_.at(group);
  CAIRN_INVARIANT(closing.under_way, "each entry that closes a revision ends once");
  Result<void> outcome;
  if (answer && !answer->error) {
    closing.reached = std::max(closing.reached, answer->revision);
  } else {
    // Report no unknown outcome: a reader does not care whether the entry takes effect.
    Error error = answer ? refusal_of(*answer) : answer.error();
    if (error.code == Errc::kOutcomeUnknown) error = needs_.leaders.naming(group, no_leader());
    outcome = std::move(error);
  }
  const Revision upto = std::max(sent, closing.reached);
  closing.waiting.answer_each([=](const Closer& one) { return one.revision <= upto; }, outcome);
  closing.under_way = false;
  send_close(group);
}

void ClosedRevisions::close_everywhere(std::optional<Revision> wanted, Micros deadline,
                                       Callback<Revision> done) {
  survey(deadline, [=, this, done = std::move(done)](const Result<Survey>& survey) {
    if (!survey) return done(survey.error());
    const Revision newest = std::ranges::max(*survey, {}, &PartitionProgress::revision).revision;
    if (wanted > newest)
      return done(Error(Errc::kBadRequest, "the revision lies in the future: the cluster's is " +
                                               std::to_string(newest)));
    const Revision revision = wanted.value_or(common_revision(*survey));
    const auto close_one = [=, this, known = *survey](std::size_t index, raft::GroupId group,
                                                      Callback<void> closed) {
      if (index < known.size() && known[index].revision >= revision) return closed({});
      close(group, revision, deadline, std::move(closed));
    };
    visit_partitions(needs_.routes.map(), &PartitionMap::groups, close_one,
                     [=, this](const Result<void>& closed) {
                       closed ? confirm_closed(revision, deadline, done) : done(closed.error());
                     });
  });
}

/// During resharding, checks that all partitions have reached the revision. A partition unknown to
/// this node may have received keys before their previous owner reached the revision.
void ClosedRevisions::confirm_closed(Revision revision, Micros deadline,
                                     const Callback<Revision>& done) {
  if (!needs_.routes.resharding()) return done(revision);
  survey(deadline, [revision, done](const Result<Survey>& all) {
    if (!all) return done(all.error());
    const Revision reached = std::ranges::min(*all, {}, &PartitionProgress::revision).revision;
    reached >= revision ? done(revision) : done(keys_moved());
  });
}

}  // namespace cairn::kv
