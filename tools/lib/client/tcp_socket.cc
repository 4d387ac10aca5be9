#include "tools/lib/client/tcp_socket.h"

#include <array>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <tuple>
#include <utility>

#include "net/loop/asio_socket.h"
#include "net/loop/lookup_failures.h"
#include "net/loop/name_lookup.h"

namespace cairn::tools {
namespace {

using boost::system::error_code;

TcpSocket::Transfer transfer_of(std::size_t bytes, const error_code& error) {
  if (!error || error == boost::asio::error::eof) return {.bytes = bytes};
  if (error == boost::asio::error::would_block) return {.would_block = true};
  return {.error = error.message()};
}

}  // namespace

struct SocketLoop::State {
  boost::asio::io_context context{1};
  boost::asio::steady_timer alarm{context};  // It is precise, which the timeouts of run() are not.
  Deadline alarm_at = Deadline::min();       // That value means that no alarm is set.
};

SocketLoop::SocketLoop() : state_(std::make_unique<State>()) {}

SocketLoop::~SocketLoop() = default;

void SocketLoop::run_one(Deadline deadline) {
  State& state = *state_;
  if (std::exchange(state.alarm_at, deadline) != deadline) {
    state.alarm.expires_at(deadline);
    state.alarm.async_wait([&state](const error_code& replaced) {
      if (!replaced) state.alarm_at = Deadline::min();
    });
  }
  if (state.context.stopped()) state.context.restart();  // It stops when nothing is awaited.
  state.context.run_one();
}

void SocketLoop::wake() {
  boost::asio::post(state_->context, [] {});
}

struct TcpSocket::State : std::enable_shared_from_this<State> {
  State(boost::asio::io_context& context, std::function<void(For)> ready)
      : socket(context), timeout(context), on_ready(std::move(ready)) {}

  void try_next_address() {
    error_code ignored;
    std::ignore = socket.close(ignored);
    timeout.cancel();
    is_connecting = false;
    while (!is_connecting && tried < addresses.size()) {
      const net::SocketAddress& address = addresses[tried++];
      const error_code error = net::begin_connect(socket, address, on_attempt(&State::connected));
      is_connecting = !error;
      failure = error ? error.message() : "";
    }
    if (!is_connecting || tried == addresses.size()) return;
    timeout.expires_after(net::kNextAddressAfter);
    timeout.async_wait(on_attempt(&State::timed_out));
  }

  /// Returns a handler that takes the step only while the present attempt lasts.
  std::function<void(error_code)> on_attempt(void (State::*step)(error_code)) {
    return [weak = weak_from_this(), attempt = tried, step](error_code result) {
      const auto self = weak.lock();
      if (!self || !self->is_connecting || self->tried != attempt) return;
      std::invoke(step, *self, result);
      if (!self->is_connecting && self->on_ready) self->on_ready(For::kRoom);
    };
  }

  void connected(error_code result) {
    is_connecting = false;
    const error_code error = net::connect_outcome(socket, result);
    if (!error) return stop_watching_for_room();
    failure = error.message();
    try_next_address();
  }

  /// Asio would go on with that after a connect, so each wait for input would first wake the loop
  /// in vain. Only a new registration ends it.
  void stop_watching_for_room() {
    error_code error;
    net::Socket released(static_cast<int>(socket.release(error)));
    if (error) return;  // Not every system can do that.
    error = net::hand_over(std::move(released), socket);
    if (error) failure = error.message();
  }

  void timed_out(error_code /*result*/) { try_next_address(); }

  net::AsioSocket socket;
  boost::asio::steady_timer timeout;
  const std::function<void(For)> on_ready;
  std::vector<net::SocketAddress> addresses;
  std::size_t tried = 0;
  bool is_connecting = false;
  std::string failure;
  std::array<bool, 2> awaits{};  // indexed by For
};

TcpSocket::TcpSocket(SocketLoop& loop, std::function<void(For)> on_ready)
    : loop_(loop), state_(std::make_shared<State>(loop.state_->context, std::move(on_ready))) {}

TcpSocket::~TcpSocket() = default;

void TcpSocket::connect(const Endpoint& endpoint, std::chrono::milliseconds lookup_timeout) {
  auto found = net::look_up({endpoint.host, endpoint.port}, lookup_timeout);
  if (found) return connect(std::move(*found));
  state_->failure = std::string(net::kUnresolved.sentence) + ": " + found.error().message();
}

void TcpSocket::connect(std::vector<net::SocketAddress> addresses) {
  state_->addresses = std::move(addresses);
  state_->try_next_address();
}

void TcpSocket::adopt(net::Socket socket) {
  socket.set_no_delay();
  if (const error_code error = net::hand_over(std::move(socket), state_->socket))
    state_->failure = error.message();
}

const std::string& TcpSocket::failure() const {
  return state_->failure;
}

bool TcpSocket::is_connecting() const {
  return state_->is_connecting;
}

net::SocketView TcpSocket::view() const {
  return net::view_of(state_->socket);
}

bool TcpSocket::awaits(For what) const {
  return state_->is_connecting || state_->awaits.at(std::to_underlying(what));
}

/// If the wait fails, the next read or write finds out why.
void TcpSocket::await(For what) {
  if (awaits(what)) return;
  const auto end_wait = [weak = std::weak_ptr(state_), what](const error_code& /*result*/) {
    const auto state = weak.lock();
    if (!state) return;
    state->awaits.at(std::to_underlying(what)) = false;
    if (state->on_ready) state->on_ready(what);
  };
  state_->socket.async_wait(
      what == For::kInput ? net::AsioSocket::wait_read : net::AsioSocket::wait_write, end_wait);
  state_->awaits.at(std::to_underlying(what)) = true;
}

bool TcpSocket::wait(For what, SocketLoop::Deadline deadline) {
  await(what);
  while (awaits(what) && std::chrono::steady_clock::now() < deadline) loop_.run_one(deadline);
  return !awaits(what);
}

TcpSocket::Transfer TcpSocket::receive(std::span<char> space) {
  error_code error;
  const std::size_t bytes =
      state_->socket.read_some(boost::asio::buffer(space.data(), space.size()), error);
  return transfer_of(bytes, error);
}

TcpSocket::Transfer TcpSocket::send(std::string_view bytes) {
  error_code error;
  const std::size_t sent = state_->socket.write_some(boost::asio::buffer(bytes), error);
  return transfer_of(sent, error);
}

}  // namespace cairn::tools
