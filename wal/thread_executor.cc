#include "wal/thread_executor.h"

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include "wal/port/threads.h"

namespace cairn::wal {

namespace {

constexpr std::chrono::seconds kIdleThreadLife{2};

}  // namespace

struct ThreadExecutor::State {
  /// Returns the processor time of the present thread and of those before it. The mutex is held.
  [[nodiscard]] std::chrono::nanoseconds cpu() const {
    return cpu_clock ? former_cpu + cpu_clock->now() : former_cpu;
  }

  std::string name;
  OnBroken on_broken;
  Priority priority = Priority::kNormal;
  Executor* standby = nullptr;
  Task around_tasks;

  std::mutex mutex;  // guards the fields up to `former_cpu`
  std::condition_variable wake;
  std::deque<Task> queue;
  std::uint64_t posted = 0;
  bool stopping = false;
  bool dropping = false;
  bool running = false;  // The thread or the standby will look at the queue again.
  port::Thread thread;
  std::optional<port::ThreadClock> cpu_clock;
  std::chrono::nanoseconds former_cpu{0};

  std::atomic<std::thread::id> id{};
  std::atomic<std::int64_t> busy{0};  // nanoseconds
  std::atomic<std::uint64_t> ended{0}, rests{0};
  // Used in tasks only: the processor time at the last rest, and how long they have rested.
  std::chrono::nanoseconds rested_at{0}, rested{0};
};

ThreadExecutor::ThreadExecutor(std::string name, OnBroken on_broken, Priority priority,
                               Executor* standby)
    : state_(std::make_shared<State>()) {
  state_->name = std::move(name);
  state_->on_broken = std::move(on_broken);
  state_->priority = priority;
  state_->standby = standby;
  const std::lock_guard lock(state_->mutex);
  if (standby == nullptr) start(state_);
}

/// The mutex is held. A former thread has released it for the last time, so it ends at once.
void ThreadExecutor::start(const std::shared_ptr<State>& state) {
  state->thread.join();
  state->thread = port::Thread(state->name, [state] {
    if (state->priority == Priority::kBackground) port::lower_priority_of_this_thread();
    if (state->priority == Priority::kPrompt) port::hasten_wakeups_of_this_thread();
    state->id = std::this_thread::get_id();
    {
      const std::lock_guard lock(state->mutex);
      state->cpu_clock = port::ThreadClock::of_this_thread();
    }
    run(*state, true);
  });
  state->running = true;
}

void ThreadExecutor::call_around_tasks(Task hook) {
  state_->around_tasks = std::move(hook);
}

bool ThreadExecutor::on_this_thread() const noexcept {
  return state_->id.load() == std::this_thread::get_id();
}

ThreadExecutor::Usage ThreadExecutor::usage() const noexcept {
  Usage usage;
  usage.busy = std::chrono::nanoseconds(state_->busy.load(std::memory_order_relaxed));
  const std::lock_guard lock(state_->mutex);
  usage.cpu = state_->cpu();
  return usage;
}

Executor::Activity ThreadExecutor::activity() const {
  const std::lock_guard lock(state_->mutex);
  const std::uint64_t ended = state_->ended;
  return {state_->posted != ended, ended + state_->rests};
}

void ThreadExecutor::rest(double share) {
  constexpr std::chrono::nanoseconds kWorkMax = std::chrono::milliseconds{50};
  State& state = *state_;
  if (!on_this_thread()) return;  // A standby has work of its own.
  ++state.rests;
  const std::chrono::nanoseconds cpu = usage().cpu;
  const auto worked = std::min(cpu - std::exchange(state.rested_at, cpu), kWorkMax);
  if (share <= 0 || worked.count() <= 0) return;
  const std::chrono::duration<double, std::nano> rest(share * static_cast<double>(worked.count()));
  const auto begin = std::chrono::steady_clock::now();
  std::unique_lock lock(state.mutex);
  state.wake.wait_for(lock, rest, [&state] { return state.stopping; });
  state.rested += std::chrono::steady_clock::now() - begin;
}

ThreadExecutor::~ThreadExecutor() {
  stop(Queued::kDrop);
  state_->thread.detach();  // destroyed by a task of its own
}

void ThreadExecutor::post(Task task) {
  const std::shared_ptr<State> state = state_;  // the task may destroy this object before we return
  {
    const std::lock_guard lock(state->mutex);
    if (state->stopping) return;
    state->queue.push_back(std::move(task));
    ++state->posted;
    if (!state->running) {
      try {
        start(state);
      } catch (const std::system_error&) {
        state->standby->post([state] { run(*state, false); });
        state->running = true;
      }
      return;
    }
    if (state->queue.size() > 1) return;  // awake already, or about to be
  }
  state->wake.notify_one();
}

void ThreadExecutor::stop(Queued queued) {
  std::unique_lock lock(state_->mutex);
  state_->stopping = true;
  if (queued == Queued::kDrop) state_->dropping = true;
  state_->wake.notify_all();
  if (on_this_thread()) return;
  state_->wake.wait(lock, [this] { return !state_->running; });
  state_->thread.join();
}

void ThreadExecutor::run(State& state, bool on_own_thread) {
  std::deque<Task> batch;
  for (;;) {
    {
      std::unique_lock lock(state.mutex);
      const auto has_work = [&] { return state.stopping || !state.queue.empty(); };
      if (state.standby == nullptr)
        state.wake.wait(lock, has_work);
      else if (on_own_thread)
        state.wake.wait_for(lock, kIdleThreadLife, has_work);
      batch.swap(state.queue);
      if (batch.empty()) {
        // The clock and the id of an ended thread may later be another thread's.
        state.former_cpu = state.cpu();
        state.cpu_clock.reset();
        state.id = std::thread::id();
        state.running = false;
        return state.wake.notify_all();
      }
    }
    const auto begin = std::chrono::steady_clock::now();
    while (!batch.empty()) {
      const Task task = std::move(batch.front());
      batch.pop_front();
      {
        const std::lock_guard lock(state.mutex);
        if (state.dropping) continue;
      }
      try {
        if (state.around_tasks) state.around_tasks();
        task();
        if (state.around_tasks) state.around_tasks();
      } catch (...) {
        if (state.on_broken) state.on_broken(std::current_exception());
      }
      ++state.ended;
    }
    const std::chrono::nanoseconds all = std::chrono::steady_clock::now() - begin;
    state.busy += (all - std::exchange(state.rested, {})).count();
  }
}

}  // namespace cairn::wal
