// What the load generator is measured against: a server that does nothing. One thread, epoll; each
// request without a body is answered with the same bytes, one write for all that came in one read,
// and few system calls for many clients: it must not be what is measured.
//
//   constant_server 23080 &
//   kvbench --endpoints http://127.0.0.1:23080 --workload get --no-load --clients 64 --duration 10s
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <list>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "net/loop/socket_calls.h"

namespace {

/// Clients served in one go: with more, they would have nothing to do until all are.
constexpr std::size_t kTogether = 8;

constexpr std::string_view kBody =
    R"({"key":"k000000000000042","value":"0123456789abcdef","create_revision":1,)"
    R"("mod_revision":1,"version":1})";

std::string constant_answer() {
  return "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: " +
         std::to_string(kBody.size()) + "\r\n\r\n" + std::string(kBody);
}

int listen_on(std::uint16_t port) {
  const int listener = ::socket(AF_INET, SOCK_STREAM, 0);
  const int on = 1;
  ::setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::bind(listener, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) return -1;
  return ::listen(listener, 512) == 0 ? listener : -1;
}

struct Client;

void watch(int epoll, int socket, Client* client) {
  epoll_event event{};
  event.events = EPOLLIN;
  event.data.ptr = client;
  ::epoll_ctl(epoll, EPOLL_CTL_ADD, socket, &event);
}

// How many requests end in these bytes; `matched` is how much of a blank line came before.
std::size_t requests_in(std::string_view bytes, unsigned& matched) {
  constexpr std::string_view kEnd = "\r\n\r\n";
  std::size_t count = 0;
  for (const char c : bytes) {
    matched = c == kEnd[matched] ? matched + 1 : (c == '\r' ? 1 : 0);
    if (matched < kEnd.size()) continue;
    matched = 0;
    ++count;
  }
  return count;
}

struct Client {
  int socket = -1;
  unsigned matched = 0;  // of the blank line that ends a request
  std::array<char, 4096> in;
  std::string out;
};

// Reads from clients, and answers, all in two system calls.
class Server {
 public:
  explicit Server(std::string answer) : answer_(std::move(answer)) {}

  void serve(std::span<Client* const> clients) {
    calls_.clear();
    for (Client* client : clients)
      calls_.push_back({Kind::kReceive, client->socket, client->in.data(), client->in.size()});
    sockets_.perform(calls_);
    answered_.clear();
    for (std::size_t i = 0; i < clients.size(); ++i) take(*clients[i], calls_[i].result);
    calls_.clear();
    for (Client* client : answered_)
      calls_.push_back({Kind::kSend, client->socket, client->out.data(), client->out.size()});
    sockets_.perform(calls_);
    for (std::size_t i = 0; i < answered_.size(); ++i) {
      // One that does not read its answers.
      if (calls_[i].result != static_cast<int>(answered_[i]->out.size())) end(*answered_[i]);
    }
  }

 private:
  using Kind = cairn::net::SocketCall::Kind;

  void take(Client& client, int got) {
    if (got <= 0) return end(client);
    client.out.clear();
    const std::string_view bytes(client.in.data(), static_cast<std::size_t>(got));
    for (auto n = requests_in(bytes, client.matched); n > 0; --n) client.out += answer_;
    if (!client.out.empty()) answered_.push_back(&client);
  }

  static void end(Client& client) {
    ::close(client.socket);
    client.socket = -1;
  }

  const std::string answer_;
  cairn::net::SocketCalls sockets_;
  std::vector<cairn::net::SocketCall> calls_;
  std::vector<Client*> answered_;
};

}  // namespace

int main(int argc, char** argv) {
  const int listener = argc == 2 ? listen_on(static_cast<std::uint16_t>(std::atoi(argv[1]))) : -1;
  if (listener < 0) {
    std::fprintf(stderr, "error: constant_server PORT, which must be free\n");
    return 2;
  }
  const int epoll = ::epoll_create1(0);
  watch(epoll, listener, nullptr);
  Server server(constant_answer());
  std::list<Client> clients;
  std::vector<Client*> ready;
  for (std::array<epoll_event, 256> events;;) {
    const int n = ::epoll_wait(epoll, events.data(), static_cast<int>(events.size()), -1);
    ready.clear();
    for (int i = 0; i < n; ++i) {
      auto* const client = static_cast<Client*>(events[static_cast<std::size_t>(i)].data.ptr);
      if (client != nullptr) {
        ready.push_back(client);
        continue;
      }
      Client& newcomer = clients.emplace_back();
      newcomer.socket = ::accept(listener, nullptr, nullptr);
      const int on = 1;
      ::setsockopt(newcomer.socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
      watch(epoll, newcomer.socket, &newcomer);
    }
    for (std::size_t at = 0; at < ready.size(); at += kTogether)
      server.serve(std::span(ready).subspan(at, std::min(kTogether, ready.size() - at)));
    clients.remove_if([](const Client& client) { return client.socket < 0; });
  }
}
