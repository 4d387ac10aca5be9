// The life cycle of a node. Its phase only moves forward, and a fault can strike in any phase:
//
//   phase:  joining -> running -> stopping -> stopped
//   fault:  none <-> log full -> faulted or awaiting room -> failed
//
// Components ask the Lifecycle what they may do, and report faults, which its Observer handles.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "kv/cluster/membership.h"

namespace cairn::kv {

inline constexpr const char* kShortage = "the disk is full or too many files are open";

class Lifecycle {
 public:
  enum class Phase {
    kJoining,  // The node has no cluster yet or is suspended, and has neither log nor engine.
    kRunning,
    kStopping,
    kStopped,
  };
  enum class Fault {
    kNone,
    kLogFull,       // Writes are refused until the log can grow again.
    kFaulted,       // The node writes, votes and acknowledges nothing; local reads go on.
    kAwaitingRoom,  // Like kFaulted, but the node is reopened once the disk has room.
    kFailed,        // An invariant is broken; the node does nothing at all.
  };

  class Observer {
   public:
    virtual ~Observer() = default;
    virtual void on_withdrawn(const Error& error) = 0;
    virtual void on_awaiting_room(const std::string& why) = 0;
    virtual void on_failed(const Error& error) = 0;
    /// Reports the error to the embedding program. It is called at most once.
    virtual void on_report(const Error& error) = 0;
  };
  void attach(Observer& observer) { observer_ = &observer; }

  void begin_running() { advance(Phase::kRunning); }
  void begin_stopping() { advance(Phase::kStopping); }
  void finish_stopping() { advance(Phase::kStopped); }

  /// Notes why a node that belongs to a cluster does not begin to run.
  void suspend(std::string why) { suspension_ = std::move(why); }
  /// Suspends a store whose address belongs to a member of another cluster, until it is restarted.
  void displace(std::string why) {
    suspend(std::move(why));
    displaced_ = true;
  }
  /// While it listens for old peers, a node serves nothing (kv/node/hosting/members/lone_store.h).
  void set_listening(bool listens) { listens_ = listens; }
  void set_log_full(bool full);
  /// Enters kFaulted without notifying the program. Returns false if already faulted or stopped.
  bool withdraw(const std::string& why);
  /// Enters kFaulted, and reports the error to the embedding program.
  void mark_faulted(const std::string& why, Errc code = Errc::kFenced);
  /// Enters kAwaitingRoom, for a node whose data are intact but whose engine is out of disk space.
  void await_room(const std::string& why);
  void fail(const std::string& what);
  void report(const Error& error);

  [[nodiscard]] bool joining() const { return phase_ == Phase::kJoining; }
  [[nodiscard]] bool running() const { return phase_ == Phase::kRunning; }
  [[nodiscard]] bool stopping() const { return phase_ == Phase::kStopping; }
  [[nodiscard]] bool stopped() const { return phase_ == Phase::kStopped; }
  [[nodiscard]] bool stop_requested() const { return phase_ >= Phase::kStopping; }
  [[nodiscard]] bool failed() const { return fault_ == Fault::kFailed; }
  /// Says whether the node is fenced: it writes, votes and acknowledges nothing any more.
  [[nodiscard]] bool withdrawn() const { return fault_ >= Fault::kFaulted; }
  [[nodiscard]] bool lacks_room() const {
    return fault_ == Fault::kLogFull || fault_ == Fault::kAwaitingRoom;
  }
  /// Says whether the node takes part in its groups.
  [[nodiscard]] bool works() const { return running() && !withdrawn(); }
  [[nodiscard]] bool serves_reads() const { return running() && !failed() && !listens_; }
  [[nodiscard]] bool listens() const { return listens_; }
  [[nodiscard]] bool displaced() const { return displaced_; }
  /// Says whether the node has failed or stopped. No callback may touch the replicas then.
  [[nodiscard]] bool ended() const { return failed() || stopped(); }
  /// Returns why the node was faulted, or an empty string.
  [[nodiscard]] const std::string& fault_reason() const { return fault_reason_; }
  /// Returns why the node is suspended, or an empty string.
  [[nodiscard]] const std::string& suspension() const { return suspension_; }

 private:
  void advance(Phase to) { phase_ = std::max(phase_, to); }

  Phase phase_ = Phase::kJoining;
  Fault fault_ = Fault::kNone;
  std::string fault_reason_;
  std::string suspension_;
  bool listens_ = false;
  bool displaced_ = false;
  bool reported_ = false;
  Observer* observer_ = nullptr;
};

/// Says why the node accepts no change now, or nullopt if it accepts them.
[[nodiscard]] std::optional<Error> refuse_changes(const Lifecycle& life,
                                                  const Membership& membership);

}  // namespace cairn::kv
