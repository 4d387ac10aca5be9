#include "cairn/http/server.h"

#include <utility>

#include "http/server/server_impl.h"
#include "http/server/store_backend.h"
#include "kv/store/host/store_loop.h"
#include "wal/process.h"

namespace cairn::http {

kv::Result<Server> Server::start(kv::Store& store, ServerOptions options) {
  if (!kv::loop_runs(store)) {
    return kv::Error(kv::Errc::kShuttingDown,
                     "the store has stopped, or was opened by another process: open it here first")
        .because(kv::ErrorReason::kStopped);
  }
  const std::string host = options.listen.substr(0, options.listen.rfind(':'));
  auto impl = Impl::start(make_store_backend(store), std::move(options));
  if (!impl) return impl.error();
  kv::announce_http(store, host + ':' + std::to_string((*impl)->port()));
  return Server(std::move(*impl));
}

Server::Server(std::shared_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
Server::Server(Server&&) noexcept = default;

Server& Server::operator=(Server&& other) noexcept {
  if (this != &other) {
    stop();
    impl_ = std::move(other.impl_);
  }
  return *this;
}

Server::~Server() {
  stop();
}

std::uint16_t Server::port() const noexcept {
  return impl_ ? impl_->port() : 0;
}
std::string Server::address() const {
  return impl_ ? impl_->address() : std::string();
}

void Server::raise_body_limits(const ServerOptions& wanted) {
  if (impl_ && !impl_->left_behind()) impl_->raise_body_limits(wanted);
}

void Server::stop() {
  if (!impl_) return;
  if (impl_->left_behind())
    wal::keep_for_good(std::move(impl_));
  else
    impl_->stop();
}

}  // namespace cairn::http
