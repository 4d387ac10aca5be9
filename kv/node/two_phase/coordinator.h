// Takes one command across its partitions by two-phase commit. It is a pure state machine: events
// come in by its functions, and it answers each with the actions that its host must carry out.
//
// The coordinator holds no state that must survive it. If it dies, each participant asks the
// deciding partition after a while, and that partition's leader delivers the decision to all.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <variant>
#include <vector>

#include "cairn/kv/error.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/codec/command.h"
#include "kv/command/codec/commit_command.h"
#include "kv/node/two_phase/page.h"
#include "raft/random.h"

namespace cairn::kv {

/// Converts the error of a step before the Decide into the transaction's error. The transaction
/// certainly did not commit, even if the outcome of that step is unknown.
[[nodiscard]] Error never_decided(Error error);

class Coordinator {
 public:
  using Time = std::chrono::microseconds;

  /// The most Prepares or Gathers that one transaction has in flight.
  static constexpr std::size_t kAskingMax = 64;

  /// Asks the host to commit the command in the group's log, and pass the result to answered().
  struct Send {
    raft::GroupId group = 0;
    Command command;
    std::vector<LeaseId> leases;  // the leases that the group must learn of before the command
  };
  /// Asks the host to send `finish` to release locks. If it is lost, the locks time out.
  struct Release {
    raft::GroupId group = 0;
    Finish finish;
  };
  /// Asks the host to wait for `time`, and then call begin_attempt().
  struct Pause {
    Time time{0};
  };
  /// The transaction has ended with this answer.
  struct End {
    Result<Answer> answer;
  };
  /// Conflicts with other transactions lasted until the deadline. The transaction had no effect.
  struct GiveUp {
    Conflict conflict;
  };
  using Actions = std::vector<std::variant<Send, Release, Pause, End, GiveUp>>;

  /// `page_bytes` is at most kCommitPageBytes. A Decide carries no more than two pages itself.
  Coordinator(Command command, const PartitionMap& map, Time deadline, std::uint64_t seed,
              std::size_t page_bytes);

  /// Starts an attempt. `present` is a revision near the current time, from which the transaction
  /// gets its priority in conflicts.
  [[nodiscard]] Actions begin_attempt(Revision present);
  [[nodiscard]] Actions answered(raft::GroupId group, Result<Answer> answer, Time now);

  [[nodiscard]] raft::GroupId decider() const { return decider_; }
  /// Returns the participating groups. The group that stores the commit decision comes last.
  [[nodiscard]] std::vector<raft::GroupId> groups() const;
  [[nodiscard]] unsigned attempts() const { return attempts_; }

 private:
  void ask_participants(Actions& actions);
  [[nodiscard]] Send prepare_at(raft::GroupId group, Prepare prepare) const;
  void prepared(raft::GroupId group, Result<Answer>&& answer);
  void gathered(PageInProgress& page, const Result<Answer>& answer);
  void send_stage(Gathered page, Actions& actions);
  void staged(const Result<Answer>& answer, Actions& actions);
  /// Changes the next attempt's settings to avoid `refusal`. Returns false if no change would help.
  bool revise_terms(std::optional<Errc> refusal);
  void send_decide(Actions& actions);
  void decided(Result<Answer>&& answer, Time now, Actions& actions);
  void release_all(Actions& actions) const;
  [[nodiscard]] std::uint32_t timeout_after_abort(Time now) const;
  void try_again(const Conflict& conflict, Time now, Actions& actions);

  Command command_;
  const raft::GroupId decider_;
  const StampRequest stamps_;
  const Time deadline_;
  const std::size_t page_bytes_;
  const std::vector<UseHome> homes_;
  raft::Random random_;
  std::map<raft::GroupId, Prepare> shares_;  // the Prepare of each group except the decider
  std::vector<LeaseId> own_leases_;          // the leases that the deciding group's keys use

  unsigned attempts_ = 0;
  TxnId priority_;
  Revision begun_above_ = 0;
  std::uint32_t timeout_ms_;
  AttemptTerms terms_;  // the settings for the next attempt

  /// The state of the present attempt.
  struct Attempt {
    Decide decide{};
    std::map<raft::GroupId, Prepare>::const_iterator next{};  // the Prepare to be sent next
    std::size_t asking = 0;
    std::optional<PageInProgress> page{};  // set while a page is gathered from the participants
    bool staging = false;
    bool may_commit = false;  // It has sent a Decide, and does not know that this has failed.
    std::size_t staged_bytes = 0;
    std::vector<raft::GroupId> locked{};  // the groups that may hold the attempt's locks or pages
    // If any of the next three fields is set, the attempt ends before its Decide.
    std::optional<Error> failure{};
    std::optional<Conflict> conflict{};
    bool terms_revised = false;

    [[nodiscard]] bool doomed() const { return failure || conflict || terms_revised; }
  } attempt_;
};

}  // namespace cairn::kv
