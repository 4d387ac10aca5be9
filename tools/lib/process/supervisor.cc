#include "tools/lib/process/supervisor.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <optional>
#include <utility>
#include <vector>

#include "tools/lib/process/process_tree.h"

namespace cairn::tools {
namespace {

/// What a command leaves running may be about to finish, as a tee that still has output to write.
constexpr std::chrono::seconds kLeftoverTimeout{1};
/// SIGKILL is repeated, because a process may have forked since the last look.
constexpr std::chrono::milliseconds kKillPauseMin{2};
constexpr std::chrono::milliseconds kKillPauseMax{1000};

TimeLimit earlier_limit(const TimeLimit& a, const TimeLimit& b) {
  return {std::min(a.terminate_at, b.terminate_at), std::min(a.kill_at, b.kill_at)};
}

[[noreturn]] void become_command(const SupervisedCommand& command, pid_t parent, int failure_pipe) {
  if (command.own_group) ::setpgid(0, 0);
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  std::signal(SIGPIPE, SIG_DFL);
  ::sigprocmask(SIG_SETMASK, &command.signal_mask, nullptr);
  if (::getppid() == parent && ::dup2(command.input, STDIN_FILENO) >= 0)
    ::execvpe(command.arguments[0], command.arguments, command.variables);
  const int error = errno;
  [[maybe_unused]] const ssize_t written = ::write(failure_pipe, &error, sizeof error);
  ::_exit(error == ENOENT ? 127 : 126);
}

class Supervisor {
  using Clock = std::chrono::steady_clock;
  using Report = SupervisorReport::Kind;

 public:
  Supervisor(const SupervisedCommand& command, int channel)
      : command_(command), channel_(channel), limit_(command.limit) {}

  void run() {
    report(Report::kStarted, start());
    while (reap() && !may_leave_the_rest()) {
      wait_until(enforce_limits());
      take_orders();
    }
    report(limit_reached_ ? Report::kEndedByLimit : Report::kEnded, status_.value_or(126));
  }

 private:
  /// Returns errno if the command cannot be run.
  int start() {
    ::prctl(PR_SET_NAME, "cairn-guard");  // so that it survives a kill of the program by name
    sigset_t child_signal;
    sigemptyset(&child_signal);
    sigaddset(&child_signal, SIGCHLD);
    child_ended_ = ::signalfd(-1, &child_signal, SFD_CLOEXEC | SFD_NONBLOCK);
    std::array<int, 2> failure{-1, -1};
    if (child_ended_ < 0 || ::prctl(PR_SET_CHILD_SUBREAPER, 1) != 0 ||
        ::pipe2(failure.data(), O_CLOEXEC) != 0)
      return errno;
    const pid_t self = ::getpid();
    pid_ = ::fork();
    if (pid_ < 0) return errno;
    if (pid_ == 0) become_command(command_, self, failure[1]);
    group_ = command_.own_group ? pid_ : ::getpgrp();
    ::setsid();  // only now, so that the command keeps the program's terminal
    ::close(failure[1]);
    int error = 0;
    return ::read(failure[0], &error, sizeof error) > 0 ? error : 0;
  }

  /// Returns whether any child is left. Without children there are no descendants.
  bool reap() {
    for (;;) {
      int status = 0;
      const pid_t reaped = ::waitpid(-1, &status, WNOHANG);
      if (reaped <= 0) return reaped == 0;
      if (reaped != pid_ || status_) continue;
      status_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
      interrupted_ = interrupted_ || !WIFEXITED(status);
      end_all_from(Clock::now() + kLeftoverTimeout);
    }
  }

  [[nodiscard]] bool may_leave_the_rest() const {
    return status_ && !command_.ends_leftovers && !interrupted_ && !terminating_;
  }

  void end_all_from(Clock::time_point time) {
    ending_ = earlier_limit(ending_, {time, time + command_.grace});
  }

  /// Sends the signals that are due, and returns when the next ones are.
  Clock::time_point enforce_limits() {
    const auto now = Clock::now();
    const TimeLimit due = earlier_limit(limit_, ending_);
    if (now < due.terminate_at) return due.terminate_at;
    limit_reached_ = limit_reached_ || now >= limit_.terminate_at;
    if (!std::exchange(terminating_, true)) {
      if (status_) report(Report::kEndingLeftovers, 0);
      signal_all(SIGTERM);
      signal_all(SIGCONT);  // A stopped process could not clean up.
    }
    if (now < due.kill_at) return due.kill_at;
    signal_all(SIGKILL);
    kill_pause_ = std::min(2 * kill_pause_, kKillPauseMax);
    return now + kill_pause_;
  }

  void wait_until(Clock::time_point time) const {
    using std::chrono::milliseconds;
    const auto left = std::chrono::ceil<milliseconds>(time - Clock::now());
    std::array<pollfd, 2> events{{{child_ended_, POLLIN, 0}, {channel_, POLLIN, 0}}};
    ::poll(events.data(), events.size(),
           static_cast<int>(std::clamp(left, milliseconds{0}, milliseconds{60'000}).count()));
    for (signalfd_siginfo info{}; ::read(child_ended_, &info, sizeof info) > 0;) continue;
  }

  void take_orders() {
    while (channel_ >= 0) {
      SupervisorOrder order;
      const ssize_t size = ::recv(channel_, &order, sizeof order, MSG_DONTWAIT);
      if (size < 0 && errno == EAGAIN) return;
      if (size <= 0) {
        channel_ = -1;
        end_all_from(Clock::now());
      } else if (order.signal != 0) {
        pass_on(order.signal);
      } else {
        limit_ = limit_reached_ ? earlier_limit(limit_, order.limit) : order.limit;
      }
    }
  }

  /// A request to end goes to the command's process group, as a terminal would send it. The other
  /// signals mean what the command makes of them, and would kill its workers.
  void pass_on(int signal) {
    const bool asks_to_end = signal != SIGUSR1 && signal != SIGUSR2;
    interrupted_ = interrupted_ || asks_to_end;
    const auto others = asks_to_end ? own_descendants() : std::vector<pid_t>();
    if (!status_) ::kill(pid_, signal);
    for (const pid_t pid : others)
      if (pid != pid_ && ::getpgid(pid) == group_) ::kill(pid, signal);
  }

  void signal_all(int signal) const {
    const std::vector<pid_t> all = own_descendants();
    for (const pid_t pid : all) ::kill(pid, signal);
    // Without /proc, this is all that can be reached.
    if (all.empty() && !status_) ::kill(command_.own_group ? -pid_ : pid_, signal);
  }

  void report(Report kind, int value) const {
    const SupervisorReport packet{kind, value};
    if (channel_ >= 0) ::send(channel_, &packet, sizeof packet, MSG_NOSIGNAL | MSG_DONTWAIT);
  }

  const SupervisedCommand& command_;
  int channel_;  // -1 once the program is gone
  int child_ended_ = -1;
  pid_t pid_ = -1;
  pid_t group_ = -1;
  std::optional<int> status_;
  TimeLimit limit_;   // The program moves it on, until it has been reached.
  TimeLimit ending_;  // It is set when the command or the program has ended.
  bool limit_reached_ = false;
  bool terminating_ = false;
  bool interrupted_ = false;  // The command was asked to end, or a signal has ended it.
  std::chrono::milliseconds kill_pause_ = kKillPauseMin;
};

}  // namespace

void supervise(const SupervisedCommand& command, int channel) {
  Supervisor(command, channel).run();
  ::_exit(0);
}

}  // namespace cairn::tools
