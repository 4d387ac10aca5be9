// WSAPoll() waits only for sockets, so its flag is a socket that sends datagrams to itself. The
// flag of an event loop is an event.
#include "net/port/wake_flag.h"

#include <cerrno>
#include <system_error>
#include <utility>

#include "net/port/sockets.h"
#include "wal/port/windows/win32.h"

namespace cairn::port {
namespace {

int open_socket_to_itself() {
  const int socket = open_socket(AF_INET, SOCK_DGRAM);
  if (socket < 0) throw std::system_error(errno, std::generic_category(), "socket");
  sockaddr_in self{};
  self.sin_family = AF_INET;
  self.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  auto* const address = reinterpret_cast<sockaddr*>(&self);
  int size = sizeof self;
  if (::bind(socket, address, size) == 0 && ::getsockname(socket, address, &size) == 0 &&
      ::connect(socket, address, size) == 0)
    return socket;
  const int error = socket_error();
  close_socket(socket);
  throw std::system_error(error, std::generic_category(), "a socket on 127.0.0.1");
}

int open_event() {
  const HANDLE event = ::CreateEventW(nullptr, TRUE, FALSE, nullptr);
  if (event == nullptr) throw std::system_error(last_errno(), std::generic_category(), "event");
  return HandleToLong(event);
}

}  // namespace

WakeFlag::WakeFlag(Waiter waiter)
    : waiter_(waiter), ends_{waiter == Waiter::kPoll ? open_socket_to_itself() : open_event()} {}

WakeFlag::~WakeFlag() {
  if (waiter_ == Waiter::kPoll)
    close_socket(descriptor());
  else
    ::CloseHandle(LongToHandle(descriptor()));
}

void WakeFlag::set(bool value) noexcept {
  const bool was_set = std::exchange(is_set_, value);
  char byte = 0;
  if (waiter_ == Waiter::kLoop) {
    (value ? ::SetEvent : ::ResetEvent)(LongToHandle(descriptor()));
  } else if (!value) {
    // This also looks if the flag was not set, because a datagram may arrive late.
    while (receive(descriptor(), &byte, 1) > 0) {
    }
  } else if (!was_set) {
    send(descriptor(), &byte, 1);
  }
}

}  // namespace cairn::port
