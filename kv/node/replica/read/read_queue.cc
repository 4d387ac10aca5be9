#include "kv/node/replica/read/read_queue.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace cairn::kv {

void ReadQueue::run(std::function<bool()> step, std::function<void()> done) {
  reads_.emplace_hint(reads_.end(), ++last_id_, Read{std::move(step), std::move(done)});
  run_step(last_id_, false);
}

void ReadQueue::run_step(std::uint64_t id, bool is_further) {
  const auto finished = std::make_shared<bool>(false);
  runtime_.run(
      Worker::kRead, [step = reads_.at(id).step, finished] { *finished = step(); },
      [this, id, is_further, finished] {
        if (is_further) step_runs_ = false;
        const auto read = reads_.find(id);
        if (read != reads_.end() && *finished) {
          const auto ended = reads_.extract(read);
          ended.mapped().done();
          if (!is_further) return;
        } else if (read != reads_.end()) {
          read->second.waits = true;
        }
        run_next();
      });
}

/// Every second step goes to the oldest read, so that under overload some reads end in time. The
/// other steps go round robin, so that a short read need not wait for all older reads to end.
void ReadQueue::run_next() {
  if (step_runs_) return;
  const auto waits = [](const auto& read) { return read.second.waits; };
  const bool rotates = further_steps_ % 2 != 0;
  auto next =
      rotates ? std::find_if(reads_.upper_bound(rotated_to_), reads_.end(), waits) : reads_.end();
  if (next == reads_.end()) next = std::find_if(reads_.begin(), reads_.end(), waits);
  if (next == reads_.end()) return;
  if (rotates) rotated_to_ = next->first;
  next->second.waits = false;
  step_runs_ = true;
  ++further_steps_;
  run_step(next->first, true);
}

}  // namespace cairn::kv
