#include "http/server_impl.h"

#include <algorithm>
#include <utility>

#include "cairn/http/option_ranges.h"
#include "http/session.h"
#include "net/address.h"

namespace cairn::http {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kTickMax{250};
constexpr milliseconds kTickMin{5};
// More connections are looked at in parts. Thousands at once would hold up requests.
constexpr std::size_t kConnectionsPerTick = 256;
// Connections over the cap that are told so at the same time; more are just closed.
constexpr std::size_t kRefusalsMax = 64;

// A quarter of the shortest deadline: none is met later than that.
milliseconds tick_of(const ServerOptions& o) {
  const milliseconds shortest = std::min({o.head_timeout, o.request_timeout, o.idle_timeout,
                                          o.write_timeout, o.linger_timeout, o.stop_timeout});
  return std::clamp(shortest / 4, kTickMin, kTickMax);
}

kv::Error configuration(std::string detail) {
  return {kv::Errc::kConfiguration, std::move(detail)};
}

kv::Result<void> validate_numbers(const ServerOptions& o) {
  struct Number {
    const char* name;
    std::uint64_t value;
    kv::OptionRange range;
  };
  const auto in_ms = [](milliseconds time) { return static_cast<std::uint64_t>(time.count()); };
  const kv::OptionRange within_list_limit{.min = 1, .max = o.list_limit_max};
  const Number numbers[] = {
      {"body_bytes_max", o.body_bytes_max, option_ranges::kBodyBytesMax},
      {"head_bytes_max", o.head_bytes_max, option_ranges::kHeadBytesMax},
      {"fields_max", o.fields_max, option_ranges::kFieldsMax},
      {"target_bytes_max", o.target_bytes_max, option_ranges::kTargetBytesMax},
      {"connections_max", o.connections_max, option_ranges::kConnectionsMax},
      {"pipeline_max", o.pipeline_max, option_ranges::kPipelineMax},
      {"buffer_bytes_max", o.buffer_bytes_max, option_ranges::kBufferBytesMax},
      {"write_bytes_per_second_min", o.write_bytes_per_second_min,
       option_ranges::kWriteBytesPerSecondMin},
      {"list_limit_max", o.list_limit_max, option_ranges::kListLimitMax},
      {"list_limit_default", o.list_limit_default, within_list_limit},
      {"remove_limit_default", o.remove_limit_default, within_list_limit},
      {"txn_body_bytes_max", o.txn_body_bytes_max, option_ranges::kBodyBytesMax},
      {"watchers_max", o.watchers_max, option_ranges::kConnectionsMax},
      {"watch_heartbeat", in_ms(o.watch_heartbeat), option_ranges::kTimeout},
      {"head_timeout", in_ms(o.head_timeout), option_ranges::kTimeout},
      {"request_timeout", in_ms(o.request_timeout), option_ranges::kTimeout},
      {"idle_timeout", in_ms(o.idle_timeout), option_ranges::kTimeout},
      {"write_timeout", in_ms(o.write_timeout), option_ranges::kTimeout},
      {"linger_timeout", in_ms(o.linger_timeout), option_ranges::kTimeout},
      {"stop_timeout", in_ms(o.stop_timeout), option_ranges::kTimeout},
  };
  for (const auto& [name, value, range] : numbers)
    if (!range.contains(value))
      return configuration(std::string(name) + ": must be " + range.text());
  return {};
}

}  // namespace

kv::Result<void> validate(const ServerOptions& o) {
  // An empty host is refused, because it would mean every interface.
  if (const auto address = net::parse_host_port(o.listen); !address || address->host.empty())
    return configuration("listen is not host:port: " + o.listen);
  for (const std::string& name : o.allowed_hosts) {
    if (auto fault = host_fault(name)) return configuration("allowed_hosts: " + *fault);
  }
  for (const std::string& origin : o.allowed_origins) {
    if (auto fault = origin_fault(origin)) return configuration("allowed_origins: " + *fault);
  }
  return validate_numbers(o);
}

Server::Impl::Impl(std::shared_ptr<Backend> backend, ServerOptions options)
    : loop_(backend->loop()),
      door_(std::make_shared<Door>(backend, std::move(options))),
      tls_(backend->tls()),
      listener_(loop_),
      tick_(tick_of(door_->options())) {}

kv::Result<std::shared_ptr<Server::Impl>> Server::Impl::start(std::shared_ptr<Backend> backend,
                                                              ServerOptions options) {
  if (auto valid = validate(options); !valid) return valid.error();
  auto impl = std::make_shared<Impl>(std::move(backend), std::move(options));
  if (auto listening = impl->listen(); !listening) return listening.error();
  impl->loop_.post([impl] {
    impl->listener_.start(
        [self = impl.get()](net::Socket socket) { self->on_accept(std::move(socket)); });
  });
  return impl;
}

kv::Result<void> Server::Impl::listen() {
  const std::string& where = door_->options().listen;
  const boost::system::error_code ec = listener_.open(where).error();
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

void Server::Impl::on_accept(net::Socket socket) {
  const std::size_t max = door_->options().connections_max;
  std::size_t ordinary = door_->connections() - door_->waits().connections;
  if (ordinary >= max && handshakes_.drop_oldest()) {
    door_->metrics().refused(HttpMetrics::Refused::kConnection);
    --ordinary;
  }
  if (ordinary < max + std::min(max, kRefusalsMax)) {
    const auto session = std::make_shared<Session>(door_, loop_);
    session->start(std::move(socket), ordinary >= max, tls_);
    if (tls_) handshakes_.add(session, Clock::now() + door_->options().head_timeout);
  } else {
    door_->metrics().refused(HttpMetrics::Refused::kConnection);
  }
  schedule_tick();
}

// Runs only while there is something to watch: an idle server does not wake up.
void Server::Impl::schedule_tick() {
  if (tick_scheduled_ || door_->connections() == 0) return;
  const std::size_t parts = 1 + door_->connections() / kConnectionsPerTick;
  loop_.call_after(std::chrono::microseconds(tick_) / parts,
                   [self = shared_from_this(), parts] { self->on_tick(parts); });
  tick_scheduled_ = true;
}

void Server::Impl::on_tick(std::size_t parts) {
  tick_scheduled_ = false;
  const auto now = Clock::now();
  door_->for_next((door_->connections() + parts - 1) / parts,
                  [now](Connection& c) { c.tick(now); });
  for (std::size_t late = handshakes_.expire(now, door_->connections()); late > 0; --late)
    door_->metrics().connection_timed_out();
  door_->close_when_due(now);
  if (now >= stop_deadline_) door_->for_each([](Connection& c) { c.abort(); });
  schedule_tick();
}

void Server::Impl::begin_stop() {
  if (door_->stopping()) return;
  listener_.stop();
  stop_deadline_ = Clock::now() + door_->options().stop_timeout;
  door_->wind_down([self = weak_from_this()] {
    if (const auto impl = self.lock()) impl->finish_stop();
  });
  if (door_->connections() == 0) return finish_stop();
  schedule_tick();
}

void Server::Impl::finish_stop() {
  const std::lock_guard lock(mutex_);
  stopped_ = true;
  changed_.notify_all();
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
  changed_.wait_for(lock, door_->options().stop_timeout + std::chrono::seconds(2),
                    [this] { return stopped_; });
}

}  // namespace cairn::http
