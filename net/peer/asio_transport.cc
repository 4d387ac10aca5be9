#include "net/peer/asio_transport.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "net/address.h"
#include "net/loop/name_lookup.h"
#include "net/stream/frame_stream.h"
#include "net/stream/listener.h"
#include "net/tls/tls_session.h"

namespace cairn::net {

class AsioTransport::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(AsioLoop& loop, std::string listen, AsioTransportLimits limits,
       std::shared_ptr<TlsContext> tls, std::function<void(const std::string&)> warn)
      : loop_(loop),
        listen_(std::move(listen)),
        limits_(limits),
        tls_(std::move(tls)),
        warn_(std::move(warn)),
        listener_(loop) {}

  boost::system::result<void> start(Callbacks callbacks) {
    callbacks_ = std::move(callbacks);
    if (listen_.empty()) return {};
    if (auto opened = listener_.open(listen_); !opened) return opened;
    listens_at_ = listener_.address().text();
    listener_.start([this](Socket socket) { take_in(std::move(socket)); },
                    std::bind_front(&Impl::on_name_checked, this));
    return {};
  }

  ConnectionId dial(const std::string& address) {
    if (const auto name = has_remote_peer_ ? std::nullopt : parse_dialable(address))
      has_remote_peer_ = !std::ranges::all_of(last_addresses(*name), &SocketAddress::is_loopback);
    const Connection& connection = add(true);
    connection.stream->dial(address, tls_ && tls_->settings().dials_plain ? nullptr : tls_);
    return connection.id;
  }

  bool send(ConnectionId id, std::string frames) {
    const Connection* const connection = find(id);
    if (connection == nullptr ||
        connection->stream->unsent() + frames.size() > limits_.queue_bytes_max)
      return false;
    connection->stream->send(std::move(frames));
    return true;
  }

  std::size_t queued_bytes(ConnectionId id) {
    const Connection* const connection = find(id);
    return connection == nullptr ? 0 : connection->stream->unsent();
  }

  void close(ConnectionId id) {
    if (!forget(id)) return;
    loop_.post([self = shared_from_this(), id] {
      if (!self->stopped_) self->callbacks_.on_close(id, "closed");
    });
  }

  void trust(ConnectionId id) {
    Connection* const connection = find(id);
    if (connection == nullptr || std::exchange(connection->trusted, true)) return;
    strike_untrusted(*connection);
    connection->stream->allow_frames(limits_.frame_bytes_max);
    connection->stream->prioritise();
  }

  bool speaks_for(ConnectionId id, std::uint64_t node, const std::string& address) {
    if (!tls_) return true;
    const Connection* const connection = find(id);
    if (connection == nullptr) return false;
    // Only a node that is turning TLS on or off has connections without it.
    if (!connection->stream->uses_tls()) return true;
    const TlsSession* const session = connection->stream->tls();
    const auto at = parse_dialable(address);
    return session != nullptr && at && session->peer_speaks_for(node, at->host);
  }

  void stop() {
    stopped_ = true;
    listener_.stop();
    connections_.clear();
  }

  std::uint16_t port() const { return listener_.address().port(); }
  const std::string& listen_warning() const { return listen_warning_; }
  std::uint64_t turned_away() const { return turned_away_; }

 private:
  /// A callback may destroy the connection, so it is the last thing that each function does.
  struct Connection final : FrameStream::Owner {
    Connection(Impl& owner, ConnectionId number, bool by_dial)
        : transport(owner),
          id(number),
          dialled(by_dial),
          stream(std::make_shared<FrameStream>(owner.loop_, *this, FrameDoor::kPeer,
                                               owner.limits_.untrusted_frame_bytes_max)) {}
    ~Connection() { stream->close(); }
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    void on_connected() override { transport.announce(*this); }
    void on_frame(const FrameView& frame) override {
      transport.callbacks_.on_frame(id, frame.bytes);
    }
    void on_read_end() override {
      std::uint64_t steps = (stream->bytes_read() - progress_told) / kProgressBytes;
      if (steps == 0 || !transport.callbacks_.on_progress) return;
      progress_told += steps * kProgressBytes;
      // A callback may destroy this connection.
      const auto owner = transport.shared_from_this();
      for (const ConnectionId own = id; steps > 0 && owner->find(own) != nullptr; --steps)
        owner->callbacks_.on_progress(own);
    }
    void on_bad_frame(const char* reason) override { transport.fail(id, reason); }
    void on_closed(const char* reason) override { transport.fail(id, reason); }

    Impl& transport;
    const ConnectionId id;
    const bool dialled;
    bool trusted = false;
    std::uint64_t progress_told = 0;
    std::string host;  // where an accepted connection comes from
    const std::shared_ptr<FrameStream> stream;
  };

  Connection* find(ConnectionId id) {
    const auto at = connections_.find(id);
    return at == connections_.end() ? nullptr : &at->second;
  }

  Connection& add(bool dialled) {
    const ConnectionId id = ++last_id_;
    loop_.call_after(limits_.untrusted_timeout, [self = shared_from_this(), id] {
      const Connection* const late = self->find(id);
      if (late != nullptr && !late->trusted) self->fail(id, "timeout");
    });
    return connections_.try_emplace(id, *this, id, dialled).first->second;
  }

