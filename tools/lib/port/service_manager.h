// What a service manager such as systemd is told by a program with Type=notify: sd_notify(3).
#pragma once

#include <string>

namespace cairn::tools {

/// Sends lines such as "READY=1\nSTATUS=serving" to the socket that NOTIFY_SOCKET names; does
/// nothing where there is none. Waits a second at most for a manager that takes nothing. False: it
/// was not told.
bool tell_service_manager(const std::string& lines);

}  // namespace cairn::tools
