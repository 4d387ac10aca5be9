#include "benchmarks/replicated/driver.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cmath>
#include <cstdlib>
#include <iostream>
#include <mutex>
#include <random>
#include <semaphore>
#include <sstream>
#include <thread>

namespace cairn::replicated {
namespace {

using Clock = std::chrono::steady_clock;
using Random = std::mt19937_64;
using Call = std::function<bool(Random&)>;

constexpr unsigned kCounters = 1000;
constexpr unsigned kKeysOfATransaction = 20;
constexpr unsigned kLoadPutsInFlight = 1024;

[[noreturn]] void refuse(std::string_view why) {
  std::cerr << why << '\n';
  std::_Exit(2);
}

std::string numbered_key(char kind, std::uint64_t number) {
  std::string key(16, '0');
  key[0] = kind;
  for (auto digit = key.rbegin(); number != 0; number /= 10) *digit++ = '0' + number % 10;
  return key;
}

std::string item_key(std::uint64_t number) {
  return numbered_key('k', number);
}

std::string counter_key(std::uint64_t number) {
  return numbered_key('c', number);
}

/// Values are slices of one random text, so making one costs nothing.
std::string_view value_at(std::uint64_t offset) {
  static const std::string text = [] {
    std::string letters(1 << 20, ' ');
    std::mt19937 random;
    for (char& letter : letters) letter = static_cast<char>(' ' + random() % 95);
    return letters;
  }();
  return std::string_view(text).substr(offset % (text.size() - kValueBytes), kValueBytes);
}

/// Draws keys by Zipf's law with the exponent 0.99, as YCSB does. The popular ones are scattered.
class PopularKeys {
 public:
  explicit PopularKeys(unsigned keys) : weight_sums_(keys) {
    double sum = 0;
    for (unsigned rank = 0; rank < keys; ++rank) {
      sum += std::pow(rank + 1, -0.99);
      weight_sums_[rank] = sum;
    }
  }

  std::uint64_t draw(Random& random) const {
    constexpr std::uint64_t kStride = 61'803;  // shares no factor with a power of ten
    const double weight = (random() >> 11) * 0x1p-53 * weight_sums_.back();
    const auto rank = std::ranges::lower_bound(weight_sums_, weight) - weight_sums_.begin();
    return rank * kStride % weight_sums_.size();
  }

 private:
  std::vector<double> weight_sums_;
};

/// Limits the asynchronous calls in flight. Its destructor waits for them all.
class Window {
 public:
  explicit Window(unsigned size) : size_(size), room_(size) {}
  ~Window() {
    for (unsigned taken = 0; taken < size_; ++taken) room_.acquire();
    const std::lock_guard last_callback_has_left(mutex_);
  }

  void enter() { room_.acquire(); }
  /// Runs `note` under a lock, since callbacks may come on several threads.
  void leave(const auto& note) {
    const std::lock_guard lock(mutex_);
    note();
    room_.release();
  }

 private:
  const unsigned size_;
  std::counting_semaphore<> room_;
  std::mutex mutex_;
};

struct Tally {
  std::uint64_t succeeded = 0;
  std::uint64_t failed = 0;

  void note(bool ok) { ++(ok ? succeeded : failed); }
};

class Driver {
 public:
  Driver(Side& side, unsigned keys) : side_(side), keys_(keys), popular_(keys) {
    value_at(0);  // makes the text before anything is timed
  }

  void run(const std::string& call, unsigned callers, std::chrono::duration<double> duration) {
    const auto begun = Clock::now();
    const auto end = begun + std::chrono::duration_cast<Clock::duration>(duration);
    const Tally tally = call == "async" ? put_asynchronously(callers, end)
                                        : call_from_threads(call_named(call), callers, end);
    std::cout << std::chrono::duration<double>(Clock::now() - begun).count() << ' '
              << tally.succeeded << ' ' << tally.failed;
  }

  long sum_of_counters() {
    long sum = 0;
    for (unsigned number = 0; number < kCounters; ++number) {
      const auto counter = side_.get(counter_key(number), ReadLevel::kLinearizable);
      sum += std::atol(counter.value_or("").c_str());
    }
    return sum;
  }

 private:
  bool put(std::uint64_t number, Random& random) {
    return side_.put(item_key(number), value_at(random()));
  }

  bool get(std::uint64_t number, ReadLevel level = ReadLevel::kLinearizable) {
    return side_.get(item_key(number), level).value_or("").size() == kValueBytes;
  }

  bool put_or_get(unsigned percent_of_puts, Random& random) {
    const std::uint64_t number = popular_.draw(random);
    return random() % 100 < percent_of_puts ? put(number, random) : get(number);
  }

  bool read_in_transaction(Random& random) {
    std::vector<std::string> keys(kKeysOfATransaction);
    for (std::string& key : keys) key = item_key(random() % keys_);
    return side_.read_in_transaction(keys);
  }

