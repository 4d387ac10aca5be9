// Where nodes stand and how long a message takes between two sites: the --links option that kvsim
// and kvlab share. It needs only the standard library, because the lab also builds on its own.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::sim_tool {

/// In the layout "mesh" every node is a site of its own, this far from all the others. Latency
/// divided by twice this delay is therefore a number of round trips.
inline constexpr std::chrono::microseconds kMeshDelay{10'000};

struct Links {
  using Delay = std::chrono::microseconds;

  std::vector<std::string> sites;
  std::vector<std::vector<Delay>> delay;  // One way, symmetric. The diagonal is within a site.
  std::vector<int> place;                 // Node i stands at site place[i - 1].

  [[nodiscard]] Delay between(int site, int other) const { return delay[site][other]; }
  /// Node 0, the lab's master, stands at the first site.
  [[nodiscard]] int site_of(int node) const { return node == 0 ? 0 : place[node - 1]; }
  /// The node that a client at `site` reaches soonest.
  [[nodiscard]] int nearest_node(int site) const;
  /// A heartbeat interval that suits these links: the longest round trip between nodes plus 5 ms.
  [[nodiscard]] Delay heartbeat() const;
};

/// Places `nodes` nodes on the layout "lan", "mesh", "eu-us" or "world", or on the one in the file
/// `name`. Returns nothing and sets `error` if there is no such layout or the file is malformed.
[[nodiscard]] std::optional<Links> find_links(std::string_view name, int nodes, std::string& error);

/// Reads "300ms", "1.5s", "20us" or "1h30m". A bare number is milliseconds.
[[nodiscard]] std::optional<std::chrono::microseconds> parse_time(std::string_view text);

}  // namespace cairn::sim_tool
