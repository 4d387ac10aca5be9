#include "tools/bench/drivers/http_driver.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <thread>

namespace cairn::tools::bench {

LoopMaker http_loops(std::shared_ptr<Protocol> protocol, std::vector<Endpoint> endpoints,
                     Clock::duration timeout) {
  return [=](std::size_t first, const std::vector<std::size_t>& depths) {
    return std::make_unique<HttpLoop>(*protocol, endpoints, first, depths, timeout);
  };
}

HttpDriver::HttpDriver(const Work& work, LoopMaker make, Audit* audit)
    : work_(work), audit_(audit), make_(std::move(make)) {}

std::string HttpDriver::open(const Concurrency& concurrency) {
  const std::size_t connections =
      concurrency.connections != 0 ? concurrency.connections : concurrency.clients;
  const std::size_t threads = std::min(concurrency.threads, connections);
  applied_ = {concurrency.clients, concurrency.slots(), 0, connections, threads};
  loops_.clear();
  for (std::size_t i = 0, first = 0; i < threads; ++i) {
    std::vector<std::size_t> depths(share(connections, i, threads));
    for (std::size_t k = 0; k < depths.size(); ++k)
      depths[k] = share(concurrency.slots(), first + k, connections);
    if (auto error = loops_.emplace_back(make_(first, depths))->open(); !error.empty())
      return error;
    first += depths.size();
  }
  return "";
}

RunResult HttpDriver::run(const Phase& phase, const Progress& progress) {
  const auto start = Clock::now();
  const WriteTimes writes;
  std::vector<std::unique_ptr<Lane>> lanes;
  for (std::size_t i = 0; i < loops_.size(); ++i) {
    lanes.push_back(std::make_unique<Lane>(work_, phase, i, loops_.size(), start, audit_, writes));
  }
  std::mutex mutex;  // guards running and lost
  std::condition_variable ended;
  std::size_t running = loops_.size();
  RunResult result;
  std::vector<std::thread> threads;
  for (std::size_t i = 0; i < loops_.size(); ++i) {
    threads.emplace_back([&, i] {
      std::string lost = loops_[i]->run(*lanes[i]);
      std::lock_guard lock(mutex);
      if (!lost.empty()) result.lost = std::move(lost);
      if (--running == 0) ended.notify_one();
    });
  }
  {
    std::unique_lock lock(mutex);
    while (!ended.wait_for(lock, std::chrono::seconds(1), [&] { return running == 0; })) {
      Advance advance{start};
      for (const auto& lane : lanes) lane->add_to(advance);
      progress(advance);
    }
  }
  for (std::thread& thread : threads) thread.join();
  for (const auto& lane : lanes) result.tally.merge(lane->tally());
  AppliedLoad& applied = result.tally.applied = applied_;
  for (const auto& loop : loops_) {
    applied.connections += loop->connections();
    applied.dead_endpoints.merge(loop->failures());
  }
  for (const auto& loop : loops_) loop->remove_connected(applied.dead_endpoints);
  return result;
}

}  // namespace cairn::tools::bench
