#include "tools/bench/cluster/relay.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace cairn::tools::bench {
namespace {

constexpr std::size_t kPiece = 64 << 10;
constexpr std::size_t kPacketBytes = 1500;
constexpr std::size_t kPiecesPerSecond = 200;  // at a low rate
/// Like the window of TCP, this bounds what is under way.
constexpr std::size_t kWindowBytes = 16 << 20;
/// A link is given its next piece a little early, so that it never stands idle.
constexpr std::chrono::milliseconds kReadAhead{2};

sockaddr_in loopback(std::uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(port);
  return address;
}

int new_socket() {
  const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  const int on = 1;
  ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return socket;
}

/// The inode of the loopback socket with this local port, as /proc names it; empty: none.
std::string inode_of(std::uint16_t port) {
  std::ifstream table("/proc/net/tcp");
  std::array<char, 16> wanted{};
  std::snprintf(wanted.data(), wanted.size(), "0100007F:%04X", port);
  std::string line;
  std::getline(table, line);
  while (std::getline(table, line)) {
    // sl local rem st queues timer retransmits uid timeout inode
    std::istringstream fields(line);
    std::string slot, local, word;
    fields >> slot >> local;
    if (local != wanted.data()) continue;
    for (int i = 0; i < 8; ++i) fields >> word;
    return word;
  }
  return "";
}

bool has_socket(pid_t process, const std::string& inode) {
  std::error_code error;
  const std::string wanted = "socket:[" + inode + "]";
  const std::filesystem::path folder = "/proc/" + std::to_string(process) + "/fd";
  for (std::filesystem::directory_iterator at(folder, error), end; !error && at != end;
       at.increment(error)) {
    std::error_code gone;
    if (std::filesystem::read_symlink(at->path(), gone) == wanted) return true;
  }
  return false;
}

}  // namespace

Relay::Relay(std::vector<Route> routes)
    : routes_(std::move(routes)),
      processes_(routes_.size()),
      cut_(routes_.size()),
      piece_(kPiece) {}

Relay::~Relay() {
  stopping_ = true;
  wake();
  if (thread_.joinable()) thread_.join();
  for (Link& link : links_) close(link);
  for (const int socket : listeners_) ::close(socket);
  for (const int end : wake_pipe_) {
    if (end >= 0) ::close(end);
  }
}

