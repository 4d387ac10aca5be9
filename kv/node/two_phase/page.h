// Gathers one page of the remote items that a Decide lacks: builds each participant's request, and
// merges the answers. The page begins at the missing item, and reads ahead in transaction order.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "kv/command/codec/commit_command.h"
#include "kv/node/two_phase/shares.h"

namespace cairn::kv {

class PageInProgress {
 public:
  PageInProgress(const Command& command, std::span<const UseHome> homes, raft::GroupId decider,
                 const MissingItems& missing, std::size_t bytes_max);

  /// Returns the read request for `group`, or nullopt if the page needs no item from it.
  /// `participants` is the number of groups that contribute to the page.
  [[nodiscard]] std::optional<Gather> gather_at(raft::GroupId group,
                                                std::size_t participants) const;
  void add(Gathered&& answer) { merge_gathered(std::move(answer), reads_, answers_); }
  /// Returns as many gathered items as fit in the page, in the order of the reads; at least one.
  [[nodiscard]] Gathered finish() &&;

 private:
  std::size_t bytes_max_;
  std::vector<WantedRead> reads_;
  std::vector<UseHome> homes_;  // the group that owns each entry of `reads_`
  Gathered answers_;
};

}  // namespace cairn::kv
