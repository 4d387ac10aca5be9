#include "kv/node/hosting/runtime/node_runtime.h"

namespace cairn::kv {

NodeRuntime::NodeRuntime(const NodeSeams& seams, Options options, const Lifecycle& life)
    : seams_(seams),
      options_(std::move(options)),
      life_(life),
      log_(options_.log, self(), *seams_.clock) {}

wal::Executor& NodeRuntime::executor(Worker worker) const {
  if (worker == Worker::kLog) return *seams_.log;
  if (worker == Worker::kCompaction)
    return seams_.background != nullptr ? *seams_.background : *seams_.apply;
  if (worker == Worker::kManualCompaction && seams_.compact != nullptr) return *seams_.compact;
  return worker != Worker::kRead && seams_.scrub != nullptr ? *seams_.scrub : *seams_.read;
}

void NodeRuntime::after(Micros delay, std::function<void()> done) {
  set_timer(delay, [this, done = std::move(done)] {
    if (!life_.ended()) done();
  });
}

void NodeRuntime::run(Worker worker, std::function<void()> work, std::function<void()> done) {
  auto finish = guard([this, done = std::move(done)] {
    if (!life_.ended()) done();
  });
  executor(worker).post(
      [loop = seams_.loop, work = std::move(work), finish = std::move(finish)]() mutable {
        work();
        // The worker keeps no copy, so what `done` owns is destroyed on the event loop.
        loop->post(std::move(finish));
      });
}

}  // namespace cairn::kv
