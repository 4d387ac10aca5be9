#include "net/listener.h"

#include <cerrno>
#include <chrono>
#include <utility>

#include "net/address.h"
#include "net/poller.h"

namespace cairn::net {

/// Accepts one connection a turn, so that a flood of new ones does not starve those that are open.
class Listener::Acceptor final : public Poller::Watcher,
                                 public std::enable_shared_from_this<Acceptor> {
 public:
  Acceptor(AsioLoop& loop, Socket socket)
      : loop_(loop), poller_(loop.poller()), socket_(std::move(socket)) {}

  void start(Accepted accepted) {
    accepted_ = std::move(accepted);
    accept_soon();
  }

  void hold() { held_ = true; }
  void resume() {
    held_ = false;
    accept_soon();
  }

  void stop() noexcept {
    if (watched_) poller_.remove(socket_.descriptor());
    socket_.close();
  }

 private:
  void on_ready(Poller::Ready) override { accept_soon(); }

  void accept_soon() {
    if (accept_due_) return;
    loop_.post([self = shared_from_this()] { self->accept(); });
    accept_due_ = true;
  }

  /// The usual cause is a lack of descriptors. Trying again at once would spin.
  void pause() {
    constexpr std::chrono::milliseconds kPause{100};
    loop_.call_after(kPause, [self = shared_from_this()] { self->accept(); });
    accept_due_ = true;
  }

  void accept() {
    accept_due_ = false;
    if (!socket_.is_open() || held_) return;
    watched_ = watched_ || poller_.add(socket_.descriptor(), shared_from_this());
    if (!watched_) return pause();
    auto connection = socket_.accept();
    if (connection) {
      accept_soon();  // This comes first, because the callback may throw.
      accepted_(std::move(*connection));
    } else if (connection.error().value() == EAGAIN) {
      poller_.await(socket_.descriptor(), {.read = true});
    } else {
      pause();
    }
  }

  AsioLoop& loop_;
  Poller& poller_;
  Socket socket_;
  Accepted accepted_;
  bool watched_ = false;
  bool accept_due_ = false;
  bool held_ = false;
};

boost::system::result<void> Listener::open(const std::string& address) {
  auto parsed = parse_host_port(address);
  if (!parsed) return make_error_code(boost::system::errc::invalid_argument);
  if (parsed->host.empty()) parsed->host.append("0.0.0.0");
  const auto local = SocketAddress::look_up(*parsed);
  if (!local) return local.error();
  auto socket = Socket::listen(*local);
  if (!socket) return socket.error();
  address_ = socket->local_address();
  acceptor_ = std::make_shared<Acceptor>(loop_, std::move(*socket));
  return {};
}

void Listener::start(Accepted accepted) {
  if (acceptor_) acceptor_->start(std::move(accepted));
}

void Listener::hold() {
  if (acceptor_) acceptor_->hold();
}

void Listener::resume() {
  if (acceptor_) acceptor_->resume();
}

void Listener::stop() noexcept {
  if (acceptor_) std::exchange(acceptor_, nullptr)->stop();
}

}  // namespace cairn::net
