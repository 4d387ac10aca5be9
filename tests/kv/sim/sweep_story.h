// The fixed scenario of the sweeps: nodes that live four lives, while one thing fails once, and
// what every acknowledgement promised.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// One call of one kind, counted from when it is said, and the errno that it gives.
struct DiskFault {
  wal::MemoryFileSystem::Call call{};
  std::uint64_t kth = 1;
  int error = 0;
};

enum class Outcome {
  kSucceeded,  // nobody outside noticed
  kRefused,    // a start or a request was refused, and went through later
  kFenced,     // the node took nothing more, or had failed, until it was started again
  kLost,       // a promise was broken; SweepStory::broken() says which
};

/// Node 1 is the one with the fault; clients write at every node. Writes, removals, a prefix
/// removal, orderly stops, a kill, and a power cut at the end, after which everything promised is
/// looked at.
class SweepStory {
 public:
  using Calls = std::array<std::uint64_t, wal::MemoryFileSystem::kCalls>;

  /// `at_step`, if any, runs between any two steps of the four lives: the moment to let something
  /// fail. Without a failure the scenario must go through.
  explicit SweepStory(std::size_t nodes, std::function<void(SweepStory&)> at_step = {});
  /// Something else than its disk fails node 1.
  void expect_trouble() { faulty_ = true; }
  [[nodiscard]] World& world() { return world_; }
  /// The four lives are over: nothing may fail any more.
  [[nodiscard]] bool is_judging() const { return judging_; }

  Outcome run();
  /// Once. A life that ends takes a failure that has not come with it.
  void fail(const DiskFault& fault);
  /// Of each kind, on node 1's disk until now.
  [[nodiscard]] Calls calls();
  [[nodiscard]] const std::vector<std::string>& broken() const { return broken_; }
  [[nodiscard]] std::uint64_t acknowledged() const { return acknowledged_; }

 private:
  enum class Fate { kThere, kGone, kUnknown };
  struct Promise {
    Fate fate = Fate::kGone;
    std::string value;
  };

  void live();
  void step() {
    if (at_step_) at_step_(*this);
  }
  void begin_life();
  void writes(int from, int to);
  void put(NodeId at, const std::string& key);
  void remove(NodeId at, const std::string& key);
  void remove_prefix(NodeId at, const std::string& prefix);
  void settle_write(const std::string& key, Fate wished, const std::string& value,
                    const std::optional<Error>& error);
  void look_at_fence();
  void judge();
  void check_key(NodeId at, const std::string& key, const Promise& promise);
  template <class T>
  std::optional<Error> finish(const CallPtr<T>& call);
  void broke(const std::string& what) { broken_.push_back(what); }

  std::function<void(SweepStory&)> at_step_;
  std::map<std::string, Promise> promises_;
  std::vector<std::string> broken_;
  std::uint64_t acknowledged_ = 0;
  bool faulty_ = false;  // something fails, or has failed
  bool judging_ = false;
  bool refused_ = false;
  bool fenced_ = false;
  World world_;
};

}  // namespace cairn::kv::sim
