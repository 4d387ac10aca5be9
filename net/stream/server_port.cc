#include "net/stream/server_port.h"

#include <algorithm>
#include <utility>

namespace cairn::net {
namespace {

// The most over-limit connections kept open at once to send them an error. Others are dropped.
constexpr std::size_t kRefusalsMax = 64;

}  // namespace

/// A new connection that waits for another to be evicted. Only the accepting thread uses it.
struct ServerPort::Eviction {
  Socket waiting;
  std::size_t answers_missing = 0;
  std::optional<std::pair<ConnectionHost::Time, std::size_t>> oldest{};  // time and host
};

ServerPort::ServerPort(const std::vector<AsioLoop*>& loops, const ConnectionLimits& limits)
    : connections_max_(limits.connections_max),
      bytes_max_(limits.bytes_max),
      listener_(*loops.front()) {
  for (AsioLoop* const loop : loops)
    shares_.emplace_back().host = std::make_shared<ConnectionHost>(*loop, limits, budgets_);
}

void ServerPort::run_at(std::size_t host, wal::Task task) {
  AsioLoop& loop = shares_[host].host->loop();
  if (loop.on_loop_thread()) return task();
  loop.post([self = shared_from_this(), task = std::move(task)] { task(); });
}

std::size_t ServerPort::connections() const {
  std::size_t sum = 0;
  for (const Share& share : shares_) sum += share.host->connections();
  return sum;
}

std::size_t ServerPort::bytes() const {
  std::size_t sum = 0;
  for (const Share& share : shares_) sum += share.host->bytes();
  return sum;
}

// --- accepting ---------------------------------------------------------------------------------

void ServerPort::start(Accepted accepted, OnRound on_round) {
  accepted_ = std::move(accepted);
  for (std::size_t i = 0; on_round && i < shares_.size(); ++i)
    run_at(i, [this, i, on_round] { host(i)->before_rounds(std::bind_front(on_round, i)); });
  run_at(0, [this] { listener_.start([this](Socket socket) { admit(std::move(socket)); }); });
}

/// Counts the connections of all hosts that count against the limit. A connection that is just
/// being handed to its host may count twice, but none is missed.
std::size_t ServerPort::places_taken() const {
  std::size_t sum = 0;
  for (const Share& share : shares_) {
    sum += share.arriving();
    sum += share.host->places_taken();
  }
  return sum;
}

/// Admits a connection. At the limit it evicts one that has not finished its handshake, so that
/// unknown or stalled clients cannot lock others out (hazard H3). While the hosts search for such a
/// connection, further clients wait in the listen backlog.
void ServerPort::admit(Socket socket) {
  if (places_taken() < connections_max_) return deal(std::move(socket), Admission::kServe);
  const auto eviction = std::make_shared<Eviction>(Eviction{std::move(socket), shares_.size()});
  listener_.hold();
  try {
    find_oldest_newcomer(eviction);
  } catch (...) {
    listener_.resume();
    throw;
  }
}

/// Asks each host for its oldest connection that is not established. A host adopts all sockets sent
/// to it before it answers, so places_taken() is exact afterwards.
void ServerPort::find_oldest_newcomer(const std::shared_ptr<Eviction>& eviction) {
  for (std::size_t i = 0; i < shares_.size(); ++i) {
    run_at(i, [this, i, eviction] {
      run_at(0, [this, i, eviction, since = host(i)->oldest_newcomer()] {
        if (since && (!eviction->oldest || *since < eviction->oldest->first))
          eviction->oldest.emplace(*since, i);
        if (--eviction->answers_missing == 0) evict(eviction);
      });
    });
  }
}

void ServerPort::evict(const std::shared_ptr<Eviction>& eviction) {
  if (!eviction->oldest || places_taken() < connections_max_)
    return end_eviction(std::move(eviction->waiting));
  const std::size_t index = eviction->oldest->second;
  run_at(index, [this, index, eviction] {
    host(index)->evict_oldest_newcomer();
    run_at(0, [this, eviction] { end_eviction(std::move(eviction->waiting)); });
  });
}

void ServerPort::end_eviction(Socket socket) {
  listener_.resume();
  if (shutting_down_) return;
  const std::size_t taken = places_taken();
  if (taken < connections_max_) return deal(std::move(socket), Admission::kServe);
  const bool is_told = taken < connections_max_ + std::min(connections_max_, kRefusalsMax);
  deal(std::move(socket), is_told ? Admission::kRefuse : Admission::kDrop);
}

/// Gives the socket to the host with the fewest connections, round robin among equals.
void ServerPort::deal(Socket socket, Admission admission) {
  std::size_t chosen = 0, fewest = SIZE_MAX;
  for (std::size_t step = 1; step <= shares_.size(); ++step) {
    const std::size_t i = (last_dealt_to_ + step) % shares_.size();
    const std::size_t load = shares_[i].arriving() + host(i)->connections();
    if (load >= fewest) continue;
    chosen = i;
    fewest = load;
  }
  last_dealt_to_ = chosen;
  wal::Task take = [this, chosen, admission, kept = std::make_shared<Socket>(std::move(socket))] {
    try {
      accepted_(chosen, std::move(*kept), admission);
    } catch (...) {
      ++shares_[chosen].taken;
      throw;
    }
    ++shares_[chosen].taken;
  };
  ++shares_[chosen].dealt;
  run_at(chosen, std::move(take));
}

// --- draining ----------------------------------------------------------------------------------

void ServerPort::drain_after(std::optional<std::chrono::milliseconds> delay) {
  for (std::size_t i = 0; i < shares_.size(); ++i)
    run_at(i, [this, i, delay] { host(i)->drain_after(delay); });
}

/// Shuts the hosts down from the accepting thread, so that each first gets all sockets sent to it.
void ServerPort::shut_down(std::function<void()> done) {
  if (shutting_down_.exchange(true)) return;
  const auto hosts_left = std::make_shared<std::atomic<std::size_t>>(shares_.size());
  const auto emptied = [hosts_left, done = std::move(done)] {
    if (--*hosts_left == 0 && done) done();
  };
  // For a caller on another thread, run `done` only after the loop's turn, so that the caller gets
  // that turn's last requests first.
  const bool tells_at_once = host(0)->loop().on_loop_thread();
  run_at(0, [this, emptied, tells_at_once] {
    stop_accepting();
    for (std::size_t i = 0; i < shares_.size(); ++i) {
      const auto tell = [&loop = host(i)->loop(), emptied, tells_at_once] {
        tells_at_once ? emptied() : loop.post(emptied);
      };
      run_at(i, [this, i, tell] { host(i)->shut_down(tell); });
    }
  });
}

}  // namespace cairn::net
