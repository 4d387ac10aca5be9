// When the log is written for the groups of several leaders. A write costs a sync and wakes whoever
// waits for it, however little it carries, and a node writes for its own groups and for those of
// its peers. The leaders of a cluster are in step (proposal_batcher.h): what one of them wants
// written is soon followed by what the others want. So a write waits a moment for the peers who
// came with the last one. Where few groups write nobody waits, and with one partition never. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <utility>

#include "kv/cluster/placement/member.h"

namespace cairn::kv {

class LogWriteBatcher {
 public:
  /// This peer sent entries: they are in the log with what is written next.
  void joins(NodeNumber peer) { here_.insert(peer); }
  /// With so much to write, which is about one piece a group: the log may be written, nobody is
  /// missing.
  [[nodiscard]] bool complete(std::size_t pieces) const {
    return pieces <= kFew ||
           std::includes(here_.begin(), here_.end(), usual_.begin(), usual_.end());
  }
  /// It has to wait. True once for each: somebody must let it go after a moment, complete or not.
  [[nodiscard]] bool begins_to_wait() { return !std::exchange(waits_, true); }
  /// The log is being written. Who did not come in time is not waited for by the next one.
  void left() {
    usual_ = std::exchange(here_, {});
    waits_ = false;
    ++number_;
  }
  /// Of the one that gathers now.
  [[nodiscard]] std::uint64_t number() const { return number_; }

 private:
  static constexpr std::size_t kFew = 2;

  std::set<NodeNumber> usual_, here_;
  std::uint64_t number_ = 0;
  bool waits_ = false;
};

}  // namespace cairn::kv
