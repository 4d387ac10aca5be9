// kvbench's relay as a program, for tools/bench-peers, which puts it between the peers of any
// store. Its arguments are pairs of ports on 127.0.0.1: one to listen on, and the one that it leads
// to. Each line of its input sets the round trip in milliseconds, and is answered once that holds.
#include <cstdint>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "tools/bench/cluster/relay.h"
#include "tools/lib/text/units.h"

int main(int argc, char** argv) {
  using cairn::tools::bench::Relay;
  std::vector<Relay::Route> routes;
  for (int i = 1; i + 1 < argc; i += 2) {
    const auto listen = cairn::tools::parse_number(argv[i]).value_or(0);
    const auto forward = cairn::tools::parse_number(argv[i + 1]).value_or(0);
    if (listen == 0 || listen > UINT16_MAX || forward == 0 || forward > UINT16_MAX) break;
    routes.push_back({static_cast<std::uint16_t>(listen), static_cast<std::uint16_t>(forward)});
  }
  if (routes.empty() || std::cmp_not_equal(2 * routes.size() + 1, argc)) {
    std::cerr << "usage: link_relay LISTEN_PORT FORWARD_PORT ...\n";
    return 2;
  }
  Relay relay(std::move(routes));
  if (const std::string error = relay.start(); !error.empty()) {
    std::cerr << "error: " << error << '\n';
    return 1;
  }
  for (unsigned round_trip_ms = 0; std::cin >> round_trip_ms;) {
    relay.set_shape({std::chrono::milliseconds(round_trip_ms)});
    std::cout << round_trip_ms << '\n' << std::flush;
  }
  return 0;
}
