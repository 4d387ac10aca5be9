#include "tools/lib/process/child_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <thread>

#include "tools/lib/output/console.h"
#include "tools/lib/process/process_tree.h"
#include "tools/lib/settings/environment.h"

namespace cairn::tools {
namespace {

constexpr std::array kPassedSignals{SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2};
/// How long processes may take to go after SIGKILL.
constexpr std::chrono::seconds kKillTimeout{5};

std::atomic<int> signal_channel{-1};
std::atomic<bool> shares_terminal{false};
std::atomic<int> last_signal{0};

void send_order(int channel, const SupervisorOrder& order) {
  ::send(channel, &order, sizeof order, MSG_NOSIGNAL | MSG_DONTWAIT);
}

void pass_signal_on(int signal, siginfo_t* info, void* /*context*/) {
  const int saved = errno;
  last_signal = signal;
  // A key at the terminal signals its whole foreground group, and so the command too. A hangup
  // goes to the session's leader alone.
  const bool has_it = shares_terminal && info->si_code == SI_KERNEL && signal != SIGHUP;
  if (!has_it) send_order(signal_channel, {.signal = signal});
  errno = saved;
}

/// Signals that the program ignores, as under nohup, or handles itself stay as they are.
void catch_passed_signals(bool on) {
  for (const int signal : kPassedSignals) {
    struct sigaction action {};
    ::sigaction(signal, nullptr, &action);
    if (action.sa_handler != SIG_DFL && action.sa_sigaction != pass_signal_on) continue;
    action.sa_flags = on ? SA_SIGINFO | SA_RESTART : 0;
    if (on) action.sa_sigaction = pass_signal_on;
    if (!on) action.sa_handler = SIG_DFL;
    ::sigaction(signal, &action, nullptr);
  }
}

std::vector<char*> null_terminated(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

std::vector<std::string> environment_of(const ChildCommand& command) {
  std::vector<std::string> entries = process_variables();
  for (const auto& [name, value] : command.variables) {
    const std::string head = name + "=";
    std::erase_if(entries, [&head](const std::string& entry) { return entry.starts_with(head); });
    if (value) entries.push_back(head + *value);
  }
  return entries;
}

/// Returns a file in memory with these bytes, so that a command which never reads blocks nobody.
int input_file(const std::string& bytes) {
  const int file = ::memfd_create("input", MFD_CLOEXEC);
  if (file < 0) return file;
  if (::pwrite(file, bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()))
    return file;
  ::close(file);
  return -1;
}

bool has_terminal() {
  const int terminal = ::open("/dev/tty", O_RDONLY | O_CLOEXEC);
  if (terminal >= 0) ::close(terminal);
  return terminal >= 0;
}

}  // namespace

ChildProcess::ChildProcess(const ChildCommand& command) : program_(command.words[0]) {
  std::vector<std::string> words = command.words, entries = environment_of(command);
  const std::vector<char*> arguments = null_terminated(words), variables = null_terminated(entries);
  // A command in a group of its own would be stopped as soon as it read from the terminal.
  shares_terminal = has_terminal();
  // Should the supervisor be killed, the command's processes become children of this one.
  if (command.ends_leftovers && ::prctl(PR_SET_CHILD_SUBREAPER, 1) == 0)
    unrelated_ = own_descendants();
  const int input = command.input ? input_file(*command.input) : STDIN_FILENO;
  const int error = input < 0 ? errno
                              : start_supervisor({.arguments = arguments.data(),
                                                  .variables = variables.data(),
                                                  .input = input,
                                                  .own_group = !shares_terminal,
                                                  .ends_leftovers = command.ends_leftovers,
                                                  .grace = command.grace,
                                                  .limit = command.limit});
  if (command.input && input >= 0) ::close(input);
  if (error != 0) {
    failure_ = program_ + " cannot be run: " + std::strerror(error);
    status_ = 126;
  }
  while (!started_ && !status_) take_report();
}

int ChildProcess::start_supervisor(SupervisedCommand command) {
  std::array<int, 2> ends{-1, -1};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0) return errno;
  std::signal(SIGCHLD, SIG_DFL);  // If it was ignored, there would be no exit status to wait for.
  sigset_t all;
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &command.signal_mask);
  supervisor_ = ::fork();
  const int error = supervisor_ < 0 ? errno : 0;
  if (supervisor_ == 0) {
    ::close(ends[0]);
    supervise(command, ends[1]);
  }
  ::close(ends[1]);
  signal_channel = channel_ = ends[0];
  catch_passed_signals(true);
  ::pthread_sigmask(SIG_SETMASK, &command.signal_mask, nullptr);
  return error;
}

