// An engine whose group is at the level of history and usage, with verbs that ask about both.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>

#include "kv/command/codec/history_command.h"
#include "tests/kv/engine/fixture.h"

namespace cairn::kv::test {

inline Command keep_history(std::chrono::milliseconds window, std::uint64_t bytes_max = 1u << 30) {
  return history_command({HistoryCommand::Kind::kChange, {window, bytes_max}});
}

inline Command raise_to(FeatureLevel level) {
  Command command = raise_level();
  command.level = level;
  return command;
}

inline Command expire_history() {
  return history_command({});
}

/// Returns "keys/bytes" of the total, then "prefix=keys/bytes" of each child, and "..." for `more`.
inline std::string usage_text(const Usage& usage) {
  const auto numbers = [](const PrefixUsage& one) {
    return std::to_string(one.keys) + "/" + std::to_string(one.bytes);
  };
  std::string text = numbers(usage.total);
  for (const PrefixUsage& child : usage.children) text += " " + child.prefix + "=" + numbers(child);
  return usage.more ? text + " ..." : text;
}

/// Expects that the state hash which apply has kept is the one that the records add up to.
inline void expect_sound_hash(const Engine& engine) {
  const auto view = engine.state_view(kGroup).value();
  StateView::Count counted;
  ASSERT_TRUE(view->count(counted, 1u << 30));
  EXPECT_EQ(counted.buckets, view->buckets());
}

class PastTest : public EngineTest {
 protected:
  /// Returns the value, "<none>" or "<compacted>".
  std::string value_at(const std::string& key, Revision revision) {
    const auto item = engine_->view()->get_at(kGroup, key, revision);
    if (!item)
      return item.error() == EngineError::kCompacted ? "<compacted>" : item.error().message();
    return *item ? (*item)->value : "<none>";
  }
  HistoryState history() { return engine_->history(kGroup).value(); }
  /// With `may_read_items` false the answer is right only if it comes from counters alone.
  Usage usage(const std::string& prefix, std::uint32_t limit = 1000, bool may_read_items = true) {
    const std::atomic<bool> given_up{!may_read_items};
    return engine_->usage(kGroup, {.prefix = prefix, .limit = limit}, given_up).value();
  }
};

}  // namespace cairn::kv::test
