#include "tools/bench/drivers/call_driver.h"

#include <algorithm>
#include <utility>

namespace cairn::tools::bench {
namespace {

constexpr std::chrono::seconds kProgressEvery{1};
// How soon a station is filled again whose target refused all that was tried.
constexpr std::chrono::milliseconds kRefill{10};
constexpr std::chrono::microseconds kFullStation{200};
constexpr std::chrono::milliseconds kLookEvery{50};

}  // namespace

struct CallDriver::Station {
  Station(std::size_t d, std::size_t n, std::unique_ptr<Lane> l)
      : door(d), slots(n), lane(std::move(l)) {}

  const std::size_t door;
  const std::size_t slots;
  std::mutex mutex;  // guards what follows
  std::unique_ptr<Lane> lane;
  std::size_t in_flight = 0;
  bool reported = false;  // its end is counted
};

CallDriver::CallDriver(const Work& work, std::unique_ptr<CallTarget> target, Audit* audit)
    : work_(work), target_(std::move(target)), audit_(audit) {}

CallDriver::~CallDriver() = default;

std::string CallDriver::open(const Concurrency& concurrency) {
  concurrency_ = concurrency;
  if (is_open_) return "";
  std::string error = target_->open();
  is_open_ = error.empty();
  return error;
}

std::string CallDriver::end_if_lost(const Stations& stations) {
  const auto now = Clock::now();
  if (now < next_look_) return "";
  next_look_ = now + kLookEvery;
  std::string why = target_->why_cut_off();
  if (why.empty()) {
    is_cut_off_ = false;
  } else if (!is_cut_off_) {
    // A client without calls has no reason to connect.
    cut_off_since_ = now;
    is_cut_off_ = std::ranges::any_of(stations, [](const auto& station) {
      const std::lock_guard lock(station->mutex);
      return station->in_flight > 0;
    });
  }
  if (!is_cut_off_ || now < cut_off_since_ + work_.timeout) return "";
  is_open_ = false;
  for (const auto& station : stations) {
    const std::lock_guard lock(station->mutex);
    station->lane->abandon();
  }
  target_->hang_up();
  return why;
}

RunResult CallDriver::run(const Phase& phase, const Progress& progress) {
  RunResult result{.tally = {}, .lost = open(concurrency_)};
  if (!result.lost.empty()) return result;
  is_cut_off_ = false;
  const auto start = Clock::now();
  const std::size_t count = std::min(target_->doors(), concurrency_.slots());
  std::size_t connections = 0;
  const WriteTimes writes;
  // A late callback may look once more after run() has returned: it shares the station.
  Stations stations;
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t slots = share(concurrency_.slots(), i, count);
    stations.push_back(std::make_shared<Station>(
        i, slots, std::make_unique<Lane>(work_, phase, i, count, start, audit_, writes)));
  }
  busy_ = count;
  for (auto& station : stations) pump(station);

  auto next_progress = start + kProgressEvery;
  for (;;) {
    // In an open loop this thread begins what is due.
    auto wake = Clock::now() + kRefill;
    for (auto& station : stations) {
      std::lock_guard lock(station->mutex);
      const Lane& lane = *station->lane;
      if (lane.open_loop() && !lane.spent(Clock::now())) {
        // With all slots taken the answers begin what is due; soon they have caught up.
        const bool full = station->in_flight == station->slots;
        wake = std::min(wake, full ? Clock::now() + kFullStation : lane.next_due());
      }
    }
    {
      std::unique_lock lock(mutex_);
      if (all_ended_.wait_until(lock, wake, [&] { return busy_ == 0; })) break;
    }
    if (Clock::now() >= next_progress) {
      next_progress += kProgressEvery;
      Advance advance{start};
      for (auto& station : stations) station->lane->add_to(advance);
      progress(advance);
      connections = std::max(connections, target_->connections());
    }
    if (result.lost.empty()) result.lost = end_if_lost(stations);
    for (auto& station : stations) pump(station);
  }
  result.tally.applied = {concurrency_.clients,
                          concurrency_.slots(),
                          std::max(connections, target_->connections()),
                          concurrency_.connections,
                          count,
                          target_->dead_endpoints()};
  for (auto& station : stations) {
    std::lock_guard lock(station->mutex);  // the last callback may still hold it
    result.tally.merge(station->lane->tally());
  }
  return result;
}

void CallDriver::pump(const std::shared_ptr<Station>& shared) {
  Station& station = *shared;
  // A refusal may be answered inside the call: then the loop below goes on, not a deeper one; but
  // not for ever, since the target's own loop may be what is waiting here.
  thread_local const Station* pumping = nullptr;
  if (pumping == &station) return;
  pumping = &station;
  for (std::size_t issued = 0; issued <= station.slots; ++issued) {
    std::optional<Operation> operation;
    {
      std::lock_guard lock(station.mutex);
      const auto now = Clock::now();
      if (station.in_flight < station.slots) operation = station.lane->take(now);
      if (operation) {
        ++station.in_flight;
      } else if (station.in_flight == 0 && !station.reported && station.lane->spent(now)) {
        station.reported = true;
        std::lock_guard done(mutex_);
        if (--busy_ == 0) all_ended_.notify_one();
      }
    }
    if (!operation) break;
    issue(shared, *operation);
  }
  pumping = nullptr;
}

void CallDriver::issue(const std::shared_ptr<Station>& station, const Operation& operation) {
  target_->call(station->door, operation, [this, station, operation](const Outcome& outcome) {
    ended(station, operation, outcome);
  });
}

void CallDriver::ended(const std::shared_ptr<Station>& station, const Operation& operation,
                       const Outcome& outcome) {
  // The client calls it so if it reaches no node, or if it is stopped for that.
  if (is_cut_off_ && (outcome.code == "no_leader" || outcome.code == "shutting_down"))
    return ended(station, operation, {Outcome::Result::kError, "connection_lost", outcome.undone});
  const auto now = Clock::now();
  std::optional<Operation> second;
  {
    std::lock_guard lock(station->mutex);
    second = station->lane->ended(operation, outcome, now);
    if (!second) --station->in_flight;
  }
  if (second) {
    issue(station, *second);
  } else {
    pump(station);
  }
}

}  // namespace cairn::tools::bench
