#include "http/door.h"

#include <time.h>

#include <utility>

namespace cairn::http {

namespace {

/// Where this node and the other members are reached, as it knows them now.
std::vector<std::string> member_addresses(const Backend& backend, const ServerOptions& options) {
  std::vector<std::string> addresses{options.listen};
  for (kv::NodeView& node : backend.cluster().nodes) {
    for (std::string* address : {&node.http, &node.peer, &node.client}) {
      addresses.push_back(std::move(*address));
    }
  }
  return addresses;
}

}  // namespace

Door::Door(std::shared_ptr<Backend> backend, ServerOptions options)
    : backend_(std::move(backend)),
      options_(std::move(options)),
      policy_(options_.allowed_hosts, options_.allowed_origins,
              [this] { return member_addresses(*backend_, options_); }),
      handlers_{*backend_, options_,
                [this] {
                  return metrics_.samples(count_, buffered_ + buffered_events_, waits_.requests);
                },
                [this](auto after) { close_connections(after); },
                [this] { return watchers_over_budget(); }} {}

void Door::add(Connection& connection) {
  connections_.push_back(connection);
  ++count_;
}

void Door::remove(Connection& connection) {
  if (!connection.is_linked()) return;
  connection.unlink();
  if (--count_ == 0 && on_empty_) on_empty_();
}

void Door::wind_down(std::function<void()> on_empty) {
  stopping_ = true;
  on_empty_ = std::move(on_empty);
  for_each([](Connection& c) { c.wind_down(); });
}

void Door::close_connections(std::optional<std::chrono::milliseconds> after) {
  close_at_.reset();
  if (after) close_at_ = Clock::now() + *after;
}

void Door::close_when_due(Clock::time_point now) {
  if (!close_at_ || now < *close_at_) return;
  close_at_.reset();
  for_each([](Connection& c) { c.wind_down(); });
}

const std::string& Door::date() {
  timespec now{};
  clock_gettime(CLOCK_REALTIME_COARSE, &now);
  if (now.tv_sec != date_second_) {
    date_second_ = now.tv_sec;
    date_ = imf_date(now.tv_sec);
  }
  return date_;
}

}  // namespace cairn::http
