// Protocols side by side on the same links: what a call costs, how long it takes from where, and
// how long nobody is answered when a node dies.
#pragma once

#include <string>
#include <vector>

#include "tools/lab/run.h"

namespace cairn::lab {

struct Price {
  const Protocol* protocol = nullptr;
  double messages_a_write = 0, messages_a_read = 0;  // between nodes, without heartbeats
  std::vector<Time> write, read;                     // median by site
  Time silence{0};                                   // longest without an acknowledged write
  NodeId victim = kNobody;                           // by whose death
  bool blocks = false;                               // The silence lasts until the victim is back.
  double write_round_trips = 0, read_round_trips = 0;  // For the best placed client.
  // One write from the second site, nothing else under way.
  CallRecord example;
  std::vector<MessageRecord> messages;
  Setting setting;
};

/// Measures without jitter or loss. `overrides` names the links, and perhaps the number of nodes.
[[nodiscard]] Price price_of(const Protocol& protocol, const Overrides& overrides);

[[nodiscard]] std::string table_of(const std::vector<Price>& prices);
/// An SVG: the example of each on one axis of time, and below it the table as bars.
[[nodiscard]] std::string picture_of(const std::vector<Price>& prices);

}  // namespace cairn::lab
