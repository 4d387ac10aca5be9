#include "kv/store/host/io_threads.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "kv/command/types/stopped.h"
#include "kv/node/hosting/runtime/samples.h"
#include "kv/store/host/host.h"
#include "kv/store/host/io_thread.h"
#include "kv/store/host/lack_of_resources.h"
#include "net/loop/turns.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

struct IoThreads::Running {
  static constexpr std::size_t kAnswerBytesMin = 64u << 20;

  explicit Running(std::size_t memory_bytes)
      : answers(std::max(memory_bytes / 2, kAnswerBytesMin)) {}

  SummaryBoard board;
  TravellingAnswers answers;
  std::vector<IoThread*> known_to_loop;  // Only the node's loop uses it.
  port::Mutex mutex;
  std::vector<std::unique_ptr<IoThread>> threads CAIRN_GUARDED_BY(mutex);
  bool stopped CAIRN_GUARDED_BY(mutex) = false;
};

IoThreads::IoThreads(Host& host)
    : host_(host), running_(std::make_unique<Running>(host.options().memory_bytes)) {}

IoThreads::~IoThreads() = default;

Result<std::vector<IoThread*>> IoThreads::start(std::size_t count) {
  Running& all = *running_;
  const std::lock_guard lock(all.mutex);
  if (all.stopped) return stopped_for_good("the store has stopped");
  try {
    while (all.threads.size() < count)
      all.threads.push_back(
          std::make_unique<IoThread>(host_, all.threads.size() + 1, all.board, all.answers));
  } catch (const std::exception& thrown) {
    return lack_of_resources(thrown);
  }
  std::vector<IoThread*> threads;
  threads.reserve(all.threads.size());
  for (const auto& thread : all.threads) threads.push_back(thread.get());
  host_.loop().post([this, &all, threads] {
    all.known_to_loop = threads;
    all.board.refresh(host_.node());
    host_.loop().turns().after_each_turn([this, &all] {
      all.board.refresh(host_.node());
      for (IoThread* const thread : all.known_to_loop) thread->end_nodes_turn();
    });
  });
  threads.resize(count);
  return threads;
}

void IoThreads::stop() {
  host_.loop().turns().after_each_turn(nullptr);
  const std::lock_guard lock(running_->mutex);
  running_->stopped = true;
  for (const auto& thread : running_->threads) thread->stop();
}

bool IoThreads::is_full() const {
  return running_->answers.is_full();
}

void IoThreads::add_metrics(std::vector<Sample>& out) const {
  const std::vector<IoThread*>& threads = running_->known_to_loop;
  for (std::size_t i = 0; i < threads.size(); ++i)
    Samples(out).add("cairn_thread_cpu_seconds_total", "CPU time of a thread of the node",
                     Sample::Type::kCounter,
                     std::chrono::duration<double>(threads[i]->processor_time()).count(),
                     label("thread", "io" + std::to_string(i + 1)));
  out.push_back({"cairn_io_answers_refused_total", "",
                 static_cast<double>(running_->answers.refused()), Sample::Type::kCounter,
                 "large answers that were dropped because too many waited for the I/O threads"});
}

}  // namespace cairn::kv
