// What watchers cost the puts of a running kvd: watch_load PORT PID [ROUNDS [PORT2 PID2]]
//
// 64 connections put 256-byte values over 100,000 keys, in turn without watchers, beside 5,000 idle
// ones, and beside 1,000 that take 10,000 events a second together. Watchers are Server-Sent Events
// streams. They are read a few times a second, because their clients would have machines of their
// own. The program fails unless every put of a watched key arrives as an event.
//
// A second kvd takes the puts without watchers. That is the stricter comparison, because a kvd is
// somewhat slower for a while after thousands of connections have closed.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <deque>
#include <exception>
#include <fstream>
#include <optional>
#include <random>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

constexpr std::size_t kWriters = 64;
constexpr int kKeys = 100'000;
constexpr Seconds kPhaseLasts{0.5};  // Short, since the machine's own speed changes by the second.
constexpr Seconds kPhaseWarmsUp{0.25};  // before that, and not counted
constexpr Seconds kSettle{0.2};         // so that no phase pays for the hang-ups of the one before
constexpr Seconds kReadWatchersEvery{0.25};

struct Phase {
  const char* name;
  std::size_t watchers;
  double events_per_second;
};
constexpr std::array<Phase, 3> kPhases{
    {{"no watchers", 0, 0}, {"5,000 idle", 5000, 0}, {"1,000 busy", 1000, 10'000}}};

struct Server {
  std::uint16_t port = 0;
  pid_t pid = 0;

  [[nodiscard]] double processor_seconds() const {
    clockid_t clock = 0;
    timespec spent{};
    if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &spent) != 0)
      throw std::runtime_error("there is no such process");
    return double(spent.tv_sec) + double(spent.tv_nsec) / 1e9;
  }
  [[nodiscard]] double anonymous_kib() const {
    std::ifstream status("/proc/" + std::to_string(pid) + "/status");
    double kib = 0;
    for (std::string word; status >> word;)
      if (word == "RssAnon:") status >> kib;
    return kib;
  }
};

class Connection {
 public:
  explicit Connection(std::uint16_t port) : socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (::connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
      throw std::runtime_error("cannot connect: is kvd running, and is ulimit -n above 6000?");
  }
  ~Connection() { ::close(socket_); }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  [[nodiscard]] int socket() const { return socket_; }
  void send(std::string_view bytes) const {
    if (::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL) != std::ssize(bytes))
      throw std::runtime_error("a request could not be sent");
  }
  /// Receives once, and returns how often `mark` has arrived since the last call.
  std::size_t count(std::string_view mark, int flags = 0) {
    static std::array<char, 1u << 16> buffer;
    const ssize_t got = ::recv(socket_, buffer.data(), buffer.size(), flags);
    if (got == 0) throw std::runtime_error("kvd has closed a connection");
    if (got < 0) return 0;
    rest_.append(buffer.data(), static_cast<std::size_t>(got));
    if (rest_.find("application/problem+json") != std::string::npos)
      throw std::runtime_error("kvd has refused a request:\n" + rest_);
    std::size_t found = 0;
    std::size_t end = 0;
    for (auto at = rest_.find(mark); at != std::string::npos; at = rest_.find(mark, end), ++found)
      end = at + mark.size();
    rest_.erase(0, end);
    return found;
  }

 private:
  const int socket_;
  std::string rest_;
};

using Connections = std::deque<Connection>;

Connections open_watchers(const Server& server, std::size_t count) {
  Connections watchers;
  for (std::size_t i = 0; i < count; ++i) {
    Connection& watcher = watchers.emplace_back(server.port);
    watcher.send("GET /v1/watch?prefix=watched/" + std::to_string(i) +
                 "/ HTTP/1.1\r\nHost: localhost\r\n\r\n");
    while (watcher.count("event: progress") == 0) continue;
  }
  return watchers;
}

std::size_t take_events(Connections& watchers) {
  std::size_t events = 0;
  for (Connection& watcher : watchers) events += watcher.count("event: put", MSG_DONTWAIT);
  return events;
}

struct Figures {
  double puts_per_second = 0;
  double events_per_second = 0;
  double micros_per_put = 0;  // of kvd's processor time
};

struct Counts {
  Seconds passed{0};
  std::size_t puts = 0, events = 0;
  double processor_seconds = 0;
};

Figures figures_between(const Counts& begin, const Counts& end) {
  const double seconds = (end.passed - begin.passed).count();
  const auto puts = double(end.puts - begin.puts);
  return {puts / seconds, double(end.events - begin.events) / seconds,
          (end.processor_seconds - begin.processor_seconds) * 1e6 / puts};
}

