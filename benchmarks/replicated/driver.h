// The load that a process puts on the replicated store that it embeds. Each program of this folder
// is one node of a cluster, which benchmarks/peers/replicated.py starts as
//
//   PROGRAM ID DIRECTORY KEYS PORT,PORT,... [SETTING ...]
//
// It reads commands from standard input, and answers each with one line:
//
//   leads                      1 if this node is the leader, else 0
//   load                       1 once all keys are written, or 0 after an error
//   prepare CALLERS            1 once so many callers have their connections
//   run CALL CALLERS SECONDS   the seconds that it took, the calls that succeeded, and the others
//   sum                        the sum of the counters that `add` and `update` have raised
//
// A CALL is put, async (puts from one thread, CALLERS of them in flight), get, local (a get that
// may be stale), ycsb-a, ycsb-b, add, update or transaction. hashicorp_node.go has the same driver.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::replicated {

inline constexpr std::size_t kValueBytes = 256;

/// Numbers the threads of a run from 0, for a store that needs a connection for each.
inline thread_local unsigned caller_number = 0;

struct NodeArguments {
  unsigned id = 0;  // from 1
  std::string directory{};
  unsigned keys = 0;
  std::vector<std::uint16_t> ports{};  // of all nodes, in the order of their ids
  std::vector<std::string> settings{};

  [[nodiscard]] std::uint16_t port_of(unsigned node) const { return ports.at(node - 1); }
  [[nodiscard]] std::string address_of(unsigned node) const {
    return "127.0.0.1:" + std::to_string(port_of(node));
  }
};

/// Ends the process with its usage if arguments are missing.
NodeArguments parse_arguments(int count, char** words);

/// Returns a socket that sends small messages at once, connected to this port of loopback, or -1.
int connect_to(std::uint16_t port);
/// Returns such a socket for the first connection to this port, or -1.
int accept_at(std::uint16_t port);

enum class ReadLevel { kLinearizable, kLocal };

/// One store under comparison. Its calls say whether they succeeded, and those that it lacks fail.
class Side {
 public:
  virtual ~Side() = default;

  virtual bool leads() = 0;
  virtual bool load(unsigned keys);
  virtual void prepare(unsigned /*callers*/) {}

  virtual bool put(std::string_view key, std::string_view value) = 0;
  virtual void async_put(std::string_view key, std::string_view value,
                         std::function<void(bool)> done) {
    done(put(key, value));
  }
  /// Returns nothing after an error, and an empty string for a missing key.
  virtual std::optional<std::string> get(std::string_view key, ReadLevel level) = 0;
  /// The store adds one to the counter.
  virtual bool add(std::string_view /*key*/) { return false; }
  /// The caller reads the counter and writes its next value. It repeats that if somebody else has
  /// changed the counter meanwhile.
  virtual bool update(std::string_view /*key*/) { return false; }
  /// One transaction function reads the keys one by one.
  virtual bool read_in_transaction(std::span<const std::string> /*keys*/) { return false; }
};

/// Answers commands until the input ends, and then ends the process.
[[noreturn]] void serve(Side& side, unsigned keys);

}  // namespace cairn::replicated
