// What a session holds in memory of the answers that its client has not acknowledged.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "kv/engine/retries/session_records.h"

namespace cairn::kv {

struct KeptAnswer {
  std::uint64_t sequence = 0;
  std::uint64_t word = 0;  // its contribution to the state hash
  std::int64_t bytes = 0;
  std::string in_block{};  // the answer, unless it has a record of its own

  [[nodiscard]] std::uint64_t block() const { return sequence / kAnswersPerBlock; }
};

class KeptAnswers {
 public:
  [[nodiscard]] const KeptAnswer* find(std::uint64_t sequence) const {
    if (all_.empty() || all_.back().sequence < sequence) return nullptr;
    const KeptAnswer& found = *std::ranges::lower_bound(all_, sequence, {}, &KeptAnswer::sequence);
    return found.sequence == sequence ? &found : nullptr;
  }

  void add(KeptAnswer answer) {
    const auto later = std::ranges::upper_bound(all_, answer.sequence, {}, &KeptAnswer::sequence);
    all_.insert(later, std::move(answer));
  }

  /// Removes the answers up to this sequence, and shows each to `visit` first.
  void drop_upto(std::uint64_t sequence, const auto& visit) {
    for (; !all_.empty() && all_.front().sequence <= sequence; all_.pop_front())
      visit(all_.front());
  }

  /// Returns the stored form of a block, which is empty if the block has no answer.
  [[nodiscard]] std::string encode_block(std::uint64_t block) const {
    std::string bytes;
    for (const KeptAnswer& one : std::ranges::equal_range(all_, block, {}, &KeptAnswer::block))
      if (!one.in_block.empty()) append_to_block(bytes, one.sequence, one.in_block);
    return bytes;
  }

 private:
  std::deque<KeptAnswer> all_;  // by rising sequence
};

}  // namespace cairn::kv
