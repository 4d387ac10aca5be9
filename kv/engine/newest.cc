#include "kv/engine/newest.h"

#include <atomic>
#include <string>

#include "kv/command/codec/lifetime_word.h"
#include "kv/engine/view.h"

namespace cairn::kv {
namespace {

/// Returns the group's current generation. A generation is removed only after the switch to the
/// next was published, so a read is valid if the generation is unchanged afterwards. Likewise,
/// handed-over keys are removed only after the new epoch was published.
std::uint64_t published_generation(const Group& group) {
  return group.published.generation.load(std::memory_order_acquire);
}

}  // namespace

EngineResult<std::optional<Item>> read_newest_item(const Database& database, const Groups& groups,
                                                   const Group& group, std::string_view key,
                                                   std::uint32_t owned_in) {
  const PublishedOwnership& ownership = group.published.ownership;
  for (;;) {
    const std::uint64_t generation = published_generation(group);
    const std::uint32_t epoch = ownership.epoch();
    if (epoch != owned_in)
      if (const OwnershipPtr now = ownership.get(); now && !now->owned.contains(key))
        return EngineError::kMoved;
    auto item = read_item_at(database, nullptr, group.id, generation, key);
    if (item && *item && lifetime_word(**item) != 0) {
      // Hiding needs one moment: a tick may remove the item and its deadline between two reads.
      const Moment moment = groups.hides_expired() ? database.moment() : nullptr;
      if (moment) item = read_item_at(database, moment, group.id, generation, key);
      const TtlCountdown ttls{
          database,
          groups,
          moment,
          group.id,
          generation,
          groups.shown_time_ms(group.id, group.timers.shown().now_ms, groups.clock_ms())};
      if (item && moment)
        if (auto done = ttls.hide_if_expired(*item); !done) return done.error();
      if (item && *item)
        if (auto done = ttls.apply_to(**item); !done) return done.error();
    }
    if (published_generation(group) == generation && ownership.epoch() == epoch) return item;
  }
}

EngineResult<Engine::Records> read_newest_records(const Database& database, const Group& group,
                                                  Space space, std::string_view prefix) {
  for (;;) {
    const std::uint64_t generation = published_generation(group);
    const std::string from = space_prefix(group.id, generation, space) + std::string(prefix);
    Engine::Records found;
    Cursor cursor(database, from, nullptr, false);
    for (; cursor.valid(); cursor.next())
      found.emplace_back(std::string(prefix).append(cursor.key()), cursor.value());
    if (auto done = cursor.status(); !done) return done.error();
    if (published_generation(group) == generation) return found;
  }
}

}  // namespace cairn::kv
