// The ranges of one partition whose watchers ask for the items that changes replace. Only puts in
// these ranges pay for reading the old item.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <vector>

#include "kv/command/util/range.h"

namespace cairn::kv {

class PreviousRanges {
 public:
  using Micros = std::chrono::microseconds;

  struct Entry {
    KeyRange range;
    Micros asked_at{0};
    Micros announce_at{0};  // when to tell the other replicas of the range again
    bool in_force = false;  // the engine's writer knows the range
  };

  /// Returns the entry that covers `range`, which may be new. It is valid until the next call.
  Entry& ask_for(const KeyRange& range, Micros now) {
    auto entry = std::find_if(entries_.begin(), entries_.end(), [&](const Entry& e) {
      return e.range.start <= range.start &&
             (e.range.end.empty() || (!range.end.empty() && range.end <= e.range.end));
    });
    if (entry == entries_.end()) {
      // Replace a full `entries_` by one range of all keys, because each put searches all the
      // ranges.
      const bool full = entries_.size() == kRangesMax;
      if (full) entries_.clear();
      entry = entries_.insert(entries_.end(), Entry{.range = full ? KeyRange() : range});
    }
    entry->asked_at = now;
    return *entry;
  }

  /// Forgets the ranges that nobody has asked for since `limit`, and says whether there were any.
  bool expire(Micros limit) {
    return std::erase_if(entries_, [&](const Entry& e) { return e.asked_at < limit; }) > 0;
  }

  [[nodiscard]] std::vector<KeyRange> ranges() const {
    std::vector<KeyRange> all;
    all.reserve(entries_.size());
    for (const Entry& entry : entries_) all.push_back(entry.range);
    return all;
  }

 private:
  static constexpr std::size_t kRangesMax = 32;

  std::vector<Entry> entries_;
};

}  // namespace cairn::kv