Figures run_phase(const Server& server, const Phase& phase, std::mt19937& random) {
  Connections watchers = open_watchers(server, phase.watchers);
  Connections writers;
  const int poller = ::epoll_create1(0);
  const std::string rest =
      " HTTP/1.1\r\nHost: localhost\r\nContent-Length: 256\r\n\r\n" + std::string(256, 'v');
  const auto began = Clock::now();
  std::size_t puts = 0, watched = 0, events = 0;
  const auto put = [&](const Connection& writer, Seconds passed) {
    const bool due = double(watched) < phase.events_per_second * passed.count();
    const std::string key = due ? "watched/" + std::to_string(watched++ % phase.watchers) + "/key"
                                : "other/key" + std::to_string(random() % kKeys);
    writer.send("PUT /v1/kv/" + key + rest);
    ++puts;
  };
  while (writers.size() < kWriters) {
    Connection& writer = writers.emplace_back(server.port);
    epoll_event readable{EPOLLIN, {&writer}};
    ::epoll_ctl(poller, EPOLL_CTL_ADD, writer.socket(), &readable);
    put(writer, Seconds{0});
  }
  Seconds passed{0}, read_at = kReadWatchersEvery;
  std::optional<Counts> warm;
  const auto counts = [&] { return Counts{passed, puts, watched, server.processor_seconds()}; };
  for (std::size_t working = kWriters; working > 0;) {
    std::array<epoll_event, kWriters> ready{};
    const int count = ::epoll_wait(poller, ready.data(), kWriters, -1);
    passed = Clock::now() - began;
    if (!warm && passed >= kPhaseWarmsUp) warm = counts();
    for (int i = 0; i < count; ++i) {
      auto& writer = *static_cast<Connection*>(ready[std::size_t(i)].data.ptr);
      if (writer.count("}") == 0) continue;  // the answer's JSON object ends there
      passed < kPhaseWarmsUp + kPhaseLasts ? put(writer, passed) : void(--working);
    }
    if (watched == 0 || passed < read_at) continue;
    read_at += kReadWatchersEvery;
    events += take_events(watchers);
  }
  const Counts end = counts();
  ::close(poller);
  std::this_thread::sleep_for(kReadWatchersEvery);
  if (events + take_events(watchers) != watched) throw std::runtime_error("events are missing");
  return figures_between(warm.value_or(Counts()), end);
}

double median(std::vector<double> values) {
  std::sort(values.begin(), values.end());
  return values[values.size() / 2];
}

void measure(const Server& server, const Server& unwatched, int rounds) {
  {
    const double before = server.anonymous_kib();
    const Connections idle = open_watchers(server, kPhases[1].watchers);
    std::printf("an idle watcher takes %.1f KiB of kvd's memory\n",
                (server.anonymous_kib() - before) / double(idle.size()));
  }
  std::mt19937 random(1);
  for (const Server& each : {server, unwatched})
    (void)run_phase(each, kPhases[0], random);  // warms kvd up
  std::array<std::vector<double>, kPhases.size()> rates, ratios, events, costs, shares;
  for (int round = 0; round < rounds; ++round) {
    // The phase without watchers stands between the others, and those change places.
    const std::size_t first = round % 2 == 0 ? 1 : 2;
    for (const std::size_t i : {first, std::size_t{0}, 3 - first}) {
      const Figures figures = run_phase(i == 0 ? unwatched : server, kPhases[i], random);
      std::this_thread::sleep_for(kSettle);
      rates[i].push_back(figures.puts_per_second);
      events[i].push_back(figures.events_per_second);
      costs[i].push_back(figures.micros_per_put);
    }
    for (std::size_t i = 0; i < kPhases.size(); ++i) {
      ratios[i].push_back(rates[i].back() / rates[0].back());
      shares[i].push_back(costs[0].back() / costs[i].back());
    }
  }
  for (std::size_t i = 0; i < kPhases.size(); ++i) {
    const auto [least, most] = std::minmax_element(ratios[i].begin(), ratios[i].end());
    const auto [low, high] = std::minmax_element(shares[i].begin(), shares[i].end());
    std::printf(
        "%-12s %7.0f puts/s  ratio %.2f (%.2f to %.2f)  %6.0f events/s  %.1f us a put  "
        "ratio %.2f (%.2f to %.2f)\n",
        kPhases[i].name, median(rates[i]), median(ratios[i]), *least, *most, median(events[i]),
        median(costs[i]), median(shares[i]), *low, *high);
  }
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 3 && argc != 4 && argc != 6)
    throw std::runtime_error("usage: watch_load PORT PID [ROUNDS [PORT2 PID2]]");
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  const auto server_at = [argv](int at) {
    return Server{static_cast<std::uint16_t>(std::stoi(argv[at])), std::stoi(argv[at + 1])};
  };
  measure(server_at(1), server_at(argc == 6 ? 4 : 1),
          argc >= 4 ? std::max(1, std::stoi(argv[3])) : 31);
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "watch_load: %s\n", error.what());
  return 1;
}
