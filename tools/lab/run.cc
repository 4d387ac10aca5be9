#include "tools/lab/run.h"

#include <algorithm>

#include "tools/lab/world.h"

namespace cairn::lab {

namespace {

/// SOUNDNESS is always among them. It comes before a protocol's promises, because a node that
/// failed explains whatever else is broken, but after the oracles that somebody asked for.
std::vector<const Oracle*> oracles_for(const Protocol& protocol, const RunOptions& options,
                                       const Record& record) {
  if (record.cut_short) return {&kSoundness};
  const bool asked = !options.oracles.empty();
  std::vector<const Oracle*> list = asked ? options.oracles : protocol.promises;
  if (std::count(list.begin(), list.end(), &kSoundness) == 0) {
    list.insert(asked ? list.end() : list.begin(), &kSoundness);
  }
  return list;
}

}  // namespace

Judged run(const Protocol& protocol, std::uint64_t seed, const RunOptions& options) {
  const Setting setting = draw_setting(protocol, seed, options.overrides);
  World world(protocol, setting, seed, options.slip, options.film);
  Judged judged;
  judged.record = world.run();
  judged.slips = world.slip().asked;
  for (const Oracle* oracle : oracles_for(protocol, options, judged.record)) {
    auto finding = oracle->judge(judged.record);
    if (!finding) continue;
    std::optional<Broken>& verdict = finding->undecided ? judged.undecided : judged.broken;
    verdict = {oracle, std::move(*finding)};
    if (judged.broken) break;
  }
  return judged;
}

std::optional<std::uint64_t> first_broken(const Protocol& protocol, std::uint64_t first,
                                          std::uint64_t last, const RunOptions& options) {
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    if (run(protocol, seed, options).broken) return seed;
  }
  return std::nullopt;
}

}  // namespace cairn::lab
