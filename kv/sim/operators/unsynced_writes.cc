#include "kv/sim/operators/unsynced_writes.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

namespace cairn::kv::sim {

std::uint64_t play_unsynced_writes(World& world) {
  using std::chrono::seconds;
  raft::Random chance = world.random("unsynced-writes");
  const auto await = [&world](const auto& call) {
    return world.run_until([&] { return call->done(); }, seconds{30}) && call->ok();
  };
  const auto key_of = [](std::size_t i) { return "unsynced/" + std::to_string(i); };
  const auto value_of = [&](std::size_t i) { return key_of(i) + std::string(i * i % 1'500, 'v'); };
  std::vector<CallPtr<PutResult>> puts;
  std::size_t safe = 0;  // The puts before this one must survive.
  std::uint64_t lost = 0;
  Revision last_lost = 0;
  const auto fail = [&](std::size_t i, const char* what) {
    world.fail("UNSYNCED: " + key_of(i) + what);
    return lost;
  };
  world.stop(1);
  for (int life = 0;; ++life) {
    // Where the clock goes back, only the store can keep its revisions rising.
    world.set_wall_offset(1, life * (chance.between(0, 1) == 0 ? 10'000 : -10'000));
    world.start_all();
    if (!world.running(1)) return lost;
    std::size_t kept = 0;
    for (std::size_t i = 0; i < puts.size(); ++i) {
      const auto read = world.get(1, key_of(i));
      if (!await(read)) return fail(i, " cannot be read");
      const auto& item = (*read->answer)->item;
      if (item && item->value != value_of(i)) return fail(i, " has another value");
      if (item && kept++ != i) return fail(i, " has survived an earlier write");
      if (item || !puts[i]->ok()) continue;
      if (i < safe) return fail(i, " is lost");
      last_lost = (*puts[i]->answer)->revision;
      ++lost;
    }
    puts.resize(safe = kept);
    if (life == 4) return lost;

    const Time end = world.now() + Time(chance.between(1'000, 2'500'000));
    Time syncs_until = end;  // While the log's thread hangs, callers still write the log.
    for (bool answered = true; answered && world.now() < end;) {
      world.run_for(Time(chance.between(0, 60'000)));
      if (chance.between(0, 60) == 0) world.hang_disk(1, seconds{2});
      if (world.hangs(1)) syncs_until = std::min(syncs_until, world.now());
      const std::size_t i = puts.size();
      const auto put = puts.emplace_back(world.put(1, key_of(i), value_of(i)));
      answered = world.run_until([&] { return put->done(); }, std::max(end - world.now(), Time(0)));
      if (answered && !put->ok()) return fail(i, " is refused");
      if (answered && (*put->answer)->revision <= last_lost)
        return fail(i, " gets the revision of a lost write, or an older one");
    }
    const auto kind = static_cast<CrashKind>(chance.between(0, 3));
    const Time due = syncs_until - std::chrono::milliseconds{500};
    while (safe < puts.size() && puts[safe]->ok() &&
           (kind == CrashKind::kProcess || puts[safe]->answered < due))
      ++safe;
    world.crash(1, kind);
  }
}

}  // namespace cairn::kv::sim