std::string Relay::start() {
  if (::pipe2(wake_pipe_, O_NONBLOCK | O_CLOEXEC) != 0) return std::strerror(errno);
  for (const Route& route : routes_) {
    const int socket = new_socket();
    listeners_.push_back(socket);
    const int on = 1;
    ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    const sockaddr_in address = loopback(route.listen);
    if (::bind(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
        ::listen(socket, 64) != 0) {
      return "relay: port " + std::to_string(route.listen) + ": " + std::strerror(errno);
    }
  }
  thread_ = std::thread([this] { run(); });
  return "";
}

void Relay::set_process(std::size_t node, pid_t pid) {
  const std::lock_guard lock(mutex_);
  processes_[node] = pid;
}

void Relay::set_shape(const LinkShape& shape) {
  const std::lock_guard lock(mutex_);
  shape_ = shape;
}

void Relay::cut(std::size_t node) {
  {
    const std::lock_guard lock(mutex_);
    cut_[node] = true;
  }
  wake();
}

void Relay::heal(std::size_t node) {
  {
    const std::lock_guard lock(mutex_);
    cut_[node] = false;
  }
  wake();
}

void Relay::wake() {
  const char byte = 0;
  [[maybe_unused]] const auto written = ::write(wake_pipe_[1], &byte, 1);
}

bool Relay::silent(const Link& link) {
  const std::lock_guard lock(mutex_);
  return cut_[link.target.node] || (link.dialler.node < cut_.size() && cut_[link.dialler.node]);
}

std::size_t Relay::who_dialled(std::uint16_t port) {
  const std::string inode = inode_of(port);
  std::vector<pid_t> processes;
  {
    const std::lock_guard lock(mutex_);
    processes = processes_;
  }
  std::size_t node = 0;
  while (node < processes.size() &&
         (inode.empty() || processes[node] == 0 || !has_socket(processes[node], inode))) {
    ++node;
  }
  return node;
}

void Relay::accept(std::size_t route) {
  sockaddr_in from{};
  socklen_t size = sizeof from;
  const int dialler = ::accept4(listeners_[route], reinterpret_cast<sockaddr*>(&from), &size,
                                SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (dialler < 0) return;
  const int on = 1;
  ::setsockopt(dialler, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  Link link;
  link.dialler.socket = dialler;
  link.dialler.node = who_dialled(ntohs(from.sin_port));
  link.target.node = route;
  link.target.socket = new_socket();
  const sockaddr_in to = loopback(routes_[route].forward);
  // A node that is down refuses: so shall this connection.
  if (::connect(link.target.socket, reinterpret_cast<const sockaddr*>(&to), sizeof to) != 0 &&
      errno != EINPROGRESS) {
    close(link);
    return;
  }
  links_.push_back(std::move(link));
}

/// Writes what is due. Returns false at the end of the connection.
bool Relay::flush(Half& half) {
  while (!half.out.empty() && half.out.front().due <= Clock::now()) {
    Piece& piece = half.out.front();
    if (piece.bytes.empty()) return false;
    const auto n = ::send(half.socket, piece.bytes.data() + piece.written,
                          piece.bytes.size() - piece.written, MSG_NOSIGNAL);
    if (n < 0) return errno == EAGAIN || errno == EINTR || errno == ENOTCONN;
    piece.written += static_cast<std::size_t>(n);
    half.out_bytes -= static_cast<std::size_t>(n);
    if (piece.written == piece.bytes.size()) half.out.pop_front();
  }
  return true;
}

void Relay::receive(Half& from, Half& to) {
  std::unique_lock lock(mutex_);
  const LinkShape shape = shape_;
  lock.unlock();
  const std::uint64_t rate = shape.bytes_per_second;
  const std::size_t most =
      rate == 0 ? kPiece : std::clamp<std::size_t>(rate / kPiecesPerSecond, kPacketBytes, kPiece);
  const auto n = ::recv(from.socket, piece_.data(), most, 0);
  if (n < 0 && (errno == EAGAIN || errno == EINTR || errno == ENOTCONN)) return;
  from.ended = n <= 0;
  const std::size_t bytes = from.ended ? 0 : static_cast<std::size_t>(n);
  Clock::time_point& free_at = free_at_[{from.node, to.node}];
  free_at = std::max(free_at, Clock::now()) +
            std::chrono::nanoseconds(rate == 0 ? 0 : bytes * 1'000'000'000 / rate);
  to.out.push_back({free_at + std::chrono::microseconds(shape.round_trip) / 2,
                    std::string(piece_.data(), bytes)});
  to.out_bytes += bytes;
}

pollfd Relay::interest(const Half& own, const Half& other, Clock::time_point& wake) {
  const auto has_come = [&wake, now = Clock::now()](Clock::time_point time) {
    if (time > now) wake = std::min(wake, time);
    return time <= now;
  };
  const bool writes = !own.out.empty() && has_come(own.out.front().due);
  const bool reads = !own.ended && other.out_bytes < kWindowBytes &&
                     has_come(free_at_[{own.node, other.node}] - kReadAhead);
  const auto events = static_cast<short>((writes ? POLLOUT : 0) | (reads ? POLLIN : 0));
  return {events == 0 ? -1 : own.socket, events, 0};
}

void Relay::close(Link& link) {
  for (Half* half : {&link.dialler, &link.target}) {
    if (half->socket >= 0) ::close(half->socket);
    half->socket = -1;
  }
  link.dead = true;
}

void Relay::run() {
  ::prctl(PR_SET_TIMERSLACK, 1000);
  std::vector<pollfd> polled;
  while (!stopping_) {
    polled.clear();
    polled.push_back({wake_pipe_[0], POLLIN, 0});
    for (const int socket : listeners_) polled.push_back({socket, POLLIN, 0});
    const std::size_t links = links_.size();
    Clock::time_point wake_at = Clock::now() + std::chrono::milliseconds(900);
    for (const Link& link : links_) {
      // A negative descriptor is not looked at: a cut link shows not even its end.
      const bool still = silent(link);
      polled.push_back(still ? pollfd{-1, 0, 0} : interest(link.dialler, link.target, wake_at));
      polled.push_back(still ? pollfd{-1, 0, 0} : interest(link.target, link.dialler, wake_at));
    }
    const timespec rest{
        0, std::max<long>(0, std::chrono::nanoseconds(wake_at - Clock::now()).count())};
    if (::ppoll(polled.data(), polled.size(), &rest, nullptr) < 0) continue;
    std::array<char, 64> bytes;
    while (::read(wake_pipe_[0], bytes.data(), bytes.size()) > 0) {
    }
    for (std::size_t i = 0; i < links; ++i) {
      Link& link = links_[i];
      const auto& dialler = polled[1 + listeners_.size() + 2 * i];
      const auto& target = polled[2 + listeners_.size() + 2 * i];
      if (silent(link)) continue;
      if (dialler.revents != 0 && (dialler.events & POLLIN) != 0)
        receive(link.dialler, link.target);
      if (target.revents != 0 && (target.events & POLLIN) != 0) receive(link.target, link.dialler);
      if (!flush(link.dialler) || !flush(link.target)) close(link);
    }
    std::erase_if(links_, [](const Link& link) { return link.dead; });
    for (std::size_t i = 0; i < listeners_.size(); ++i) {
      if (polled[1 + i].revents != 0) accept(i);
    }
  }
}

}  // namespace cairn::tools::bench
