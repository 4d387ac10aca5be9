#include "kv/store/host/thread_gets.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <optional>
#include <utility>

#include "kv/store/host/io_thread.h"
#include "kv/store/host/store_impl.h"
#include "net/loop/turns.h"
#include "wal/port/system.h"

namespace cairn::kv {
namespace {

using std::chrono::milliseconds;

/// An I/O thread serves gets itself only while they take less than this on average. Slower gets are
/// waiting for the disk, and would hold up the thread's other connections, so they go to the node's
/// loop.
constexpr std::chrono::nanoseconds kThreadGetMax = std::chrono::microseconds{200};
/// The most gets that may wait on one I/O thread for a read index. Further gets go to the node's
/// loop, which has its own limit.
constexpr std::size_t kWaitingGetsMax = 4096;

/// Linearizable gets share one request for a read index. This returns that request's timeout for a
/// get with the given `timeout`. If the request fails, the get goes to the node's loop, which needs
/// time to ask a peer or to report the cause. So the request gets at most a quarter of the timeout,
/// rounded down to a power of two so that gets with similar timeouts can share it.
milliseconds batch_timeout_of(milliseconds timeout) {
  const auto quarter = static_cast<std::uint64_t>(timeout.count() / 4);
  return milliseconds(std::bit_floor(std::max<std::uint64_t>(quarter, 1)));
}

}  // namespace

struct ThreadGets::Get {
  std::shared_ptr<ThreadCaller> caller;
  std::string key;
  ReadOptions options;
  Callback<ReadResult> done;
  DirectReads::GetPlan plan{};
};

struct ThreadGets::Batch {
  raft::GroupId group = 0;
  milliseconds timeout{0};
  std::vector<Get> gets{};
};

ThreadGets::ThreadGets(Host& host, IoThread& thread)
    : host_(host), thread_(thread), random_(port::system_random()) {}

ThreadGets::~ThreadGets() = default;

void ThreadGets::get(const std::shared_ptr<ThreadCaller>& caller, std::string&& key,
                     ReadOptions&& options, Callback<ReadResult>&& done) {
  Get get{caller, std::move(key), std::move(options), std::move(done)};
  if (cost_ > kThreadGetMax) {
    // Reads have been slow lately, so this get goes to the node's loop. But `cost_`, their average
    // time, is measured only by reads on this thread. Unless it decayed here, one slow phase would
    // send all later gets to the loop.
    cost_ -= cost_ / 64;
    return leave_to_loop(std::move(get));
  }
  const Store::Impl& store = StoreAccess::impl(caller->store);
  if (store.is_sampled() || waiting_ >= kWaitingGetsMax) return leave_to_loop(std::move(get));
  const auto plan = host_.read_directly([&] {
    return host_.direct_reads().plan_get(get.key, get.options, store.who, caller->known);
  });
  if (!plan) return leave_to_loop(std::move(get));
  if (draws_sample(*caller)) return leave_to_loop(std::move(get), true);
  get.plan = *plan;
  if (plan->needs_read_index)
    gather(std::move(get));
  else
    read(get);
}

/// Decides at random whether to trace a get, which is then passed to the node's loop, since only
/// that records tracing spans. The loop cannot draw the sample itself, because it never sees the
/// gets that this thread answers.
bool ThreadGets::draws_sample(const ThreadCaller& caller) {
  const TracingOptions& tracing = host_.options().tracing;
  if (!tracing.on_spans || !StoreAccess::caller(caller.store).trace.empty()) return false;
  random_ = random_ * 6364136223846793005u + 1442695040888963407u;  // Knuth's MMIX generator
  return static_cast<double>(random_ >> 11) * 0x1p-53 < tracing.sample;
}

void ThreadGets::gather(Get&& get) {
  const milliseconds timeout = batch_timeout_of(get.options.timeout.or_else(host_.timeout()));
  const auto fitting = std::find_if(gathered_.begin(), gathered_.end(), [&](const Batch& batch) {
    return batch.group == get.plan.group && batch.timeout == timeout;
  });
  Batch& batch = fitting != gathered_.end()
                     ? *fitting
                     : gathered_.emplace_back(Batch{get.plan.group, timeout});
  batch.gets.push_back(std::move(get));
  ++waiting_;
  thread_.loop().turns().ensure_turn();
}

void ThreadGets::ask_for_read_indexes() {
  for (Batch& batch : std::exchange(gathered_, {})) {
    std::shared_ptr<ThreadCaller> first = batch.gets.front().caller;
    auto read_all = [this, gets = std::move(batch.gets)](const Result<bool>& reached) mutable {
      waiting_ -= gets.size();
      const bool may_read = reached.has_value() && *reached;
      for (Get& get : gets)
        host_.call_out([&] {
          if (may_read)
            read(get);
          else
            leave_to_loop(std::move(get));
        });
    };
    thread_.ask([first = std::move(first), group = batch.group, timeout = batch.timeout,
                 done = thread_.bring_back<bool>(std::move(read_all))]() mutable {
      StoreAccess::impl(first->store)
          .submit<bool>(Committed::kNo, std::move(done), [=](Node& node, Callback<bool> answer) {
            node.await_read_index(group, timeout, std::move(answer));
          });
    });
  }
}

void ThreadGets::read(Get& get) {
  const auto begun = std::chrono::steady_clock::now();
  std::optional<ReadResult> result = host_.read_directly([&] {
    return host_.direct_reads().get(get.plan, get.key, get.options,
                                    StoreAccess::caller(get.caller->store), get.caller->known);
  });
  // One slow read may only mean that the thread was preempted, and should not send the following
  // gets to the loop. So each sample is capped before it enters the moving average.
  cost_ += (std::min(std::chrono::steady_clock::now() - begun, 4 * kThreadGetMax) - cost_) / 8;
  if (result)
    std::exchange(get.done, nullptr)(std::move(*result));
  else
    leave_to_loop(std::move(get));
}

/// Passes the get to the node's loop. The time that it has waited for a read index is taken off its
/// timeout, so that the client's deadline still holds.
void ThreadGets::leave_to_loop(Get&& get, bool sampled) {
  if (get.plan.needs_read_index) {
    const auto deadline = get.plan.begun + get.options.timeout.or_else(host_.timeout());
    get.options.timeout =
        std::max<std::chrono::microseconds>(deadline - thread_.loop().monotonic(), milliseconds{1});
  }
  get.done = thread_.bring_back<ReadResult>(std::move(get.done), Answering::kIfRoom);
  thread_.ask([get = std::move(get), sampled]() mutable {
    Store& store = get.caller->store;
    if (!sampled)
      return store.async_get(std::move(get.key), std::move(get.options), std::move(get.done));
    Caller who = StoreAccess::caller(store);
    who.trace.sampled = true;
    Store::Impl(StoreAccess::impl(store), std::move(who))
        .get(std::move(get.key), std::move(get.options), std::move(get.done));
  });
}

}  // namespace cairn::kv
