#include "tools/lib/status/wait_limit.h"

#include <algorithm>

#include "tools/lib/text/json_view.h"

namespace cairn::tools {
namespace {

/// A smaller lag rises and falls in any busy cluster.
constexpr std::uint64_t kCatchingUpFromMs = 10'000;

bool takes_snapshot(const AskedNode& node) {
  return std::ranges::any_of(json_array(node.status, "under_way"), [](const auto& text) {
    return text.is_string() && text.get_string().starts_with("takes a snapshot");
  });
}

}  // namespace

void WaitLimit::look(Time now, const ClusterPage& page) {
  next_look_ = now + kLookEvery;
  bool advances = false;
  for (const AskedNode& node : page.nodes) {
    const std::uint64_t bytes = json_number(json_part(node.status, "disk"), "database_bytes");
    if (takes_snapshot(node) && bytes > largest_bytes_[node.id]) {
      largest_bytes_[node.id] = bytes;
      advances = true;
    }
    for (const boost::json::object& led : json_objects(node.status, "leads")) {
      for (const boost::json::object& replica : json_objects(led, "replicas")) {
        const std::uint64_t behind = json_number(replica, "behind");
        std::uint64_t& before = behind_[{json_text(led, "id"), json_number(replica, "node")}];
        if (behind < before && json_number(replica, "behind_ms") >= kCatchingUpFromMs)
          advances = true;
        before = behind;
      }
    }
  }
  if (advances) end_ = std::min(now + limit_, latest_end_);
}

}  // namespace cairn::tools
