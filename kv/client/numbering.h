// The sessions of a client, one in each partition it writes to: which numbers are given, and up to
// which the answers have come. Client thread only.
//
// A call keeps its number from attempt to attempt, so that it takes effect once; it gives it back
// when it ends. Should a node not know the session any more, the calls that were surely not carried
// out get numbers of a new one. A partition that gains keys gets a new session for further calls.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>

#include "kv/client/call.h"

namespace cairn::kv::client {

class NumberingHost {
 public:
  virtual ~NumberingHost() = default;
  [[nodiscard]] virtual std::uint64_t random() = 0;
  /// It has its number: off it goes.
  virtual void numbered(const CallPtr& call) = 0;
  /// Asks a node; the answer is told to Numbering::opened().
  virtual void open_session(SessionScope scope, std::uint64_t client,
                            std::chrono::milliseconds timeout) = 0;
  virtual void refused(const CallPtr& call, const Error& error) = 0;
};

class Numbering {
 public:
  explicit Numbering(NumberingHost& host) : host_(host) {}

  void submit(const CallPtr& call, SessionScope scope);
  void opened(SessionScope scope, std::uint64_t client, const Result<door::Opened>& result);
  /// Writes the call's number, and what else the session says, into its request. False: its session
  /// is over, and with it the number.
  [[nodiscard]] bool stamp(Call& call);
  /// The node says that it does not know the call's session.
  void lost(const Call& call);
  /// The call has ended, or is to be numbered anew: its number is given back.
  void release(Call& call);
  /// Drops the sessions that have a successor and no calls.
  void forget_replaced();
  /// Says whether all writes that have waited for this session to open are cancelled.
  [[nodiscard]] bool has_only_cancelled(SessionScope scope);

 private:
  struct Session {
    std::uint64_t client = 0;  // 0: none yet
    bool open = false;
    bool opening = false;
    std::uint64_t base = 1;       // the first number whose call has not ended
    std::deque<bool> not_ended;   // of base, base + 1, ...
    std::deque<CallPtr> waiting;  // for a number
    std::size_t swept_to = 0;     // the size of `waiting` when its ended calls were last dropped
  };
  void go_on(SessionScope scope);

  NumberingHost& host_;
  std::map<SessionScope, Session> sessions_;
};

}  // namespace cairn::kv::client