ChildProcess::~ChildProcess() {
  catch_passed_signals(false);
  signal_channel = -1;
  end_by(std::chrono::steady_clock::now());
  if (channel_ >= 0) ::close(channel_);
}

void ChildProcess::take_report() {
  using Kind = SupervisorReport::Kind;
  SupervisorReport report;
  const ssize_t size = ::recv(channel_, &report, sizeof report, 0);
  // A supervisor that exits with orders unread causes one ECONNRESET, before its last reports.
  if (size < 0 && (errno == EINTR || errno == ECONNRESET)) return;
  if (size <= 0) return end_without_supervisor();
  if (report.kind == Kind::kStarted) {
    started_ = true;
    if (report.value != 0) failure_ = program_ + " cannot be run: " + std::strerror(report.value);
  } else if (report.kind == Kind::kEndingLeftovers) {
    say("warning: the command has left processes running; they are being ended");
  } else {
    status_ = report.value;
    ended_by_limit_ = report.kind == Kind::kEndedByLimit;
    ::waitpid(supervisor_, nullptr, 0);
  }
}

void ChildProcess::end_without_supervisor() {
  ::waitpid(supervisor_, nullptr, 0);  // The kernel kills the command itself along with it.
  status_ = 128 + SIGKILL;
  say("warning: the command was killed, because the process that supervised it was");
  const auto deadline = std::chrono::steady_clock::now() + kKillTimeout;
  while (unrelated_ && std::chrono::steady_clock::now() < deadline) {
    const std::vector<pid_t> left = own_descendants(*unrelated_);
    if (left.empty()) return;
    for (const pid_t pid : left) ::kill(pid, SIGKILL);
    std::this_thread::sleep_for(std::chrono::milliseconds{5});
  }
}

std::optional<int> ChildProcess::wait_until(std::chrono::steady_clock::time_point deadline) {
  using std::chrono::milliseconds;
  while (!status_) {
    const auto left = std::chrono::ceil<milliseconds>(deadline - std::chrono::steady_clock::now());
    const milliseconds wait = std::clamp(left, milliseconds{0}, milliseconds{60'000});
    pollfd reported{channel_, POLLIN, 0};
    if (::poll(&reported, 1, static_cast<int>(wait.count())) > 0)
      take_report();
    else if (wait.count() == 0)
      break;
  }
  return status_;
}

int ChildProcess::wait() {
  return wait_until(std::chrono::steady_clock::time_point::max()).value_or(126);
}

void ChildProcess::set_limit(const TimeLimit& limit) const {
  send_order(channel_, {.limit = limit});
}

bool ChildProcess::end_by(std::chrono::steady_clock::time_point deadline) {
  if (status_) return true;
  const auto now = std::chrono::steady_clock::now();
  set_limit({now, deadline});
  return wait_until(std::max(now, deadline) + kKillTimeout).has_value();
}

int ChildProcess::signal_passed_on() {
  return last_signal;
}

int die_if_interrupted(int status) {
  if (last_signal != SIGINT || status != 128 + SIGINT) return status;
  standard_error().flush(std::chrono::seconds{1});
  std::signal(SIGINT, SIG_DFL);
  std::raise(SIGINT);
  return status;
}

}  // namespace cairn::tools
