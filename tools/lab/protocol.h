// What the lab knows of a protocol beside its state machine. Each file of protocols/ describes its
// own; protocols/list.inc names the files.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "tools/lab/faults.h"
#include "tools/lab/judge.h"
#include "tools/lab/machine.h"

namespace cairn::lab {

/// Something that people get wrong when they write the protocol. The code asks wrong("name") where
/// right and wrong part.
struct Mistake {
  const char* name;  // words-with-hyphens
  const char* what;  // one sentence without a full stop
  const Oracle* caught_by;
  int within;  // so many seeds from 1 on
};

struct Protocol {
  const char* name;    // on the command line
  const char* title;   // "Primary-backup, all copies acknowledged"
  const char* source;  // where to read about it
  const char* what;    // one or two sentences: what it does, and its price
  /// What holds in every run, with the faults below. The strongest consistency model is enough: the
  /// weaker ones follow.
  std::vector<const Oracle*> promises;
  std::vector<FaultKind> bears;
  std::vector<Mistake> mistakes;
  std::unique_ptr<AnyMachine> (*start)(const Setup& setup);
  std::vector<int> sizes = {3, 5};  // of clusters to try
  /// A master says who belongs to the group, and gives leases (machine.h, View). A node that dies
  /// or is silent for too long is left out for good.
  bool mastered = false;
  bool transactions = false;  // clients read and write all keys at once
  bool serves = true;         // false: it has no clients, as a membership protocol
  /// Equal answers from different nodes that a client waits for, of a cluster of `nodes`; null:
  /// one.
  int (*answers)(int nodes) = nullptr;
  /// A story fixes the circumstances that a seed would otherwise draw. Flags still override them.
  std::optional<Overrides> story;
  /// The group may take this many times Pace::patience to settle once all faults are healed.
  int settling = 10;

  /// Whether it is a store for clients, whose cost and consistency can be compared with others'.
  [[nodiscard]] bool comparable() const { return serves && !story; }
};

/// For Protocol::start.
template <class M>
std::unique_ptr<AnyMachine> start(const Setup& setup) {
  return std::make_unique<M>(setup);
}

/// Every protocol, in the order of protocols/list.inc.
[[nodiscard]] const std::vector<Protocol>& protocols();
/// Null: there is none of that name.
[[nodiscard]] const Protocol* find_protocol(std::string_view name);
[[nodiscard]] const Mistake* find_mistake(const Protocol& protocol, std::string_view name);

}  // namespace cairn::lab
