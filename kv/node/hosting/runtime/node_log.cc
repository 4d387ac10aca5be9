#include "kv/node/hosting/runtime/node_log.h"

#include <algorithm>
#include <utility>

namespace cairn::kv {
namespace {

constexpr std::chrono::microseconds kFirstRest = std::chrono::seconds{10};
constexpr std::chrono::microseconds kLongestRest = std::chrono::minutes{10};
constexpr std::size_t kTextsMax = 256;

}  // namespace

NodeLog::NodeLog(std::function<void(const LogLine&)> take, std::uint64_t node,
                 const net::Clock& clock)
    : take_(std::move(take)), node_(node), clock_(clock) {}

void NodeLog::write(LogLine line) {
  if (!take_ || !is_due(line.text)) return;
  line.node = node_;
  line.text.insert(0, "node " + std::to_string(node_) + ": ");
  take_(line);
}

bool NodeLog::is_due(std::string& text) {
  const Micros now = clock_.monotonic();
  if (said_.size() >= kTextsMax) forget_old(now);
  const auto [at, is_new] = said_.try_emplace(text);
  Said& said = at->second;
  if (!is_new && now < said.again_at) {
    ++said.left_out;
    return false;
  }
  if (said.left_out > 0)
    text += " (" + std::to_string(said.left_out) + " more times since this was last written)";
  said.rest = said.left_out > 0 ? std::min(2 * said.rest, kLongestRest) : kFirstRest;
  said.again_at = now + said.rest;
  said.left_out = 0;
  return true;
}

/// Bounds `said_`, which grows with texts that contain numbers. It first drops the texts that are
/// no longer suppressed and have no repeats to report, since that loses nothing.
void NodeLog::forget_old(Micros now) {
  std::erase_if(said_, [now](const auto& one) {
    return one.second.again_at <= now && one.second.left_out == 0;
  });
  if (said_.size() >= kTextsMax) said_.clear();
}

}  // namespace cairn::kv