  /// Debian's /etc/hosts gives a machine's own name the address 127.0.1.1. Another address of
  /// loopback is right as long as all peers are on this machine.
  void on_name_checked(const SocketAddress& address, std::string trouble) {
    const std::string here = "the peer port " + listen_ + " listens on " + address.text();
    if (std::exchange(listens_at_, address.text()) != address.text() && warn_)
      warn_(here + " from now on, because the address of its name has changed");
    if (trouble.empty() && address.is_loopback() &&
        (has_remote_peer_ || address.host() == "127.0.1.1"))
      trouble = "other machines cannot reach loopback";
    if (!trouble.empty())
      trouble = here + ", but " + trouble + "; correct the name in DNS or /etc/hosts";
    if (std::exchange(listen_warning_, trouble) != trouble && !trouble.empty() && warn_)
      warn_(trouble);
  }

  void take_in(Socket socket) {
    if (untrusted_ >= limits_.untrusted_connections_max) make_room();
    if (stopped_) return;
    Connection& connection = add(false);
    connection.host = socket.remote_address().host();
    untrusted_by_host_[connection.host].insert(connection.id);
    ++untrusted_;
    connection.stream->adopt(std::move(socket), tls_);
    announce(connection);
  }

  /// Closes the oldest untrusted connection of the host that has the most. So handshakes that stall
  /// keep no peer out, and a flood from one host displaces only itself (hazard H3).
  void make_room() {
    const auto most =
        std::ranges::max_element(untrusted_by_host_, [](const auto& a, const auto& b) {
          if (a.second.size() != b.second.size()) return a.second.size() < b.second.size();
          return *a.second.begin() > *b.second.begin();
        });
    if (most == untrusted_by_host_.end()) return;
    ++turned_away_;
    fail(*most->second.begin(), "timeout");
  }

  void strike_untrusted(const Connection& connection) {
    const auto host = untrusted_by_host_.find(connection.host);
    if (host == untrusted_by_host_.end()) return;
    untrusted_ -= host->second.erase(connection.id);
    if (host->second.empty()) untrusted_by_host_.erase(host);
  }

  void announce(const Connection& connection) {
    if (stopped_) return;
    const SocketView socket = connection.stream->socket();
    socket.set_dead_peer_timeout(limits_.peer_timeout);
    if (connection.dialled && !socket.local_address().is_loopback()) has_remote_peer_ = true;
    callbacks_.on_open(connection.id, connection.dialled);
  }

  /// Closes a connection. Returns false if it was gone already.
  bool forget(ConnectionId id) {
    const Connection* const connection = find(id);
    if (connection == nullptr) return false;
    strike_untrusted(*connection);
    connections_.erase(id);
    return true;
  }

  void fail(ConnectionId id, const char* reason) {
    if (forget(id) && !stopped_) callbacks_.on_close(id, reason);
  }

  AsioLoop& loop_;
  const std::string listen_;
  const AsioTransportLimits limits_;
  const std::shared_ptr<TlsContext> tls_;
  const std::function<void(const std::string&)> warn_;
  Callbacks callbacks_;
  Listener listener_;
  std::string listens_at_;
  std::string listen_warning_;
  bool has_remote_peer_ = false;  // One that was dialled is beyond loopback.
  std::map<ConnectionId, Connection> connections_;
  ConnectionId last_id_ = 0;
  std::size_t untrusted_ = 0;  // accepted connections whose hello is not done
  std::map<std::string, std::set<ConnectionId>> untrusted_by_host_;
  std::uint64_t turned_away_ = 0;
  bool stopped_ = false;
};

AsioTransport::AsioTransport(AsioLoop& loop, std::string listen, AsioTransportLimits limits,
                             std::shared_ptr<TlsContext> tls,
                             std::function<void(const std::string&)> warn)
    : impl_(std::make_shared<Impl>(loop, std::move(listen), limits, std::move(tls),
                                   std::move(warn))) {}

AsioTransport::~AsioTransport() {
  impl_->stop();
}

boost::system::result<void> AsioTransport::start(Callbacks callbacks) {
  return impl_->start(std::move(callbacks));
}
ConnectionId AsioTransport::dial(const std::string& address) {
  return impl_->dial(address);
}
bool AsioTransport::send(ConnectionId connection, std::string frames) {
  return impl_->send(connection, std::move(frames));
}
std::size_t AsioTransport::queued_bytes(ConnectionId connection) const {
  return impl_->queued_bytes(connection);
}
void AsioTransport::close(ConnectionId connection) {
  impl_->close(connection);
}
void AsioTransport::trust(ConnectionId connection) {
  impl_->trust(connection);
}
bool AsioTransport::speaks_for(ConnectionId connection, std::uint64_t node,
                               const std::string& address) const {
  return impl_->speaks_for(connection, node, address);
}
void AsioTransport::stop() {
  impl_->stop();
}
std::uint16_t AsioTransport::port() const {
  return impl_->port();
}
std::string AsioTransport::listen_warning() const {
  return impl_->listen_warning();
}
std::uint64_t AsioTransport::turned_away() const {
  return impl_->turned_away();
}

}  // namespace cairn::net
