#include "kv/store/host/recent_refusals.h"

#include <string>
#include <utility>

namespace cairn::kv {
namespace {

constexpr std::chrono::minutes kRefusalShownFor{5};

/// Returns two texts for a warning: what was refused, and the settings that raise the limit.
std::pair<const char*, const char*> refusal_texts(RefusedAt limit) {
  switch (limit) {
    case RefusedAt::kHttpConnections:
      return {"connections to its HTTP port", "--connections-max and ulimit -n"};
    case RefusedAt::kHttpWatchers:
      return {"watches on its HTTP port", "--watchers-max and ulimit -n"};
    case RefusedAt::kEtcdConnections:
      return {"connections to its etcd port", "--connections-max and ulimit -n"};
    case RefusedAt::kEtcdWatchers:
      return {"watches on its etcd port", "--watchers-max"};
    case RefusedAt::kClientConnections:
      break;
  }
  return {"connections to its native port", "--client-connections-max and ulimit -n"};
}

}  // namespace

void RecentRefusals::note(RefusedAt limit, std::size_t most, Time now) {
  const std::lock_guard lock(mutex_);
  latest_[limit] = {now, most};
}

void RecentRefusals::add_warnings(std::vector<NodeWarning>& out, Time now) const {
  const std::lock_guard lock(mutex_);
  for (const auto& [limit, latest] : latest_) {
    if (now - latest.at >= kRefusalShownFor) continue;
    const auto [what, settings] = refusal_texts(limit);
    out.push_back({std::string("in the last five minutes it has refused ") + what +
                   ", whose limit is " + std::to_string(latest.most) + ": raise " + settings});
  }
}

}  // namespace cairn::kv