  Call call_named(const std::string& name) {
    if (name == "put") return [this](Random& random) { return put(random() % keys_, random); };
    if (name == "get") return [this](Random& random) { return get(random() % keys_); };
    if (name == "ycsb-a") return [this](Random& random) { return put_or_get(50, random); };
    if (name == "ycsb-b") return [this](Random& random) { return put_or_get(5, random); };
    if (name == "transaction")
      return [this](Random& random) { return read_in_transaction(random); };
    if (name == "local") {
      return [this](Random& random) { return get(random() % keys_, ReadLevel::kLocal); };
    }
    if (name == "add") {
      return [this](Random& random) { return side_.add(counter_key(random() % kCounters)); };
    }
    if (name == "update") {
      return [this](Random& random) { return side_.update(counter_key(random() % kCounters)); };
    }
    refuse("no call is named " + name);
  }

  static Tally call_from_threads(const Call& call, unsigned callers, Clock::time_point end) {
    std::atomic<std::uint64_t> succeeded = 0, failed = 0;
    std::vector<std::jthread> threads;
    for (unsigned number = 0; number < callers; ++number) {
      threads.emplace_back([&, number] {
        prctl(PR_SET_NAME, "caller");  // for profiles
        caller_number = number;
        Random random(std::random_device{}());
        Tally own;
        while (Clock::now() < end) own.note(call(random));
        succeeded += own.succeeded;
        failed += own.failed;
      });
    }
    threads.clear();
    return {succeeded, failed};
  }

  Tally put_asynchronously(unsigned in_flight, Clock::time_point end) {
    Tally tally;
    Random random(std::random_device{}());
    for (Window window(in_flight); Clock::now() < end;) {
      window.enter();
      side_.async_put(item_key(random() % keys_), value_at(random()),
                      [&](bool ok) { window.leave([&] { tally.note(ok); }); });
    }
    return tally;
  }

  Side& side_;
  const unsigned keys_;
  const PopularKeys popular_;
};

/// Returns what `use` makes of a new socket and the address, and closes the socket if that differs.
int with_socket(std::uint16_t port, const std::function<int(int, const sockaddr*)>& use) {
  const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}};
  const int created = socket(AF_INET, SOCK_STREAM, 0), on = 1;
  setsockopt(created, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(created, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  const int connected = use(created, reinterpret_cast<const sockaddr*>(&address));
  if (connected != created) close(created);
  return connected;
}

}  // namespace

NodeArguments parse_arguments(int count, char** words) {
  if (count < 5) refuse("usage: PROGRAM ID DIRECTORY KEYS PORT,PORT,... [SETTING ...]");
  NodeArguments node{.id = static_cast<unsigned>(std::stoul(words[1])),
                     .directory = words[2],
                     .keys = static_cast<unsigned>(std::stoul(words[3])),
                     .settings = {words + 5, words + count}};
  std::istringstream ports(words[4]);
  for (std::string port; std::getline(ports, port, ',');) node.ports.push_back(std::stoi(port));
  if (node.id == 0 || node.id > node.ports.size()) refuse("ID must count the ports from 1");
  if (node.keys == 0) refuse("KEYS must be at least 1");
  return node;
}

int connect_to(std::uint16_t port) {
  return with_socket(port, [](int link, const sockaddr* address) {
    return connect(link, address, sizeof(sockaddr_in)) == 0 ? link : -1;
  });
}

int accept_at(std::uint16_t port) {
  return with_socket(port, [](int listener, const sockaddr* address) {
    if (bind(listener, address, sizeof(sockaddr_in)) != 0 || listen(listener, 1) != 0) return -1;
    return accept(listener, nullptr, nullptr);
  });
}

bool Side::load(unsigned keys) {
  Tally tally;
  {
    Window window(kLoadPutsInFlight);
    for (unsigned number = 0; number < keys; ++number) {
      window.enter();
      async_put(item_key(number), value_at(number * 7919),
                [&](bool ok) { window.leave([&] { tally.note(ok); }); });
    }
  }
  return tally.failed == 0;
}

void serve(Side& side, unsigned keys) {
  Driver driver(side, keys);
  for (std::string command, call; std::cin >> command; std::cout << std::endl) {
    unsigned callers = 0;
    double seconds = 0;
    if (command == "leads") {
      std::cout << side.leads();
    } else if (command == "load") {
      std::cout << side.load(keys);
    } else if (command == "prepare" && std::cin >> callers) {
      side.prepare(callers);
      std::cout << 1;
    } else if (command == "run" && std::cin >> call >> callers >> seconds) {
      driver.run(call, callers, std::chrono::duration<double>(seconds));
    } else if (command == "sum") {
      std::cout << driver.sum_of_counters();
    } else {
      refuse("this command is unknown, or lacks its arguments: " + command);
    }
  }
  std::_Exit(0);
}

}  // namespace cairn::replicated
