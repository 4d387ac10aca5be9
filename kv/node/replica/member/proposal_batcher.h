// When the writes that have gathered leave for the log. A batch costs syncs, frames and wake-ups on
// every member, whatever its size and however many groups it is for. So a node has one under way,
// and the next waits for those whom it answers: clients send their next write when they have an
// answer. It leaves when all are back, when nobody new comes, or along with what a peer wants
// written here: one sync for both, and the leaders of several groups fall into step. Among a few,
// nobody waits, and never for long: clients that write when it suits them, and not when they are
// answered, always bring somebody new. On long links a batch also leaves by the clock
// (round_pace.h). Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <set>
#include <utility>

#include "raft/types.h"

namespace cairn::kv {

class ProposalBatcher {
 public:
  /// Writes of one group: that gather at its leader, and that wait there for their answers.
  struct Crowd {
    std::size_t gathered = 0;
    std::size_t under_way = 0;
  };
  /// What a group said last, and what it says now.
  void changed(const Crowd& before, const Crowd& now) {
    gathered_ = gathered_ + now.gathered - before.gathered;
    under_way_ = under_way_ + now.under_way - before.under_way;
    if (now.under_way > before.under_way) left_ += now.under_way - before.under_way;
    // The first answers: those who left will come back, to those who came meanwhile.
    if (now.under_way < before.under_way && left_ > 0) crowd_ = std::exchange(left_, 0) + gathered_;
  }

  /// Decides for a turn of the node. The groups whose writes had stayed and may leave now. If
  /// a batch is `due`, it leaves whatever is under way.
  [[nodiscard]] std::set<raft::GroupId> begin_turn(bool due = false) {
    open_ = due ? true
            : under_way_ > 0
                ? under_way_ <= kFew && gathered_ >= under_way_
                : along_ || gathered_ >= crowd_ || quiet_looks_ >= kQuietLooks || looks_ >= kLooks;
    along_ = false;
    if (!open_ || gathered_ == 0) return {};
    left_ = seen_ = 0;
    quiet_looks_ = looks_ = 0;
    return std::exchange(stayed_, {});
  }
  /// Says whether a write that came now would have no other to wait for.
  [[nodiscard]] bool expects_nobody() const { return gathered_ + under_way_ == 0 && crowd_ <= 1; }
  /// Writes may leave in this turn.
  [[nodiscard]] bool open() const { return open_; }
  /// They may not, and this group has some.
  void stays(raft::GroupId group) { stayed_.insert(group); }
  [[nodiscard]] bool gathers() const { return gathered_ > 0; }
  [[nodiscard]] bool holds_back() const { return gathers() && !stayed_.empty(); }

  /// The coming turn writes the log anyway, for a peer.
  void goes_along() { along_ = true; }

  /// Nothing is under way, and yet somebody waits: looked() is wanted after a moment(). Says so
  /// once. (Who stayed may have left since, with more bytes than are held back.)
  [[nodiscard]] bool looks_again() {
    return holds_back() && under_way_ == 0 && !std::exchange(looking_, true);
  }
  /// Under load all takes longer, a client's way back as well.
  [[nodiscard]] std::chrono::microseconds moment() const {
    return std::clamp(round_ / 8, kMomentMin, kMomentMax);
  }
  /// An answer came so long after its write had left.
  void took(std::chrono::microseconds round) { round_ += (round - round_) / 8; }
  void looked() {
    looking_ = false;
    ++looks_;
    quiet_looks_ = gathered_ > seen_ ? 0 : quiet_looks_ + 1;
    seen_ = gathered_;
  }

 private:
  static constexpr std::size_t kFew = 2;
  static constexpr int kQuietLooks = 2;
  static constexpr int kLooks = 5;
  static constexpr std::chrono::microseconds kMomentMin{100}, kMomentMax{1000};

  std::size_t gathered_ = 0, under_way_ = 0;  // of all groups
  std::size_t left_ = 0;                      // in the last turn that was open
  std::size_t crowd_ = 0;                     // all that wrote lately
  std::size_t seen_ = 0;
  int looks_ = 0, quiet_looks_ = 0;     // since writes left; that brought nobody new
  std::chrono::microseconds round_{0};  // smoothed
  bool open_ = true;
  bool along_ = false;
  bool looking_ = false;
  std::set<raft::GroupId> stayed_;
};

}  // namespace cairn::kv
