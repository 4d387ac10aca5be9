// How the phases of a request reach the code that answers it, without passing through the parts in
// between. Whoever ends a step (a proposal, a read, a request to a peer) puts its laps on the trail
// while it calls back. Answers travel up inside that call, so the outermost callback finds them.
// Nothing is allocated. Only the home executor uses it.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "cairn/kv/item.h"
#include "raft/types.h"

namespace cairn::kv {

/// One phase in its compact form. The numbers of the kinds travel between nodes.
struct Lap {
  enum class Kind : std::uint8_t {
    kQueue,
    kForward,
    kPropose,
    kLog,
    kAck,
    kCommit,
    kApply,
    kConfirm,
    kRead,
  };
  Kind kind = Kind::kQueue;
  bool unfinished = false;  // the request ended first
  ReadPath path{};          // kRead
  std::uint32_t node = 0;   // where it was spent, or who acknowledged; 0 is this node
  std::chrono::microseconds took{0};

  /// The log and the acknowledgements lie within the commit; all other laps follow each other.
  [[nodiscard]] bool overlaps() const { return kind == Kind::kLog || kind == Kind::kAck; }
};

/// The laps of one step, in the order in which they began.
class Laps {
 public:
  static constexpr std::size_t kMost = 14;

  std::chrono::microseconds begun{0};  // on this node's monotonic clock
  raft::GroupId group = 0;             // 0 if no partition is known

  /// Leaves out what does not fit.
  void add(const Lap& lap) {
    if (size_ < kMost) laps_[size_++] = lap;
  }
  [[nodiscard]] std::span<const Lap> all() const { return {laps_.data(), size_}; }

 private:
  std::array<Lap, kMost> laps_{};
  std::size_t size_ = 0;
};

class Trail {
 public:
  /// Shows `laps`, or none, for as long as it lives. `trail` may be null.
  class Scope {
   public:
    Scope(Trail* trail, const Laps* laps)
        : trail_(trail), outer_(trail != nullptr ? std::exchange(trail->laps_, laps) : nullptr) {}
    ~Scope() {
      if (trail_ != nullptr) trail_->laps_ = outer_;
    }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    Trail* const trail_;
    const Laps* const outer_;
  };

  /// Returns the laps of the step that is being answered, or null.
  [[nodiscard]] const Laps* laps() const { return laps_; }
  /// Returns the laps of a request that arrived at `arrived`, with the time before them as the
  /// first. There are none if the step is older than the request, and so another one's.
  [[nodiscard]] Laps since(std::chrono::microseconds arrived) const;

 private:
  const Laps* laps_ = nullptr;
};

/// Returns the laps of a request to `peer`: those that the peer told, and the rest as forwarding.
/// `there` is null if no reply came.
[[nodiscard]] Laps forwarded_laps(raft::NodeId peer, std::chrono::microseconds sent,
                                  std::chrono::microseconds now, const Laps* there);

}  // namespace cairn::kv
