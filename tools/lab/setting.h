// Everything about a run that is not the protocol: how many nodes, where, how many clients, and
// what goes wrong. A seed draws it; flags may change any part.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/lab/faults.h"
#include "tools/lab/types.h"
#include "tools/sim/links.h"

namespace cairn::lab {

struct Protocol;

using sim_tool::find_links;
using sim_tool::Links;

/// A call of a story that says who asks what, and when.
struct ScriptedCall {
  int client = 0;
  Time at{0};
  bool writes = false;
};

struct Setting {
  int nodes = 3;
  Links links;
  double jitter = 2.0;  // a message takes its link's delay times 1 to 1 + jitter
  double loss = 0;      // of messages between nodes, until the calls end
  int clients = 4;
  int keys = 1;  // 0: every write has a key of its own
  int write_percent = 40;
  Time think{30'000};      // between a client's calls, on average
  Time client_timeout{0};  // 0: drawn for each call, from one to four times Pace::patience
  Time calls_from{0}, calls_until{0};  // the group finds itself before; then all is healed
  Time disk_sync{200};                 // until a save is durable
  Time clock_error{20'000};            // the nodes' times of day differ by up to twice as much
  std::vector<Fault> faults;
  std::vector<ScriptedCall> script;  // empty: clients call at random
};

/// What somebody wants otherwise than the seed draws it.
struct Overrides {
  std::optional<int> nodes, clients, keys, write_percent;
  std::optional<std::string> links;  // for find_links; must be good
  std::optional<double> jitter, loss;
  std::optional<Time> think, client_timeout, length, clock_error, disk_sync;
  std::optional<std::vector<Fault>> faults;
  std::optional<std::vector<ScriptedCall>> script;
};

/// The setting that `seed` stands for: within what the protocol says that it bears.
[[nodiscard]] Setting draw_setting(const Protocol& protocol, std::uint64_t seed,
                                   const Overrides& asked = {});
/// Fills in what `overrides` leaves open from the protocol's story, if it has one.
[[nodiscard]] Overrides with_story(const Protocol& protocol, Overrides overrides);
/// Equal links without jitter or loss. Stories start from this.
[[nodiscard]] Overrides quiet_mesh();
[[nodiscard]] Pace pace_of(const Links& links);

}  // namespace cairn::lab
