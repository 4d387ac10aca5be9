#include "http/server/server_impl.h"

#include <utility>

#include "http/server/option_rows.h"
#include "http/server/session.h"
#include "net/address.h"

namespace cairn::http {
namespace {

kv::Error configuration(std::string detail) {
  return {kv::Errc::kConfiguration, std::move(detail)};
}

kv::Result<void> check_options(ServerOptions& o) {
  // An empty host is refused, because it would mean every interface.
  if (const auto address = net::parse_host_port(o.listen); !address || address->host.empty())
    return configuration("listen is not host:port: " + o.listen);
  kv::OptionTable table;
  table.add(kv::OptionTopic::kHttp, option_rows(o));
  return table.check();
}

/// Returns what has the program's one function called on the store's loop, from any thread.
std::function<std::vector<kv::Sample>()> called_on_loop(
    std::shared_ptr<Backend> backend, std::function<std::vector<kv::Sample>()> metrics) {
  return [backend = std::move(backend),
          one = std::make_shared<decltype(metrics)>(std::move(metrics))] {
    std::vector<kv::Sample> samples;
    backend->run_on_loop([&] { samples = (*one)(); });
    return samples;
  };
}

std::vector<std::shared_ptr<Door>> make_doors(const std::shared_ptr<SharedByDoors>& shared,
                                              const std::vector<std::shared_ptr<Backend>>& backends,
                                              const ServerOptions& options) {
  std::vector<std::shared_ptr<Door>> doors;
  doors.reserve(backends.size());
  for (const auto& backend : backends)
    doors.push_back(std::make_shared<Door>(shared, doors.size(), backend, options));
  return doors;
}

}  // namespace

Server::Impl::Impl(const std::shared_ptr<Backend>& backend,
                   const std::vector<std::shared_ptr<Backend>>& serving,
                   const ServerOptions& options)
    : loop_(backend->loop()),
      tls_(backend->tls()),
      stop_timeout_(options.stop_timeout),
      shared_(std::make_shared<SharedByDoors>(serving, options)),
      doors_(make_doors(shared_, serving, options)) {
  backend->add_port(shared_->port);
}

/// A server that was stopped has not begun to shut down only if no loop runs any more.
Server::Impl::~Impl() {
  if (!shared_->port->is_shutting_down()) shared_->port->stop_accepting();
}

kv::Result<std::shared_ptr<Server::Impl>> Server::Impl::open(std::shared_ptr<Backend> backend,
                                                             ServerOptions options) {
  if (auto valid = check_options(options); !valid) return valid.error();
  std::vector serving{backend};
  if (options.io_threads > 0) {
    auto on_threads = backend->on_io_threads(options.io_threads);
    if (!on_threads) return on_threads.error();
    serving = std::move(*on_threads);
    if (options.more_metrics)
      options.more_metrics = called_on_loop(backend, std::move(options.more_metrics));
  }
  auto impl = std::make_shared<Impl>(std::move(backend), serving, options);
  if (auto listening = impl->listen(options.listen); !listening) return listening.error();
  return impl;
}

kv::Result<std::shared_ptr<Server::Impl>> Server::Impl::start(std::shared_ptr<Backend> backend,
                                                              ServerOptions options) {
  auto opened = open(std::move(backend), std::move(options));
  if (!opened) return opened;
  (*opened)->loop_.post([impl = *opened] {
    impl->shared_->port->start(
        [weak = std::weak_ptr(impl)](std::size_t door, net::Socket socket, auto admission) {
          if (const auto self = weak.lock()) self->on_accept(door, std::move(socket), admission);
        });
  });
  return opened;
}

kv::Result<void> Server::Impl::listen(const std::string& where) {
  const boost::system::error_code ec = shared_->port->open(where).error();
  if (ec.category() == net::lookup_category())
    return configuration("listen: can't resolve " + where);
  if (ec == boost::system::errc::address_in_use) {
    return kv::Error(kv::Errc::kAddressInUse, where);
  }
  if (ec == boost::system::errc::address_not_available) {
    return configuration("listen: this machine does not have the address " + where);
  }
  if (ec) return kv::Error(kv::Errc::kIo, "listen on " + where + ": " + ec.message());
  return {};
}

void Server::Impl::on_accept(std::size_t door, net::Socket socket,
                             net::ServerPort::Admission admission) {
  using Admission = net::ServerPort::Admission;
  const std::shared_ptr<Door>& own = doors_[door];
  if (admission != Admission::kServe) {
    own->metrics().refused(HttpMetrics::Refused::kConnection);
    own->handlers().backend.note_refusal(kv::RefusedAt::kHttpConnections,
                                         own->options().connections_max);
  }
  if (admission == Admission::kDrop) return;
  std::make_shared<Session>(own, own->host()->loop())
      ->start(std::move(socket), admission == Admission::kRefuse, tls_);
}

void Server::Impl::raise_body_limits(const ServerOptions& wanted) {
  for (const std::shared_ptr<Door>& door : doors_) {
    door->host()->loop().post([weak = std::weak_ptr(door), wanted] {
      if (const auto open = weak.lock()) open->raise_body_limits(wanted);
    });
  }
}

void Server::Impl::begin_stop() {
  shared_->port->shut_down([weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    const std::lock_guard lock(self->mutex_);
    self->stopped_ = true;
    self->changed_.notify_all();
  });
}

void Server::Impl::stop() {
  std::unique_lock lock(mutex_);
  if (stopped_) return;
  if (loop_.on_loop_thread()) {
    lock.unlock();
    return begin_stop();
  }
  if (!std::exchange(stop_asked_, true))
    loop_.post([self = shared_from_this()] { self->begin_stop(); });
  // Past the deadline only if the loop no longer runs; then nothing of ours runs either.
  changed_.wait_for(lock, stop_timeout_ + std::chrono::seconds(2), [this] { return stopped_; });
}

}  // namespace cairn::http
