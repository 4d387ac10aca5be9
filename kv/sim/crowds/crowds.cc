#include "kv/sim/crowds/crowds.h"

#include <algorithm>
#include <array>

namespace cairn::kv::sim {

Crowds::Crowds(World& world, const Plan& plan, const Ledger& ledger) : scene_{world, plan, ledger} {
  // They stand in the order of CrowdKind.
  static constexpr std::array kMakers{make_transaction_crowd, make_past_crowd,  make_list_crowd,
                                      make_consistency_crowd, make_usage_crowd, make_watch_crowd,
                                      make_lease_crowd,       make_lock_crowd,  make_access_crowd};
  for (NodeId id = 1; id <= plan.nodes; ++id) scene_.nodes.push_back(id);
  for (const CrowdKind kind : plan.crowds)
    crowds_.push_back(kMakers.at(static_cast<std::size_t>(kind))(scene_));
}

void Crowds::begin() {
  for (const auto& crowd : crowds_) crowd->begin();
}

void Crowds::serve_and_stop(const std::set<NodeId>& healed) {
  scene_.nodes.assign(healed.begin(), healed.end());
  scene_.healed_at = scene_.world.now();
  await_all(&Crowd::served, "the feature does not work in a healed cluster");
  for (const auto& crowd : crowds_) crowd->stop();
  await_all(&Crowd::idle, "a client has not finished");
}

void Crowds::await_all(bool (Crowd::*done)() const, const std::string& otherwise) {
  constexpr std::chrono::seconds kPatience{60};
  World& world = scene_.world;
  for (const auto& crowd : crowds_) {
    const auto over = [&] { return std::invoke(done, *crowd) || !world.failures().empty(); };
    if (!world.run_until(over, kPatience))
      world.fail(std::string(crowd->oracle()) + ": " + otherwise + " after " + in_ms(kPatience));
  }
}

void Crowds::await_aftermath() {
  Time longest{0};
  for (const auto& crowd : crowds_) longest = std::max(longest, crowd->aftermath());
  if (longest > Time(0)) scene_.world.run_for(longest);
}

void Crowds::judge(const Models& models) {
  if (crowds_.empty()) return;
  const bool whole = std::ranges::all_of(models, [](const auto& m) { return m.second.whole(); });
  scene_.probes["crowds-judged"] = whole ? 1 : 0;
  if (!whole) return;
  for (const auto& crowd : crowds_) crowd->judge(models);
}

}  // namespace cairn::kv::sim
