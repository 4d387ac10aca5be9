#include "tools/kvd/start_checks.h"

#include <chrono>
#include <filesystem>
#include <system_error>
#include <utility>

#include "kv/store/host/audit_sinks.h"
#include "net/loop/name_lookup.h"

namespace cairn::tools {
namespace {

std::optional<StartObstacle> obstacle_at_port(const std::string& flag, const std::string& listen,
                                              const kv::Options& options) {
  const auto name = net::parse_dialable(listen);
  if (!name) return std::nullopt;
  const std::string port = flag + ' ' + listen;
  const auto found = net::look_up(*name, std::chrono::seconds{1});
  if (!found) return StartObstacle{port + " does not resolve: " + found.error().message()};
  const net::SocketAddress address = net::listen_address(*found);
  const boost::system::error_code error = net::Socket::bind(address).error();
  if (error == boost::system::errc::address_not_available)
    return StartObstacle{port + " needs the address " + address.host() +
                         ", which this machine does not have"};
  if (error == boost::system::errc::permission_denied)
    return StartObstacle{port + " cannot be bound: " + error.message() +
                             "; choose a port above 1023, or give kvd CAP_NET_BIND_SERVICE",
                         StartObstacle::Kind::kForbidden};
  if (error != boost::system::errc::address_in_use || options.peer.empty()) return std::nullopt;
  const kv::Error in_use(kv::Errc::kAddressInUse,
                         port +
                             " is in use: stop the process that listens there, perhaps a kvd on " +
                             options.data_dir + ", or choose another port");
  return StartObstacle{in_use.message(), StartObstacle::Kind::kInUse};
}

}  // namespace

std::optional<StartObstacle> find_start_obstacle(const kv::Options& options) {
  for (const auto& [flag, listen] : {std::pair{"--peer", &options.peer},
                                     {"--client", &options.client},
                                     {"--http", &options.http},
                                     {"--etcd", &options.etcd}})
    if (auto obstacle = obstacle_at_port(flag, *listen, options)) return obstacle;
  std::error_code unknown;
  if (const auto socket = kv::syslog_socket_of(options.audit.log);
      socket && !std::filesystem::exists(*socket, unknown) && !unknown)
    return StartObstacle{"--audit-log needs syslog's socket " + *socket + ", which does not exist"};
  return std::nullopt;
}

}  // namespace cairn::tools
