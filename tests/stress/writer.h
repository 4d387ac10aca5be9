// Makes seeded writes to the keys of one model, and checks their answers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "tests/stress/model.h"
#include "tests/stress/nodes.h"

namespace cairn::stress {

class Writer {
 public:
  /// Every write gets a higher revision than `revision`.
  Writer(const RunShape& run, const LifeShape& life, Nodes& nodes, Model& model, Dice& dice,
         kv::Revision revision)
      : run_(run), life_(life), nodes_(nodes), model_(model), dice_(dice), revision_(revision) {}

  /// Makes one write, and returns its changes. They stay valid until the next write.
  std::span<const Change> write();
  void remove_nine_in_ten();
  /// Returns the revision of the last write that has changed something.
  [[nodiscard]] kv::Revision revision() const { return revision_; }

 private:
  std::span<const Change> put(KeySpan among, kv::Ttl ttl);
  std::span<const Change> remove();
  std::span<const Change> batch(const std::vector<Change>& changes);
  std::span<const Change> transaction();
  std::span<const Change> remove_prefix();

  [[nodiscard]] Change change_of(std::size_t index, bool removes);
  /// Draws changes of different keys, which are neighbours or lie anywhere.
  [[nodiscard]] std::vector<Change> draw_changes(std::size_t count_max);
  /// A member may be stopped at any time, so there each write needs a key. A lone store also takes
  /// writes without one, which go another way.
  [[nodiscard]] std::string idempotency_key();
  std::span<const Change> commit(kv::Revision revision, std::span<const Change> changes);

  const RunShape& run_;
  const LifeShape& life_;
  Nodes& nodes_;
  Model& model_;
  Dice& dice_;
  kv::Revision revision_;
};

}  // namespace cairn::stress
