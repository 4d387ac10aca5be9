#include "tools/bench/cluster/relay.h"

#include <algorithm>
#include <array>
#include <cstdio>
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

using For = TcpSocket::For;

net::SocketAddress loopback(std::uint16_t port) {
  return net::SocketAddress::of_literal({"127.0.0.1", port}).value_or(net::SocketAddress());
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
  sockets_.wake();
  if (thread_.joinable()) thread_.join();
}

std::string Relay::start() {
  for (const Route& route : routes_) {
    auto socket = net::Socket::listen(loopback(route.listen));
    TcpSocket& listener = *listeners_.emplace_back(std::make_unique<TcpSocket>(sockets_));
    if (socket) listener.adopt(std::move(*socket));
    const std::string failure = socket ? listener.failure() : socket.error().message();
    if (!failure.empty()) return "relay: port " + std::to_string(route.listen) + ": " + failure;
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
  sockets_.wake();
}

void Relay::heal(std::size_t node) {
  {
    const std::lock_guard lock(mutex_);
    cut_[node] = false;
  }
  sockets_.wake();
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
  TcpSocket& listener = *listeners_[route];
  if (listener.awaits(For::kInput)) return;
  auto dialler = net::Socket::accept(listener.view());
  listener.await(For::kInput);
  if (!dialler) return;
  Link link{{std::make_unique<TcpSocket>(sockets_), who_dialled(dialler->remote_address().port())},
            {std::make_unique<TcpSocket>(sockets_), route}};
  link.dialler.socket->adopt(std::move(*dialler));
  // If the node is down, the first read of its socket fails, which ends this connection too.
  link.target.socket->connect({loopback(routes_[route].forward)});
  links_.push_back(std::move(link));
}

/// Writes what is due. Returns false at the end of the connection.
bool Relay::flush(Half& half, Clock::time_point& wake) {
  while (!half.out.empty() && !half.socket->awaits(For::kRoom)) {
    Piece& piece = half.out.front();
    if (piece.due > Clock::now()) {
      wake = std::min(wake, piece.due);
      break;
    }
    if (piece.bytes.empty()) return false;
    const auto sent = half.socket->send(std::string_view(piece.bytes).substr(piece.written));
    if (!sent.error.empty()) return false;
    if (sent.would_block) half.socket->await(For::kRoom);
    piece.written += sent.bytes;
    half.out_bytes -= sent.bytes;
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
  const TcpSocket::Transfer read = from.socket->receive({piece_.data(), most});
  if (read.would_block) return;
  const std::size_t bytes = read.bytes;
  from.ended = bytes == 0;
  Clock::time_point& free_at = free_at_[{from.node, to.node}];
  free_at = std::max(free_at, Clock::now()) +
            std::chrono::nanoseconds(rate == 0 ? 0 : bytes * 1'000'000'000 / rate);
  to.out.push_back({free_at + std::chrono::microseconds(shape.round_trip) / 2,
                    std::string(piece_.data(), bytes)});
  to.out_bytes += bytes;
}

void Relay::serve_input(Half& from, Half& to, Clock::time_point& wake) {
  if (from.ended || to.out_bytes >= kWindowBytes || from.socket->awaits(For::kInput)) return;
  const Clock::time_point due = free_at_[{from.node, to.node}] - kReadAhead;
  if (due > Clock::now()) {
    wake = std::min(wake, due);
    return;
  }
  receive(from, to);
  if (!from.ended) from.socket->await(For::kInput);
}

void Relay::run() {
  while (!stopping_) {
    for (std::size_t route = 0; route < listeners_.size(); ++route) accept(route);
    Clock::time_point wake = Clock::time_point::max();
    for (Link& link : links_) {
      if (silent(link)) continue;  // A cut link shows not even its end.
      // A write may open the window for a read, and what is read may be due at once.
      const auto flush_both = [&] { return flush(link.dialler, wake) && flush(link.target, wake); };
      link.dead = !flush_both();
      serve_input(link.dialler, link.target, wake);
      serve_input(link.target, link.dialler, wake);
      link.dead = link.dead || !flush_both();
    }
    std::erase_if(links_, [](const Link& link) { return link.dead; });
    sockets_.run_one(wake);
  }
}

}  // namespace cairn::tools::bench
