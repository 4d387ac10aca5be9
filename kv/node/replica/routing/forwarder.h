// Writes for partitions that this node does not lead. Each partition written to has a session of
// this boot of this node; its numbered commands may be sent again, to any leader, and take effect
// once (dissertation 6.3). Home executor only.
//
// A command ends with its answer; with "no" when it was never proposed anywhere; or with "unknown"
// when its deadline passes after an attempt whose fate is not known.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kv/command/codec/command.h"
#include "kv/command/codec/commit_command.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/rpc/rpc.h"

namespace cairn::kv {

/// Says whether a command may be proposed twice even without a session.
[[nodiscard]] bool is_repeatable(const Command& command);

class Forwarder {
 public:
  using Done = std::function<void(Result<Answer>)>;

  Forwarder(Runtime& runtime, Leaders& leaders) : runtime_(runtime), leaders_(leaders) {}

  /// `maybe_done` says that the command was proposed before, so it must be is_repeatable().
  void submit(raft::GroupId group, Command command, Micros deadline, Done done,
              bool maybe_done = false);
  /// A leader became known: what waits for one goes on.
  void leader_known(raft::GroupId group);
  /// Sends again what had no reply, or no leader; ends what is past its deadline.
  void tick();
  void end_all(const Error& error);
  [[nodiscard]] std::size_t waiting() const { return waiting_; }
  /// Counts the writes that found no leader, or no quorum, in time.
  [[nodiscard]] std::uint64_t failed() const { return failed_; }
  [[nodiscard]] bool waited_for() const { return waiting_ > 0; }

 private:
  struct Call {
    std::uint64_t sequence = 0;
    Command command;
    Micros deadline{0};
    Micros sent_at{0};
    raft::NodeId sent_to = raft::kNobody;
    unsigned attempts = 0;         // of any kind
    unsigned redirects = 0;        // since the last timer-driven try
    std::uint64_t attempt_id = 0;  // replies to earlier attempts are ignored
    bool under_way = false;
    bool maybe_done = false;  // an attempt's fate is unknown
    std::size_t bytes = 0;
    Done done;  // null once it has ended
    Micros rests_until{0};
    Error rests_for{};  // what it is told if its time ends while it rests
  };
  struct Session {
    std::uint64_t client = 0;
    bool open = false;
    bool opening = false;
    Micros opening_since{0};
    unsigned opening_attempts = 0;
    Micros full_until{0};     // the group's session table was full: refused until then
    bool numbering = false;   // number_waiting() is at work: an answer inside it only makes room
    std::uint64_t epoch = 0;  // of this object; late answers to an older one are ignored
    std::uint64_t next_sequence = 1;
    std::map<std::uint64_t, std::shared_ptr<Call>> calls;  // numbered, not ended
    std::deque<std::shared_ptr<Call>> unnumbered;          // wait for the session, or for room
    std::vector<std::shared_ptr<Call>> resting;   // are to be sent again, and have no number
    std::vector<std::shared_ptr<Call>> stranded;  // await an answer in a session that has expired
    Micros used_at{0};
    std::size_t bytes = 0;
  };

  void open(raft::GroupId group, Session& session);
  void opened(raft::GroupId group, std::uint64_t epoch, Result<Answer> answer, raft::NodeId from);
  void number_waiting(raft::GroupId group, Session& session);
  void attempt(raft::GroupId group, Session& session, const std::shared_ptr<Call>& call);
  void answered(raft::GroupId group, const std::shared_ptr<Call>& call, std::uint64_t attempt_id,
                Result<Answer> answer, raft::NodeId from);
  void rest(Session& session, const std::shared_ptr<Call>& call, Error why, Micros pause);
  void wake_resting(Session& session, Micros now);
  void session_lost(raft::GroupId group, Session& session);
  /// Has a call of an expired session numbered anew, unless that could execute it twice.
  void begin_anew(raft::GroupId group, Session& session, const std::shared_ptr<Call>& call);
  void give_up_stranded(raft::GroupId group, Session& session, Micros now);
  /// Ends a call that is in no queue any more; once, whatever the callbacks before it did.
  void end(Session& session, const std::shared_ptr<Call>& call, Result<Answer> result);
  void finish(Session& session, const std::shared_ptr<Call>& call, Result<Answer> result);
  /// Ends a call at its deadline, with the attempt that is still open on the trace.
  void give_up(raft::GroupId group, Session& session, const std::shared_ptr<Call>& call,
               Micros now);
  raft::NodeId target(raft::GroupId group, unsigned attempt) const;
  void refuse_waiting(Session& session, const Error& why);
  [[nodiscard]] Error deadline_error(raft::GroupId group, const Call& call) const;

  Runtime& runtime_;
  Leaders& leaders_;
  std::map<raft::GroupId, Session> sessions_;
  std::size_t waiting_ = 0;
  std::uint64_t failed_ = 0;
};

}  // namespace cairn::kv
