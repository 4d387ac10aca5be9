// The stores of one life: a lone one, or three members in this process.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <fstream>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "cairn/kv/store.h"
#include "tests/stress/checked_disk.h"
#include "tests/stress/shape.h"
#include "tools/bench/cluster/relay.h"

namespace cairn::stress {

/// The lower id dials, so a relay in front of the last member carries all its links.
inline constexpr std::size_t kRelayedNode = 2;

inline std::string loopback(std::uint16_t port) {
  return "127.0.0.1:" + std::to_string(port);
}

/// Where a run keeps its files, and what its disk does.
struct Site {
  std::string home;                 // for the models, logs and backups
  std::string data;                 // for the nodes' directories
  std::vector<kv::Member> members;  // empty for a lone store
  tools::bench::Relay::Route relayed;
  std::vector<tools::bench::Relay::Route> client_routes;  // to each node's native port
  bool syncs = true;

  [[nodiscard]] std::string directory_of(std::size_t node) const {
    return data + "/node" + std::to_string(node + 1);
  }
};

/// Any thread may use it. A store that it has given out may be stopped by a restart.
class Nodes {
 public:
  Nodes(const Site& site, const RunShape& run, const LifeShape& life);

  [[nodiscard]] std::size_t size() const { return stores_.size(); }
  [[nodiscard]] std::shared_ptr<kv::Store> at(std::size_t node) const;
  /// Avoids the member that has an outage, as a load balancer would.
  [[nodiscard]] std::shared_ptr<kv::Store> any(Dice& dice) const {
    const std::size_t node = dice.below(size());
    return at(node == out_ ? (node + 1) % size() : node);
  }
  /// Names the member that has an outage, and so may fail. SIZE_MAX names none.
  void set_out(std::size_t node);
  [[nodiscard]] std::size_t out() const { return out_; }
  [[nodiscard]] bool has_outage() const { return out_ != SIZE_MAX; }
  /// Its only route leads to kRelayedNode.
  [[nodiscard]] tools::bench::Relay& relay() { return relay_; }
  [[nodiscard]] CheckedDisk& disk() const { return *disk_; }
  [[nodiscard]] Delays& delays() const { return *delays_; }
  void open(std::size_t node);
  /// Fails if the node has reported damage or a difference from its peers.
  void close(std::size_t node, bool was_damaged = false);

 private:
  const Site site_;
  const bool serves_clients_;
  kv::Options options_;
  const std::shared_ptr<Delays> delays_;
  const std::shared_ptr<CheckedDisk> disk_;
  tools::bench::Relay relay_;
  std::atomic<std::size_t> out_{SIZE_MAX};
  mutable std::mutex mutex_;  // guards the two below
  std::ofstream log_;
  std::vector<std::shared_ptr<kv::Store>> stores_;
};

}  // namespace cairn::stress
