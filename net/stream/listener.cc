#include "net/stream/listener.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <optional>
#include <utility>

#include "net/address.h"
#include "net/loop/name_lookup.h"
#include "net/loop/poller.h"

namespace cairn::net {
namespace {

/// By default the system's resolver needs 5 s to pass over a dead name server, and 10 s to give up.
constexpr std::chrono::seconds kOwnNameTimeout{12};
constexpr std::chrono::seconds kOwnNameCheckEvery{5};

}  // namespace

/// Accepts one connection a turn, so that a flood of new ones does not starve those that are open.
class Listener::Acceptor final : public Poller::Watcher,
                                 public std::enable_shared_from_this<Acceptor> {
 public:
  Acceptor(AsioLoop& loop, Socket socket, std::optional<HostPort> name)
      : loop_(loop), poller_(loop.poller()), socket_(std::move(socket)), name_(std::move(name)) {}

  void start(Accepted accepted, NameChecked checked) {
    accepted_ = std::move(accepted);
    checked_ = std::move(checked);
    accept_soon();
    if (name_) check_name_after({});
  }

  void hold() { held_ = true; }
  void resume() {
    held_ = false;
    accept_soon();
  }

  void stop() noexcept {
    if (std::exchange(watched_, false)) poller_.remove(socket_.descriptor());
    socket_.close();
    lookup_.reset();
  }

 private:
  void check_name_after(std::chrono::seconds delay) {
    loop_.call_after(delay, [this, weak = weak_from_this()] {
      const auto alive = weak.lock();
      if (!alive || !socket_.is_open()) return;
      lookup_ = loop_.look_up(*name_, [this](const LookupResult& found) {
        check_name_after(kOwnNameCheckEvery);
        std::string trouble = follow_name(found);
        if (checked_) checked_(socket_.local_address(), std::move(trouble));
      });
    });
  }

  /// Returns why the port stays at an address that the name may no longer have.
  std::string follow_name(const LookupResult& found) {
    if (found.error) return "its name does not resolve: " + found.error.message();
    const auto own =
        std::ranges::find(found.addresses, socket_.local_address().host(), &SocketAddress::host);
    if (own != found.addresses.end()) return {};
    const SocketAddress wanted = listen_address(found.addresses);
    auto moved = Socket::listen(wanted);
    if (!moved)
      return "its name now leads to " + wanted.text() +
             ", where it cannot listen: " + moved.error().message();
    stop();
    socket_ = std::move(*moved);
    accept_soon();
    return {};
  }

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
  const std::optional<HostPort> name_;  // none if the address cannot change
  AsioLoop::Lookup lookup_;
  Accepted accepted_;
  NameChecked checked_;
  bool watched_ = false;
  bool accept_due_ = false;
  bool held_ = false;
};

boost::system::result<void> Listener::open(const std::string& address) {
  auto parsed = parse_host_port(address);
  if (!parsed) return make_error_code(boost::system::errc::invalid_argument);
  if (parsed->host.empty()) parsed->host.append("0.0.0.0");
  const auto local = look_up(*parsed, kOwnNameTimeout);
  if (!local) return local.error();
  auto socket = Socket::listen(listen_address(*local));
  if (!socket) return socket.error();
  address_ = socket->local_address();
  parsed->port = address_.port();
  if (parsed->host == "localhost" || SocketAddress::of_literal(*parsed)) parsed.reset();
  acceptor_ = std::make_shared<Acceptor>(loop_, std::move(*socket), std::move(parsed));
  return {};
}

void Listener::start(Accepted accepted, NameChecked checked) {
  if (acceptor_) acceptor_->start(std::move(accepted), std::move(checked));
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
