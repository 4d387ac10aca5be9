#include "net/stream/listener.h"

#include <algorithm>
#include <boost/asio/basic_socket_acceptor.hpp>
#include <boost/asio/generic/raw_protocol.hpp>
#include <cerrno>
#include <chrono>
#include <optional>
#include <utility>

#include "net/address.h"
#include "net/loop/asio_socket.h"
#include "net/loop/name_lookup.h"
#include "net/loop/turns.h"

namespace cairn::net {
namespace {

/// By default the system's resolver needs 5 s to pass over a dead name server, and 10 s to give up.
constexpr std::chrono::seconds kOwnNameTimeout{12};
constexpr std::chrono::seconds kOwnNameCheckEvery{5};

/// Asio must not take it for a stream: on Windows it waits for those by a read of no bytes, which a
/// listening socket refuses.
using AsioAcceptor = boost::asio::basic_socket_acceptor<boost::asio::generic::raw_protocol,
                                                        boost::asio::io_context::executor_type>;

}  // namespace

/// Accepts one connection a turn, so that a flood of new ones does not starve those that are open.
class Listener::Acceptor final : public std::enable_shared_from_this<Acceptor> {
 public:
  Acceptor(AsioLoop& loop, std::optional<HostPort> name) : loop_(loop), name_(std::move(name)) {}

  /// Gives up the present socket for this one, unless Asio refuses it.
  [[nodiscard]] boost::system::error_code take(Socket socket) {
    auto next = std::make_unique<AsioAcceptor>(loop_.turns().context());
    if (const auto error = hand_over(std::move(socket), *next)) return error;
    acceptor_ = std::move(next);
    awaits_connection_ = false;
    return {};
  }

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
    acceptor_.reset();
    lookup_.reset();
  }

 private:
  [[nodiscard]] SocketAddress address() const { return view_of(*acceptor_).local_address(); }

  void check_name_after(std::chrono::seconds delay) {
    loop_.call_after(delay, [this, weak = weak_from_this()] {
      const auto alive = weak.lock();
      if (!alive || !acceptor_) return;
      lookup_ = loop_.look_up(*name_, [this](const LookupResult& found) {
        check_name_after(kOwnNameCheckEvery);
        std::string trouble = follow_name(found);
        if (checked_) checked_(address(), std::move(trouble));
      });
    });
  }

  /// Returns why the port stays at an address that the name may no longer have.
  std::string follow_name(const LookupResult& found) {
    if (found.error) return "its name does not resolve: " + found.error.message();
    const auto own = std::ranges::find(found.addresses, address().host(), &SocketAddress::host);
    if (own != found.addresses.end()) return {};
    const SocketAddress wanted = listen_address(found.addresses);
    auto moved = Socket::listen(wanted);
    if (const auto error = moved ? take(std::move(*moved)) : moved.error())
      return "its name now leads to " + wanted.text() +
             ", where it cannot listen: " + error.message();
    accept_soon();
    return {};
  }

  void await_connection() {
    if (awaits_connection_) return;
    const auto on_ready = [weak = weak_from_this()] {
      const auto self = weak.lock();
      if (!self) return;
      self->awaits_connection_ = false;
      if (!self->accept_due_) self->accept();
    };
    acceptor_->async_wait(AsioAcceptor::wait_read, [&loop = loop_, on_ready](const auto& result) {
      if (result != boost::asio::error::operation_aborted) loop.post(on_ready);
    });
    awaits_connection_ = true;
  }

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
    if (!acceptor_ || held_) return;
    auto connection = Socket::accept(view_of(*acceptor_));
    if (connection) {
      accept_soon();  // This comes first, because the callback may throw.
      accepted_(std::move(*connection));
    } else if (connection.error().value() == EAGAIN) {
      await_connection();
    } else {
      pause();
    }
  }

  AsioLoop& loop_;
  std::unique_ptr<AsioAcceptor> acceptor_;  // null once it is stopped
  const std::optional<HostPort> name_;      // none if the address cannot change
  AsioLoop::Lookup lookup_;
  Accepted accepted_;
  NameChecked checked_;
  bool awaits_connection_ = false;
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
  auto acceptor = std::make_shared<Acceptor>(loop_, std::move(parsed));
  if (const auto error = acceptor->take(std::move(*socket))) return error;
  acceptor_ = std::move(acceptor);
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
