// Makes the stores and clients whose transactions conflict over a key or a list take turns at the
// leader. Otherwise the last winner would win again and again: it hears first that it may go on,
// and the others cannot read before its next commit is under way. This only decides when a commit
// is proposed; its conditions still decide its outcome. Only the event loop uses this class.
//
// A sender whose conditions fail joins a line, and leaves it when its turn ends. Only the first
// in line may commit. The others' commits are held, and so fail later; the sender then runs its
// function again. A turn ends with one success, or with a few while commits follow each other at
// once. Within a store or a client, kv/key_value/retry_turns.h orders the calls.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kv/command/codec/command.h"
#include "kv/node/hosting/peers/round_trips.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/waiters.h"

namespace cairn::kv {

class CommitTurns {
 public:
  struct Ticket {
    std::string name;          // the key, or the start of the list, that is contested
    std::uint64_t sender = 0;  // a client's session, or the node that a program embeds

    friend bool operator==(const Ticket&, const Ticket&) = default;
  };

  CommitTurns(NodeRuntime& runtime, const RoundTrips& round_trips);

  /// Returns a ticket if the command writes what it has read, and has a sender that can be told
  /// from others. `from` is the node that took the command.
  [[nodiscard]] std::optional<Ticket> ticket_of(const Command& command, NodeNumber from) const;
  [[nodiscard]] bool has_line(const Ticket& ticket) const;
  /// Calls `go_on` when the commit may be proposed, perhaps at once. The ticket must have a line.
  void await(const Ticket& ticket, Micros deadline, Callback<void> go_on);
  /// Notes that the command is being proposed. If it returns a ticket, ended() must follow.
  [[nodiscard]] std::optional<Ticket> proposing(const Command& command, NodeNumber from);
  void ended(const Ticket& ticket, const ProposeResult& result);

 private:
  struct Turn {
    Micros began{0};  // or went on after a success
    Micros proposed_at{0};
    std::size_t successes = 0, failures = 0;
    bool goes_on = false;  // after the commit that is under way
  };
  struct Success {
    std::uint64_t sender = 0;
    Micros at{0};
    Micros soon{0};  // The sender is busy if its next commit comes before this time.
  };
  struct Line {
    std::vector<std::uint64_t> senders;  // never empty; the first has the turn
    Micros until{0};                     // The line ends then, unless its first sender is heard of.
    Turn turn{};
    std::optional<Success> last{};  // until its sender is back
    bool is_busy = false;           // The last sender that came back was.

    /// Says whether the line has ended so long ago that its name may get a new one.
    [[nodiscard]] bool has_rested(Micros now) const;
  };
  struct Held {
    Ticket ticket;
    Micros until{0};
    Callback<void> done;
  };

  void begin_line(const Ticket& ticket);
  void succeeded_in_turn(const Ticket& ticket, Line& line);
  void end_turn(const std::string& name, Line& line);
  [[nodiscard]] static bool join(Line& line, std::uint64_t sender);
  /// Returns how long a line waits for the next commit of its first sender.
  [[nodiscard]] Micros turn_timeout() const;
  void release(const Ticket& ticket);
  void look_soon();

  NodeRuntime& runtime_;
  const RoundTrips& round_trips_;
  std::map<std::string, Line, std::less<>> lines_;  // by name, also those that have just ended
  Waiters<Held> held_;
  bool looking_ = false;
};

}  // namespace cairn::kv
