// Looks host names up. The system's resolver blocks and cannot be cancelled, so each name gets a
// thread that nobody joins: a slow name delays neither another name nor a stop. The threads and the
// last good addresses belong to the process, and a forked child starts without them.
// Any thread may call these functions.
#pragma once

#include <boost/system/result.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <vector>

#include "net/address.h"
#include "net/loop/socket.h"

namespace cairn::net {

/// After waiting this long for DNS, a caller uses the addresses of the last successful look-up.
inline constexpr std::chrono::milliseconds kLastAddressesAfter{250};
/// A dial also tries the next address once an address has not answered for this long (RFC 8305).
inline constexpr std::chrono::milliseconds kNextAddressAfter{250};

struct LookupResult {
  std::vector<SocketAddress> addresses;  // After a failure: the last good addresses, if any.
  boost::system::error_code error;       // of lookup_category()
};

/// Starts a look-up, or joins the one that runs for this host. `done` is called at most once, on
/// any thread and perhaps inside this call, unless the handle has been dropped. The look-up goes on
/// without the handle, so that a later caller finds the addresses.
[[nodiscard]] std::shared_ptr<void> begin_lookup(const HostPort& name,
                                                 std::function<void(LookupResult)> done);
/// Returns a literal address, or what the last successful look-up of the name found. Never blocks.
[[nodiscard]] std::vector<SocketAddress> last_addresses(const HostPort& name);
/// Returns at least one address, and blocks for `timeout` at most. Errors are of lookup_category().
[[nodiscard]] boost::system::result<std::vector<SocketAddress>> look_up(
    const HostPort& name, std::chrono::milliseconds timeout);
/// Chooses the address to listen on among the addresses of a name, which must not be empty.
[[nodiscard]] SocketAddress listen_address(const std::vector<SocketAddress>& addresses);

}  // namespace cairn::net
