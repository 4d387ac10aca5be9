// The words of the lab: nodes, time, calls, answers, views. Plain values.
#pragma once

#include <chrono>
#include <climits>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::lab {

/// Virtual time, since the run began.
using Time = std::chrono::microseconds;

/// 1..N. The master, where a protocol has one, speaks as kNobody.
using NodeId = int;
inline constexpr NodeId kNobody = 0;

using Key = int;
/// Each write of a run brings a value of its own; 0 means "absent".
using Value = std::uint64_t;
using CallId = int;

/// What a client asks for.
struct Call {
  enum class Kind {
    kRead,
    kWrite,
    kReadAll,   // transactions: all keys at one moment
    kWriteAll,  // transactions: `value` into every key, or into none
  };
  CallId id = 0;
  Kind kind = Kind::kRead;
  Key key = 0;
  Value value = 0;
  int keys = 1;  // of the run: they are 0..keys-1
  /// What the last Answer gave this client's session to carry along; empty at first.
  std::vector<std::uint64_t> seen;

  [[nodiscard]] bool writes() const { return kind == Kind::kWrite || kind == Kind::kWriteAll; }
};

struct Answer {
  CallId call = 0;
  Value value = 0;
  std::vector<Value> values;        // kReadAll: of every key, in order
  std::vector<std::uint64_t> seen;  // the client brings it along with its next call
};

struct Refusal {
  CallId call = 0;
  NodeId ask = kNobody;
};

/// Something that oracles and pictures want to know of a node.
struct Fact {
  const char* what = "";  // a literal
  std::int64_t subject = 0;
  std::string value;
};

/// Who belongs to the group, says the master: a service that never fails, as a Raft group beside
/// the protocol would be. Whoever is once left out stays out.
struct View {
  int epoch = 0;
  std::vector<NodeId> members;  // in order: the first one is the head, or primary
  /// By the receiver's steady clock: until then nobody acts in its place. Past for non-members.
  Time lease_until{0};
};

/// How fast things go, from the delays of the run's links. Timeouts are multiples of these.
struct Pace {
  Time tick{0};      // a quarter of a beat
  Time beat{0};      // a message to the farthest node and back, and a little more
  Time patience{0};  // four beats of silence: perhaps it is dead
};

/// The mistake that is on in a run. It can be kept to some of the moments at which the protocol
/// asks for it: so one finds the moment that did the harm.
struct Slip {
  std::string name;  // empty: none
  int first = 1, last = INT_MAX;
  int asked = 0;  // so far

  [[nodiscard]] bool happens(std::string_view which) {
    if (name.empty() || name != which) return false;
    ++asked;
    return first <= asked && asked <= last;
  }
};

}  // namespace cairn::lab
