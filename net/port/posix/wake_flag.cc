// The flag is a pipe, which holds one byte while it is set. So neither a write nor a read blocks.
#include "net/port/wake_flag.h"

#include <sys/select.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <utility>

#include "wal/port/files.h"

namespace cairn::port {

WakeFlag::WakeFlag(Waiter waiter) : waiter_(waiter) {
  if (open_pipe(ends_) != 0) throw std::system_error(errno, std::system_category(), "pipe");
#ifdef BOOST_ASIO_DISABLE_EPOLL
  // Without epoll, Asio waits for the descriptor with select().
  if (waiter_ == Waiter::kPoll || descriptor() < FD_SETSIZE) return;
  for (const int end : ends_) ::close(end);
  throw std::system_error(EMFILE, std::system_category(), "select");
#endif
}

WakeFlag::~WakeFlag() {
  for (const int end : ends_) ::close(end);
}

void WakeFlag::set(bool value) noexcept {
  char byte = 0;
  if (std::exchange(is_set_, value) == value) return;
  [[maybe_unused]] const ssize_t one =
      value ? ::write(ends_[1], &byte, 1) : ::read(ends_[0], &byte, 1);
}

}  // namespace cairn::port
