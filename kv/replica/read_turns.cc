#include "kv/replica/read_turns.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace cairn::kv {

void ReadTurns::run(std::function<bool()> step, std::function<void()> done) {
  reads_.emplace_hint(reads_.end(), ++last_id_, Read{std::move(step), std::move(done)});
  run_step(last_id_, false);
}

void ReadTurns::run_step(std::uint64_t id, bool in_turn) {
  const auto finished = std::make_shared<bool>(false);
  runtime_.run(
      Worker::kRead, [step = reads_.at(id).step, finished] { *finished = step(); },
      [this, id, in_turn, finished] {
        if (in_turn) turn_taken_ = false;
        const auto read = reads_.find(id);
        if (read != reads_.end() && *finished) {
          const auto ended = reads_.extract(read);
          ended.mapped().done();
          if (!in_turn) return;
        } else if (read != reads_.end()) {
          read->second.waits = true;
        }
        next_turn();
      });
}

/// Every second step goes to the oldest read, so that under overload some reads end in time. The
/// other steps go round robin, so that a short read need not wait for all older reads to end.
void ReadTurns::next_turn() {
  if (turn_taken_) return;
  const auto waits = [](const auto& read) { return read.second.waits; };
  const bool rotates = turns_ % 2 != 0;
  auto next =
      rotates ? std::find_if(reads_.upper_bound(rotated_to_), reads_.end(), waits) : reads_.end();
  if (next == reads_.end()) next = std::find_if(reads_.begin(), reads_.end(), waits);
  if (next == reads_.end()) return;
  if (rotates) rotated_to_ = next->first;
  next->second.waits = false;
  turn_taken_ = true;
  ++turns_;
  run_step(next->first, true);
}

}  // namespace cairn::kv
