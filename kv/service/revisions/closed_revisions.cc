#include "kv/service/revisions/closed_revisions.h"

#include <utility>

#include "kv/command/history_command.h"
#include "kv/command/limits.h"
#include "kv/replica/revision_clock.h"

namespace cairn::kv {
namespace {

/// A leader that is replaced between two steps may leave the entry with an ordinary stamp.
constexpr int kCloseAttempts = 2;

Error of_the_future() {
  return Error(Errc::kBadRequest, "revision lies in the future: only the past can be read");
}

/// Whether the entry takes effect is of no concern to a reader.
Error as_read_error(Error error) {
  if (error.code != Errc::kOutcomeUnknown) return error;
  return Error(Errc::kTimeout, "no quorum closed the revision in time");
}

}  // namespace

void ClosedRevisions::close(raft::GroupId group, Revision revision, Micros deadline,
                            Callback<Revision> done) {
  const Revision applied = storage_.has_engine() ? storage_.engine().revision(group) : 0;
  if (applied >= revision) return done(applied);
  const Revision present = manager_.present();
  if (revision <= present) return propose(group, revision, deadline, kCloseAttempts, done);
  if (revision - present > kMinRevisionLeadMs << kRevisionCounterBits && !levels_.allows_spanning())
    return done(of_the_future());
  close_if_given(group, revision, deadline, std::move(done));
}

/// Revisions run ahead of a clock after a change of leader, so some partition may have given it.
void ClosedRevisions::close_if_given(raft::GroupId group, Revision revision, Micros deadline,
                                     Callback<Revision> done) {
  all_partition_reads_.history_state(
      deadline,
      [this, group, revision, deadline, done = std::move(done)](const Result<HistoryState>& all) {
        if (!all) return done(all.error());
        if (revision > all->revision) return done(of_the_future());
        if (!levels_.allows_spanning())
          return propose(group, revision, deadline, kCloseAttempts, done);
        moments_.close(group, revision, deadline, [revision, done](const Result<void>& closed) {
          closed ? done(revision) : done(closed.error());
        });
      },
      /*complete=*/true);
}

void ClosedRevisions::propose(raft::GroupId group, Revision revision, Micros deadline, int attempts,
                              Callback<Revision> done) {
  all_partition_reads_.submit(group, {.kind = HistoryCommand::Kind::kClose, .revision = revision},
                              deadline,
                              [this, group, revision, deadline, attempts,
                               done = std::move(done)](const Result<Answer>& answer) {
                                if (!answer) return done(as_read_error(answer.error()));
                                if (answer->revision >= revision) return done(answer->revision);
                                if (attempts == 1 && levels_.allows_spanning())
                                  return close_if_given(group, revision, deadline, done);
                                if (attempts == 1) return done(of_the_future());
                                propose(group, revision, deadline, attempts - 1, done);
                              });
}

}  // namespace cairn::kv
