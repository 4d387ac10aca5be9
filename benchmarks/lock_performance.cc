// What a lock costs: taking and giving back one that nobody else wants (one thread), and handing it
// over among 2 to 64 waiters. Each iteration is one grant.
//
// BM_LockEmbedded uses a durable store in this process. BM_LockKvd and BM_LockEtcd use the same
// HTTP client for servers on this machine, whose ports KVD_PORT and ETCD_PORT must name.
#include <arpa/inet.h>
#include <benchmark/benchmark.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "benchmarks/scratch.h"
#include "cairn/kv/store.h"

namespace cairn::kv {
namespace {

struct Embedded {
  const Scratch directory;
  Store store = Store::open({.data_dir = directory / "store"}).value();
};
std::unique_ptr<Embedded> embedded;

void BM_LockEmbedded(benchmark::State& state) {
  for (auto _ : state) embedded->store.lock("bench").value().release().value();
  state.SetItemsProcessed(state.iterations());
}

/// One connection to 127.0.0.1, for answers that have a Content-Length. It throws on any failure.
class Connection {
 public:
  explicit Connection(const char* port) : socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(static_cast<std::uint16_t>(std::stoul(port)));
    if (::connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
      throw std::runtime_error(std::string("nothing listens on port ") + port);
  }
  ~Connection() { ::close(socket_); }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  /// Returns the body of the answer. `line` is a method and a target.
  std::string ask(const std::string& line, const std::string& body = {}) {
    const std::string request =
        line + " HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: " + std::to_string(body.size()) +
        "\r\n\r\n" + body;
    if (::send(socket_, request.data(), request.size(), MSG_NOSIGNAL) != std::ssize(request))
      throw std::runtime_error("the request could not be sent");
    std::string answer;
    while (answer.find("\r\n\r\n") == std::string::npos) receive(answer);
    constexpr std::string_view kLength = "Content-Length: ";
    const std::size_t head = answer.find("\r\n\r\n") + 4;
    const std::size_t size = std::stoul(answer.substr(answer.find(kLength) + kLength.size()));
    while (answer.size() < head + size) receive(answer);
    if (!answer.starts_with("HTTP/1.1 200")) throw std::runtime_error(line + ": " + answer);
    return answer.substr(head);
  }

 private:
  void receive(std::string& into) const {
    std::array<char, 4096> bytes{};
    const ssize_t size = ::recv(socket_, bytes.data(), bytes.size(), 0);
    if (size <= 0) throw std::runtime_error("the server has closed the connection");
    into.append(bytes.data(), static_cast<std::size_t>(size));
  }

  const int socket_;
};

/// Returns a number or a string of a JSON answer as it is written there.
std::string field(const std::string& json, const std::string& name) {
  const std::size_t found = json.find('"' + name + "\":");
  if (found == std::string::npos) throw std::runtime_error("no " + name + " in " + json);
  const std::size_t begin = found + name.size() + 3;
  return json.substr(begin, json.find_first_of(",}", begin) - begin);
}

void BM_LockKvd(benchmark::State& state) {
  const char* const port = std::getenv("KVD_PORT");
  if (port == nullptr) return state.SkipWithError("KVD_PORT is not set");
  Connection kvd(port);
  for (auto _ : state) {
    const std::string token = field(kvd.ask("PUT /v1/locks/bench?ttl=60&wait=60"), "token");
    kvd.ask("DELETE /v1/locks/bench?token=" + token);
  }
  state.SetItemsProcessed(state.iterations());
}

/// Each client has one lease for all its locks, which is granted before the clock runs.
void BM_LockEtcd(benchmark::State& state) {
  const char* const port = std::getenv("ETCD_PORT");
  if (port == nullptr) return state.SkipWithError("ETCD_PORT is not set");
  Connection etcd(port);
  const std::string lease = field(etcd.ask("POST /v3/lease/grant", R"({"TTL":600})"), "ID");
  const std::string lock = R"({"name":"YmVuY2g=","lease":)" + lease + "}";
  for (auto _ : state) {
    const std::string key = field(etcd.ask("POST /v3/lock/lock", lock), "key");
    etcd.ask("POST /v3/lock/unlock", R"({"key":)" + key + "}");
  }
  state.SetItemsProcessed(state.iterations());
}

void among_waiters(benchmark::internal::Benchmark* run) {
  run->ThreadRange(1, 64)->UseRealTime()->Unit(benchmark::kMicrosecond);
}

BENCHMARK(BM_LockEmbedded)
    ->Setup([](const benchmark::State&) { embedded = std::make_unique<Embedded>(); })
    ->Teardown([](const benchmark::State&) { embedded.reset(); })
    ->Apply(among_waiters);
BENCHMARK(BM_LockKvd)->Apply(among_waiters);
BENCHMARK(BM_LockEtcd)->Apply(among_waiters);

}  // namespace
}  // namespace cairn::kv
