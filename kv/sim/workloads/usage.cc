// Clients that ask how many keys and bytes there are below a prefix. The answer must match a count
// of the items at some point during the call.
#include <algorithm>
#include <array>

#include "kv/sim/workloads/call_scope.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

namespace {

std::string check_usage(const UsageRequest& request, const Usage& seen,
                        const std::vector<Item>& items) {
  PrefixUsage total{request.prefix};
  std::vector<PrefixUsage> children;
  for (const Item& item : items) {
    const auto count_in = [&](PrefixUsage& usage) {
      ++usage.keys;
      usage.bytes += item.key.size() + item.value.size();
    };
    count_in(total);
    const std::size_t slash = item.key.find('/', request.prefix.size());
    if (slash == std::string::npos) continue;
    const std::string child = item.key.substr(0, slash + 1);
    if (children.empty() || children.back().prefix != child) children.push_back({child});
    count_in(children.back());
  }
  const auto text = [](const PrefixUsage& usage) {
    return std::to_string(usage.keys) + " keys of " + std::to_string(usage.bytes) +
           " bytes below " + usage.prefix;
  };
  if (text(seen.total) != text(total))
    return "says " + text(seen.total) + ", the log has " + text(total);
  if (seen.more != (children.size() > request.limit)) return "is wrong about further children";
  children.resize(std::min<std::size_t>(children.size(), request.limit));
  return std::ranges::equal(seen.children, children, {}, text, text) ? "" : "has wrong children";
}

class UsageWorkload final : public Workload {
 public:
  explicit UsageWorkload(Scene& scene)
      : Workload(scene, "USAGE", "usage", 2, {"usage-answers", "usage-with-children"}) {}

 private:
  void act(Actor& actor) override {
    static constexpr std::array kBelow{"", "", "x/", "x/y/", "k", "x"};
    KeyArea& area = pick_area(actor);
    if (chance(actor.random, 650)) return scribble(actor, area);
    UsageRequest request{.timeout = plan().timeout};
    request.prefix = area.prefix + kBelow[actor.random.next() % kBelow.size()];
    request.limit = static_cast<std::uint32_t>(actor.random.between(1, 3));
    const auto then = [=, this, &actor, &area](const Span& span, const Result<Usage>& result) {
      rest(actor);
      if (!result) return;
      worked(area);
      reached("usage-answers");
      if (!result->children.empty()) reached("usage-with-children");
      expect(span, [span, request, seen = *result](const Model& model) {
        return check_some_moment(span, [&](raft::Index index) {
          return check_usage(request, seen, model.at_prefix(request.prefix, index));
        });
      });
    };
    await(actor, "usage", and_other_groups(area), world().request(actor.at, request), then);
  }
};

}  // namespace

std::unique_ptr<Workload> make_usage_workload(Scene& scene) {
  return std::make_unique<UsageWorkload>(scene);
}

}  // namespace cairn::kv::sim
